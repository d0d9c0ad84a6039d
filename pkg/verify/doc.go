// Package verify proves with packets that a cluster works: it starts probes in a namespace of its own or in an existing
// one, collects what they saw, names the causes of what failed, and removes everything again.
//
// Every node runs a server and sends to three: its own, and those of two other nodes. So the work is linear in the
// nodes, and each node is at an end of four paths, which is enough to tell whose fault a failure is. The diagnosis is a
// pure function of the probes' results and of what the APIs say.
package verify
