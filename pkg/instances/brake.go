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

// toleratedMissing is how many servers may always be missing, however few Nodes
// there are: a small cluster must be able to lose nodes.
const toleratedMissing = 3

// sweepPeriod is how often the state of deleted Nodes is dropped.
const sweepPeriod = 30 * time.Second

// serverCount compares the known Nodes with one list of servers. The brake uses it instead of the servers that were not
// found: when many servers vanish their Nodes turn NotReady one after another, and the first few would be removed
// before the others are noticed. A list may lack servers that exist (an unreachable cell), but that is an equally good
// reason to keep the Nodes.
type serverCount struct {
	of             *serverIndex
	at             time.Time
	known, missing int
	// reporting counts the Nodes with a missing server whose kubelets still report, so they are running somewhere.
	reporting int
	percent   int
}

// limit is how many servers may be missing before the brake holds.
func (s serverCount) limit() int { return max(toleratedMissing, s.known*s.percent/100) }

// held reports whether the brake holds, so that no Node is removed.
func (s serverCount) held() bool { return s.percent > 0 && (s.missing > s.limit() || s.wrongProject()) }

// wrongProject reports whether the list is that of another project: it has none of the cluster's servers, although some
// of them are running. Credentials of another project can read that project without errors, and a cluster of a few
// nodes is too small for the limit.
func (s serverCount) wrongProject() bool { return s.missing == s.known && s.reporting > 0 }

// countServers counts the servers missing in the list, at most once in
// lookupAge for the same list.
func (i *Instances) countServers(listed *serverIndex) serverCount {
	i.mu.Lock()
	last := i.lastCount
	i.mu.Unlock()
	if last.of == listed && time.Since(last.at) <= lookupAge {
		return last
	}
	now := serverCount{of: listed, at: time.Now(), percent: i.BrakePercent}
	nodes := i.nodes()
	systemUUIDEvidence := i.collectUUIDEvidence(nodes)
	var absent []*v1.Node
	for _, node := range nodes {
		ids := i.cachedCandidateIDs(node, systemUUIDEvidence)
		if len(ids) == 0 || abandoned(node) {
			continue
		}
		now.known++
		if listed.hasAny(ids) || listed.bySystemUUID(node) != nil {
			continue
		}
		absent = append(absent, node)
		if nodestate.Ready(node) {
			now.reporting++
		}
	}
	expected := scaledDown(absent, now.known)
	now.known, now.missing = now.known-expected, len(absent)-expected
	meters.missing.Set(float64(now.missing))
	if now.percent > 0 {
		meters.limit.Set(float64(now.limit()))
	} else {
		meters.limit.Set(-1)
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.lastCount = now
	return now
}

// scaledDown returns how many of the Nodes with absent servers were removed on purpose. If all known servers are absent,
// the list may be that of another project or region, and a cordon is not enough evidence.
func scaledDown(absent []*v1.Node, known int) int {
	mayExist := func(node *v1.Node) bool { return !nodestate.MarkedForRemoval(node) || !nodestate.Unreachable(node) }
	if len(absent) == known && slices.ContainsFunc(absent, mayExist) {
		return 0
	}
	count := 0
	for _, node := range absent {
		if leaving(node) {
			count++
		}
	}
	return count
}

// leaving reports whether the Node is cordoned or marked for removal.
func leaving(node *v1.Node) bool { return node.Spec.Unschedulable || nodestate.MarkedForRemoval(node) }

// abandoned reports whether the kubelet fell silent before its Node was initialized. Such a Node has never served, so
// the brake does not count it.
func abandoned(node *v1.Node) bool {
	return nodestate.Uninitialized(node) && nodestate.Unreachable(node)
}

// recount counts again while servers are missing: they may be back, or their Nodes may have been removed.
func (i *Instances) recount(ctx context.Context) {
	i.mu.Lock()
	last := i.lastCount
	i.mu.Unlock()
	if last.missing == 0 || time.Since(last.at) < listCacheTTL {
		return
	}
	listed, err := i.servers.Get(ctx, listCacheTTL)
	if err != nil {
		klog.FromContext(ctx).V(2).Info("Cannot list servers to count the missing ones; will retry", "err", err)
		return
	}
	i.countServers(listed)
}

// recordHeld records an event that the brake keeps this Node.
func (i *Instances) recordHeld(ctx context.Context, node *v1.Node, s serverCount) {
	if s.wrongProject() {
		i.event(ctx, node, eventHeld,
			"None of the servers of %d nodes is in the project, but %d of these nodes are Ready, so no node is "+
				"removed. Check that cloud.conf names the cluster's project and region. If the server was deleted, %s.",
			s.known, s.reporting, removalAdvice(node))
		return
	}
	i.event(ctx, node, eventHeld,
		"The servers of %d of %d nodes are missing at once, which exceeds the limit of %d, so no node is "+
			"removed. If they were deleted, raise --node-deletion-brake (currently %d%%), or %s.",
		s.missing, s.known, s.limit(), s.percent, removalAdvice(node))
}

// removalAdvice returns the steps that remove the Node of a deleted server. The taint comes first, because it releases
// volumes only while the Node exists.
func removalAdvice(node *v1.Node) string {
	remove := "run kubectl delete node " + node.Name
	if len(node.Status.VolumesAttached) == 0 {
		return remove
	}
	return "run kubectl taint nodes " + node.Name + " node.kubernetes.io/out-of-service=nodeshutdown:NoExecute, " +
		"wait until kubectl get volumeattachments no longer lists the node, and then " + remove
}

// forgetDeletedNodes removes the state of deleted Nodes and old lookups, every sweepPeriod.
// No Nodes at all means that the informer has not listed them yet.
func (i *Instances) forgetDeletedNodes() {
	i.mu.Lock()
	due := time.Since(i.lastSweep) >= sweepPeriod
	if due {
		i.lastSweep = time.Now()
	}
	i.mu.Unlock()
	if !due {
		return
	}
	nodes := i.nodes()
	if len(nodes) == 0 {
		return
	}
	living := make(map[string]bool, len(nodes))
	for _, node := range nodes {
		living[nodeKey(node)] = true
	}
	i.failover.retain(living)
	i.mu.Lock()
	defer i.mu.Unlock()
	maps.DeleteFunc(i.matchedServers, func(key, _ string) bool { return !living[key] })
	maps.DeleteFunc(i.zones, func(key, _ string) bool { return !living[key] })
	maps.DeleteFunc(i.notFound, func(key string, _ missingServer) bool { return !living[key] })
	maps.DeleteFunc(i.unmanaged, func(key string, _ bool) bool { return !living[key] })
	maps.DeleteFunc(i.subports, func(key string, _ []nic) bool { return !living[key] })
	maps.DeleteFunc(i.lookups, func(_ string, seen serverLookup) bool { return time.Since(seen.at) > lookupAge })
}
