// Package explain finds out why a Service, a node, a PersistentVolumeClaim or a pod does not work. It only reads from
// Kubernetes and OpenStack, and never writes.
//
// The path of an object is the sequence of components that it depends on. The path of a Service leads from its address
// through the router, the load balancer and the nodes to its pods. The result of checking one component is a [Hop], and
// the hops of one object form a [Chain]. A faulty hop has evidence, which is what was observed, a cause, and a fix, which
// is a list of shell commands. An [Overview] or a [Survey] groups the faults of many objects by their cause.
//
// Each check has two phases. First, a [Reader] reads what is needed into the object's facts (serviceFacts, nodeFacts or
// claimFacts). The reads run concurrently, and package snapshot makes each of them only once. Then pure methods of the
// facts, whose names end in Hop, compute the hops.
package explain
