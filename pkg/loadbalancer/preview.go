package loadbalancer

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/cloud-provider/service/helpers"

	"underlay/internal/cloud"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// Preview is what would be done for one Service.
type Preview struct {
	Service owner.Service
	Steps   []step.Step
	// Notices are about settings without effect, Err is why the Service is not served.
	Notices []string
	Err     error
}

// previewed is the preview of one Service, with its state.
type previewed struct {
	Preview
	info     *serviceInfo
	balancer *tree.Balancer
	// addresses, groups and portGroups are what else the cloud has for the Service.
	addresses  []tree.FloatingIP
	groups     []tree.SecurityGroup
	portGroups map[string][]string
	// outdated: the Service shows other addresses than it has.
	outdated bool
	// certificates are those that it serves from Secrets.
	certificates []tree.Certificate
}

// unobserved reports whether the cloud failed to answer, so that the actual state is unknown.
func (p *previewed) unobserved() bool {
	var answer *cloud.Error
	return errors.As(p.Err, &answer)
}

// Plan is the dry run: for each Service that this controller serves or is to clean up after,
// by name, what would be done now. It changes nothing, and costs a few list calls.
func (c *Controller) Plan(ctx context.Context) ([]Preview, error) {
	all, err := c.preview(ctx, c.services(func(s *v1.Service) bool {
		return wantsBalancer(s) || !hasLoadBalancerClass(s) && slices.Contains(s.Finalizers, helpers.LoadBalancerCleanupFinalizer)
	}))
	previews := make([]Preview, len(all))
	for i, p := range all {
		previews[i] = p.Preview
	}
	return previews, err
}

// outageThreshold is how many Services in a row may fail to be read before the cloud counts as
// down. The others are then not tried.
const outageThreshold = 3

// preview plans for all the Services from one set of lists.
func (c *Controller) preview(ctx context.Context, services []*v1.Service) ([]*previewed, error) {
	cluster, err := c.cluster(ctx, c.options.ClusterName)
	if err != nil {
		return nil, err
	}
	reader, end := c.lists.startFreshRead()
	defer end()
	reader.readSeparately = sync.OnceValue(func() bool { return c.fewChanged(ctx, reader, cluster, services) })
	nodes := c.memberNodes()
	var all []*previewed
	var pools []*tree.Pool
	var outage error
	doubted := false
	silent := 0 // consecutive Services that could not be read
	for _, service := range services {
		p := &previewed{info: newServiceInfo(cluster, service, nodes)}
		p.Service = p.info.owner
		c.refreshPods(ctx, p.info)
		p.info.lastBalancerID = c.states.balancer(p.info)
		if all = append(all, p); silent == outageThreshold {
			silent++
			if _, err := reader.all(ctx, false); err == nil && !doubted {
				silent, doubted = 0, true // the failure may affect only these Services
			}
		}
		if silent > outageThreshold {
			p.Err = outage
			continue
		}
		seen := c.previewOne(ctx, reader, p)
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if silent++; !errors.Is(p.Err, cloud.ErrUnavailable) {
			silent, doubted = 0, false
		}
		outage = p.Err
		if seen != nil && seen.actual.Balancer != nil {
			pools = append(pools, poolsOf(seen.actual.Balancer)...)
		}
	}
	known, balancers := make(map[string]bool, len(pools)), make(map[string]bool, len(all))
	for _, pool := range pools {
		known[pool.ID] = true
	}
	for _, p := range all {
		if p.balancer != nil {
			balancers[p.balancer.ID] = true
		}
	}
	c.poolCache.retain(known, balancers)
	c.lists.partCache.retain(balancers)
	return all, c.poolCache.refreshOldest(ctx, pools, poolRereads)
}

// listPage is the smallest page size to expect where Octavia paginates.
const listPage = 500

// fewChanged reports whether so few load balancers have changed that their parts are read in fewer
// calls by themselves than with those of all others.
func (c *Controller) fewChanged(ctx context.Context, reader *listReader, cluster owner.Cluster, services []*v1.Service) bool {
	all, err := reader.all(ctx, false)
	if err != nil {
		return false // the caller that needs the list gets the error
	}
	byID := make(map[string]*tree.Balancer, len(all))
	for i := range all {
		byID[all[i].ID] = &all[i]
	}
	changed := 0
	for _, service := range services {
		b := byID[c.states.balancer(newServiceInfo(cluster, service, nil))]
		if b == nil || reader.partCache.get(b, reader.since) == nil {
			changed++
		}
	}
	return changed <= 1+len(all)/listPage
}

// previewOne plans for one Service; what goes wrong is kept with it.
func (c *Controller) previewOne(ctx context.Context, reader *listReader, p *previewed) *observation {
	s := p.info
	if !wantsBalancer(s.service) {
		return c.previewRemoval(ctx, reader, p)
	}
	intent := c.parseService(s)
	if intent.idle(s) {
		p.Err = intent.refused
		return nil
	}
	found, err := c.find(ctx, reader, s, false)
	if err != nil {
		p.Err = err
		return nil
	}
	seen, err := c.observe(ctx, reader, s, found, observeOptions{intent: intent})
	if err != nil {
		p.Err = err
		return nil
	}
	for _, n := range seen.notices {
		p.Notices = append(p.Notices, n.Message)
	}
	p.certificates = servedCertificates(&seen.actual)
	p.balancer, p.addresses, p.groups = seen.actual.Balancer, seen.actual.FloatingIPs, seen.actual.SecurityGroups
	p.portGroups = make(map[string][]string, len(seen.actual.Ports))
	for i := range seen.actual.Ports {
		p.portGroups[seen.actual.Ports[i].ID] = seen.actual.Ports[i].SecurityGroupIDs
	}
	if p.Err = seen.refused; p.Err == nil {
		p.Err = blockingProblems(plan.Check(seen.desired, seen.actual))
	}
	p.Steps = seen.steps()
	if b := p.balancer; p.Err == nil && b != nil && b.Provisioning == tree.Active {
		shows, known := c.states.showsStatus(s, intent.Status(seen.desired, seen.actual))
		p.outdated = known && !shows
	}
	return seen
}

// previewRemoval plans for a Service that wants no load balancer any more.
func (c *Controller) previewRemoval(ctx context.Context, reader *listReader, p *previewed) *observation {
	found, err := c.find(ctx, reader, p.info, true)
	if err != nil {
		p.Err = err
		return nil
	}
	seen, err := c.observe(ctx, reader, p.info, found, observeOptions{})
	if err != nil {
		p.Err = err
		return nil
	}
	p.balancer, p.Steps = seen.actual.Balancer, plan.Plan(seen.desired, seen.actual)
	return seen
}

// loadBalancerServices are the Services of this controller that want a load balancer, by name.
func (c *Controller) loadBalancerServices() []*v1.Service { return c.services(wantsBalancer) }

// services returns the matching Services, sorted by name.
func (c *Controller) services(fits func(*v1.Service) bool) []*v1.Service {
	all := slices.DeleteFunc(slices.Clone(c.listServices()), func(service *v1.Service) bool { return !fits(service) })
	slices.SortFunc(all, func(a, b *v1.Service) int {
		return strings.Compare(a.Namespace+"/"+a.Name, b.Namespace+"/"+b.Name)
	})
	return all
}
