package loadbalancer

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"underlay/internal/backoff"
	"underlay/internal/poll"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/spec"
)

const (
	// driftCheckPeriod is the time between two checks of all Services for drift. What
	// somebody changes is repaired within 90 seconds: a check may just have begun, and the repair
	// takes time, too. A jitter of up to a tenth keeps several clusters apart.
	driftCheckPeriod = 50 * time.Second
	// resyncPeriod is the time between two resyncs while nothing changes in the cloud.
	resyncPeriod = 5 * time.Minute
	// resyncRetry is the time to the next resync after an incomplete one; it doubles.
	resyncRetry = 30 * time.Second
	// resyncDebounce is how long a resync waits for further changes of nodes.
	resyncDebounce = 500 * time.Millisecond
	// poolRereads is how many pools a resync reads with their members, the oldest first.
	poolRereads = 2
	// maxRepairs bounds how many load balancers are repaired at the same time.
	maxRepairs = 128
)

// Run resyncs all Services periodically until ctx ends, and then ends all waiting.
func (c *Controller) Run(ctx context.Context) {
	defer c.repairing.Wait()
	defer c.waiter.Close(errStopping)
	c.repairing.Go(func() { c.watchPodChanges(ctx) })
	c.repairing.Go(func() { c.gates.Run(ctx) })
	c.repairing.Go(func() { c.watchSecrets(ctx) })
	failed := 0
	for {
		gap := driftCheckPeriod
		if failed > 0 {
			gap = backoff.Delay(resyncRetry, resyncPeriod, failed-1)
		}
		timer, requested := time.NewTimer(gap+rand.N(gap/10)), false
		select {
		case <-timer.C:
		case <-c.resyncRequests:
			timer.Stop()
			requested = true
			if poll.Sleep(ctx, resyncDebounce) != nil {
				return
			}
			select {
			case <-c.resyncRequests: // this resync serves it, too
			default:
			}
		case <-ctx.Done():
			timer.Stop()
			return
		}
		if failed++; c.checkDrift(ctx, requested) {
			failed = 0
		}
	}
}

// checkDrift resyncs if that was requested, if the last resync is long ago or incomplete, or if the cloud
// has changed since then. It reports whether the state of every Service is known.
func (c *Controller) checkDrift(ctx context.Context, requested bool) bool {
	if last := c.lastState; !requested && last != nil && time.Since(last.at) < resyncPeriod {
		changed, err := c.cloudChanged(ctx, last)
		if err != nil && ctx.Err() == nil {
			klog.FromContext(ctx).Error(err, "Cannot check load balancers for drift; will retry")
		}
		if err != nil || !changed {
			return err == nil
		}
	}
	return c.resync(ctx, requested)
}

// resync compares the actual and desired state of all Services, from a few lists of the
// whole project, and starts the repairs. It does not wait for them: Octavia may never finish
// one. It reports whether the state of every Service was read.
func (c *Controller) resync(ctx context.Context, requested bool) bool {
	if c.firstCall.Load() == nil {
		return true
	}
	c.lastState = nil
	began := time.Now()
	all, err := c.compare(ctx)
	if ctx.Err() != nil || err != nil && len(all) == 0 {
		return false
	}
	c.reportHealth(all)
	c.reportCertificates(all)
	if err == nil {
		c.lastState = newCloudState(began, all)
	}
	for _, p := range all {
		if len(p.Steps) == 0 && !p.outdated || !requested && c.states.retryPending(p.info) {
			continue
		}
		select {
		case c.repairSlots <- struct{}{}:
		case <-ctx.Done():
			return false
		}
		c.repairing.Go(func() {
			defer func() { <-c.repairSlots }()
			c.repair(ctx, p)
		})
	}
	return err == nil
}

// compare previews all Services, and logs where that failed.
func (c *Controller) compare(ctx context.Context) ([]*previewed, error) {
	all, err := c.preview(ctx, c.loadBalancerServices())
	if ctx.Err() != nil {
		return nil, err
	}
	if i := slices.IndexFunc(all, (*previewed).unobserved); err == nil && i >= 0 {
		err = all[i].Err
	}
	if err != nil {
		klog.FromContext(ctx).Error(err, "Cannot compare all load balancers with their Services; will retry")
	}
	return all, err
}

// repair reconciles one Service, unless another call is doing so. A Service
// that was never served is left to the framework.
func (c *Controller) repair(ctx context.Context, p *previewed) {
	release, free := c.locks.TryLock(p.info.key())
	if !free {
		return
	}
	defer release()
	if !p.info.everServed() && p.balancer == nil || !c.stillWanted(p.info) {
		return
	}
	log := klog.FromContext(ctx)
	w := c.newWorker(p.info, sharedLists)
	status, err := w.converge(ctx)
	if err == nil {
		err = c.updateStatus(ctx, p.info, status)
	}
	if err != nil {
		if ctx.Err() == nil {
			log.Error(err, "Cannot repair the load balancer; the next resync retries", "service", p.Service.String())
		}
		return
	}
	if len(w.done) == 0 {
		return // another reconcile has repaired it
	}
	balancersRepaired.Inc()
	text := "Repaired: " + describeSteps(w.done)
	c.events.Event(p.info.service, eventRepaired, text, text)
}

// describeSteps is the steps on one line, the first few of them.
func describeSteps(steps []step.Step) string {
	var texts []string
	for _, s := range steps {
		texts = append(texts, s.String())
	}
	if len(texts) > 5 {
		texts = append(texts[:5], "…")
	}
	return strings.Join(texts, "; ")
}

// NodeHandler triggers a resync when a node starts or stops draining, or when its
// addresses change, or labels that a member selector uses: the framework ignores
// these changes. Before the framework's first call no resync is needed.
func (c *Controller) NodeHandler() cache.ResourceEventHandler {
	return cache.ResourceEventHandlerFuncs{UpdateFunc: func(before, after any) {
		was, ok := before.(*v1.Node)
		is, also := after.(*v1.Node)
		if ok && also && c.firstCall.Load() != nil && !spec.Excluded(is) &&
			(spec.Draining(was) != spec.Draining(is) || !slices.Equal(was.Status.Addresses, is.Status.Addresses) || c.selectionChanged(was, is)) {
			c.triggerResync()
		}
	}}
}

// selectionChanged reports whether a change of labels makes the node a member of some Service,
// or no member any more.
func (c *Controller) selectionChanged(was, is *v1.Node) bool {
	return !maps.Equal(was.Labels, is.Labels) && slices.ContainsFunc(c.listServices(), func(service *v1.Service) bool {
		return wantsBalancer(service) && spec.Selects(service, c.config, was) != spec.Selects(service, c.config, is)
	})
}

func (c *Controller) triggerResync() {
	select {
	case c.resyncRequests <- struct{}{}:
	default: // a request is already pending
	}
}
