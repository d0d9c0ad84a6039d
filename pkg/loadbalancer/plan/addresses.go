package plan

import (
	"cmp"
	"slices"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/internal/fate"
	"underlay/pkg/loadbalancer/tree"
)

// fates tells package fate which load balancers end, and returns its decision.
func (v *view) fates() fate.Decision {
	if v.decision != nil {
		return *v.decision
	}
	g := fate.Group{Desired: &v.desired, Actual: &v.actual, Others: v.others, Ends: v.ends()}
	for i := range v.actual.Former {
		if former := v.formerView(i); former.ends() {
			g.Abandoned = append(g.Abandoned, fate.Abandoned{Balancer: &v.actual.Former[i], Owned: former.actual.Owned, Listens: len(former.ownListeners()) > 0})
		}
	}
	v.decision = new(fate.Decide(g))
	return *v.decision
}

// ends reports whether the load balancer is being deleted, or is to be.
func (v *view) ends() bool {
	goesWithService := v.desired.Gone && v.deletesBalancer()
	return v.deleting != nil || v.recreate() || goesWithService
}

// addresses returns the floating IPs that match.
func (v *view) addresses(matches func(*fate.Address) bool) []*fate.Address {
	return lists.Filter(v.fates().Addresses, matches)
}

// outgoing reports whether a floating IP has to leave the VIP.
func outgoing(a *fate.Address) bool { return a.Place == fate.Attached && a.Fate.GivesUp() }

// planFloatingIP returns the steps for all floating IPs but those that go with a former load balancer.
func (v *view) planFloatingIP() []step.Step {
	why := "the Service does not use it"
	if v.desired.Gone {
		why = "the Service no longer exists"
	}
	spare := v.addresses(func(a *fate.Address) bool {
		// A Service that is gone cannot wait for a former load balancer to set the floating IP free.
		cannotWait := v.desired.Gone && a.From != nil && a.From.Provisioning == tree.PendingDelete
		free := a.From == nil || cannotWait
		return a.Place != fate.Attached && free
	})
	return slices.Concat(v.changeVIP(), markKept(spare), release(spare, why))
}

// changeVIP attaches the chosen floating IP in place of the outgoing ones. Those are detached only when their
// replacement exists, and released only when it is attached. A replacement from another external network is attached
// first, since Neutron refuses it if the VIP's router is not connected there.
func (v *view) changeVIP() []step.Step {
	want, chosen, old := v.desired.FloatingIP, v.fates().Chosen(), v.addresses(outgoing)
	if want == nil {
		return takeOff(old, "the Service is internal")
	}
	why := "the Service requests " + want.Address
	var create []step.Step
	var attach AttachFloatingIP
	switch {
	case v.fates().Create && len(old) == 0:
		return []step.Step{CreateFloatingIP{Intent: *want}}
	case v.fates().Create:
		create = []step.Step{CreateFloatingIP{Intent: *want, Unattached: true}}
		attach = AttachFloatingIP{Address: want.Address, NetworkID: want.NetworkID}
	case chosen != nil && chosen.Fate == fate.Attach && chosen.Place != fate.Attached:
		attach = AttachFloatingIP{ID: chosen.ID, Address: chosen.Address, NetworkID: chosen.NetworkID, Moves: chosen.From != nil && chosen.From.Listens}
	default:
		return takeOff(old, why)
	}
	inTheWay := func(a *fate.Address) bool { return cmp.Or(attach.NetworkID, a.NetworkID) == a.NetworkID }
	before := lists.Filter(old, inTheWay)
	after := slices.DeleteFunc(slices.Clone(old), inTheWay)
	return slices.Concat(create, markKept(old), detach(before, why), []step.Step{attach}, detach(after, why), release(old, why))
}

// takeOff removes floating IPs from the VIP, where no other has to be attached first.
func takeOff(all []*fate.Address, why string) []step.Step {
	staying := lists.Filter(all, func(a *fate.Address) bool { return a.Fate != fate.Release })
	return slices.Concat(markKept(staying), detach(staying, why), release(all, why))
}

func detach(all []*fate.Address, why string) []step.Step {
	return lists.Map(all, func(a *fate.Address) step.Step { return DetachFloatingIP{ID: a.ID, Address: a.Address, Why: why} })
}

// release deletes the floating IPs whose fate that is. No other function plans a release.
func release(all []*fate.Address, why string) (steps []step.Step) {
	for _, a := range all {
		if a.Fate == fate.Release {
			steps = append(steps, DeleteFloatingIP{ID: a.ID, Address: a.Address, Why: why})
		}
	}
	return steps
}

// mark writes the descriptions that are to change.
func mark(all []*fate.Address) (steps []step.Step) {
	for _, a := range all {
		if a.Mark != "" {
			steps = append(steps, DescribeFloatingIP{ID: a.ID, Address: a.Address, Description: a.Mark})
		}
	}
	return steps
}

// markKept is mark for the floating IPs that are kept.
func markKept(all []*fate.Address) []step.Step {
	return mark(lists.Filter(all, func(a *fate.Address) bool { return a.Fate == fate.Keep }))
}

// inherit marks the floating IPs of deleted Services as those of their heir, which will release them.
func (v *view) inherit() []step.Step {
	return mark(v.addresses(func(a *fate.Address) bool { return a.Place != fate.Vacated && a.Fate != fate.Keep }))
}

// vacate prepares the floating IPs of the load balancer for its deletion. A user's port outlives the load balancer, so a
// floating IP that is to be released is detached from it.
func (v *view) vacate() []step.Step {
	all := v.addresses(func(a *fate.Address) bool { return a.Place == fate.Vacated && a.From == nil && a.Fate != fate.Keep })
	stuck := lists.Filter(all, func(a *fate.Address) bool { return v.desired.Gone && a.Fate == fate.Release && v.usersPort(a.PortID) })
	return slices.Concat(mark(all), detach(stuck, "its port is not deleted"))
}

// vacateFormer comes before the deletion of a former load balancer, since a user's port would keep its floating IPs.
func (v *view) vacateFormer(b *tree.Balancer) []step.Step {
	all := v.addresses(func(a *fate.Address) bool { return a.Place == fate.Vacated && a.From != nil && a.From.ID == b.ID })
	return slices.Concat(mark(all), release(all, "its load balancer is deleted"))
}

// stillServes reports whether a former load balancer has to stay, because the next one boots or is not ready for its
// floating IP.
func (v *view) stillServes(former *tree.Balancer) bool {
	if v.balancer != nil && v.balancer.Provisioning == tree.PendingCreate {
		return true
	}
	chosen := v.fates().Chosen()
	if chosen == nil || chosen.From == nil || v.desired.FloatingIP.Unusable {
		return false
	}
	return chosen.Fate == fate.Hold && chosen.From.ID == former.ID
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
