package routes

import (
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

// Network plugins write the NetworkUnavailable condition too, and some write their value back as soon as it changes. The
// framework overwrites every condition whose reason is not its own (kubernetes/kubernetes#136561), so the two would
// overwrite each other forever. To prevent that, a plugin's condition is left alone if it agrees with the state of the
// routes, and is overwritten only once if it does not.

// pluginRevertWindow starts when a route controller overwrites a network plugin's NetworkUnavailable condition. If the
// plugin writes the condition again within this time, the plugin is assumed to be undoing that change.
const pluginRevertWindow = 10 * time.Minute

// networkCondition returns the node's NetworkUnavailable condition, or the zero value if the node has none.
func networkCondition(node *v1.Node) v1.NodeCondition {
	for _, c := range node.Status.Conditions {
		if c.Type == v1.NodeNetworkUnavailable {
			return c
		}
	}
	return v1.NodeCondition{}
}

// isNetworkAvailable reports whether the node's NetworkUnavailable condition is False, no matter who set it.
func isNetworkAvailable(node *v1.Node) bool {
	return networkCondition(node).Status == v1.ConditionFalse
}

// waitsForRoutes reports whether a route controller has marked the node's network unavailable.
func waitsForRoutes(node *v1.Node) bool {
	c := networkCondition(node)
	return c.Status == v1.ConditionTrue && c.Reason == reasonNoRouteCreated
}

// conditionSetByPlugin reports whether the node has a NetworkUnavailable condition that no route controller wrote. Such
// a condition is assumed to come from a network plugin.
func conditionSetByPlugin(node *v1.Node) bool {
	c := networkCondition(node)
	return c.Status != "" && c.Reason != reasonRouteCreated && c.Reason != reasonNoRouteCreated
}

// conditionOverrides remembers, for each node, the last time that a route controller overwrote a NetworkUnavailable
// condition that a network plugin had set. Its zero value is ready to use.
type conditionOverrides struct {
	mu     sync.Mutex
	byNode map[types.UID]conditionOverride
}

type conditionOverride struct {
	available bool
	at        time.Time
}

// observe handles an update of a node. If a route controller has overwritten a network plugin's NetworkUnavailable
// condition, it records that override. It forgets the override if the plugin writes the condition again after
// pluginRevertWindow has passed.
func (c *conditionOverrides) observe(before, after *v1.Node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byNode == nil {
		c.byNode = map[types.UID]conditionOverride{}
	}
	switch {
	case conditionSetByPlugin(before) == conditionSetByPlugin(after):
	case conditionSetByPlugin(before):
		c.byNode[after.UID] = conditionOverride{available: isNetworkAvailable(after), at: time.Now()}
	case time.Since(c.byNode[after.UID].at) > pluginRevertWindow:
		delete(c.byNode, after.UID)
	}
}

func (c *conditionOverrides) forget(node *v1.Node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.byNode, node.UID)
}

// alreadyOverriddenTo reports whether a route controller has already overwritten a network plugin's NetworkUnavailable
// condition on the node, and last did so with the given availability.
func (c *conditionOverrides) alreadyOverriddenTo(node *v1.Node, available bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	last, found := c.byNode[node.UID]
	return found && last.available == available
}

// maskPluginCondition takes a node whose NetworkUnavailable condition a network plugin has set, and returns the version
// of it that the framework's route controller gets to see. In that version, the condition looks as if the framework had
// written it. The framework then overwrites the condition only if it disagrees with the routes and has not been
// overwritten before. obs may be nil.
func (c *Controller) maskPluginCondition(node *v1.Node, obs *observation) *v1.Node {
	routed := obs != nil && obs.hasAllRoutes(node)
	switch {
	case c.conditionOverrides.alreadyOverriddenTo(node, routed):
		return withFrameworkCondition(node, routed)
	case !c.ledger.isPersistent():
		// Let the framework overwrite the plugin's condition. Without a stored ledger, only the reason RouteCreated tells
		// the next process that the node's routes exist; see HadRoute.
		return node
	}
	return withFrameworkCondition(node, isNetworkAvailable(node))
}

// withFrameworkCondition returns a copy of the node whose only condition is NetworkUnavailable, as the framework would
// write it for an available or unavailable network.
func withFrameworkCondition(node *v1.Node, available bool) *v1.Node {
	own := v1.NodeCondition{Type: v1.NodeNetworkUnavailable, Status: v1.ConditionTrue, Reason: reasonNoRouteCreated}
	if available {
		own.Status, own.Reason = v1.ConditionFalse, reasonRouteCreated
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

// noteAvailableNodes records in obs.wasAvailable which nodes have an available network now or had one earlier. before
// is the previous observation, and may be nil. The method must be called before other goroutines can see obs.
func (obs *observation) noteAvailableNodes(before *observation) {
	obs.wasAvailable = make(map[types.UID]bool, len(obs.nodes))
	for _, node := range obs.nodes {
		obs.wasAvailable[node.UID] = isNetworkAvailable(node) || before != nil && before.wasAvailable[node.UID]
	}
}
