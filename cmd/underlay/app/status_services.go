package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/internal/tool/connect"
	"underlay/pkg/config"
	"underlay/pkg/explain"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/leftovers"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
)

// balancerState has the load balancers of the project, and what belongs to them. Members are read only for those that
// concern a Service.
type balancerState struct {
	leftovers.Project
	cloud          *openstack.Client
	failedMonitors map[string]bool
	addressesRead  bool
	// routers are those on a subnet, by its ID.
	routers map[string][]*neutron.RouterState
	// trees are load balancers with their parts; unread is why one lacks some. Both are by ID.
	trees  map[string]*tree.Balancer
	unread map[string]error
}

// balancedServices are the Services that want a load balancer of the controller manager.
func balancedServices(s *connect.Cluster) []*v1.Service {
	return slices.DeleteFunc(slices.Clone(s.Services), func(service *v1.Service) bool {
		return service.Spec.Type != v1.ServiceTypeLoadBalancer || service.Spec.LoadBalancerClass != nil || !s.Config.LoadBalancer.Enabled
	})
}

// readBalancerState makes six list calls. It returns nil for a cluster that does not use Octavia, or if the load
// balancers or listeners cannot be listed. With any other error it returns what could be read.
func readBalancerState(ctx context.Context, s *connect.Cluster) (*balancerState, error) {
	if !s.Config.LoadBalancer.Enabled {
		return nil, nil
	}
	if s.NoLogin != nil {
		return nil, s.NoLogin
	}
	b := &balancerState{
		cloud: s.Cloud, failedMonitors: map[string]bool{}, routers: map[string][]*neutron.RouterState{}, trees: map[string]*tree.Balancer{}, unread: map[string]error{},
	}
	var err error
	if b.Balancers, err = s.Cloud.LoadBalancers(ctx, cloudapi.BalancerQuery{}); err != nil {
		if unlessAbsent(err) == nil && len(balancedServices(s)) == 0 {
			return nil, nil
		}
		return nil, fmt.Errorf("list load balancers: %w", err)
	}
	b.Balancers = slices.DeleteFunc(b.Balancers, func(one tree.Balancer) bool { return one.Provisioning == tree.Deleted })
	if b.Listeners, err = s.Cloud.Listeners(ctx, ""); err != nil {
		return nil, fmt.Errorf("list listeners: %w", err)
	}
	var noPools, noAddresses, noGroups error
	b.Pools, noPools = s.Cloud.Pools(ctx, "")
	b.FloatingIPs, noAddresses = s.Cloud.FloatingIPs(ctx, "")
	b.addressesRead = noAddresses == nil
	b.Groups, noGroups = s.Cloud.SecurityGroups(ctx, "")
	monitors, noMonitors := s.Cloud.Monitors(ctx)
	for _, m := range monitors {
		b.failedMonitors[m.ID] = m.Provisioning == tree.Failed
	}
	if err := errors.Join(unlessAbsent(noPools), unlessAbsent(noAddresses), unlessAbsent(noGroups), unlessAbsent(noMonitors)); err != nil {
		return b, fmt.Errorf("list what belongs to load balancers: %w", err)
	}
	return b, nil
}

// serviceStatuses returns the status of all Services with load balancers.
func (o *clusterOptions) serviceStatuses(ctx context.Context, s *connect.Cluster) ([]serviceStatus, error) {
	if len(balancedServices(s)) == 0 {
		return []serviceStatus{}, nil
	}
	b, unlisted := readBalancerState(ctx, s)
	all, err := o.serviceStatusesOn(ctx, s, b)
	return all, errors.Join(unlisted, err)
}

// serviceStatusesOn is serviceStatuses with the lists already read; b is nil if they could not be. It makes one call for
// each load balancer. With an error, it returns what could be read.
func (o *clusterOptions) serviceStatusesOn(ctx context.Context, s *connect.Cluster, b *balancerState) (all []serviceStatus, err error) {
	all = []serviceStatus{}
	in := &assign.Input{
		Cluster: owner.Cluster{Name: s.Setup.ClusterName, UID: s.UID, Alias: explain.Alias(s.Services)},
		Config:  s.Config.LoadBalancer, Classes: s.Config.LoadBalancerClasses, Services: s.Services, Nodes: s.Nodes,
		Index: &assign.Index{},
	}
	if b != nil {
		in.Balancers, in.FloatingIPs, in.Groups = explain.Pointers(b.Balancers), explain.Pointers(b.FloatingIPs), explain.Pointers(b.Groups)
	}
	for _, service := range balancedServices(s) {
		one := serviceStatus{Service: service.Namespace + "/" + service.Name, Addresses: addressesOf(service), Listeners: []string{}}
		if b == nil {
			one.Provisioning = statusUnknown
		} else if unread := b.complete(ctx, in, service); unread != nil {
			one.Provisioning, err = statusUnknown, errors.Join(err, unread)
		} else {
			h := explain.HoldingOf(in, service)
			b.describe(&one, h)
			if h.Refused == nil && s.Setup.ServicesOff == "" {
				one.Faults = b.faultsOf(ctx, service, h)
			}
			if unread := b.unread[one.Balancer]; unread != nil {
				one.Operating, err = statusUnknown, errors.Join(err, unread)
			}
		}
		all = append(all, one)
	}
	slices.SortFunc(all, func(x, y serviceStatus) int { return strings.Compare(x.Service, y.Service) })
	return all, err
}

func addressesOf(service *v1.Service) []string {
	addresses := []string{}
	for _, ingress := range service.Status.LoadBalancer.Ingress {
		addresses = append(addresses, cmp.Or(ingress.Hostname, ingress.IP))
	}
	return addresses
}

// complete adds to in what package assign needs to decide about the Service.
func (b *balancerState) complete(ctx context.Context, in *assign.Input, service *v1.Service) error {
	if id, valid := config.ParseUUID(spec.BalancerID(service)); valid && !slices.ContainsFunc(in.Balancers, func(one *tree.Balancer) bool { return one.ID == id }) {
		if err := b.addUnlisted(ctx, in, id); err != nil {
			return fmt.Errorf("read load balancer %s: %w", id, err)
		}
	}
	in.Trees = map[string]*tree.Balancer{}
	for _, one := range assign.Candidates(in, service) {
		in.Trees[one.ID] = b.withParts(ctx, one, b.Listeners, b.Pools)
	}
	if assign.NeedsProof(in) && in.Subnets == nil {
		// Without these, the addresses of the members have to do.
		in.Ports, _ = b.cloud.Ports(ctx, time.Minute)
		in.Subnets, _ = b.cloud.Subnets(ctx)
	}
	return nil
}

// addUnlisted adds a load balancer of another project, if it exists.
func (b *balancerState) addUnlisted(ctx context.Context, in *assign.Input, id string) error {
	found, err := b.cloud.LoadBalancers(ctx, cloudapi.BalancerQuery{ID: id})
	if err != nil || len(found) == 0 || found[0].Provisioning == tree.Deleted {
		return err
	}
	listeners, noListeners := b.cloud.Listeners(ctx, id)
	pools, noPools := b.cloud.Pools(ctx, id)
	if err := errors.Join(noListeners, noPools); err != nil {
		return err
	}
	in.Balancers = append(in.Balancers, b.withParts(ctx, &found[0], listeners, pools))
	return nil
}

// withParts returns a load balancer with its parts. It reads the members once.
func (b *balancerState) withParts(ctx context.Context, of *tree.Balancer, listeners []tree.Listener, pools []tree.Pool) *tree.Balancer {
	if b.trees[of.ID] == nil {
		members, err := b.cloud.StatusMembers(ctx, of.ID)
		if err != nil && !errors.Is(err, cloud.ErrNotFound) {
			b.unread[of.ID] = fmt.Errorf("read the status of load balancer %s: %w", of.ID, err)
		}
		b.trees[of.ID] = explain.WithParts(*of, listeners, pools, members)
	}
	return b.trees[of.ID]
}

// describe sets the fields from what the Service has.
func (b *balancerState) describe(one *serviceStatus, h explain.Holding) {
	if h.Refused != nil {
		one.Refused = h.Refused.Error()
	}
	if h.Balancer == nil {
		return
	}
	one.Balancer, one.Provisioning, one.Operating = h.Balancer.ID, string(h.Balancer.Provisioning), string(h.Balancer.Operating)
	one.FloatingIP, one.Exposed = h.FloatingIP, h.Open
	for i := range h.Listeners {
		b.describeListener(one, &h.Listeners[i])
	}
}

// describeListener adds a listener with its parts. Octavia can leave these in ERROR under an ACTIVE load balancer, and
// goes on reporting them as ONLINE.
func (b *balancerState) describeListener(one *serviceStatus, l *tree.Listener) {
	key := l.Key().String()
	one.Listeners = append(one.Listeners, key)
	note := func(failed bool, part string) {
		if failed {
			one.Failed = append(one.Failed, part+" "+key)
		}
	}
	note(l.Provisioning == tree.Failed, "listener")
	if l.Pool == nil {
		return
	}
	note(l.Pool.Provisioning == tree.Failed, "pool of")
	note(b.failedMonitors[l.Pool.MonitorID], "health monitor of")
	failed := 0
	for _, m := range l.Pool.Members {
		one.Members++
		if m.Provisioning == tree.Failed {
			failed++
		} else if isHealthy(m) {
			one.Healthy++
		}
	}
	note(failed > 0, step.Count(failed, "member")+" of")
}
