package routes

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/advice"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/nodestate"
	"underlay/internal/owner"
	"underlay/internal/telemetry"
)

var eventClusterPairsOff = telemetry.Event{
	Reason: "AllowClusterCIDROff", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.ClusterCIDRAllowed, Harm: telemetry.TrafficLoss,
	Meaning: "`--allow-cluster-cidr` was removed, or its key in `[Route]` was removed or has no range. Existing nodes keep their address pairs, but new nodes get none. The event is recorded on each Node whose port lacks the pair or, if none is known, on the first Node in alphabetical order.",
	Advice:  "Set the flag in the message, or [return to the tunnel](../how-to/keep-your-cni-plugin.md#return-to-the-tunnel) and remove the pairs.",
}

// WithoutClusterPairs returns the ledger's entries for pod CIDRs, without those of allow-cluster-cidr.
func WithoutClusterPairs(entries []neutron.Route) []neutron.Route {
	return lists.Filter(entries, func(r neutron.Route) bool { return !strings.HasPrefix(r.NextHop, owner.LedgerPortPrefix) })
}

// warning is an event to record on a node.
type warning struct {
	node           *v1.Node
	event          telemetry.Event
	topic, message string
}

// warnIfClusterPairsOff records Warning events if allow-cluster-cidr is off but a node still has an address pair that
// was added while the option was on.
func (c *Controller) warnIfClusterPairsOff(obs *observation) {
	if c.allowClusterCIDRs {
		return
	}
	for _, w := range clusterPairsOffWarnings(obs.clusterPairs.kept, slices.Collect(maps.Values(obs.nodes)), obs.actual.ports) {
		c.recordEvent(w.node, w.event, w.topic, w.message)
	}
}

// keptClusterPairs returns the address pairs in the ledger that are still on the port of a node.
func keptClusterPairs(entries []neutron.Route, nodes []*v1.Node, ports *neutron.PortIndex) []portPrefix {
	nodePorts := map[string]*neutron.Port{}
	for _, node := range nodes {
		for _, port := range NodePorts(node, ports, AnySubnet) {
			nodePorts[port.ID] = port
		}
	}
	var kept []portPrefix
	for _, entry := range entries {
		portID, namesPort := strings.CutPrefix(entry.NextHop, owner.LedgerPortPrefix)
		prefix, err := neutron.ParsePrefix(entry.Destination)
		if port := nodePorts[portID]; namesPort && err == nil && port != nil && hasPair(port.AddressPairs, prefix) {
			kept = append(kept, portPrefix{portID, prefix})
		}
	}
	return kept
}

// clusterPairsOffWarnings returns the warnings for a cluster whose nodes have the pairs kept although allow-cluster-cidr
// is off: one for each node whose port lacks them or, if there is no such node, one for the cluster.
func clusterPairsOffWarnings(kept []portPrefix, nodes []*v1.Node, ports *neutron.PortIndex) []warning {
	if len(kept) == 0 {
		return nil
	}
	cidrs := mostCommonPerFamily(kept)
	fix := "Set " + advice.AllowClusterCIDRFlag(cidrs) + " (with Helm, cluster.allowCIDR), " +
		"or return to the tunnel and remove the pairs: docs/how-to/keep-your-cni-plugin.md#return-to-the-tunnel"
	var all []warning
	for _, node := range lists.Filter(nodes, func(node *v1.Node) bool { return !nodestate.Uninitialized(node) }) {
		for _, port := range PodTrafficPorts(node, NodePorts(node, ports, AnySubnet)) {
			if missing := lists.Filter(cidrs, func(cidr netip.Prefix) bool { return !port.Carries(cidr) }); len(missing) > 0 {
				all = append(all, warning{node, eventClusterPairsOff, port.ID, fmt.Sprintf(
					"allow-cluster-cidr is off, so port %s has no allowed address pair for %s, and the node's pods are unreachable without a tunnel. %s",
					port.ID, joinPrefixes(missing), fix)})
			}
		}
	}
	if len(all) > 0 {
		return all
	}
	return []warning{{firstByName(nodes), eventClusterPairsOff.WithoutLoss(), "", fmt.Sprintf(
		"allow-cluster-cidr is off, so new nodes get no allowed address pair for %s, and their pods are unreachable without a tunnel. "+
			"Existing nodes keep their pairs. %s", joinPrefixes(cidrs), fix)}}
}

// mostCommonPerFamily returns the range of each address family that the most ports have, or the widest of those. Ports
// keep the pairs of earlier ranges, but the flag takes one range per family.
func mostCommonPerFamily(pairs []portPrefix) []netip.Prefix {
	count := map[netip.Prefix]int{}
	for _, pair := range pairs {
		count[pair.prefix]++
	}
	best := map[bool]netip.Prefix{}
	for _, prefix := range slices.SortedFunc(maps.Keys(count), netip.Prefix.Compare) {
		other := best[prefix.Addr().Is4()]
		if count[prefix] > count[other] || count[prefix] == count[other] && prefix.Bits() < other.Bits() {
			best[prefix.Addr().Is4()] = prefix
		}
	}
	return slices.SortedFunc(maps.Values(best), netip.Prefix.Compare)
}
