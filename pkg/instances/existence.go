package instances

import (
	"context"
	"errors"
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"
)

const (
	// minGap is the minimum time between the two 404s that prove a server gone.
	minGap = 4 * time.Second
	// notFoundExpiry is how long after the last 404 the next one counts as a first one again: the Node may have been
	// healthy in between.
	notFoundExpiry = 5 * time.Minute
)

// missingServer has the times of the first and last 404 for a Node's server.
type missingServer struct{ first, last time.Time }

// gone reports whether the Node's server is proven to be deleted. A wrong true
// deletes a Node and lets its pods run twice, so all of this must hold:
//
//   - GET /servers/{id} said 404 twice, a lifecycle period apart, with no
//     other answer or error in between: a cloud in trouble answers 404 too.
//   - After each, the project could still be read: 404 is also returned for
//     credentials that were moved to another project.
//   - A fresh list does not show the server, nor another one that is the Node's: the
//     one on which its kubelet runs or, without a provider ID, one that has its name.
//   - The brake is off.
//
// An error leaves the result undecided and discards the first 404.
func (i *Instances) gone(ctx context.Context, node *v1.Node, ids []string) (bool, error) {
	key := nodeKey(node)
	seen, err := i.lookUpAny(ctx, ids)
	if err != nil {
		i.clearNotFound(key)
		return false, err
	}
	if seen.server != nil {
		i.clearNotFound(key)
		i.events.Reset(node, eventHeld.Reason)
		if i.failover.keepsTaint(seen.server) {
			return false, nil
		}
		return false, i.backInService(ctx, node)
	}
	if seen.held != nil {
		i.recordHeld(ctx, node, *seen.held)
		return false, nil
	}
	if err := i.confirmReadable(ctx); err != nil {
		i.clearNotFound(key)
		return false, err
	}
	since, proven := i.recordNotFound(key, seen.at)
	if !proven {
		klog.FromContext(ctx).V(2).Info("Server not found; the node is kept until the deletion is confirmed", "node", node.Name, "server", ids[0], "since", since)
		return false, nil
	}
	return i.confirmGone(ctx, node, ids, since)
}

// confirmGone compares with a new server list before the Node is reported as gone.
func (i *Instances) confirmGone(ctx context.Context, node *v1.Node, ids []string, since time.Time) (bool, error) {
	// A recreated machine is in an older list, too.
	if known, ok := i.servers.Peek(listCacheTTL); ok && node.Spec.ProviderID != "" && !known.hasAny(ids) {
		if running := known.bySystemUUID(node); running != nil {
			return false, i.keepReplaced(ctx, node, running)
		}
	}
	listed, err := i.servers.Get(ctx, minGap)
	if err != nil {
		return false, err
	}
	if listed.hasAny(ids) {
		return false, nil // Nova contradicts itself: ask again next period
	}
	another, err := listed.find(node)
	var ambiguous *ambiguousError
	if errors.As(err, &ambiguous) {
		return false, nil
	}
	if another != nil {
		return false, i.keepReplaced(ctx, node, another)
	}
	count := i.countServers(listed)
	if count.held() {
		i.recordHeld(ctx, node, count)
		return false, nil
	}
	klog.FromContext(ctx).Info("Server is gone; its node will be removed", "node", node.Name, "server", ids[0], "missingSince", since)
	return true, nil
}

// keepReplaced keeps a Node that runs on a different server than the one in its provider ID, and records an event.
func (i *Instances) keepReplaced(ctx context.Context, node *v1.Node, server *Server) error {
	i.recordReplaced(ctx, node, server)
	return i.backInService(ctx, node)
}

// recordReplaced records an event if the provider ID names another server than the Node's.
func (i *Instances) recordReplaced(ctx context.Context, node *v1.Node, server *Server) {
	if named := i.knownServerID(node); node.Spec.ProviderID != "" && named != server.ID {
		i.event(ctx, node, eventReplaced,
			"This node runs on server %s, but its provider ID names its previous server %s. Drain the node, wait until its volumes are detached, run kubectl delete node %s, delete its remaining pods, remove /etc/cni/net.d/10-containerd-net.conflist on the machine, then restart its kubelet.",
			server.ID, named, node.Name)
	}
}

// recordNotFound stores a 404, and returns the time of the first 404 in a row and whether that is long enough.
func (i *Instances) recordNotFound(key string, at time.Time) (time.Time, bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	s, known := i.notFound[key]
	if !known || at.Sub(s.last) > max(notFoundExpiry, 3*i.MonitorPeriod) {
		s = missingServer{first: at}
	}
	s.last = at
	i.notFound[key] = s
	return s.first, at.Sub(s.first) >= i.gap()
}

// clearNotFound forgets the 404s of a Node.
func (i *Instances) clearNotFound(key string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	delete(i.notFound, key)
}

// gap returns the minimum time between the two 404s: one period minus a margin for its jitter.
func (i *Instances) gap() time.Duration { return max(minGap, i.MonitorPeriod*4/5) }

// confirmReadable returns nil when the project was readable within lookupAge, which is less than the gap: so between
// two 404s there is always one such check.
func (i *Instances) confirmReadable(ctx context.Context) error {
	i.mu.Lock()
	fresh := !i.readable.IsZero() && time.Since(i.readable) <= lookupAge
	i.mu.Unlock()
	if fresh {
		return nil
	}
	at := time.Now()
	if err := i.cloud.Readable(ctx); err != nil {
		return fmt.Errorf("confirm that the project can be read: %w", err)
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.readable = at
	return nil
}
