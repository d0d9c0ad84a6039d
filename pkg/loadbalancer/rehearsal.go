package loadbalancer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// rehearsal is what would follow if a load balancer were deleted. Its Services then find it missing: one creates the
// next, and the others join that.
type rehearsal struct {
	// create makes the next load balancer. It is set unless harm is.
	create *plan.CreateLoadBalancer
	// harm is why not even a dead load balancer may be deleted.
	harm error
	// loss is something that would not come back, but that a dead load balancer does not serve either.
	loss error
}

// rehearse plans for each Service on a load balancer as if that were gone. It writes nothing.
func (c *Controller) rehearse(ctx context.Context, seen *observation) (r rehearsal) {
	b := seen.actual.Balancer
	if stranger := seen.strangerOn(b); stranger != "" {
		return rehearsal{harm: fmt.Errorf("it also serves %s, which is no Service of this cluster", stranger)}
	}
	var followers []*observation
	for _, service := range seen.servicesOn(b) {
		now, next, err := c.observeDeletion(ctx, seen, service)
		switch {
		case err != nil:
			return rehearsal{harm: fmt.Errorf("the replacement for Service %s cannot be checked: %s", keyOf(service), cloud.Text(err))}
		case next == nil:
		case next.grant.Role == assign.Follower:
			followers = append(followers, now)
		default:
			r.lead(now, next)
		}
	}
	if r.create == nil {
		return rehearsal{harm: cmp.Or(r.harm, r.loss, errors.New("no Service would create another"))}
	}
	for _, now := range followers {
		next := now.joining(&r.create.Desired)
		r.follow(now, next, c.desireServed(ctx, c.newRecord(now.query.Service), next))
	}
	r.loss = cmp.Or(r.loss, seen.handMade())
	return r
}

// observeDeletion returns what a Service has now, and what it would find after the deletion of the load balancer in
// seen. next is nil for a Service that is not served there.
func (c *Controller) observeDeletion(ctx context.Context, seen *observation, service *v1.Service) (now, next *observation, err error) {
	b, rec := seen.actual.Balancer, c.newRecord(service)
	if now = seen; service.UID != seen.query.Service.UID {
		q := c.newQuery(rec, seen.query.Cluster, serviceList{all: seen.query.services}, c.readMembers(ctx, service), seen.query.since)
		if now, err = c.observe(ctx, rec, q); err != nil {
			return nil, nil, err
		}
		if err := c.desireServed(ctx, rec, now); err != nil {
			return nil, nil, err
		}
	}
	if now.balancerID() != b.ID || !now.actual.Owned && !plan.Serves(now.desired, now.actual) {
		return now, nil, nil
	}
	ports, err := c.inventory.Ports(ctx, inventory.AnyAge, []string{b.Public().PortID}, nil)
	if err != nil {
		return nil, nil, err
	}
	portStays := slices.ContainsFunc(ports, tree.OutlivesBalancer)
	in := withoutBalancer(*now.grant.Input, b, portStays)
	grant := assign.Of(in, now.query.Service, false)
	next = &observation{query: now.query, grant: grant, actual: grant.Actual, project: in.Balancers, groups: in.Groups}
	return now, next, c.desireServed(ctx, rec, next)
}

// withoutBalancer returns the cloud after the deletion of a load balancer. portStays: a user has created its VIP port.
func withoutBalancer(in assign.Input, b *tree.Balancer, portStays bool) *assign.Input {
	in.Index = nil
	in.Balancers = lists.Filter(in.Balancers, func(other *tree.Balancer) bool { return other.ID != b.ID })
	in.Trees = maps.Clone(in.Trees)
	delete(in.Trees, b.ID)
	if portStays {
		return &in
	}
	in.Unlisted = nil
	in.FloatingIPs = lists.Map(in.FloatingIPs, func(f *tree.FloatingIP) *tree.FloatingIP {
		if b.Behind(*f) {
			f = new(*f)
			f.PortID, f.FixedIP = "", ""
		}
		return f
	})
	return &in
}

// joining returns the observation of a guest that finds the load balancer which another Service has created for it.
func (seen *observation) joining(created *tree.Balancer) *observation {
	b, old := *created, seen.actual.Balancer
	b.ID, b.Provider, b.VIP, b.AdditionalVIPs = "next", cmp.Or(b.Provider, old.Provider), old.VIP, old.AdditionalVIPs
	b.Provisioning, b.Listeners = tree.Active, nil
	next := &observation{query: seen.query, grant: seen.grant, actual: seen.grant.Actual, project: seen.project, groups: seen.groups}
	next.actual.Balancer = &b
	return next
}

// lead adds a Service that would not wait for another one.
func (r *rehearsal) lead(now, next *observation) {
	var steps []step.Step
	if next.plannable() {
		steps = next.steps()
	}
	at := slices.IndexFunc(steps, step.Is[plan.CreateLoadBalancer])
	if problem := next.problem(); problem != nil || at < 0 {
		r.loss = notServed(now, cmp.Or(problem, errors.New("it would get no new load balancer")))
		return
	}
	create, _ := steps[at].(plan.CreateLoadBalancer)
	r.create = cmp.Or(r.create, &create)
	r.harm = cmp.Or(r.harm, lostFloatingIP(now, next, steps), opened(now, &next.desired.Balancer))
	if known := now.grant.Known; now.actual.Balancer.HasVIP(known) {
		samePort := create.Desired.VIP.PortID == now.actual.Balancer.VIP.PortID
		if !samePort && !create.Desired.HasVIP(known) {
			r.loss = cmp.Or(r.loss, fmt.Errorf("the address %s would change", known))
		}
	}
}

// follow adds a Service that would join the next load balancer. err is that of its observation there.
func (r *rehearsal) follow(now, next *observation, err error) {
	switch {
	case err != nil:
		r.harm = cmp.Or(r.harm, notServed(now, err))
	case next.invalid != nil:
		r.loss = cmp.Or(r.loss, notServed(now, next.invalid))
	case now.exposed():
		r.loss = cmp.Or(r.loss, notServed(now, errors.New("it is internal, and may not join a load balancer with a floating IP")))
	default:
		joined := r.create.Desired
		joined.Listeners = next.desired.Balancer.Listeners
		r.harm = cmp.Or(r.harm, opened(now, &joined))
	}
}

func notServed(now *observation, why error) error {
	return fmt.Errorf("the Service %s would not be served again: %s", keyOf(now.query.Service), cloud.Text(why))
}

// opened returns an error if the next load balancer would admit clients that the Service's present one shuts out.
func opened(now *observation, next *tree.Balancer) error {
	if what := plan.Opens(now.desired, now.actual, next); what != "" {
		return fmt.Errorf("a new one would be more open: %s, and Service %s does not ask for that", what, keyOf(now.query.Service))
	}
	return nil
}

// lostFloatingIP returns an error if the steps of next do not lead the present floating IP to the new load balancer.
func lostFloatingIP(now, next *observation, steps []step.Step) error {
	held := lists.First(now.actual.FloatingIPs, func(f tree.FloatingIP) bool { return now.actual.Balancer.Behind(f) && f.Address == now.grant.Known })
	if held = cmp.Or(held, lists.First(now.actual.FloatingIPs, now.actual.Balancer.Behind)); held == nil {
		return nil
	}
	attaches := slices.ContainsFunc(steps, func(s step.Step) bool {
		attach, ok := s.(plan.AttachFloatingIP)
		return ok && attach.ID == held.ID
	})
	if attaches || next.desired.Balancer.VIP.PortID == held.PortID {
		return nil
	}
	return fmt.Errorf("a new one would not get the floating IP %s", held.Address)
}

// handMade returns an error for a part of the load balancer that no Service would create again.
func (seen *observation) handMade() error {
	for _, l := range lists.Pointers(seen.actual.Balancer.Listeners) {
		switch {
		case l.L7Policies > 0:
			return fmt.Errorf("the L7 policies of port %s would be lost", l.Key())
		case len(owner.ServicesOfPart(l.Tags, l.Name)) == 0 && seen.desired.Balancer.Listener(l.Key()) == nil:
			return fmt.Errorf("port %s, which no Service owns, would be lost", l.Key())
		}
	}
	return nil
}

// servicesOn returns the Services that want a load balancer, and have their name on this one. The observed one is first.
func (seen *observation) servicesOn(b *tree.Balancer) []*v1.Service {
	all := []*v1.Service{seen.query.Service}
	for _, name := range lists.Unique(slices.Concat(slices.Concat(b.ServicesOfParts()...), b.Tags, []string{b.Name})) {
		s := seen.serviceNamed(name)
		if s != nil && assign.Wants(s) && !slices.ContainsFunc(all, func(other *v1.Service) bool { return other.UID == s.UID }) {
			all = append(all, s)
		}
	}
	return all
}

// strangerOn returns the name on a listener that may be another cluster's; "" if there is none. A Service that is gone
// was ours if it has our cluster name, and no members or one of our nodes.
func (seen *observation) strangerOn(b *tree.Balancer) string {
	nodes := spec.NodeAddresses(seen.query.Nodes)
	for _, l := range lists.Pointers(b.Listeners) {
		ourMembers := l.Pool == nil || len(l.Pool.Members) == 0 ||
			slices.ContainsFunc(l.Pool.Members, func(m tree.Member) bool { return nodes[m.Address] })
		for _, name := range servicesOfListener(l) {
			wasOurs := seen.query.Cluster.MatchesBalancerName(name) && ourMembers
			if !wasOurs && seen.serviceNamed(name) == nil {
				return name
			}
		}
	}
	return ""
}

// serviceNamed returns the Service that a name on the observed load balancer stands for, or nil.
func (seen *observation) serviceNamed(name string) *v1.Service {
	if slices.Contains(seen.actual.Aliases[seen.balancerID()], name) {
		return seen.query.Service
	}
	return lists.Find(seen.query.services, func(s *v1.Service) bool {
		who := spec.ServiceOf(s)
		underOtherClusterName := spec.BalancerID(s) == seen.balancerID() && who.MatchesBalancerName(name)
		return underOtherClusterName || name == seen.query.Cluster.BalancerName(who)
	})
}

func servicesOfListener(l *tree.Listener) []string {
	return lists.Filter(owner.ServicesOfPart(l.Tags, l.Name), func(name string) bool { return strings.HasPrefix(name, owner.ServicePrefix) })
}
