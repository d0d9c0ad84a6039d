package routes

import (
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

// Network plugins write NetworkUnavailable too, and some restore their value at once. The framework overwrites every
// reason but its own (kubernetes/kubernetes#136561). So a plugin's condition stays if it agrees with the routes, and
// is corrected once if it does not.

// restoreTime is how soon after a correction a plugin's write counts as restoring its value.
const restoreTime = 10 * time.Minute

// networkCondition returns NetworkUnavailable of the node, or the zero value.
func networkCondition(node *v1.Node) v1.NodeCondition {
	for _, c := range node.Status.Conditions {
		if c.Type == v1.NodeNetworkUnavailable {
			return c
		}
	}
	return v1.NodeCondition{}
}

// isOpen reports whether anybody has marked the node's network available.
func isOpen(node *v1.Node) bool { return networkCondition(node).Status == v1.ConditionFalse }

// waitsForRoutes reports whether a route controller has marked the node's network unavailable.
func waitsForRoutes(node *v1.Node) bool {
	c := networkCondition(node)
	return c.Status == v1.ConditionTrue && c.Reason == noRouteCreated
}

// setByPlugin reports whether the node has a NetworkUnavailable that no route controller wrote.
func setByPlugin(node *v1.Node) bool {
	c := networkCondition(node)
	return c.Status != "" && c.Reason != routeCreated && c.Reason != noRouteCreated
}

// corrections remembers, by node, the last overwriting of a plugin's condition. Its zero value is ready to use.
type corrections struct {
	mu     sync.Mutex
	byNode map[types.UID]correction
}

type correction struct {
	opened bool
	at     time.Time
}

// observe follows one change of a node.
func (c *corrections) observe(before, after *v1.Node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byNode == nil {
		c.byNode = map[types.UID]correction{}
	}
	switch {
	case setByPlugin(before) == setByPlugin(after):
	case setByPlugin(before):
		c.byNode[after.UID] = correction{opened: isOpen(after), at: time.Now()}
	case time.Since(c.byNode[after.UID].at) > restoreTime:
		delete(c.byNode, after.UID)
	}
}

func (c *corrections) forget(node *v1.Node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.byNode, node.UID)
}

// tried reports whether the last correction has opened the node, or closed it, as given.
func (c *corrections) tried(node *v1.Node, open bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	last, found := c.byNode[node.UID]
	return found && last.opened == open
}

// maskPlugin returns a node with a plugin's condition as the framework has to see it. v may be nil.
func (c *Controller) maskPlugin(node *v1.Node, obs *observation) *v1.Node {
	routed := obs != nil && obs.hasAllRoutes(node)
	switch {
	case c.corrections.tried(node, routed):
		return withOwnCondition(node, routed)
	case !c.ledger.stored():
		return node // only the framework's reason tells the next process that the cluster has routes: see HadRoute
	}
	return withOwnCondition(node, isOpen(node))
}

// withOwnCondition returns a copy of the node, as if the framework had opened or closed it.
func withOwnCondition(node *v1.Node, open bool) *v1.Node {
	own := v1.NodeCondition{Type: v1.NodeNetworkUnavailable, Status: v1.ConditionTrue, Reason: noRouteCreated}
	if open {
		own.Status, own.Reason = v1.ConditionFalse, routeCreated
	}
	masked := *node
	masked.Status.Conditions = []v1.NodeCondition{own}
	return &masked
}

// hasAllRoutes reports whether all routes and pairs of the node exist.
func (obs *observation) hasAllRoutes(node *v1.Node) bool {
	return !slices.ContainsFunc(node.Spec.PodCIDRs, func(cidr string) bool {
		i, desired := obs.routeIndex[nodeCIDR{node.Name, cidr}]
		return !desired || !obs.assessment.states[i].healthy()
	})
}

// noteOpenNodes fills wasOpen before the view is published. before may be nil.
func (obs *observation) noteOpenNodes(before *observation) {
	obs.wasOpen = make(map[types.UID]bool, len(obs.nodes))
	for _, node := range obs.nodes {
		obs.wasOpen[node.UID] = isOpen(node) || before != nil && before.wasOpen[node.UID]
	}
}
