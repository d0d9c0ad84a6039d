package routes

import (
	"context"
	"fmt"
	"net/netip"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"

	"underlay/internal/advice"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/telemetry"
)

var (
	eventPairRestored = telemetry.Event{
		Reason: "AddressPairRestored", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Expired, Harm: telemetry.TrafficLoss,
		Meaning: "Underlay restored a deleted allowed address pair. Pod traffic was dropped in the meantime.",
		Advice:  "Check your [Terraform or Cluster API settings](../how-to/use-a-cluster-installer.md#addresspairrestored-routerestored-or-securitygrouprestored).",
	}
	eventPairRemoved = telemetry.Event{
		Reason: "AddressPairRemoved", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Expired, Harm: telemetry.TrafficLoss,
		Meaning: "Another client removed an allowed address pair that was wider than the node's pod CIDR, and Underlay added only the pod CIDR. Pods with other addresses are unreachable without a tunnel.",
		Advice:  "If your network plugin assigns its own addresses, run the command in the message and set [`--allow-cluster-cidr`](../how-to/keep-your-cni-plugin.md#keep-the-plugins-own-ipam).",
	}
	eventRouteRestored = telemetry.Event{
		Reason: "RouteRestored", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Expired, Harm: telemetry.TrafficLoss,
		Meaning: "Underlay restored a deleted route. The node's pods were unreachable in the meantime.",
		Advice:  "Check for tools that overwrite the router's routes, and for clusters with overlapping CIDRs.",
	}
)

// notePairsWritten records a Warning event if a write has restored address pairs that another client had removed. before
// is the port as it was before the write.
func (c *Controller) notePairsWritten(ctx context.Context, before neutron.Port, written pairChange) {
	node := c.lastObservation.Load().nodes[written.node]
	if node == nil {
		return
	}
	var restored []string
	var wider []netip.Prefix
	for _, prefix := range written.ensure {
		if CoveredBy(before.AddressPairs, prefix) {
			continue
		}
		switch removed, wasRemoved := c.removalDetector.noteWrite(writeTarget{id: before.ID}, node.UID, prefix); {
		case wasRemoved && (removed == prefix || c.allowClusterCIDRs):
			restored = append(restored, prefix.String())
		case wasRemoved:
			wider = append(wider, removed)
		}
	}
	if len(restored)+len(wider) > 0 {
		pairsRepaired.Inc()
	}
	if len(wider) > 0 {
		c.warnWiderPairsRemoved(ctx, node, before.ID, wider, written.ensure)
	}
	if len(restored) == 0 {
		return
	}
	klog.FromContext(ctx).Info("Restored address pairs that the node's port had lost", "node", node.Name, "port", before.ID)
	c.recordRepeatedEvent(node, eventPairRestored, fmt.Sprintf(
		"Another client removed %s from the allowed address pairs of port %s, which made the node's pods unreachable until Underlay restored it. "+
			"Likely cause: Terraform declares the port without ignore_changes = [allowed_address_pairs], "+
			"or Cluster API without the cluster CIDR in allowedAddressPairs", strings.Join(restored, " and "), before.ID))
}

// warnWiderPairsRemoved warns that another client removed wide address pairs that Underlay had not written, and that
// Underlay added only the narrower pod CIDRs in their place.
func (c *Controller) warnWiderPairsRemoved(ctx context.Context, node *v1.Node, portID string, removed, added []netip.Prefix) {
	message := fmt.Sprintf("Another client removed %s from the allowed address pairs of port %s, and Underlay added only %s. "+
		"If the network plugin gives pods other addresses, they are still unreachable. In that case, run: %s",
		joinPrefixes(removed), portID, joinPrefixes(added), advice.AllowAddresses(portID, removed...))
	klog.FromContext(ctx).Info(message, "node", node.Name)
	c.recordRepeatedEvent(node, eventPairRemoved, message)
}

func joinPrefixes(prefixes []netip.Prefix) string {
	return strings.Join(lists.Map(prefixes, netip.Prefix.String), " and ")
}

// noteRoutesWritten records a Warning event for each node whose added routes replace ones that another client had
// removed.
func (c *Controller) noteRoutesWritten(ctx context.Context, routerID string, added []routeKey) {
	obs := c.lastObservation.Load()
	restored := map[*v1.Node][]string{}
	for _, key := range added {
		node := obs.nodes[obs.nodeByRoute[key]]
		if node == nil {
			continue
		}
		if _, wasRemoved := c.removalDetector.noteWrite(writeTarget{routerID, key.nextHop}, node.UID, key.prefix); wasRemoved {
			restored[node] = append(restored[node], key.String())
			routesRepaired.Inc()
		}
	}
	for node, routes := range restored {
		klog.FromContext(ctx).Info("Restored routes that the router had lost", "node", node.Name, "router", routerID)
		c.recordRepeatedEvent(node, eventRouteRestored, fmt.Sprintf(
			"Another client removed %s from router %s, which made the node's pods unreachable until Underlay restored it. "+
				"Likely cause: a provisioner or script overwrites all routes of the router, "+
				"or another cluster on the router has an overlapping cluster CIDR", strings.Join(routes, " and "), routerID))
	}
}

// recordRepeatedEvent records an event without deduplication, so that the event's count shows how often the incident
// happened.
func (c *Controller) recordRepeatedEvent(node *v1.Node, e telemetry.Event, message string) {
	c.events.Reset(node, e.Reason)
	c.events.Event(node, e, "", message)
}
