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

// sharers are the observations of all Services that stay on one load balancer: the owner, the valid guests by name, and
// the invalid ones. The first one manages a replacement for all.
type sharers []*observation

// observeSharers observes the other Services on the load balancer in seen. It reads no load balancer again.
func (c *Controller) observeSharers(ctx context.Context, observed *observation) (all sharers, err error) {
	for i, service := range observed.servicesOn(observed.actual.Balancer) {
		one := observed
		if i > 0 {
			state := c.newServiceState(service)
			q := c.newKubeState(state, observed.kube.Cluster, serviceList{all: observed.kube.services}, c.readMembers(ctx, service), observed.kube.since)
			q.trees = observed.assigned.Input.Trees
			if one, err = c.readGrant(ctx, q); err == nil {
				err = c.buildDesiredState(ctx, state, one)
			}
		}
		switch {
		case err != nil:
			return nil, fmt.Errorf("the Service %s cannot be checked: %s", keyOf(service), cloud.Text(err))
		case one.balancerID() == observed.balancerID() && one.hasJoined():
			all = append(all, one)
		}
	}
	rank := func(one *observation) string {
		switch {
		case one.actual.Owned:
			return "1"
		case one.invalid == nil:
			return "2" + keyOf(one.kube.Service)
		default:
			return "3" + keyOf(one.kube.Service)
		}
	}
	slices.SortFunc(all, func(a, b *observation) int { return cmp.Compare(rank(a), rank(b)) })
	return all, nil
}

// hasJoined reports whether the Service owns its load balancer, or has a listener or a tag there.
func (observed *observation) hasJoined() bool {
	tagged := len(observed.actual.Aliases[observed.balancerID()]) > 0
	return observed.actual.Owned || plan.Serves(observed.desired, observed.actual) || tagged
}

// publish reports whether one of the Services has the address in its status.
func (all sharers) publish(address string) bool {
	return slices.ContainsFunc(all, func(one *observation) bool { return slices.Contains(spec.ShownAddresses(one.kube.Service), address) })
}

// has reports whether a Service (nil: none) is among them.
func (all sharers) has(s *v1.Service) bool {
	return s != nil && slices.ContainsFunc(all, func(one *observation) bool { return one.kube.Service.UID == s.UID })
}

// leaving returns the Services that have ended or moved, and still have a listener on the load balancer.
func (all sharers) leaving() (found []*v1.Service) {
	for _, l := range lists.Pointers(all[0].actual.Balancer.Listeners) {
		for _, name := range servicesOfListener(l) {
			if s := all[0].serviceNamed(name); s != nil && !all.has(s) {
				found = append(found, s)
			}
		}
	}
	return found
}

// checkLeaving returns an error while a Service that moves to another load balancer still publishes this one's address.
func (all sharers) checkLeaving() error {
	for _, s := range all.leaving() {
		if assign.Wants(s) && slices.ContainsFunc(spec.ShownAddresses(s), all.publish) {
			return fmt.Errorf("the Service %s needs it until its new load balancer is ready", keyOf(s))
		}
	}
	return nil
}

// servicesOn returns the Services that want a load balancer, and have their name on this one. The observed one is first.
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

// strangerOn returns the name on a listener that may be another cluster's; "" if there is none. A Service that is gone
// was ours if it has our cluster name, and no members or one of our nodes.
func (observed *observation) strangerOn(b *tree.Balancer) string {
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

// serviceNamed returns the Service that a name on the observed load balancer stands for, or nil.
func (observed *observation) serviceNamed(name string) *v1.Service {
	if slices.Contains(observed.actual.Aliases[observed.balancerID()], name) {
		return observed.kube.Service
	}
	return lists.Find(observed.kube.services, func(s *v1.Service) bool {
		who := spec.ServiceOf(s)
		underOtherClusterName := spec.BalancerID(s) == observed.balancerID() && who.MatchesBalancerName(name)
		return underOtherClusterName || name == observed.kube.Cluster.BalancerName(who)
	})
}

func servicesOfListener(l *tree.Listener) []string {
	return lists.Filter(owner.ServicesOfPart(l.Tags, l.Name), func(name string) bool { return strings.HasPrefix(name, owner.ServicePrefix) })
}
