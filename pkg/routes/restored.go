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
	"underlay/internal/telemetry"
)

var (
	eventPairRestored = telemetry.Event{
		Reason: "AddressPairRestored", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Expired,
		Meaning: "Underlay restored a deleted allowed address pair. Pod traffic was dropped in the meantime.",
		Advice:  "Check your [Terraform or Cluster API settings](../how-to/live-with-a-provisioner.md).",
	}
	eventPairRemoved = telemetry.Event{
		Reason: "AddressPairRemoved", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Expired,
		Meaning: "Another client removed an allowed address pair that was wider than the node's pod CIDR, and Underlay added only the pod CIDR. Pods with other addresses are unreachable without a tunnel.",
		Advice:  "If your network plugin assigns its own addresses, run the command in the message and set [`allow-cluster-cidr`](../how-to/keep-your-cni-plugin.md#keep-the-plugins-own-ipam).",
	}
	eventRouteRestored = telemetry.Event{
		Reason: "RouteRestored", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Expired,
		Meaning: "Underlay restored a deleted route. The node's pods were unreachable in the meantime.",
		Advice:  "Check for tools that overwrite the router's routes, and for clusters with overlapping CIDRs.",
	}
)

// notePairsWritten warns of the written pairs that somebody had removed. before is the port without the change.
func (c *Controller) notePairsWritten(ctx context.Context, before Port, written pairChange) {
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
		switch removed, wasRemoved := c.sightings.add(place{id: before.ID}, node.UID, prefix); {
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
		c.recordWiderPairsRemoved(ctx, node, before.ID, wider, written.ensure)
	}
	if len(restored) == 0 {
		return
	}
	klog.FromContext(ctx).Info("Restored address pairs that the node's port had lost", "node", node.Name, "port", before.ID)
	c.recordEachTime(node, eventPairRestored, fmt.Sprintf(
		"Another client removed %s from the allowed address pairs of port %s, which made the node's pods unreachable until Underlay restored it. "+
			"Likely cause: Terraform declares the port without ignore_changes = [allowed_address_pairs], "+
			"or Cluster API without the cluster CIDR in allowedAddressPairs", strings.Join(restored, " and "), before.ID))
}

// recordWiderPairsRemoved warns that a port has lost pairs that Underlay did not write, and has got narrower ones.
func (c *Controller) recordWiderPairsRemoved(ctx context.Context, node *v1.Node, portID string, removed, added []netip.Prefix) {
	message := fmt.Sprintf("Another client removed %s from the allowed address pairs of port %s, and Underlay added only %s. "+
		"If the network plugin gives pods other addresses, they are still unreachable. In that case, run: %s",
		joinPrefixes(removed), portID, joinPrefixes(added), advice.AllowAddresses(portID, removed...))
	klog.FromContext(ctx).Info(message, "node", node.Name)
	c.recordEachTime(node, eventPairRemoved, message)
}

func joinPrefixes(prefixes []netip.Prefix) string {
	return strings.Join(lists.Map(prefixes, netip.Prefix.String), " and ")
}

// noteRoutesWritten warns of the added routes that somebody had removed.
func (c *Controller) noteRoutesWritten(ctx context.Context, routerID string, added []routeKey) {
	obs := c.lastObservation.Load()
	restored := map[*v1.Node][]string{}
	for _, key := range added {
		node := obs.nodes[obs.nodeByRoute[key]]
		if node == nil {
			continue
		}
		if _, wasRemoved := c.sightings.add(place{routerID, key.nextHop}, node.UID, key.prefix); wasRemoved {
			restored[node] = append(restored[node], key.String())
			routesRepaired.Inc()
		}
	}
	for node, routes := range restored {
		klog.FromContext(ctx).Info("Restored routes that the router had lost", "node", node.Name, "router", routerID)
		c.recordEachTime(node, eventRouteRestored, fmt.Sprintf(
			"Another client removed %s from router %s, which made the node's pods unreachable until Underlay restored it. "+
				"Likely cause: a provisioner or script overwrites all routes of the router, "+
				"or another cluster on the router has an overlapping cluster CIDR", strings.Join(routes, " and "), routerID))
	}
}

// recordEachTime records an incident, so that the event's count shows how often it happened.
func (c *Controller) recordEachTime(node *v1.Node, e telemetry.Event, message string) {
	c.events.Reset(node, e.Reason)
	c.events.Event(node, e, "", message)
}
