// Package loadbalancer serves Services of type LoadBalancer with Octavia.
//
// Three files lead from the framework's call to a Service's status:
//
//	controller.go   the framework's calls, pods, Secrets and nodes add keys to one queue
//	reconcile.go    observe, plan, apply, and observe again until nothing is left to do
//	report.go       the result becomes status, annotations, events and metrics
//
// The work is in the packages below:
//
//	inventory       what the cloud has
//	assign          what belongs to whom (pure)
//	spec            what a Service wants (pure)
//	plan            the steps from the one to the other (pure)
//	apply           one API call for each step
//	retry           when something that failed is tried again
//	certificates    TLS Secrets in Barbican
//	readiness       the readiness gates of pods
//	leftovers       what a deleted cluster left behind
//	identity        the mark of this cluster
//	signals         events and metrics
//	tree, cloudapi  the values, and the calls of the cloud
//
// docs/explanation/load-balancers.md has the promises that they keep.
package loadbalancer
