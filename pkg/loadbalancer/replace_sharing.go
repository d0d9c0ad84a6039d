package loadbalancer

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// sharingServices holds an observation for each Service that uses a load balancer and is not leaving it. The Service
// that owns the load balancer comes first, then the valid Services by name, then the invalid ones. The first Service
// leads the replacement: it creates the new load balancer and deletes the old one for all of them.
type sharingServices []*observation

// observeSharingServices returns the state of all Services on the load balancer, without reading the load balancer again.
func (c *Controller) observeSharingServices(ctx context.Context, observed *observation) (all sharingServices, err error) {
	for i, service := range observed.servicesOn(observed.actual.Balancer) {
		obs := observed
		if i > 0 {
			state := c.newServiceState(service)
			kube := c.newKubeState(state, observed.kube.Cluster, serviceList{all: observed.kube.services}, c.readBackends(ctx, service), observed.kube.since)
			kube.preloadedBalancers = observed.assigned.Input.Trees
			if obs, err = c.observeAssignedResources(ctx, kube); err == nil {
				err = c.buildDesiredState(ctx, state, obs)
			}
		}
		switch {
		case err != nil:
			return nil, fmt.Errorf("the Service %s cannot be checked: %s", keyOf(service), cloud.Text(err))
		case obs.balancerID() == observed.balancerID() && obs.usesBalancer():
			all = append(all, obs)
		}
	}
	rank := func(obs *observation) string {
		switch {
		case obs.actual.Owned:
			return "1"
		case obs.invalidErr == nil:
			return "2" + keyOf(obs.kube.Service)
		default:
			return "3" + keyOf(obs.kube.Service)
		}
	}
	slices.SortFunc(all, func(a, b *observation) int { return cmp.Compare(rank(a), rank(b)) })
	return all, nil
}

// usesBalancer reports whether the Service owns its load balancer, or has a listener or a tag there.
func (observed *observation) usesBalancer() bool {
	tagged := len(observed.actual.Aliases[observed.balancerID()]) > 0
	return observed.actual.Owned || plan.Serves(observed.desired, observed.actual) || tagged
}

func (all sharingServices) anyHasAddressInStatus(address string) bool {
	return slices.ContainsFunc(all, func(obs *observation) bool { return slices.Contains(spec.ShownAddresses(obs.kube.Service), address) })
}

// has reports whether s is one of the Services. It returns false if s is nil.
func (all sharingServices) has(s *v1.Service) bool {
	return s != nil && slices.ContainsFunc(all, func(obs *observation) bool { return obs.kube.Service.UID == s.UID })
}

// departingServices returns the Services that no longer need the load balancer but still have a listener on it.
func (all sharingServices) departingServices() (found []*v1.Service) {
	for _, l := range lists.Pointers(all[0].actual.Balancer.Listeners) {
		for _, name := range servicesOfListener(l) {
			if s := all[0].serviceNamed(name); s != nil && !all.has(s) {
				found = append(found, s)
			}
		}
	}
	return found
}

// checkDepartingServicesMoved returns an error if a Service that is moving to another load balancer still has this load
// balancer's address in its status.
func (all sharingServices) checkDepartingServicesMoved() error {
	for _, s := range all.departingServices() {
		if assign.Wants(s) && slices.ContainsFunc(spec.ShownAddresses(s), all.anyHasAddressInStatus) {
			return fmt.Errorf("the Service %s needs it until its new load balancer is ready", keyOf(s))
		}
	}
	return nil
}

// servicesOn returns this Service, followed by the other LoadBalancer Services that b's names and tags refer to.
func (observed *observation) servicesOn(b *tree.Balancer) []*v1.Service {
	all := []*v1.Service{observed.kube.Service}
	for _, name := range lists.Unique(slices.Concat(slices.Concat(b.ServicesOfParts()...), b.Tags, []string{b.Name})) {
		s := observed.serviceNamed(name)
		if s != nil && assign.Wants(s) && !slices.ContainsFunc(all, func(other *v1.Service) bool { return other.UID == s.UID }) {
			all = append(all, s)
		}
	}
	return all
}

// findOtherClusterService returns the name of a Service that has a listener on b and might belong to another cluster,
// or "".
//
// It ignores listeners left behind by deleted Services of this cluster. A listener counts as left behind if its name or
// tags contain this cluster's name, and its pool is empty or includes one of this cluster's nodes.
func (observed *observation) findOtherClusterService(b *tree.Balancer) string {
	nodes := spec.NodeAddresses(observed.kube.Nodes)
	for _, l := range lists.Pointers(b.Listeners) {
		ourMembers := l.Pool == nil || len(l.Pool.Members) == 0 ||
			slices.ContainsFunc(l.Pool.Members, func(m tree.Member) bool { return nodes[m.Address] })
		for _, name := range servicesOfListener(l) {
			wasOurs := observed.kube.Cluster.MatchesBalancerName(name) && ourMembers
			if !wasOurs && observed.serviceNamed(name) == nil {
				return name
			}
		}
	}
	return ""
}

// serviceNamed returns the Service that a resource name or tag on the observed load balancer refers to, or nil.
func (observed *observation) serviceNamed(name string) *v1.Service {
	if slices.Contains(observed.actual.Aliases[observed.balancerID()], name) {
		return observed.kube.Service
	}
	return lists.Find(observed.kube.services, func(s *v1.Service) bool {
		serviceID := spec.ServiceOf(s)
		underOtherClusterName := spec.BalancerID(s) == observed.balancerID() && serviceID.MatchesBalancerName(name)
		return underOtherClusterName || name == observed.kube.Cluster.BalancerName(serviceID)
	})
}

// servicesOfListener returns the kube_service_* names of the Services that the listener's tags or name refer to.
func servicesOfListener(l *tree.Listener) []string {
	return lists.Filter(owner.ServicesOfPart(l.Tags, l.Name), func(name string) bool { return strings.HasPrefix(name, owner.ServicePrefix) })
}
