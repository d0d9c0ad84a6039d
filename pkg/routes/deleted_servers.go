package routes

import (
	"context"
	"maps"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"

	"underlay/internal/nodeidentity"
	"underlay/internal/nodestate"
)

const (
	// serverCheckTimeout bounds the total time that findDeletedServers waits for Nova.
	serverCheckTimeout = 5 * time.Second
	// serverCheckTTL is how long the result of checking a node's server in Nova is cached.
	serverCheckTTL = time.Minute
)

// serverCheck is the cached result of asking Nova whether a node's server is deleted.
type serverCheck struct {
	deleted bool
	at      time.Time
}

// findDeletedServers returns the nodes whose routes may be removed from a router that is at its limit. Such a node is
// not ready, has no port in Neutron, and has a server that Nova confirms as deleted. The function makes no API call
// unless the router has refused a route. The caller must hold observeMu.
func (c *Controller) findDeletedServers(ctx context.Context, obs *observation) map[string]bool {
	if !c.routerWriter.limit.isReached() {
		c.serverChecks = nil
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, serverCheckTimeout)
	defer cancel()
	answers, deleted := map[string]serverCheck{}, map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(obs.desired.withoutPorts)) {
		node := obs.nodes[name]
		if nodestate.Ready(node) {
			continue
		}
		key := nodeFingerprint(node)
		answer := c.serverChecks[key]
		if time.Since(answer.at) >= serverCheckTTL && ctx.Err() == nil {
			answer = serverCheck{serverDeleted(ctx, c.api, node), time.Now()}
		}
		answers[key], deleted[name] = answer, answer.deleted
	}
	c.serverChecks = answers
	return deleted
}

// serverDeleted reports whether Nova confirms the deletion of every server that the node may run on. It returns false
// after an error.
func serverDeleted(ctx context.Context, api Cloud, node *v1.Node) bool {
	identity := nodeidentity.Of(node)
	ids := []string{identity.FromProviderID}
	if !slices.Contains(identity.FromSystemUUID, identity.FromProviderID) {
		ids = append(ids, identity.FromSystemUUID...)
	}
	for _, id := range ids {
		deleted, err := api.ServerDeleted(ctx, id)
		if err != nil {
			klog.FromContext(ctx).Info("Cannot check whether the node's server is deleted; its routes are kept", "node", node.Name, "reason", err)
		}
		if !deleted {
			return false
		}
	}
	return true
}

// routesOfDeletedServers returns the routes that this cluster still has on the router for nodes whose servers are
// deleted. The result is keyed by node name.
func (obs *observation) routesOfDeletedServers(present map[routeKey]bool) map[string][]routeKey {
	routes := map[string][]routeKey{}
	for key := range present {
		node := obs.desired.PodCIDRs[key.prefix]
		if obs.serverDeleted[node] && (obs.actual.Written[key] || slices.Contains(internalIPs(obs.nodes[node]), key.nextHop)) {
			routes[node] = append(routes[node], key)
		}
	}
	return routes
}
