package loadbalancer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
	"underlay/internal/keylock"
	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// claims is what the Controller keeps to decide between Services. The zero value is ready to use.
type claims struct {
	index assign.Index
	// locks are those of guardAddresses, by address or by the id of a port.
	locks keylock.Locks
}

// readGrant begins an observation with what belongs to the Service.
func (c *Controller) readGrant(ctx context.Context, q query) (*observation, error) {
	in, err := c.readClaims(ctx, q)
	if err != nil {
		return nil, err
	}
	grant := assign.Of(in, q.Service, q.leaving)
	q.Input = q.Using(grant.Actual)
	return &observation{query: q, grant: grant, actual: grant.Actual, project: in.Balancers, groups: in.Groups}, nil
}

// narrowIntent takes the addresses out of the intent that the Service is not to get. It comes before Intent.Resolve.
func (seen *observation) narrowIntent() {
	seen.intent = seen.intent.WithoutKnownAddresses(seen.grant.Lost).KeepingAddress(seen.actual)
}

// exposed reports whether the Service is internal, and its load balancer has a floating IP that has to stay.
func (seen *observation) exposed() bool { return seen.grant.Exposed }

// neighbours are the Services that may be waiting for what this Service has or gives up.
func (seen *observation) neighbours() []*v1.Service { return seen.grant.Neighbours }

// finishDesired adds what the grant decides to the desired state of any Service, served or not.
func (seen *observation) finishDesired() { seen.desired.DepartingServices = seen.grant.Departing }

// readClaims reads what package assign needs to decide about the Service.
func (c *Controller) readClaims(ctx context.Context, q query) (in *assign.Input, err error) {
	in = &assign.Input{
		Cluster: q.Cluster, Config: c.options.Config, Classes: c.options.Classes,
		Services: q.services, Nodes: q.Nodes, Trees: map[string]*tree.Balancer{}, Index: &c.claims.index,
	}
	in.Balancers, err = c.inventory.Balancers(ctx, q.since, q.Cluster.Tag(), spec.BalancerID(q.Service))
	if errors.Is(err, inventory.ErrUnreadable) {
		return nil, fmt.Errorf("%w; use the credentials of its project in cloud.conf, or remove the annotation %s to get a new load balancer", err, spec.LoadBalancerID)
	}
	if err != nil {
		return nil, err
	}
	if in.FloatingIPs, err = c.inventory.FloatingIPs.Since(ctx, q.since); err != nil {
		return nil, fmt.Errorf("list floating IPs: %w", err)
	}
	for _, b := range assign.Candidates(in, q.Service) {
		if in.Trees[b.ID] = q.trees[b.ID]; in.Trees[b.ID] != nil {
			continue
		}
		if in.Trees[b.ID], err = c.inventory.WithParts(ctx, b); err != nil {
			return nil, err
		}
	}
	for _, port := range assign.DoubtfulPorts(in, q.Service) {
		found, err := c.applier.Cloud.FloatingIPs(ctx, port)
		if err != nil && !cloud.Forbidden(err) {
			return nil, fmt.Errorf("list the floating IPs of port %s: %w", port, err)
		}
		in.Unlisted = append(in.Unlisted, lists.Pointers(found)...)
	}
	if q.leaving || c.options.Config.ManageSecurityGroups {
		if in.Groups, err = c.inventory.Groups.Since(ctx, q.since); err != nil {
			return nil, fmt.Errorf("list security groups: %w", err)
		}
	}
	if assign.NeedsProof(in) {
		facts, err := c.inventory.Facts(ctx, nil, spec.Needs{Subnets: true, Ports: true}, q.Nodes, nil)
		if err != nil {
			return nil, err
		}
		in.Ports = facts.Ports
		in.Subnets = facts.Subnets
	}
	return in, nil
}

// plannable reports whether more than the essentials may be changed: the Service is valid, and does not wait for the
// load balancer that it shares to be recreated.
func (seen *observation) plannable() bool {
	valid := seen.invalid == nil || seen.desired.Gone
	waits := seen.grant.Role != assign.Member && seen.actual.Balancer == nil
	return valid && !waits
}

// restrict takes out of the desired state what the grant denies. confined: the listeners of an exposed Service shut
// outside clients out.
func (seen *observation) restrict(confined bool) {
	g, b, want := &seen.grant, seen.actual.Balancer, &seen.desired.Balancer
	seen.desired.KnownAddress = cmp.Or(seen.desired.KnownAddress, g.Known)
	if notice := seen.intent.StaysPrivate(seen.actual); notice != nil && seen.desired.FloatingIP != nil {
		seen.desired.FloatingIP = &tree.DesiredFloatingIP{Unusable: true}
		seen.notices = append(seen.notices, *notice)
	}
	if g.Claims.To[want.VIP.PortID].Denied != "" {
		want.VIP.PortID = ""
	}
	for i := range want.Listeners {
		if port := want.Listeners[i].Key(); g.Reserved[port] != "" {
			seen.deny(&plan.ConflictError{Key: port, Balancer: b.Name, Holders: []string{g.Reserved[port]}})
		}
	}
	want.Listeners = slices.DeleteFunc(want.Listeners, func(l tree.Listener) bool { return g.Reserved[l.Key()] != "" })
	if g.Role == assign.Follower {
		seen.deny(fmt.Errorf("the owner of load balancer %s has not attached its floating IP yet", b.ID))
	}
	if g.Exposed {
		seen.restrictExposed(confined)
	}
	if g.Outside {
		seen.notices = append(seen.notices, spec.Notice{Reason: spec.SettingNotSupported, Advice: true, Message: fmt.Sprintf(
			"restrict=sharing in cloud.conf does not allow load balancer %s for this namespace; the Service keeps using it, but cannot join it again after leaving", b.ID)})
	}
}

// restrictExposed warns an internal Service behind a floating IP. If nothing can shut outside clients out, and none
// inside knows the Service by the VIP, it is not served.
func (seen *observation) restrictExposed(confined bool) {
	b := seen.actual.Balancer
	cause := fmt.Sprintf("the Service is internal, but shares load balancer %s, which has a floating IP", b.ID)
	inError := b.Provisioning == tree.Failed || seen.parts.Failed
	var effect string
	switch {
	case confined && inError:
		effect = "It may be reachable from outside while the load balancer or one of its listeners, pools or members is in ERROR"
	case confined:
		effect = "Only clients in the project's own subnets, or in private source ranges, can connect"
	case b.HasVIP(seen.grant.Known):
		effect = "It is reachable from outside, because this load balancer cannot restrict its clients"
	default:
		seen.desired.Balancer.Listeners = []tree.Listener{}
		seen.deny(errors.New(cause + " and cannot restrict its clients; the Service is not served until the other Services stop using it"))
		return
	}
	seen.notices = append(seen.notices, spec.Notice{Reason: signals.Exposed.Reason, Message: cause + ". " + effect, Advice: confined && !inError})
}

func (seen *observation) deny(why error) { seen.denied = cloud.Join(seen.denied, why) }
