// Package readiness implements a readiness gate that keeps a pod unready until it is a member of its load balancers.
//
// A pod opts in by listing Gate in its readiness gates. It stays unready until the condition of the same name is True,
// and a Deployment keeps an old pod until then. The pod becomes a member as soon as it is ready except for that condition
// (Gates.Endpoints). The condition is set once the pod is a member of the load balancers of all its Services
// (evaluateMembers). It is never reset, because a cloud failure must not make pods unready for the rest of the cluster.
package readiness
