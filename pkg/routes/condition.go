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

// pluginRevertWindow is how long after an override a plugin's write counts as reverting that override.
const pluginRevertWindow = 10 * time.Minute

// networkCondition returns NetworkUnavailable of the node, or the zero value.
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

// conditionSetByPlugin reports whether the node has a NetworkUnavailable that no route controller wrote.
func conditionSetByPlugin(node *v1.Node) bool {
	c := networkCondition(node)
	return c.Status != "" && c.Reason != reasonRouteCreated && c.Reason != reasonNoRouteCreated
}

// conditionOverrides remembers, for each node, the last time that a route controller overwrote the condition of a network
// plugin. Its zero value is ready to use.
type conditionOverrides struct {
	mu     sync.Mutex
	byNode map[types.UID]conditionOverride
}

type conditionOverride struct {
	available bool
	at        time.Time
}

// observe handles an update of a node. It records an override if a route controller has replaced a plugin's condition,
// and forgets the override if a plugin writes the condition again later than pluginRevertWindow.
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

// alreadyOverriddenTo reports whether the last override of the node's condition set it to the given availability.
func (c *conditionOverrides) alreadyOverriddenTo(node *v1.Node, available bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	last, found := c.byNode[node.UID]
	return found && last.available == available
}

// maskPluginCondition returns the node that the framework gets to see in place of one whose condition a network plugin
// has set. The condition is made to look like the framework's own, so that the framework overwrites it only if it
// disagrees with the routes and has not been overwritten before. obs may be nil.
func (c *Controller) maskPluginCondition(node *v1.Node, obs *observation) *v1.Node {
	routed := obs != nil && obs.hasAllRoutes(node)
	switch {
	case c.conditionOverrides.alreadyOverriddenTo(node, routed):
		return withFrameworkCondition(node, routed)
	case !c.ledger.isPersistent():
		return node // without a ledger, only the framework's reason tells the next process that routes exist; see HadRoute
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

// noteAvailableNodes fills wasAvailable from the nodes and from the previous observation, which may be nil. It must be
// called before other goroutines can see the observation.
func (obs *observation) noteAvailableNodes(before *observation) {
	obs.wasAvailable = make(map[types.UID]bool, len(obs.nodes))
	for _, node := range obs.nodes {
		obs.wasAvailable[node.UID] = isNetworkAvailable(node) || before != nil && before.wasAvailable[node.UID]
	}
}
