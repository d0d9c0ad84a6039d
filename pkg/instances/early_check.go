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

// checkEarly looks for the servers of Nodes with volumes as soon as these are NotReady, and puts those of deleted
// servers out of service. The framework does the same, but needs up to two of its periods for the two reads.
func (i *Instances) checkEarly(ctx context.Context) {
	missing := map[string]bool{}
	for _, node := range i.nodes() {
		recent := time.Since(readinessChanged(node)).Abs() < i.notFoundInterval()
		if recent && i.releaseIfGone(ctx, node) {
			missing[i.knownServerID(node)] = true
		}
	}
	if len(missing) == 0 || poll.Sleep(ctx, i.notFoundInterval()) != nil {
		return
	}
	for _, node := range i.nodes() {
		if id := i.knownServerID(node); missing[id] {
			i.mu.Lock()
			delete(i.lookups, id) // a cached 404 is too close to the first one
			i.mu.Unlock()
			i.releaseIfGone(ctx, node)
		}
	}
}

// releaseIfGone puts a silent Node with volumes out of service if its server is proven to be deleted. It reports whether
// Nova's last answer was a 404.
func (i *Instances) releaseIfGone(ctx context.Context, node *v1.Node) bool {
	id := i.knownServerID(node)
	holdsVolumes := len(node.Status.VolumesAttached) > 0 && outOfService(node) == nil
	if id == "" || !holdsVolumes || !nodestate.Unreachable(node) {
		return false
	}
	gone, err := i.isServerDeleted(ctx, node, []string{id})
	if gone {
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
