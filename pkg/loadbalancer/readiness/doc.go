// Package readiness implements a readiness gate that keeps a pod unready until it is a member of its load balancers.
//
// A pod opts in by listing Gate in its readiness gates. The pod stays unready until its condition of the same name is
// True, and during a rollout a Deployment keeps an old pod until then. The steps are:
//
//  1. As soon as the pod is ready except for that condition, it is added as a pool member (Gates.Endpoints).
//  2. Once the pod is a member of the load balancers of all its Services (evaluateMembers), the condition is set to
//     True. This is called opening the gate.
//
// The gate of a pod that no load balancer needs is opened after a short wait, so pods are watched even if no Service has
// pods as members. Only the pods with the gate are cached.
//
// The condition is never reset, because a cloud failure must not make pods unready for clients inside the cluster.
package readiness
