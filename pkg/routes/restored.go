package routes

import (
	"context"
	"fmt"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"

	"underlay/internal/telemetry"
)

var (
	eventPairRestored = telemetry.Event{
		Reason: "AddressPairRestored", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Expired,
		Meaning: "Underlay restored a deleted allowed address pair. Pod traffic was dropped in the meantime.",
		Advice:  "Check your [Terraform or Cluster API settings](../how-to/live-with-a-provisioner.md).",
	}
	eventRouteRestored = telemetry.Event{
		Reason: "RouteRestored", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Expired,
		Meaning: "Underlay restored a deleted route. The node's pods were unreachable in the meantime.",
		Advice:  "Check for tools that overwrite the router's routes, and for clusters with overlapping CIDRs.",
	}
)

// notePairsWritten warns of the written pairs that somebody had removed. before is the port without the change.
func (c *Controller) notePairsWritten(ctx context.Context, before Port, written pairChange) {
	node := c.latest.Load().nodes[written.node]
	if node == nil {
		return
	}
	var restored []string
	for _, prefix := range written.ensure {
		if CoveredBy(before.AddressPairs, prefix) {
			continue
		}
		if c.sightings.add(place{id: before.ID}, sighting{node.UID, prefix}) {
			restored = append(restored, prefix.String())
		}
	}
	if len(restored) == 0 {
		return
	}
	pairsRepaired.Inc()
	klog.FromContext(ctx).Info("Restored address pairs that the node's port had lost", "node", node.Name, "port", before.ID)
	c.recordEachTime(node, eventPairRestored, fmt.Sprintf(
		"Another client removed %s from the allowed address pairs of port %s, which made the node's pods unreachable until Underlay restored it. "+
			"Likely cause: Terraform declares the port without ignore_changes = [allowed_address_pairs], "+
			"or Cluster API without the cluster CIDR in allowedAddressPairs", strings.Join(restored, " and "), before.ID))
}

// noteRoutesWritten warns of the added routes that somebody had removed.
func (c *Controller) noteRoutesWritten(ctx context.Context, routerID string, added []pair) {
	v := c.latest.Load()
	restored := map[*v1.Node][]string{}
	for _, p := range added {
		node := v.nodes[v.wanted[p]]
		if node != nil && c.sightings.add(place{routerID, p.hop}, sighting{node.UID, p.prefix}) {
			restored[node] = append(restored[node], p.String())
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
