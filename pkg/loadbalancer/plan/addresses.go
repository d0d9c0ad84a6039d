package plan

import (
	"cmp"
	"slices"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/internal/address"
	"underlay/pkg/loadbalancer/tree"
)

// addressActions tells package fate which load balancers end, and returns its decision.
func (v *view) addressActions() address.Decision {
	if v.decision != nil {
		return *v.decision
	}
	g := address.Group{Desired: &v.desired, Actual: &v.actual, Others: v.others, Ends: v.ends()}
	for i := range v.actual.Former {
		if former := v.formerView(i); former.ends() {
			g.Abandoned = append(g.Abandoned, address.Abandoned{Balancer: &v.actual.Former[i], Owned: former.actual.Owned, Listens: len(former.ownListeners()) > 0})
		}
	}
	v.decision = new(address.Decide(g))
	return *v.decision
}

// ends reports whether the load balancer is being deleted, or is to be.
func (v *view) ends() bool {
	goesWithService := v.desired.Gone && v.deletesBalancer()
	return v.deleting != nil || v.recreate() || goesWithService
}

// addresses returns the floating IPs that match.
func (v *view) addresses(matches func(*address.FloatingIPState) bool) []*address.FloatingIPState {
	return lists.Filter(v.addressActions().Addresses, matches)
}

// outgoing reports whether a floating IP has to leave the VIP.
func outgoing(a *address.FloatingIPState) bool {
	return a.Place == address.Attached && a.Action.GivesUp()
}

// planFloatingIP returns the steps for all floating IPs but those that go with a former load balancer.
func (v *view) planFloatingIP() []step.Step {
	why := "the Service does not use it"
	if v.desired.Gone {
		why = "the Service no longer exists"
	}
	spare := v.addresses(func(a *address.FloatingIPState) bool {
		// A Service that is gone cannot wait for a former load balancer to set the floating IP free.
		cannotWait := v.desired.Gone && a.From != nil && a.From.Provisioning == tree.PendingDelete
		free := a.From == nil || cannotWait
		return a.Place != address.Attached && free
	})
	return slices.Concat(v.changeVIP(), markKept(spare), release(spare, why))
}

// changeVIP attaches the chosen floating IP in place of the outgoing ones. Those are detached only when their
// replacement exists, and released only when it is attached. A replacement from another external network is attached
// first, since Neutron refuses it if the VIP's router is not connected there.
func (v *view) changeVIP() []step.Step {
	want, chosen, old := v.desired.FloatingIP, v.addressActions().Chosen(), v.addresses(outgoing)
	if want == nil {
		return takeOff(old, "the Service is internal")
	}
	why := "the Service requests " + want.Address
	var create []step.Step
	var attach AttachFloatingIP
	switch {
	case v.addressActions().Create && len(old) == 0:
		return []step.Step{CreateFloatingIP{Intent: *want}}
	case v.addressActions().Create:
		create = []step.Step{CreateFloatingIP{Intent: *want, Unattached: true}}
		attach = AttachFloatingIP{Address: want.Address, NetworkID: want.NetworkID}
	case chosen != nil && chosen.Action == address.Attach && chosen.Place != address.Attached:
		attach = AttachFloatingIP{ID: chosen.ID, Address: chosen.Address, NetworkID: chosen.NetworkID, Moves: chosen.From != nil && chosen.From.Listens}
	default:
		return takeOff(old, why)
	}
	inTheWay := func(a *address.FloatingIPState) bool { return cmp.Or(attach.NetworkID, a.NetworkID) == a.NetworkID }
	before := lists.Filter(old, inTheWay)
	after := slices.DeleteFunc(slices.Clone(old), inTheWay)
	return slices.Concat(create, markKept(old), detach(before, why), []step.Step{attach}, detach(after, why), release(old, why))
}

// takeOff removes floating IPs from the VIP, where no other has to be attached first.
func takeOff(all []*address.FloatingIPState, why string) []step.Step {
	staying := lists.Filter(all, func(a *address.FloatingIPState) bool { return a.Action != address.Release })
	return slices.Concat(markKept(staying), detach(staying, why), release(all, why))
}

func detach(all []*address.FloatingIPState, why string) []step.Step {
	return lists.Map(all, func(a *address.FloatingIPState) step.Step {
		return DetachFloatingIP{ID: a.ID, Address: a.Address, Why: why}
	})
}

// release deletes the floating IPs whose fate that is. No other function plans a release.
func release(all []*address.FloatingIPState, why string) (steps []step.Step) {
	for _, a := range all {
		if a.Action == address.Release {
			steps = append(steps, DeleteFloatingIP{ID: a.ID, Address: a.Address, Why: why})
		}
	}
	return steps
}

// mark writes the descriptions that are to change.
func mark(all []*address.FloatingIPState) (steps []step.Step) {
	for _, a := range all {
		if a.Mark != "" {
			steps = append(steps, DescribeFloatingIP{ID: a.ID, Address: a.Address, Description: a.Mark})
		}
	}
	return steps
}

// markKept is mark for the floating IPs that are kept.
func markKept(all []*address.FloatingIPState) []step.Step {
	return mark(lists.Filter(all, func(a *address.FloatingIPState) bool { return a.Action == address.Keep }))
}

// inherit marks the floating IPs of deleted Services as those of their heir, which will release them.
func (v *view) inherit() []step.Step {
	return mark(v.addresses(func(a *address.FloatingIPState) bool { return a.Place != address.Vacated && a.Action != address.Keep }))
}

// vacate prepares the floating IPs of the load balancer for its deletion. A user's port outlives the load balancer, so a
// floating IP that is to be released is detached from it.
func (v *view) vacate() []step.Step {
	all := v.addresses(func(a *address.FloatingIPState) bool {
		return a.Place == address.Vacated && a.From == nil && a.Action != address.Keep
	})
	stuck := lists.Filter(all, func(a *address.FloatingIPState) bool {
		return v.desired.Gone && a.Action == address.Release && v.usersPort(a.PortID)
	})
	return slices.Concat(mark(all), detach(stuck, "its port is not deleted"))
}

// vacateFormer comes before the deletion of a former load balancer, since a user's port would keep its floating IPs.
func (v *view) vacateFormer(b *tree.Balancer) []step.Step {
	all := v.addresses(func(a *address.FloatingIPState) bool {
		return a.Place == address.Vacated && a.From != nil && a.From.ID == b.ID
	})
	return slices.Concat(mark(all), release(all, "its load balancer is deleted"))
}

// stillServes reports whether a former load balancer has to stay, because the next one boots or is not ready for its
// floating IP.
func (v *view) stillServes(former *tree.Balancer) bool {
	if v.balancer != nil && v.balancer.Provisioning == tree.PendingCreate {
		return true
	}
	chosen := v.addressActions().Chosen()
	if chosen == nil || chosen.From == nil || v.desired.FloatingIP.Unusable {
		return false
	}
	return chosen.Action == address.Hold && chosen.From.ID == former.ID
}

// usersPort reports whether the VIP port was created by a user.
func (v *view) usersPort(id string) bool {
	return id == v.desired.Balancer.VIP.PortID || slices.ContainsFunc(v.actual.Ports, func(p tree.Port) bool {
		return p.ID == id && tree.OutlivesBalancer(p)
	})
}

// describePort writes the wanted description on the VIP port. A guest writes it only when no other Service uses the
// load balancer, since two Services would overwrite each other.
func (v *view) describePort() []step.Step {
	text := v.desired.PortDescription
	mayWrite := v.actual.Owned || len(v.others) == 0
	if text == nil || !mayWrite {
		return nil
	}
	id := v.vipPort()
	differs := func(p tree.Port) bool { return p.ID == id && p.Description != *text }
	describesNewPort := id == "" && *text != ""
	if describesNewPort || slices.ContainsFunc(v.actual.Ports, differs) {
		return []step.Step{DescribePort{PortID: id, Description: *text}}
	}
	return nil
}
