// Package observe answers the question: what does a Service have in the cloud, and what should it have?
//
// An Observer reads, and never writes to OpenStack or Kubernetes. An Observation is built in this order:
//
//  1. Observer.KubeState collects the Kubernetes objects.
//  2. Observer.ReadActual reads the cloud resources that the Service may use.
//  3. Observer.AddDesired resolves the Service's settings against them.
//
// The Observer remembers the health of the load balancers and the failures of nodes. A Memory holds what the observations
// of one Service pass on to each other.
package observe
