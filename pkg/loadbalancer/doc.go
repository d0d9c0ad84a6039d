// Package loadbalancer serves Services of type LoadBalancer with Octavia.
//
// Begin with serve.go and remove.go: each has one round of observing, planning and beginning to apply. Around them:
//
//	framework.go, handlers.go, resync.go   calls of the framework, changes in the cluster and a timer make requests
//	queue.go, task.go                      requests go by priority; each removes or serves one Service
//	reconcile.go                           repeats the rounds, and applies their plans
//	wait.go, turns.go                      what a round returns when Octavia or another Service is at work
//	guard.go                               the one way in which an address is taken, moved or released
//	ending.go                              whether a Service has ended, without which nothing of it is removed
//	repair.go, keep.go, traffic.go         a load balancer in ERROR is failed over, recreated, or kept on evidence
//	rehearsal.go                           what would follow the deletion of a load balancer
//	report.go                              the last round becomes status, condition, events and metrics
//
// The work is in the packages below:
//
//	inventory       what the cloud has
//	assign          what belongs to whom (pure)
//	internal/fate   what becomes of each address (pure)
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
