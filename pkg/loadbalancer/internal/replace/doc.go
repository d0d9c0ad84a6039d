// Package replace answers the question: is a load balancer kept, failed over or replaced, and what is the next job for
// that? It writes nothing to OpenStack: the reconcile loop applies the jobs. Each iteration of the loop calls, in order:
//
//  1. Replacer.Assess, which collects the evidence for repair.Decide.
//  2. Replacer.RecordProgress, which notices that a new load balancer has started or failed.
//  3. Replacer.NextJob, unless the Service's regular steps come first.
//  4. Replacer.RecordResult, when that job has ended.
//
// The Replacer limits the replacements of all Services, and a History spaces out the attempts of one Service.
package replace
