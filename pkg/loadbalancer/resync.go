package loadbalancer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"

	"underlay/internal/backoff"
	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/poll"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

const (
	// resyncPeriod is the time between drift checks of all Services. It is chosen so that drift is repaired within 90
	// seconds, including the time for the repair. Up to 10% of jitter keeps clusters from checking at the same time.
	resyncPeriod = 50 * time.Second
	// maxResyncPause is the longest time between two resyncs while the cloud cannot be read.
	maxResyncPause = 5 * time.Minute
	// idleOrphanCheckPeriod is how often to look for orphaned cloud resources while the cluster has no LoadBalancer
	// Service.
	idleOrphanCheckPeriod = 30 * time.Minute
)

// resyncPeriodically adds all Services to the queue at intervals and after a change of nodes, until ctx ends.
func (c *Controller) resyncPeriodically(ctx context.Context) {
	timer := time.NewTimer(resyncPeriod)
	defer timer.Stop()
	defer c.certificateLister.running.Wait()
	reported := map[assign.Orphan]bool{}
	var lastCheck time.Time
	var jitter backoff.Jitter
	for failures := 0; ; {
		select {
		case <-ctx.Done():
			return
		case <-c.nodesChanged:
			if poll.Sleep(ctx, debounce) == nil {
				c.enqueueAll(request{priority: priorityBackground, since: time.Now(), changed: true})
			}
			continue
		case <-timer.C:
		}
		c.reports.CountUnreconciled(c.listServices(), func(s *v1.Service) bool { return c.states.get(keyOf(s)) != nil })
		c.reports.FindUnready(ctx, c.listServices())
		idle := c.firstCallTime() == nil
		var err error
		orphansDue := time.Since(lastCheck) > idleOrphanCheckPeriod && len(c.listNodes()) > 0
		if !idle || orphansDue {
			reported, err = c.resync(ctx, reported)
			if !errors.Is(err, cloud.ErrUnavailable) {
				lastCheck = time.Now()
			}
		}
		pause := resyncPeriod
		switch {
		case err == nil || ctx.Err() != nil:
			failures = 0
		case idle: // the cloud may have no Octavia
			klog.FromContext(ctx).V(2).Info("Cannot look for load balancers without a Service", "err", err)
		default:
			klog.FromContext(ctx).Error(err, "Cannot check load balancers for drift; will retry")
			pause = backoff.Delay(resyncPeriod/2, maxResyncPause, failures)
			failures++
		}
		timer.Reset(pause + jitter.Below(pause/10))
	}
}

// enqueueAll enqueues every Service that this controller manages or still has to clean up.
func (c *Controller) enqueueAll(r request) {
	if c.firstCallTime() == nil {
		return
	}
	keys := map[string]bool{}
	for _, service := range c.services.currentSnapshot().all {
		if assign.Wants(service) || movedToOtherClass(service) {
			keys[keyOf(service)] = true
		}
	}
	for _, s := range c.states.summaries() {
		keys[keyOf(s.service)] = true
	}
	for key := range keys {
		c.queue.mergeAndSchedule(key, r)
	}
}

// resync lists the project's resources once for all Services, enqueues the Services, and updates the metrics. It
// returns the orphans, which are the cluster's resources that have no Service. reported is the result of the previous
// call; only orphans that are not in it are logged.
func (c *Controller) resync(ctx context.Context, reported map[assign.Orphan]bool) (map[assign.Orphan]bool, error) {
	began := time.Now()
	cluster, err := c.identity.Cluster(ctx)
	if err != nil {
		return reported, err
	}
	balancers, err := c.inventory.Balancers(ctx, began, cluster.Tag(), "")
	if err != nil {
		return reported, err
	}
	c.observer.PruneHealth(balancers)
	addresses, err := c.inventory.FloatingIPs.Since(ctx, began)
	if err != nil {
		return reported, fmt.Errorf("list floating IPs: %w", err)
	}
	var groups []*neutron.SecurityGroup
	if c.options.Config.ManageSecurityGroups {
		if groups, err = c.inventory.Groups.Since(ctx, began); err != nil {
			return reported, fmt.Errorf("list security groups: %w", err)
		}
	}
	c.inventory.ExpireProvisionalReads()
	c.enqueueAll(request{priority: priorityBackground, since: began}) // before Barbican, which most repairs do not need
	again := slices.ContainsFunc(slices.Collect(maps.Keys(reported)), func(o assign.Orphan) bool { return o.Kind == assign.OrphanCertificate })
	stored := c.certificateLister.latest(ctx, func() []tree.Certificate { return c.listUnusedCertificates(ctx, cluster, again) })
	services := c.servicesWithResources()
	var served []signals.Served
	for _, s := range c.states.summaries() {
		served = append(served, signals.Served{Service: spec.ServiceOf(s.service), BalancerID: s.balancerID, Certificates: s.certificates})
	}
	orphans := assign.Orphans(cluster, services, assign.Objects{Balancers: c.inventory.WithKnownParts(balancers), FloatingIPs: lists.Values(addresses), Groups: lists.Values(groups), Certificates: stored})
	all := map[assign.Orphan]bool{}
	for _, orphan := range orphans {
		all[orphan] = true
		if !reported[orphan] {
			klog.FromContext(ctx).Info("An object of this cluster has no Service. It is kept in case that returns; remove it with: underlay cleanup --orphans", "orphan", orphan.String())
		}
	}
	signals.UpdateGauges(balancers, served, orphans)
	return all, nil
}

// servicesWithResources returns all Services, and the deleted ones whose cleanup is still in progress.
func (c *Controller) servicesWithResources() []*v1.Service {
	services := slices.Clone(c.listServices())
	for _, s := range c.states.summaries() {
		services = append(services, s.service)
	}
	return services
}
