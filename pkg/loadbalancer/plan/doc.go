// Package plan compares what a Service wants of a load balancer with what the
// cloud has, and lists the steps that lead from one to the other. It is pure: no
// context, clock, client or log; the same input gives the same plan.
//
// An empty plan means that nothing has to change. A plan never repeats what is
// done, so after an interruption the next plan continues. Check reports what a
// plan leaves undone because it must not or cannot be done.
package plan
