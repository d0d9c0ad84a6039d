package instances

import (
	"context"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"

	"underlay/internal/nodestate"
	"underlay/internal/poll"
)

// earlyCheckPeriod is how often the informer's cache is searched for Nodes that have just become NotReady.
const earlyCheckPeriod = time.Second

// checkNewlyUnreachableNodes checks the server of each Node with volumes as soon as the Node becomes unreachable, and
// taints the Node as out of service if the server is deleted. The framework's calls of InstanceExists have the same
// effect, but they need up to twice --node-monitor-period to get the two 404 responses that prove a deletion.
func (i *Instances) checkNewlyUnreachableNodes(ctx context.Context) {
	missing := map[string]bool{}
	for _, node := range i.nodes() {
		recent := time.Since(readinessChangeTime(node)).Abs() < i.notFoundInterval()
		if recent && i.releaseVolumesIfDeleted(ctx, node) {
			missing[i.knownServerID(node)] = true
		}
	}
	if len(missing) == 0 || poll.Sleep(ctx, i.notFoundInterval()) != nil {
		return
	}
	for _, node := range i.nodes() {
		if id := i.knownServerID(node); missing[id] {
			i.mu.Lock()
			// Drop the cached 404 to force a new request, because the second 404 counts only if it comes well after the
			// first.
			delete(i.lookups, id)
			i.mu.Unlock()
			i.releaseVolumesIfDeleted(ctx, node)
		}
	}
}

// releaseVolumesIfDeleted taints an unreachable Node with volumes as out of service if its server is proven to be
// deleted. It reports whether Nova's last response for the server was a 404.
func (i *Instances) releaseVolumesIfDeleted(ctx context.Context, node *v1.Node) bool {
	id := i.knownServerID(node)
	needsTaint := len(node.Status.VolumesAttached) > 0 && outOfServiceTaint(node) == nil
	if id == "" || !needsTaint || !nodestate.Unreachable(node) {
		return false
	}
	deleted, err := i.isServerDeleted(ctx, node, []string{id})
	if deleted {
		_, err = i.releaseVolumes(ctx, node)
	}
	if err != nil {
		klog.FromContext(ctx).V(2).Info("Cannot check the server of a node that is not ready; will retry", "node", node.Name, "err", err)
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	_, missing := i.notFound[nodeKey(node)]
	return missing
}
