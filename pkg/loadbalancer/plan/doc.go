// Package plan compares the desired and the actual state of a Service's load balancer, and returns the steps (API
// calls) that reach the desired state. It is pure: it uses no context, clock, client or log, and the same input gives
// the same plan.
//
// An empty plan means that nothing has to change. A plan never repeats completed work, so after an interruption the
// next plan continues where the last one stopped. Check reports the changes that a plan skips because they are
// forbidden or impossible.
package plan
