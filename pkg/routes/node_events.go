package routes

import (
	"context"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/poll"
)

const (
	// nodeDebounce is how long to wait for further node changes: nodes join in groups.
	nodeDebounce = 300 * time.Millisecond
	// nodeGatherLimit bounds how long a node waits for others that are being initialized.
	nodeGatherLimit = 3 * time.Second
	// nodeReconcileGap is the minimum time between two reconciles after node events. Many nodes that join one after the
	// other are left to the framework's reconcile, so that they cost no more writes than it would make.
	nodeReconcileGap = 10 * time.Second
)

// NodeHandler triggers a reconcile when a node is added, changed or deleted. The framework reconciles every ten
// seconds; a node that joins alone has its routes within a second instead.
func (c *Controller) NodeHandler() cache.ResourceEventHandler {
	return cache.ResourceEventHandlerFuncs{
		AddFunc: func(added any) {
			if node, ok := added.(*v1.Node); ok && routable(node) {
				c.trigger()
			}
		},
		UpdateFunc: func(before, after any) {
			was, ok := before.(*v1.Node)
			is, also := after.(*v1.Node)
			if !ok || !also {
				return
			}
			c.corrections.observe(was, is)
			if routable(is) && (!routable(was) || nodeFingerprint(was) != nodeFingerprint(is)) {
				c.trigger()
			}
		},
		DeleteFunc: func(deleted any) {
			if node, ok := deleted.(*v1.Node); ok {
				c.corrections.forget(node)
			}
			c.trigger()
		},
	}
}

func (c *Controller) trigger() {
	select {
	case c.triggers <- struct{}{}:
	default: // a signal is already pending
	}
}

// routable reports whether a node can have routes: it is initialized, and has
// pod CIDRs and addresses.
func routable(node *v1.Node) bool {
	return len(node.Spec.PodCIDRs) > 0 && len(internalIPs(node)) > 0 && !Uninitialized(node)
}

// watchNodes reconciles after triggers until ctx ends. It begins when the framework lists routes, which it does once
// the informer has all nodes: before that, the routes of nodes that are not cached yet would look left over.
func (c *Controller) watchNodes(ctx context.Context) {
	select {
	case <-c.listed:
	case <-ctx.Done():
		return
	}
	for {
		select {
		case <-c.triggers:
		case <-ctx.Done():
			return
		}
		if !c.gatherNodes(ctx) {
			return
		}
		drainTriggers(c.triggers)
		if c.reconcileNodes(ctx) && poll.Sleep(ctx, nodeReconcileGap) != nil {
			return
		}
	}
}

// gatherNodes waits for further changes: a moment, and a little longer while
// nodes are being initialized. It returns false when ctx ends.
func (c *Controller) gatherNodes(ctx context.Context) bool {
	for range int(nodeGatherLimit / nodeDebounce) {
		if poll.Sleep(ctx, nodeDebounce) != nil {
			return false
		}
		if !c.initializing.any(c.nodes()) {
			return true
		}
	}
	return true
}

func drainTriggers(triggers <-chan struct{}) {
	select {
	case <-triggers:
	default:
	}
}

// reconcileNodes applies the plan for all routable nodes, against the router as last seen, and marks the network
// available on nodes whose routes all exist. It reports whether there was anything to write. Failures are left to the
// framework's reconcile, which reports them in an event.
func (c *Controller) reconcileNodes(ctx context.Context) (wrote bool) {
	log := klog.FromContext(ctx)
	v, err := c.observe(ctx, cached)
	if err != nil {
		log.V(2).Info("Cannot read the current routes; changed nodes wait for the next reconcile", "reason", err)
		return false
	}
	if v == nil {
		return false
	}
	var wg sync.WaitGroup
	if len(v.assessment.leftovers) > 0 {
		wrote = true
		wg.Go(func() { c.report(ctx, c.removeLeftovers(ctx, v.assessment.leftovers)) })
	}
	for name, wants := range v.waiting() {
		wrote = wrote || len(wants) > 0
		wg.Go(func() {
			if err := cloud.Join(c.createRoutes(ctx, v, wants)...); err != nil {
				c.report(ctx, err)
				return
			}
			c.open(ctx, v.nodes[name])
		})
	}
	wg.Wait()
	return wrote
}

func (c *Controller) report(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		klog.FromContext(ctx).V(2).Info("Cannot update routes; the next reconcile retries", "reason", err)
	}
}

// waiting returns the routable nodes whose network is not marked available, with the missing routes of each; none if
// only the condition is missing. A node with an unroutable pod CIDR is left to the framework's reconcile, which reports
// the reason.
func (v *view) waiting() map[string][]DesiredRoute {
	waiting := map[string][]DesiredRoute{}
	for i, w := range v.desired.Wants {
		switch {
		case !routable(v.nodes[w.Node]):
		case !v.assessment.states[i].healthy():
			waiting[w.Node] = append(waiting[w.Node], w)
		case !HadRoute(v.nodes[w.Node]) && waiting[w.Node] == nil:
			waiting[w.Node] = []DesiredRoute{}
		}
	}
	for _, p := range v.desired.Problems {
		delete(waiting, p.Node)
	}
	return waiting
}

// open marks the network available on a node whose routes exist. The framework would do the same at its next reconcile.
// A network plugin's condition is left to that reconcile.
func (c *Controller) open(ctx context.Context, node *v1.Node) {
	if c.gate == nil || setByPlugin(node) {
		return
	}
	if err := c.gate.Open(ctx, node); err != nil && ctx.Err() == nil {
		klog.FromContext(ctx).V(2).Info("Cannot mark the node's network as available; the next reconcile retries", "node", node.Name, "reason", err)
	}
}
