package replace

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
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// sharingServices holds an observation for each Service that uses a load balancer and is not leaving it. The Service
// that owns the load balancer comes first, then the valid Services by name, then the invalid ones. The first Service
// leads the replacement: it creates the new load balancer and deletes the old one for all of them.
type sharingServices []*observe.Observation

// observeSharingServices returns the state of all Services on the load balancer, without reading the load balancer again.
func (p *Replacer) observeSharingServices(ctx context.Context, observed *observe.Observation) (all sharingServices, err error) {
	for i, service := range servicesOn(observed, observed.Actual.Balancer) {
		obs := observed
		if i > 0 {
			obs, err = p.observer.ObserveNeighbor(ctx, observed, service)
		}
		switch {
		case err != nil:
			return nil, fmt.Errorf("the Service %s cannot be checked: %s", keyOf(service), cloud.Text(err))
		case obs.BalancerID() == observed.BalancerID() && usesBalancer(obs):
			all = append(all, obs)
		}
	}
	rank := func(obs *observe.Observation) string {
		switch {
		case obs.Actual.Owned:
			return "1"
		case obs.InvalidErr == nil:
			return "2" + keyOf(obs.Kube.Service)
		default:
			return "3" + keyOf(obs.Kube.Service)
		}
	}
	slices.SortFunc(all, func(a, b *observe.Observation) int { return cmp.Compare(rank(a), rank(b)) })
	return all, nil
}

// usesBalancer reports whether the Service owns its load balancer, or has a listener or a tag there.
func usesBalancer(observed *observe.Observation) bool {
	tagged := len(observed.Actual.Aliases[observed.BalancerID()]) > 0
	return observed.Actual.Owned || plan.Serves(observed.Desired, observed.Actual) || tagged
}

func (all sharingServices) anyHasAddressInStatus(address string) bool {
	return slices.ContainsFunc(all, func(obs *observe.Observation) bool {
		return slices.Contains(spec.ShownAddresses(obs.Kube.Service), address)
	})
}

// has reports whether s is one of the Services. It returns false if s is nil.
func (all sharingServices) has(s *v1.Service) bool {
	return s != nil && slices.ContainsFunc(all, func(obs *observe.Observation) bool { return obs.Kube.Service.UID == s.UID })
}

// departingServices returns the Services that no longer need the load balancer but still have a listener on it.
func (all sharingServices) departingServices() (found []*v1.Service) {
	for _, l := range lists.Pointers(all[0].Actual.Balancer.Listeners) {
		for _, name := range servicesOfListener(l) {
			if s := serviceNamed(all[0], name); s != nil && !all.has(s) {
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
func servicesOn(observed *observe.Observation, b *tree.Balancer) []*v1.Service {
	all := []*v1.Service{observed.Kube.Service}
	for _, name := range lists.Unique(slices.Concat(slices.Concat(b.ServicesOfParts()...), b.Tags, []string{b.Name})) {
		s := serviceNamed(observed, name)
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
func findOtherClusterService(observed *observe.Observation, b *tree.Balancer) string {
	nodes := spec.NodeAddresses(observed.Kube.Nodes)
	for _, l := range lists.Pointers(b.Listeners) {
		ourMembers := l.Pool == nil || len(l.Pool.Members) == 0 ||
			slices.ContainsFunc(l.Pool.Members, func(m tree.Member) bool { return nodes[m.Address] })
		for _, name := range servicesOfListener(l) {
			wasOurs := observed.Kube.Cluster.MatchesBalancerName(name) && ourMembers
			if !wasOurs && serviceNamed(observed, name) == nil {
				return name
			}
		}
	}
	return ""
}

// serviceNamed returns the Service that a resource name or tag on the observed load balancer refers to, or nil.
func serviceNamed(observed *observe.Observation, name string) *v1.Service {
	if slices.Contains(observed.Actual.Aliases[observed.BalancerID()], name) {
		return observed.Kube.Service
	}
	return lists.Find(observed.Kube.Services, func(s *v1.Service) bool {
		serviceID := spec.ServiceOf(s)
		underOtherClusterName := spec.BalancerID(s) == observed.BalancerID() && serviceID.MatchesBalancerName(name)
		return underOtherClusterName || name == observed.Kube.Cluster.BalancerName(serviceID)
	})
}

// servicesOfListener returns the kube_service_* names of the Services that the listener's tags or name refer to.
func servicesOfListener(l *tree.Listener) []string {
	return lists.Filter(owner.ServicesOfPart(l.Tags, l.Name), func(name string) bool { return strings.HasPrefix(name, owner.ServicePrefix) })
}
