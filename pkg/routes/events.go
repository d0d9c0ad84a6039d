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
	"underlay/internal/step"
	"underlay/internal/telemetry"
)

// The events of this package.
var (
	eventRouterFound = telemetry.Event{
		Reason: "RouterFound", Type: v1.EventTypeNormal, Object: "Node",
		Meaning: "[Route] has no router-id; the pod routes go to the only router on the nodes' subnets or, among several, to the one that the cluster uses already. Recorded on the node whose name sorts first.",
		Advice:  "None. Set router-id in cloud.conf to pin the router.",
	}
	eventRouterChanged = telemetry.Event{
		Reason: "RouterChanged", Type: v1.EventTypeWarning, Object: "Node",
		Meaning: "Pod routes go to a different router now, because router-id in [Route] was changed or another router is on the nodes' subnets. Underlay leaves the routes on the former router as they are, since subnets may still have their gateway there. Recorded on the node whose name sorts first.",
		Advice:  "When no subnet has its gateway on the former router, remove the pod routes there: `openstack router remove route ROUTER --route destination=CIDR,gateway=ADDRESS`. The message names the router.",
	}
	eventRoutesBlocked = telemetry.Event{
		Reason: "RoutesBlocked", Type: v1.EventTypeWarning, Object: "Node",
		Meaning: "No pod route can be written, for a reason that does not pass by itself: the router is missing, ambiguous or of another project, or Neutron denies access. Recorded on each node that waits for its route, else on the node whose name sorts first.",
		Advice:  "Do what the message says. Routes that exist stay as they are.",
	}
	eventRouteLimit = telemetry.Event{
		Reason: "RouteLimitReached", Type: v1.EventTypeWarning, Object: "Node",
		Meaning: "The router has reached its route limit, so the node's route cannot be added. The message gives the number of routes on the router, of this cluster's routes among them, of routes needed and of routes refused, and the limit if the cloud reports it.",
		Advice:  "Raise max_routes in neutron.conf (from 2026.2 on the quota router_route), remove unused routes, or use on-link routes (`underlay node-config --on-link --cluster-cidr CIDR`), which need none on the router. Underlay retries when a route is freed, and every five minutes.",
	}
	eventPairLimit = telemetry.Event{
		Reason: "AddressPairLimitReached", Type: v1.EventTypeWarning, Object: "Node",
		Meaning: "The node's port has as many allowed address pairs as Neutron permits, so pod traffic is dropped there.",
		Advice:  "Remove unused pairs from the port, allow one range that covers the cluster CIDR, raise max_allowed_address_pair in neutron.conf, or turn port security off on the port.",
	}
	eventRouteInDoubt = telemetry.Event{
		Reason: "RouteInDoubt", Type: v1.EventTypeWarning, Object: "Node",
		Meaning: "The node has its route and stays open, although something speaks against the route: the pod CIDR is outside --cluster-cidr, overlaps a subnet of the router or is another Node's too, or the node's port is not visible.",
		Advice:  "Correct what the message names. For a pod CIDR outside the cluster CIDRs, give Underlay the --cluster-cidr of kube-controller-manager. In the other cases the route is not written again if it is lost.",
	}
	eventForeignNextHop = telemetry.Event{
		Reason: "ForeignNextHop", Type: v1.EventTypeWarning, Object: "Node",
		Meaning: "The router has a second route for the node's pod CIDR. Its next hop is an existing port that belongs to no node, so part of the node's pod traffic goes there. The route is not removed, because it may be intentional.",
		Advice:  "Remove the route that the message names, or give this cluster another cluster CIDR.",
	}
)

// Events are all events of this package.
var Events = []telemetry.Event{
	eventRouterFound, eventRouterChanged, eventRoutesBlocked, eventRouteLimit, eventPairLimit, eventRouteInDoubt, eventForeignNextHop,
	eventPairRestored, eventRouteRestored, eventTurnedOff,
}

// recordEvent records an event on a node that is known; see telemetry.DedupRecorder.
func (c *Controller) recordEvent(node *v1.Node, e telemetry.Event, topic, message string) {
	if node != nil {
		c.events.Event(node, e, topic, message)
	}
}

func firstByName(nodes []*v1.Node) *v1.Node {
	return slices.MinFunc(nodes, func(a, b *v1.Node) int { return strings.Compare(a.Name, b.Name) })
}

// announceRouter names a discovered router once, when it has proven readable. Called with observeMu held.
func (c *Controller) announceRouter(ctx context.Context, nodes []*v1.Node) {
	if c.found == c.announced || c.found == "" || len(nodes) == 0 {
		return
	}
	c.announced = c.found
	klog.FromContext(ctx).Info("Found the router on the nodes' subnets", "router", c.found)
	c.recordEvent(firstByName(nodes), eventRouterFound, c.found, fmt.Sprintf(
		"Pod routes go to router %s, which is on the nodes' subnets", c.found))
}

// noteRouter records which router carries the routes, across restarts, and emits an event if it has changed: the routes
// on the previous router are left in place.
func (c *Controller) noteRouter(ctx context.Context, v *view) {
	id := v.actual.Router.ID
	if c.pairsOnly || len(v.nodes) == 0 || c.recordedRouterID.Load() == id {
		return
	}
	before, err := c.ledger.setRouter(ctx, id)
	if err != nil {
		klog.FromContext(ctx).Error(err, "Cannot record the router in the route ledger", "router", id)
		return
	}
	c.recordedRouterID.Store(id)
	if before != "" && before != id {
		first := v.nodes[slices.Min(slices.Collect(maps.Keys(v.nodes)))]
		c.recordEvent(first, eventRouterChanged, before, fmt.Sprintf(
			"Pod routes go to router %s now. The routes on router %s are left in place; remove them once no subnet has its gateway there", id, before))
	}
}

// recordBlocked records why routes cannot be listed, unless that may pass. The framework only logs it.
func (c *Controller) recordBlocked(err error) {
	lasting := []error{cloud.ErrNotFound, cloud.ErrDenied, cloud.ErrInvalid, cloud.ErrUnsupported}
	class := slices.IndexFunc(lasting, func(class error) bool { return errors.Is(err, class) })
	nodes := slices.DeleteFunc(slices.Clone(c.nodes()), func(node *v1.Node) bool {
		return len(node.Spec.PodCIDRs) == 0 || !namesServer(node, c.region)
	})
	if len(nodes) == 0 {
		nodes = c.nodes()
	}
	if class < 0 || len(nodes) == 0 {
		return
	}
	waiting := slices.DeleteFunc(slices.Clone(nodes), func(node *v1.Node) bool { return isOpen(node) || !namesServer(node, c.region) })
	if len(waiting) == 0 {
		waiting = []*v1.Node{firstByName(nodes)}
	}
	for _, node := range waiting {
		c.recordEvent(node, eventRoutesBlocked, lasting[class].Error(), "Pod routes cannot be written: "+err.Error())
	}
}

// recordRouteLimit records an event on each node whose route is beyond the router's limit.
func (c *Controller) recordRouteLimit(_ context.Context, err *LimitError, refused []pair) {
	v := c.latest.Load()
	if v == nil {
		return
	}
	reported := map[string]bool{}
	for _, p := range refused {
		if node := v.wanted[p]; !reported[node] {
			reported[node] = true
			c.recordEvent(v.nodes[node], eventRouteLimit, fmt.Sprint(err.RouterID, err.Present, err.Limit), err.Error())
		}
	}
}

func (c *Controller) recordPairLimit(_ context.Context, node string, port Port, err error) {
	if v := c.latest.Load(); v != nil {
		c.recordEvent(v.nodes[node], eventPairLimit, fmt.Sprint(port.ID, len(port.AddressPairs)), fmt.Sprintf(
			"Port %s has %s and no room for the node's pod CIDRs: %v", port.ID, step.Count(len(port.AddressPairs), "address pair"), err))
	}
}

func (c *Controller) recordWarnings(v *view) {
	for _, w := range v.desired.warnings {
		c.recordEvent(v.nodes[w.Node], eventRouteInDoubt, w.CIDR, w.String())
	}
}

// recordContested waits for nodes that are being initialized: a port that seems to belong to no node may be theirs.
func (c *Controller) recordContested(v *view) {
	if len(v.desired.early) > 0 && c.initializing.any(c.nodes()) {
		return
	}
	for _, t := range v.assessment.contested {
		c.recordEvent(v.nodes[t.node], eventForeignNextHop, fmt.Sprint(t.route), fmt.Sprintf(
			"Router %s also routes %s to %s, an address of port %s, which belongs to no node; pods of this node lose traffic to it",
			v.actual.Router.ID, t.route.Destination, t.route.NextHop, t.portID))
	}
}

// plannedRoutes are the pairs that the latest plan adds, as far as their next hops are certain.
func (c *Controller) plannedRoutes() []pair {
	v := c.latest.Load()
	if v == nil {
		return nil
	}
	var pairs []pair
	for i, w := range v.desired.Wants {
		if !v.assessment.states[i].routed && v.nextHopsCertain(w.Node) {
			pairs = append(pairs, w.pair())
		}
	}
	return pairs
}

// countRoutes counts the routes of this cluster on the router, and those it needs.
func (c *Controller) countRoutes(router Router) (own, wanted int) {
	v := c.latest.Load()
	if v == nil {
		return 0, 0
	}
	actual := v.actual
	actual.Router = router
	return assess(&v.desired, &actual).own, len(v.desired.Wants)
}
