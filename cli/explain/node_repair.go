package explain

import (
	"net/netip"
	"slices"

	"underlay/internal/advice"
	"underlay/internal/nodestate"
)

// These are the sections of the manual that describe the repairs of nodes, routers and subnets.
const (
	manualNoProviderID       advice.Section = "docs/how-to/troubleshoot-nodes-and-routes.md#nodenotinitialized-a-node-has-no-provider-id"
	manualPodAddresses       advice.Section = "docs/how-to/troubleshoot-nodes-and-routes.md#pods-have-addresses-outside-the-pod-cidr"
	manualStaleRoute         advice.Section = "docs/how-to/troubleshoot-nodes-and-routes.md#foreignnexthop-or-a-stale-route"
	manualDivertingSubnet    advice.Section = "docs/how-to/troubleshoot-nodes-and-routes.md#a-subnet-diverts-traffic"
	manualEgress             advice.Section = "docs/how-to/troubleshoot-nodes-and-routes.md#pods-cannot-reach-external-addresses"
	manualStrictARP          advice.Section = "docs/how-to/troubleshoot-nodes-and-routes.md#on-link-routes-and-strictarp"
	manualNetworkUnavailable advice.Section = "docs/how-to/troubleshoot-nodes-and-routes.md#networkunavailable-after-disabling-pod-routes"
	manualScaledToZero       advice.Section = "docs/how-to/troubleshoot-nodes-and-routes.md#a-controller-is-scaled-to-zero"
	manualOtherCloud         advice.Section = "docs/how-to/manage-nodes.md#hybrid-clusters"
)

// nodeFailure is the failure of a node that a repair would end.
type nodeFailure int

const (
	// nodeUnreachable: the kubelet no longer reports.
	nodeUnreachable nodeFailure = iota
	// podsUnrouted: the router has no route that leads to the node for one of its pod CIDRs.
	podsUnrouted
)

// repairTarget returns what is known about a failure of the node.
func (f *nodeFacts) repairTarget(failure nodeFailure) advice.Target {
	if failure == nodeUnreachable {
		return advice.Target{Fails: nodestate.Unreachable(f.node)}
	}
	return advice.Target{
		Fails:                 slices.ContainsFunc(podCIDRs(f.node), func(cidr netip.Prefix) bool { return !f.hasRoute(cidr) }),
		RepairedAutomatically: !f.controllerStopped && latestMessage(f.warnings.Value, routeFailures...) == "",
	}
}
