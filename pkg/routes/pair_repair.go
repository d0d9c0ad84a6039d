package routes

import (
	"context"
	"sync"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/poll"
)

const (
	// pairCheckPeriod is the time between two checks of the address pairs. It leaves two seconds for listing the ports
	// and writing, so that a pair that another client removed is restored within a minute.
	pairCheckPeriod = 58 * time.Second
	// drainTimeout bounds how long a stopping controller waits for its writes.
	drainTimeout = 10 * time.Second
)

// Run does the Controller's background work until ctx ends: it repairs address pairs, reconciles changed nodes, updates
// the NetworkUnavailable messages of nodes that wait for routes, and tags the router. It then waits for the writes in
// flight.
func (c *Controller) Run(ctx context.Context) {
	var all sync.WaitGroup
	all.Go(func() { c.repairPairsPeriodically(ctx) })
	all.Go(func() { c.watchNodes(ctx) })
	if c.gate != nil && !c.allowClusterCIDRs {
		all.Go(func() { c.keepConditionMessagesCurrent(ctx) })
	}
	if c.tagger != nil {
		all.Go(func() { c.keepRouterTagged(ctx, c.tagger) })
	}
	if c.pairsOnly {
		all.Go(func() { c.removeFormerRoutes(ctx) })
	}
	all.Wait()
	c.drain(ctx)
}

// repairPairsPeriodically calls repairPairs once a minute. The framework checks only routes, but a port that has lost
// its address pair drops the pod traffic too.
func (c *Controller) repairPairsPeriodically(ctx context.Context) {
	for poll.Sleep(ctx, pairCheckPeriod) == nil {
		c.repairPairs(ctx)
	}
}

// repairPairs reads all ports in one list and restores missing address pairs.
func (c *Controller) repairPairs(ctx context.Context) {
	log := klog.FromContext(ctx)
	if c.lastObservation.Load() == nil {
		return // the routes have not been read yet, so there is nothing to repair
	}
	obs, err := c.observe(ctx, freshPorts)
	if err != nil {
		log.Error(err, "Address pairs were not checked; the next check is in a minute")
		return
	}
	if obs == nil {
		return
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := c.syncClusterPairs(ctx, obs); err != nil {
			log.Error(err, "Cannot update the address pairs for the cluster CIDR; the next check is in a minute")
		}
	})
	repairing := map[string]bool{}
	for i, route := range obs.desired.Wants {
		if obs.assessment.states[i].allowedOnPort || repairing[route.PortID] {
			continue
		}
		repairing[route.PortID] = true
		wg.Go(func() {
			if err := c.ensureAddressPairs(ctx, obs, route); err != nil {
				log.Error(err, "Pod traffic of the node is dropped at its port", "node", route.Node)
			}
		})
	}
	wg.Wait()
}

func (c *Controller) drain(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTimeout)
	defer cancel()
	if err := cloud.Join(c.routerWriter.queue.Close(ctx), c.pairWriter.queue.Close(ctx)); err != nil {
		klog.FromContext(ctx).Error(err, "Stopped with writes in flight; the next leader reconciles their results")
	}
}
