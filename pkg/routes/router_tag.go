package routes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/klog/v2"

	"underlay/internal/backoff"
	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/poll"
)

const (
	// initialTagRetryDelay and maxTagRetryDelay bound the pause after a failed attempt to tag the router.
	initialTagRetryDelay = 10 * time.Second
	maxTagRetryDelay     = 10 * time.Minute
	// maxTagsOfOtherClusters is how many tags of other clusters a router may have before the tags of deleted clusters are
	// removed. Neutron allows only 50 tags on a router, and the router's owner needs some of them.
	maxTagsOfOtherClusters = 10
)

// routerTagger adds the cluster's owner.RouterTag to the router. The command underlay cleanup uses the tag to identify
// the cluster's routes. It replaces the tag only when the server that the tag names is no longer a node. A tag that
// someone else removes is not added again until the process restarts, so that routerTagger does not compete with a tool
// that replaces all tags.
type routerTagger struct {
	api          Cloud
	routerWriter *routerWriter
	clusterID    func(context.Context) (string, error)

	cachedClusterID string // the result of clusterID, or "" before the first call
	// routerID and server identify the router and the server of the tag that was last found or added.
	routerID, server string
}

// keepRouterTagged checks the cluster's tag on the router each time the routes have been read or written. It stops when
// ctx ends or tagging is permanently refused. Routes do not depend on the tag, so only the first failure is logged.
func (c *Controller) keepRouterTagged(ctx context.Context, tagger *routerTagger) {
	failures := 0
	for {
		select {
		case <-c.tagDue:
		case <-ctx.Done():
			return
		}
		err := tagger.sync(ctx, c.lastObservation.Load())
		if err == nil || ctx.Err() != nil {
			failures = 0
			continue
		}
		refused := isTagRefused(err)
		if failures == 0 || refused {
			klog.FromContext(ctx).Info("Cannot tag the router with the cluster ID. Routes are not affected, but underlay cleanup may need --router "+
				"while the servers exist. To add the tag, fix the cause and restart the controller manager", "reason", err)
		}
		if refused || poll.Sleep(ctx, backoff.Delay(initialTagRetryDelay, maxTagRetryDelay, failures)) != nil {
			return
		}
		failures++
	}
}

// isTagRefused reports whether Neutron or Kubernetes would also refuse the next attempt to tag the router. A denial by
// the credential's access rules does not count: the client answers such a retry without sending a request, and the
// denial ends when the credential is rotated.
func isTagRefused(err error) bool {
	if denial, ok := errors.AsType[*cloud.Error](err); ok && denial.Barred {
		return false
	}
	return isPermanent(err) || errors.Is(err, cloud.ErrNotFound) || apierrors.IsForbidden(err)
}

// sync makes sure that the router has a tag with this cluster's ID and the server of a current node. It makes no API call
// if the tag is known to be current.
func (t *routerTagger) sync(ctx context.Context, obs *observation) error {
	router, err := t.routerWriter.cachedRouter(ctx)
	if err != nil {
		return nil //nolint:nilerr // the next observation reports it
	}
	nodes, newest := obs.nodesByServerID(router)
	if current := t.routerID == router.ID && nodes[t.server] != nil; current || newest == "" {
		return nil
	}
	if t.cachedClusterID == "" {
		if t.cachedClusterID, err = t.clusterID(ctx); err != nil || t.cachedClusterID == "" {
			return err
		}
	}
	tags := owner.RouterTags(router.Tags)
	desired := owner.RouterTag{Cluster: t.cachedClusterID, Server: newest}
	if valid := lists.First(tags, func(tag owner.RouterTag) bool { return tag.Cluster == t.cachedClusterID && nodes[tag.Server] != nil }); valid != nil {
		desired = *valid
	}
	// A tag with another cluster ID that names the server of one of this cluster's nodes is outdated too: either the
	// server was reused, or this cluster's ID has changed.
	outdated := lists.Filter(tags, func(tag owner.RouterTag) bool {
		return tag != desired && (tag.Cluster == t.cachedClusterID || nodes[tag.Server] != nil)
	})
	if err := t.write(ctx, router, desired, outdated); err != nil {
		return err
	}
	t.routerID, t.server = router.ID, desired.Server
	return nil
}

// write removes the outdated tags, and adds the desired tag if it is missing. It removes first, because the router may
// already have as many tags as Neutron allows.
func (t *routerTagger) write(ctx context.Context, router neutron.Router, desired owner.RouterTag, outdated []owner.RouterTag) error {
	missing := !slices.Contains(router.Tags, desired.String())
	if !missing && len(outdated) == 0 {
		return nil
	}
	for _, tag := range outdated {
		if err := t.api.RemoveRouterTag(ctx, router.ID, tag.String()); err != nil {
			return fmt.Errorf("remove an outdated tag: %w", err)
		}
	}
	if missing {
		if err := t.api.AddRouterTag(ctx, router.ID, desired.String()); err != nil {
			return err
		}
		klog.FromContext(ctx).Info("Tagged the router with the cluster ID", "router", router.ID, "tag", desired.String())
		t.prune(ctx, router)
	}
	// Read the router again, because tagging has changed its revision. If this read fails, the next write of routes reads
	// the router.
	_, _ = t.routerWriter.read(ctx)
	return nil
}

// prune removes the tags of other clusters that name a deleted server, if there are more than maxTagsOfOtherClusters
// tags of other clusters. Such a tag no longer identifies any route. Errors are ignored, because the next cluster that
// tags the router tries again.
func (t *routerTagger) prune(ctx context.Context, router neutron.Router) {
	others := lists.Filter(owner.RouterTags(router.Tags), func(tag owner.RouterTag) bool { return tag.Cluster != t.cachedClusterID })
	if len(others) <= maxTagsOfOtherClusters {
		return
	}
	for _, tag := range others {
		if deleted, err := t.api.ServerDeleted(ctx, tag.Server); err == nil && deleted {
			_ = t.api.RemoveRouterTag(ctx, router.ID, tag.String())
		}
	}
}

// nodesByServerID returns the nodes that need routes, by the IDs of their servers. newest is the server of the newest
// node that has a route on the router, or "". The router's tag names the newest server, because a rolling replacement
// of the nodes removes that server last.
func (obs *observation) nodesByServerID(router neutron.Router) (nodes map[string]*v1.Node, newest string) {
	nodes = make(map[string]*v1.Node, len(obs.nodes))
	present := routeKeysOf(router)
	for _, route := range obs.desired.Wants {
		port, node := obs.actual.ports.Port(route.PortID), obs.nodes[route.Node]
		if port == nil || port.DeviceID == "" {
			continue
		}
		nodes[port.DeviceID] = node
		if present[route.key()] && (newest == "" || !node.CreationTimestamp.Before(&nodes[newest].CreationTimestamp)) {
			newest = port.DeviceID
		}
	}
	return nodes, newest
}
