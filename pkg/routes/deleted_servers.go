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
	// serverCheckTime bounds how long one observation waits for Nova.
	serverCheckTime = 5 * time.Second
	// serverAnswerTTL is how long Nova is not asked again about a node.
	serverAnswerTTL = time.Minute
)

// serverAnswer is whether Nova has confirmed that a node's server is deleted.
type serverAnswer struct {
	deleted bool
	at      time.Time
}

// findDeletedServers returns the nodes whose routes may be removed from a full router: they are not ready, Neutron lists
// no port of theirs, and Nova confirms that their server is deleted. It makes no call unless the router has refused a
// route. Called with observeMu held.
func (c *Controller) findDeletedServers(ctx context.Context, obs *observation) map[string]bool {
	api, can := c.routers.(LookupAPI)
	if !can || !c.routerWriter.limit.known() {
		c.serverAnswers = nil
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, serverCheckTime)
	defer cancel()
	answers, deleted := map[string]serverAnswer{}, map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(obs.desired.withoutPorts)) {
		node := obs.nodes[name]
		if nodestate.Ready(node) {
			continue
		}
		key := nodeFingerprint(node)
		answer := c.serverAnswers[key]
		if time.Since(answer.at) >= serverAnswerTTL && ctx.Err() == nil {
			answer = serverAnswer{serverDeleted(ctx, api, node), time.Now()}
		}
		answers[key], deleted[name] = answer, answer.deleted
	}
	c.serverAnswers = answers
	return deleted
}

// serverDeleted reports whether Nova has none of the servers that the node may run on. An error counts as no.
func serverDeleted(ctx context.Context, api LookupAPI, node *v1.Node) bool {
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

// routesOfDeletedServers returns this cluster's routes on the router for the nodes of deleted servers, by node.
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
