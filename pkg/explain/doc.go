// Package explain follows the path of a Service, a node, a claim or a pod through Kubernetes and OpenStack,
// and names the hop that is broken. It reads everything at once and only once (Reader), checks it
// with pure functions of what was read, and writes nothing.
package explain
