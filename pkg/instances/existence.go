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
	// minNotFoundInterval is the minimum time between the two 404 responses that prove that a server is deleted.
	minNotFoundInterval = 4 * time.Second
	// notFoundExpiry is how long a 404 response for a server is remembered. If three periods of the node lifecycle
	// controller are longer, that time is used instead. A later 404 counts as the first one again, because the Node may
	// have been healthy in between.
	notFoundExpiry = 5 * time.Minute
)

// notFoundStreak has the times of the first and the last of consecutive 404 responses for a Node's server.
type notFoundStreak struct{ first, last time.Time }

// isServerDeleted reports whether the Node's server is proven to be deleted. A wrong result of true deletes the Node
// and lets its pods run twice, so all of these conditions must hold:
//
//   - GET /servers/{id} returned 404 twice, about one period of the node lifecycle controller apart, with no other
//     response or error in between. One 404 is not enough, because a failing cloud returns it too.
//   - The project was readable after each 404. Nova also returns 404 if the credentials were moved to another project.
//   - A fresh server list contains neither the server nor a replacement for it. A replacement is the server that the
//     kubelet runs on or, for a Node without a provider ID, a server with the Node's name.
//   - The deletion brake does not block deletions (see serverCount).
//
// If the GET or the check of the project fails, the earlier 404 is discarded. If the server exists, isServerDeleted
// removes this package's out-of-service taint, unless failover still needs it.
func (i *Instances) isServerDeleted(ctx context.Context, node *v1.Node, ids []string) (bool, error) {
	key := nodeKey(node)
	lookup, err := i.lookUpFirstExisting(ctx, ids)
	if err != nil {
		i.clearNotFound(key)
		return false, err
	}
	if lookup.server != nil {
		i.clearNotFound(key)
		i.events.Reset(node, eventDeletionHeld.Reason)
		if i.failover.keepsTaint(lookup.server) {
			return false, nil
		}
		return false, i.removeOutOfServiceTaint(ctx, node)
	}
	if lookup.heldByBrake != nil {
		i.warnDeletionHeld(ctx, node, *lookup.heldByBrake)
		return false, nil
	}
	if err := i.confirmReadable(ctx); err != nil {
		i.clearNotFound(key)
		return false, err
	}
	since, proven := i.recordNotFound(key, lookup.requested)
	if !proven {
		klog.FromContext(ctx).V(2).Info("Server not found; the node is kept until the deletion is confirmed", "node", node.Name, "server", ids[0], "since", since)
		return false, nil
	}
	return i.confirmDeletedInList(ctx, node, ids, since)
}

// confirmDeletedInList makes the final checks of isServerDeleted, which need a fresh server list. since is the time of
// the first 404 response.
func (i *Instances) confirmDeletedInList(ctx context.Context, node *v1.Node, ids []string, since time.Time) (bool, error) {
	// If a cached list already shows that the kubelet runs on a replacement server, no fresh list is needed.
	if cached, ok := i.servers.Peek(listCacheTTL); ok && node.Spec.ProviderID != "" && !cached.hasAny(ids) {
		if running := cached.bySystemUUID(node); running != nil {
			return false, i.keepNodeOfReplacedServer(ctx, node, running)
		}
	}
	listed, err := i.servers.Get(ctx, minNotFoundInterval)
	if err != nil {
		return false, err
	}
	if listed.hasAny(ids) {
		// Nova lists the server despite the 404, so keep the Node until the framework's next check.
		return false, nil
	}
	replacement, err := listed.find(node)
	var ambiguous *ambiguousError
	if errors.As(err, &ambiguous) {
		return false, nil
	}
	if replacement != nil {
		return false, i.keepNodeOfReplacedServer(ctx, node, replacement)
	}
	count := i.countServers(listed)
	if count.blocksDeletion() {
		i.warnDeletionHeld(ctx, node, count)
		return false, nil
	}
	klog.FromContext(ctx).Info("Server is gone; its node will be removed", "node", node.Name, "server", ids[0], "missingSince", since)
	return true, nil
}

// keepNodeOfReplacedServer handles a Node that runs on a different server than the one in its provider ID. It records
// an event, and removes this package's out-of-service taint.
func (i *Instances) keepNodeOfReplacedServer(ctx context.Context, node *v1.Node, server *Server) error {
	i.warnIfServerReplaced(ctx, node, server)
	return i.removeOutOfServiceTaint(ctx, node)
}

// warnIfServerReplaced records an event if the Node's provider ID names a server other than the one that the Node runs
// on.
func (i *Instances) warnIfServerReplaced(ctx context.Context, node *v1.Node, server *Server) {
	if named := i.knownServerID(node); node.Spec.ProviderID != "" && named != server.ID {
		i.recordEvent(ctx, node, eventReplaced,
			"This node runs on server %s, but its provider ID names its previous server %s. The provider ID changes only if the node registers again. See %s.",
			server.ID, named, ManualRegisterAgain)
	}
}

// recordNotFound records a 404 response for the Node's server. It returns the time of the first of the consecutive 404
// responses, and whether they have continued for long enough to prove that the server is deleted.
func (i *Instances) recordNotFound(key string, at time.Time) (time.Time, bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	streak, known := i.notFound[key]
	if !known || at.Sub(streak.last) > max(notFoundExpiry, 3*i.MonitorPeriod) {
		streak = notFoundStreak{first: at}
	}
	streak.last = at
	i.notFound[key] = streak
	return streak.first, at.Sub(streak.first) >= i.notFoundInterval()
}

// clearNotFound forgets the 404 responses that were recorded for a Node's server.
func (i *Instances) clearNotFound(key string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	delete(i.notFound, key)
}

// notFoundInterval returns the minimum time between the two 404 responses that prove that a server is deleted. It is
// one period of the node lifecycle controller minus a margin for jitter, but at least minNotFoundInterval.
func (i *Instances) notFoundInterval() time.Duration {
	return max(minNotFoundInterval, i.MonitorPeriod*4/5)
}

// confirmReadable returns an error if the project cannot be read. A successful check is cached for lookupCacheTTL. That
// is shorter than notFoundInterval, so the project is always checked again between two 404 responses.
func (i *Instances) confirmReadable(ctx context.Context) error {
	i.mu.Lock()
	fresh := !i.lastReadable.IsZero() && time.Since(i.lastReadable) <= lookupCacheTTL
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
	i.lastReadable = at
	return nil
}
