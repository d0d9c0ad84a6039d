package routes

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/internal/telemetry"
)

// The events of this package.
var (
	eventRouterFound = telemetry.Event{
		Reason: "RouterFound", Type: v1.EventTypeNormal, Object: "Node",
		Meaning: "Underlay selected a router automatically. The event is recorded on the first Node in alphabetical order.",
		Advice:  "None. Set router-id in cloud.conf to pin the router.",
	}
	eventRouterChanged = telemetry.Event{
		Reason: "RouterChanged", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Expired, Harm: telemetry.NoLoss,
		Meaning: "Pod routes now use a different router. The old routes are kept, because subnets may still use that router. The event is recorded on the first Node in alphabetical order.",
		Advice:  "Once the old router is unused, [remove its pod routes](../how-to/route-pod-traffic.md#add-or-remove-static-routes).",
	}
	eventRouterDisabled = telemetry.Event{
		Reason: "RouterDisabled", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Routed, Harm: telemetry.TrafficLoss,
		Meaning: "The router that has the pod routes is disabled, so it forwards no traffic. The event is recorded on the first Node in alphabetical order.",
		Advice:  "Find out why it was disabled, and [enable it](../how-to/troubleshoot-nodes-and-routes.md#failedtocreateroute-or-noroutecreated). Underlay does not do that.",
	}
	eventRoutesBlocked = telemetry.Event{
		Reason: "RoutesBlocked", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.NetworkAvailable, Harm: telemetry.TrafficLoss,
		Meaning: "No routes can be added because the router is missing, ambiguous or inaccessible. The event is recorded on each waiting Node or, if there is none, on the first Node in alphabetical order.",
		Advice:  "Follow the message. Existing routes are not affected.",
	}
	eventRouteLimit = telemetry.Event{
		Reason: "RouteLimitReached", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Routed, Harm: telemetry.PossibleLoss,
		Meaning: "The node's route cannot be added because the router is full.",
		Advice:  "[Raise the route limit](../how-to/run-a-large-cluster.md) or use on-link routes.",
	}
	eventPairLimit = telemetry.Event{
		Reason: "AddressPairLimitReached", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Routed, Harm: telemetry.TrafficLoss,
		Meaning: "The node's port has reached Neutron's limit for allowed address pairs, 10 by default, so it drops pod traffic.",
		Advice:  "Remove unused pairs from the port, allow one range that covers the cluster CIDR, raise max_allowed_address_pair in neutron.conf, or turn port security off on the port.",
	}
	eventRouteInDoubt = telemetry.Event{
		Reason: "RouteInDoubt", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Expired, Harm: telemetry.NoLoss,
		Meaning: "The node keeps its route, although its pod CIDR is outside --cluster-cidr or overlaps a subnet or another Node's CIDR, or its port is not visible.",
		Advice:  "In the first case, use the same --cluster-cidr as kube-controller-manager. In the others, fix the cause, because a lost route would not be restored.",
	}
	eventForeignNextHop = telemetry.Event{
		Reason: "ForeignNextHop", Type: v1.EventTypeWarning, Object: "Node", Until: telemetry.Routed, Harm: telemetry.TrafficLoss,
		Meaning: "The router sends addresses of the node's pod CIDR to a port outside the cluster. If that port accepts them, a node without a route gets none and stays unavailable. A node with a route loses part of its pod traffic.",
		Advice:  "[Use a different cluster CIDR, or remove that route](../how-to/route-pod-traffic.md#overlapping-pod-cidrs) if it is unused.",
	}
)

// CreateFailed is the event that the route controller of Kubernetes records for an error of CreateRoute.
var CreateFailed = telemetry.Event{
	Reason: "FailedToCreateRoute", Type: v1.EventTypeWarning, Object: "Node", Harm: telemetry.PossibleLoss,
	Meaning: "The node's route or address pair could not be added. Underlay retries, and Kubernetes records the event for each attempt.",
	Advice:  "See [Troubleshooting routes](../how-to/troubleshoot-nodes-and-routes.md#failedtocreateroute-or-noroutecreated).",
}

// Events are all events that this package records.
var Events = []telemetry.Event{
	eventRouterFound, eventRouterChanged, eventRouterDisabled, eventRoutesBlocked, eventRouteLimit, eventPairLimit, eventRouteInDoubt,
	eventForeignNextHop, eventPairRestored, eventPairRemoved, eventRouteRestored, eventTurnedOff, eventClusterCIDRNotAllowed, eventClusterPairsOff,
}

// recordEvent records an event on the node, unless the node is nil. Events with the same topic are deduplicated; see
// telemetry.DedupRecorder.
func (c *Controller) recordEvent(node *v1.Node, e telemetry.Event, topic, message string) {
	if node != nil {
		c.events.Event(node, e, topic, message)
	}
}

func firstByName(nodes []*v1.Node) *v1.Node {
	return slices.MinFunc(nodes, func(a, b *v1.Node) int { return strings.Compare(a.Name, b.Name) })
}

// announceRouter logs the discovered router and records an event, once for each router. It is called after the router has
// been read successfully. The caller must hold observeMu.
func (c *Controller) announceRouter(ctx context.Context, nodes []*v1.Node) {
	if c.discoveredRouterID == c.announcedRouterID || c.discoveredRouterID == "" || len(nodes) == 0 {
		return
	}
	c.announcedRouterID = c.discoveredRouterID
	klog.FromContext(ctx).Info("Found the router on the nodes' subnets", "router", c.discoveredRouterID)
	c.recordEvent(firstByName(nodes), eventRouterFound, c.discoveredRouterID, fmt.Sprintf(
		"Pod routes are added to router %s, which is attached to the nodes' subnets", c.discoveredRouterID))
}

// storeRouterInLedger stores the ID of the current router in the ledger, so that it is known after a restart. If the
// ledger named another router, it records a Warning event, because the routes on that router are not removed.
func (c *Controller) storeRouterInLedger(ctx context.Context, obs *observation) {
	id := obs.actual.Router.ID
	if c.pairsOnly || len(obs.nodes) == 0 || c.recordedRouterID.Load() == id {
		return
	}
	before, err := c.ledger.setRouter(ctx, id)
	if err != nil {
		klog.FromContext(ctx).Error(err, "Cannot record the router in the route ledger", "router", id)
		return
	}
	c.recordedRouterID.Store(id)
	if before != "" && before != id {
		first := obs.nodes[slices.Min(slices.Collect(maps.Keys(obs.nodes)))]
		c.recordEvent(first, eventRouterChanged, before, fmt.Sprintf(
			"Pod routes are now added to router %s. The routes on router %s are left in place, because a subnet may still use that router as its gateway", id, before))
	}
}

// warnIfRouterDisabled records a Warning event if nodes need routes on a router that is disabled.
func (c *Controller) warnIfRouterDisabled(obs *observation) {
	if router := obs.actual.Router; router.Disabled && len(obs.desired.Wants) > 0 {
		c.recordEvent(firstByName(slices.Collect(maps.Values(obs.nodes))), eventRouterDisabled, router.ID, fmt.Sprintf(
			"Router %s is disabled, so it forwards no traffic between the pods of different nodes, or for floating IPs", router.ID))
	}
}

// warnRoutesBlocked records Warning events that say why ListRoutes failed, because the framework only logs the error.
// It ignores errors that may be temporary.
func (c *Controller) warnRoutesBlocked(err error) {
	lasting := []error{cloud.ErrNotFound, cloud.ErrDenied, cloud.ErrInvalid, cloud.ErrUnsupported}
	class := slices.IndexFunc(lasting, func(class error) bool { return errors.Is(err, class) })
	nodes := slices.DeleteFunc(slices.Clone(c.nodes()), func(node *v1.Node) bool {
		return len(node.Spec.PodCIDRs) == 0 || !hasServerProviderID(node, c.region)
	})
	if len(nodes) == 0 {
		nodes = c.nodes()
	}
	if class < 0 || len(nodes) == 0 {
		return
	}
	waiting := slices.DeleteFunc(slices.Clone(nodes), func(node *v1.Node) bool { return isNetworkAvailable(node) || !hasServerProviderID(node, c.region) })
	event := eventRoutesBlocked
	if len(waiting) == 0 {
		waiting = []*v1.Node{firstByName(nodes)}
		if !errors.Is(err, cloud.ErrNotFound) { // the router still has the routes of all nodes
			event = event.WithoutLoss()
		}
	}
	for _, node := range waiting {
		c.recordEvent(node, event, lasting[class].Error(), "Pod routes cannot be written: "+err.Error())
	}
}

// warnRouteLimitReached records an event on each node whose route is beyond the router's limit.
func (c *Controller) warnRouteLimitReached(_ context.Context, err *LimitError, refused []routeKey) {
	obs := c.lastObservation.Load()
	if obs == nil {
		return
	}
	reported := map[string]bool{}
	for _, key := range refused {
		if node := obs.nodeByRoute[key]; !reported[node] {
			reported[node] = true
			c.recordEvent(obs.nodes[node], eventRouteLimit, fmt.Sprint(err.RouterID, err.Present, err.Limit), err.Error())
		}
	}
}

func (c *Controller) warnPairLimitReached(_ context.Context, node string, port neutron.Port, err error) {
	if obs := c.lastObservation.Load(); obs != nil {
		c.recordEvent(obs.nodes[node], eventPairLimit, fmt.Sprint(port.ID, len(port.AddressPairs)), fmt.Sprintf(
			"Port %s has %s and no room for the node's pod CIDRs: %v", port.ID, step.Count(len(port.AddressPairs), "address pair"), err))
	}
}

func (c *Controller) warnAboutRoutesInDoubt(obs *observation) {
	for _, w := range obs.desired.warnings {
		c.recordEvent(obs.nodes[w.Node], eventRouteInDoubt, w.CIDR, w.String())
	}
}

// warnAboutForeignRoutes records an event on each node whose pod traffic the router sends, fully or in part, to a port
// outside the cluster. It records nothing while nodes are being initialized, because a port that seems to belong to no
// node may belong to an uninitialized node.
func (c *Controller) warnAboutForeignRoutes(obs *observation) {
	if len(obs.desired.unidentified) > 0 && c.initializingNodes.anyPending(c.nodes) {
		return
	}
	withheld := map[routeKey]bool{}
	for _, t := range obs.desired.conflicts {
		withheld[t.foreignRoute] = true
		if !t.removed {
			c.recordEvent(obs.nodes[t.node], eventForeignNextHop, fmt.Sprint(t.cidr, t.foreignRoute), conflictMessage(t.cidr, t.describe(&obs.actual)))
		}
	}
	for _, t := range obs.assessment.contested {
		if key, _ := parseKey(t.route); withheld[key] {
			continue
		}
		c.recordEvent(obs.nodes[t.node], eventForeignNextHop, fmt.Sprint(t.route), fmt.Sprintf(
			"Router %s also routes %s to %s, an address of port %s, which belongs to no node; part of the traffic for this node's pods is sent there instead",
			obs.actual.Router.ID, t.route.Destination, t.route.NextHop, t.portID))
	}
}

// missingRoutes returns the routes that the last observation found missing, except those whose next hop may still
// change when their node is initialized.
func (c *Controller) missingRoutes() []routeKey {
	obs := c.lastObservation.Load()
	if obs == nil {
		return nil
	}
	var keys []routeKey
	for i, route := range obs.desired.Wants {
		if !obs.assessment.states[i].onRouter && obs.nextHopsCertain(route.Node) {
			keys = append(keys, route.key())
		}
	}
	return keys
}

// countRoutes returns how many routes this cluster has on the router, and how many routes the cluster needs.
func (c *Controller) countRoutes(router neutron.Router) (own, desired int) {
	obs := c.lastObservation.Load()
	if obs == nil {
		return 0, 0
	}
	actual := obs.actual
	actual.Router = router
	return assess(&obs.desired, &actual).ownRoutes, len(obs.desired.Wants)
}
