// Package report answers the question: what do users learn about a Service's load balancer? It writes the Service's
// status, conditions and annotations, and its events and metrics.
//
// A Reporter belongs to one Service, and remembers what it has reported. It takes observations and finished results, and
// only reads them. It has no access to the reconcile, the queue or the backoffs: what the loop must know, it returns.
package report
