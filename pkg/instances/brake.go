package instances

import (
	"context"
	"maps"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"

	"underlay/internal/nodestate"
)

// minBrakeLimit is the number of servers that may be missing before Node deletions are blocked, regardless of the
// percentage in --node-deletion-brake. Without this minimum, a small cluster could not remove the Node of any deleted
// server.
const minBrakeLimit = 3

// prunePeriod is how often the cached data of deleted Nodes is dropped.
const prunePeriod = 30 * time.Second

// serverCount is the result of comparing the Nodes with one list of servers. It is the input of the deletion brake
// (--node-deletion-brake), which blocks all Node deletions while too many servers are missing.
//
// The brake counts the servers that are missing from a list, and not the 404 responses. When many servers vanish, their
// Nodes become NotReady one after another, so a count of 404 responses would let the first few be deleted before the
// others are noticed. A list may also lack servers that exist, for example those of an unreachable cell, but that is an
// equally good reason to keep the Nodes.
type serverCount struct {
	list      *serverIndex
	countedAt time.Time
	// known counts the Nodes whose server ID is known. missing counts the known Nodes whose server is not in Nova's
	// server list. Neither includes the Nodes that were scaled down on purpose.
	known, missing int
	// missingButReady counts the Nodes that are Ready although their server is not in Nova's server list. A Ready Node
	// must be running somewhere, so such a Node casts doubt on the list.
	missingButReady int
	// percent is the value of --node-deletion-brake.
	percent int
}

// limit returns how many servers may be missing before all Node deletions are blocked.
func (s serverCount) limit() int { return max(minBrakeLimit, s.known*s.percent/100) }

// blocksDeletion reports whether so many servers are missing that no Node may be deleted (--node-deletion-brake).
func (s serverCount) blocksDeletion() bool {
	return s.percent > 0 && (s.missing > s.limit() || s.looksLikeOtherProject())
}

// looksLikeOtherProject reports whether Nova's server list has none of the cluster's servers although some Nodes are
// Ready, which suggests that the credentials belong to another project. This needs its own check, because such
// credentials cause no errors, and a cluster of a few nodes never exceeds the limit of missing servers.
func (s serverCount) looksLikeOtherProject() bool {
	return s.missing == s.known && s.missingButReady > 0
}

// countServers counts the Nodes whose servers are missing from the given server list, and updates the metrics of the
// deletion brake. The result for one server list is cached for lookupCacheTTL.
func (i *Instances) countServers(listed *serverIndex) serverCount {
	i.mu.Lock()
	last := i.lastCount
	i.mu.Unlock()
	if last.list == listed && time.Since(last.countedAt) <= lookupCacheTTL {
		return last
	}
	count := serverCount{list: listed, countedAt: time.Now(), percent: i.BrakePercent}
	nodes := i.nodes()
	uuids := i.collectUUIDEvidence(nodes)
	var absent []*v1.Node
	for _, node := range nodes {
		ids := i.cachedCandidateIDs(node, uuids)
		if len(ids) == 0 || unreachableBeforeInit(node) {
			continue
		}
		count.known++
		if listed.hasAny(ids) || listed.bySystemUUID(node) != nil {
			continue
		}
		absent = append(absent, node)
		if nodestate.Ready(node) {
			count.missingButReady++
		}
	}
	intended := countScaledDownNodes(absent, count.known)
	count.known, count.missing = count.known-intended, len(absent)-intended
	meters.missing.Set(float64(count.missing))
	if count.percent > 0 {
		meters.limit.Set(float64(count.limit()))
	} else {
		meters.limit.Set(-1)
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.lastCount = count
	return count
}

// countScaledDownNodes returns how many of the absent Nodes were removed on purpose. A Node is absent if its server is
// not in Nova's server list. It counts as removed on purpose if it is cordoned or marked for removal.
//
// If the servers of all known Nodes are absent, the server list may be that of another project or region, and a cordon
// is not enough evidence. The result is then 0, unless every Node is both marked for removal and unreachable.
func countScaledDownNodes(absent []*v1.Node, known int) int {
	mayExist := func(node *v1.Node) bool { return !nodestate.MarkedForRemoval(node) || !nodestate.Unreachable(node) }
	if len(absent) == known && slices.ContainsFunc(absent, mayExist) {
		return 0
	}
	count := 0
	for _, node := range absent {
		if cordonedOrMarkedForRemoval(node) {
			count++
		}
	}
	return count
}

// cordonedOrMarkedForRemoval reports whether the Node is cordoned, is being deleted, or has an autoscaler's removal
// taint.
func cordonedOrMarkedForRemoval(node *v1.Node) bool {
	return node.Spec.Unschedulable || nodestate.MarkedForRemoval(node)
}

// unreachableBeforeInit reports whether the kubelet stopped reporting before its Node was initialized. Such a Node has
// never run a regular workload, so the deletion brake does not count its server as missing.
func unreachableBeforeInit(node *v1.Node) bool {
	return nodestate.Uninitialized(node) && nodestate.Unreachable(node)
}

// recountMissingServers counts the missing servers again if the last count found any. That keeps the metrics current,
// because the servers may have reappeared, or their Nodes may have been deleted.
func (i *Instances) recountMissingServers(ctx context.Context) {
	i.mu.Lock()
	last := i.lastCount
	i.mu.Unlock()
	if last.missing == 0 || time.Since(last.countedAt) < listCacheTTL {
		return
	}
	listed, err := i.servers.Get(ctx, listCacheTTL)
	if err != nil {
		klog.FromContext(ctx).V(2).Info("Cannot list servers to count the missing ones; will retry", "err", err)
		return
	}
	i.countServers(listed)
}

// warnDeletionHeld records an event that explains why the deletion brake (--node-deletion-brake) blocks the deletion of
// this Node.
func (i *Instances) warnDeletionHeld(ctx context.Context, node *v1.Node, count serverCount) {
	if count.looksLikeOtherProject() {
		i.recordEvent(ctx, node, eventDeletionHeld,
			"None of the servers of %d nodes is in the project, but %d of these nodes are Ready, so no node is "+
				"removed. Check that cloud.conf names the cluster's project and region. See %s.",
			count.known, count.missingButReady, ManualDeletionHeld)
		return
	}
	i.recordEvent(ctx, node, eventDeletionHeld,
		"The servers of %d of %d nodes are missing at once, which exceeds the limit of %d, so no node is "+
			"removed. The limit follows from --node-deletion-brake (currently %d%%). The servers may still be running. See %s.",
		count.missing, count.known, count.limit(), count.percent, ManualDeletionHeld)
}

// forgetDeletedNodes drops the cached data of deleted Nodes and the expired results of server lookups, at most once in
// each prunePeriod. It does nothing while there are no Nodes at all, because the informer has then not listed them yet.
func (i *Instances) forgetDeletedNodes() {
	i.mu.Lock()
	due := time.Since(i.lastPrune) >= prunePeriod
	if due {
		i.lastPrune = time.Now()
	}
	i.mu.Unlock()
	if !due {
		return
	}
	nodes := i.nodes()
	if len(nodes) == 0 {
		return
	}
	existing := make(map[string]bool, len(nodes))
	for _, node := range nodes {
		existing[nodeKey(node)] = true
	}
	i.failover.pruneTimers(existing)
	i.mu.Lock()
	defer i.mu.Unlock()
	maps.DeleteFunc(i.matchedServers, func(key, _ string) bool { return !existing[key] })
	maps.DeleteFunc(i.zones, func(key, _ string) bool { return !existing[key] })
	maps.DeleteFunc(i.notFound, func(key string, _ notFoundStreak) bool { return !existing[key] })
	maps.DeleteFunc(i.unmanaged, func(key string, _ bool) bool { return !existing[key] })
	maps.DeleteFunc(i.subports, func(key string, _ []nic) bool { return !existing[key] })
	maps.DeleteFunc(i.lookups, func(_ string, lookup serverLookup) bool { return time.Since(lookup.requested) > lookupCacheTTL })
}
