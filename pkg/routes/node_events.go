package routes

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/nodestate"
	"underlay/internal/poll"
)

const (
	// nodeDebounce is how long a reconcile waits after the first change of a node, so that it includes simultaneous
	// changes.
	nodeDebounce = 20 * time.Millisecond
	// debouncePerNode makes a reconcile wait longer in a large cluster, because each observation takes more CPU time
	// there. It is multiplied by the number of nodes, and the result replaces nodeDebounce if it is longer.
	debouncePerNode = 200 * time.Microsecond
	// nodeQuietTime is how long the controller waits for another node to change, before it reconciles a group of joining
	// nodes.
	nodeQuietTime = 300 * time.Millisecond
	// maxWaitForMoreNodes bounds how long a group of joining nodes waits for further nodes.
	maxWaitForMoreNodes = 4500 * time.Millisecond
)

// NodeHandler returns the informer handler that triggers a reconcile when a node is deleted, or when a node that needs
// routes or address pairs is added or changed. Without it, such a node would wait up to ten seconds for the framework's
// next reconcile.
func (c *Controller) NodeHandler() cache.ResourceEventHandler {
	return cache.ResourceEventHandlerFuncs{
		AddFunc: func(added any) {
			if node, ok := added.(*v1.Node); ok && c.needsReconcile(node) {
				c.triggerReconcile()
			}
		},
		UpdateFunc: func(before, after any) {
			oldNode, ok := before.(*v1.Node)
			newNode, also := after.(*v1.Node)
			if !ok || !also {
				return
			}
			c.conditionOverrides.observe(oldNode, newNode)
			if c.needsReconcile(newNode) && nodeFingerprint(oldNode) != nodeFingerprint(newNode) {
				c.triggerReconcile()
			}
		},
		DeleteFunc: func(deleted any) {
			if node, ok := deleted.(*v1.Node); ok {
				c.conditionOverrides.forget(node)
			}
			c.triggerReconcile()
		},
	}
}

// needsReconcile reports whether a reconcile may have something to write for the node. With allow-cluster-cidr, it is
// false for an uninitialized node, because PrepareNode writes that node's address pairs.
func (c *Controller) needsReconcile(node *v1.Node) bool {
	if c.allowClusterCIDRs {
		return !nodestate.Uninitialized(node)
	}
	return len(node.Spec.PodCIDRs) > 0
}

func (c *Controller) triggerReconcile() { signal(c.reconcileDue) }

func signal(pending chan<- struct{}) {
	select {
	case pending <- struct{}{}:
	default: // a signal is already pending
	}
}

// watchNodes runs a reconcile after each call of triggerReconcile, until ctx ends. It waits for the framework's first
// call of ListRoutes, which comes once the informer has all nodes. If it began earlier, the routes of nodes that are
// not cached yet would look unused.
func (c *Controller) watchNodes(ctx context.Context) {
	select {
	case <-c.listRoutesCalled:
	case <-ctx.Done():
		return
	}
	for {
		select {
		case <-c.reconcileDue:
		case <-ctx.Done():
			return
		}
		if poll.Sleep(ctx, max(nodeDebounce, time.Duration(len(c.nodes()))*debouncePerNode)) != nil {
			return
		}
		c.takeReconcileTrigger()
		// The first node that joins is reconciled at once. Nodes that join shortly after it are collected, so that they
		// share one write to the router.
		for c.reconcileNodes(ctx) && c.awaitNodeChanges(ctx) {
		}
	}
}

// awaitNodeChanges waits until nodes have stopped changing, and reports whether any has changed. It returns false when ctx
// ends.
func (c *Controller) awaitNodeChanges(ctx context.Context) (changed bool) {
	for range int(maxWaitForMoreNodes / nodeQuietTime) {
		if poll.Sleep(ctx, nodeQuietTime) != nil {
			return false
		}
		if !c.takeReconcileTrigger() {
			break
		}
		changed = true
	}
	return changed
}

// takeReconcileTrigger clears a pending request for a reconcile, and reports whether there was one.
func (c *Controller) takeReconcileTrigger() bool {
	select {
	case <-c.reconcileDue:
		return true
	default:
		return false
	}
}

// reconcileNodes removes the routes and address pairs that no node needs, and writes the missing routes of each node
// whose next hops can no longer change. It uses the cached router where it can. It marks the network available on nodes
// whose routes all exist, and reports whether there was anything to write. Failures are only logged, because the
// framework's reconcile retries and reports them in an event.
func (c *Controller) reconcileNodes(ctx context.Context) (wrote bool) {
	log := klog.FromContext(ctx)
	obs, err := c.observe(ctx, allowCached)
	if err != nil {
		log.V(2).Info("Cannot read the current routes; changed nodes wait for the next reconcile", "reason", err)
		return false
	}
	if obs == nil {
		return false
	}
	var wg sync.WaitGroup
	if len(obs.assessment.leftovers) > 0 {
		wrote = true
		wg.Go(func() { c.logReconcileError(ctx, c.removeLeftovers(ctx, obs.assessment.leftovers)) })
	}
	wg.Go(func() { c.logReconcileError(ctx, c.syncClusterPairs(ctx, obs)) })
	for name, missing := range obs.waitingNodes() {
		wrote = wrote || len(missing) > 0
		wg.Go(func() {
			if err := cloud.Join(c.createRoutes(ctx, obs, missing)...); err != nil {
				c.logReconcileError(ctx, err)
				return
			}
			c.markNetworkAvailable(ctx, obs.nodes[name])
		})
	}
	wg.Wait()
	return wrote
}

func (c *Controller) logReconcileError(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		klog.FromContext(ctx).V(2).Info("Cannot update routes; the next reconcile retries", "reason", err)
	}
}

// waitingNodes returns the missing routes by node name. A node that has all its routes but whose network is not marked
// available has an empty list. Nodes with an unroutable pod CIDR or an uncertain next hop are left to the framework's
// reconcile, which reports the reason.
func (obs *observation) waitingNodes() map[string][]DesiredRoute {
	waiting := map[string][]DesiredRoute{}
	for i, route := range obs.desired.Wants {
		switch {
		case !obs.assessment.states[i].healthy():
			waiting[route.Node] = append(waiting[route.Node], route)
		case !HadRoute(obs.nodes[route.Node]) && waiting[route.Node] == nil:
			waiting[route.Node] = []DesiredRoute{}
		}
	}
	for _, p := range obs.desired.Problems {
		delete(waiting, p.Node)
	}
	maps.DeleteFunc(waiting, func(name string, _ []DesiredRoute) bool { return !obs.nextHopsCertain(name) })
	return waiting
}

// nextHopsCertain reports whether the node's initialization can no longer change its next hops. That is the case if the
// node is initialized and has an InternalIP, or if each pod CIDR has only one possible next hop. The second case lets
// most nodes get their routes without waiting for Nova.
func (obs *observation) nextHopsCertain(name string) bool {
	node := obs.nodes[name]
	if !nodestate.Uninitialized(node) && len(internalIPs(node)) > 0 {
		return true
	}
	return !slices.ContainsFunc(node.Spec.PodCIDRs, func(cidr string) bool { return len(obs.desired.candidates[nodeCIDR{name, cidr}]) != 1 })
}

// markNetworkAvailable marks the network available on a node whose routes exist. The framework would do the same, but
// only at its next reconcile. If a network plugin has set the NetworkUnavailable condition, the function does nothing
// and leaves the node to the framework.
func (c *Controller) markNetworkAvailable(ctx context.Context, node *v1.Node) {
	if c.gate == nil || conditionSetByPlugin(node) {
		return
	}
	if err := c.gate.Open(ctx, node); err != nil && ctx.Err() == nil {
		klog.FromContext(ctx).V(2).Info("Cannot mark the node's network as available; the next reconcile retries", "node", node.Name, "reason", err)
	}
}
