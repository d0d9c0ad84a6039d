package nodes

import (
	"slices"
	"strconv"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/nodestate"
	"underlay/pkg/loadbalancer/internal/subset"
)

// Initialized reports whether the cloud provider has initialized a node. It also checks the addresses, because the
// cloud node controller removes the taint first and writes the addresses afterwards.
func Initialized(n *v1.Node) bool {
	return !nodestate.Uninitialized(n) && slices.ContainsFunc(n.Status.Addresses, func(a v1.NodeAddress) bool { return a.Type == v1.NodeInternalIP || a.Type == v1.NodeExternalIP })
}

// Draining reports whether a node is being removed, is shut off or is out of service. A cordon alone does not count,
// because the pods keep running. A draining node can still get new connections: with externalTrafficPolicy=Local, a
// node that is being removed gets them while it has pods of the Service.
func Draining(n *v1.Node) bool {
	return nodestate.MarkedForRemoval(n) || nodestate.BeingReplaced(n) || Down(n)
}

// Down reports whether a node's server is shut off or the node has the out-of-service taint. Such a node is drained
// even if it has pods of a Service with externalTrafficPolicy=Local.
func Down(n *v1.Node) bool { return nodestate.ShutDown(n) || nodestate.OutOfService(n) }

// Excluded reports whether the node has the label that excludes it from all load balancers. A label with the value
// "false" does not count. The service controller has the same rule (k8s.io/cloud-provider, controllers/service,
// nodeIncludedPredicate).
func Excluded(n *v1.Node) bool {
	value, labelled := n.Labels[v1.LabelNodeExcludeBalancers]
	excluded, err := strconv.ParseBool(value)
	return labelled && (err != nil || excluded)
}

// Status returns what decides whether the node gets the connections of a Service with externalTrafficPolicy=Cluster.
func Status(n *v1.Node) (status subset.Status) {
	switch {
	case Down(n):
		status.Condition = subset.Down
	case nodestate.Unreachable(n):
		status.Condition = subset.Unreachable
	case nodestate.Uninitialized(n):
		status.Condition = subset.Uninitialized
	case nodestate.NotReady(n) || nodestate.NetworkUnavailable(n):
		status.Condition = subset.NotReady
	}
	switch {
	case nodestate.MarkedForRemoval(n) || nodestate.BeingReplaced(n):
		status.Departure = subset.Removing
	case n.Spec.Unschedulable:
		status.Departure = subset.Cordoned
	}
	status.Since = conditionChanged(n)
	return status
}

// conditionChanged returns when the node first became NotReady or lost its network. If it is Ready and has its network, it
// returns since when both have been true.
func conditionChanged(n *v1.Node) time.Time {
	ready := nodestate.ReadyCondition(n).LastTransitionTime.Time
	network := nodestate.Condition(n, v1.NodeNetworkUnavailable).LastTransitionTime.Time
	times := []time.Time{ready, network}
	switch notReady, noNetwork := nodestate.NotReady(n), nodestate.NetworkUnavailable(n); {
	case notReady && noNetwork:
		return slices.MinFunc(times, time.Time.Compare)
	case notReady:
		return ready
	case noNetwork:
		return network
	default:
		return slices.MaxFunc(times, time.Time.Compare)
	}
}
