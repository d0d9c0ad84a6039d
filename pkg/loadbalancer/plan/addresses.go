package plan

import (
	"cmp"
	"slices"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/internal/address"
	"underlay/pkg/loadbalancer/tree"
)

// addressActions returns the action, such as attach or release, that package address selects for each floating IP. The
// actions depend on which load balancers will be deleted. The result is cached.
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

// balancerWillBeDeleted reports whether the load balancer is already being deleted, or this plan deletes it.
func (v *view) ends() bool {
	goesWithService := v.desired.Gone && v.deletesBalancer()
	return v.deleting != nil || v.recreate() || goesWithService
}

func (v *view) addresses(matches func(*address.FloatingIPState) bool) []*address.FloatingIPState {
	return lists.Filter(v.addressActions().Addresses, matches)
}

// mustLeaveVIP reports whether a floating IP is attached to the VIP and has to be detached or released.
func outgoing(a *address.FloatingIPState) bool {
	return a.Place == address.Attached && a.Action.GivesUp()
}

// planFloatingIP returns the steps that create, attach, detach and release the Service's floating IPs. Floating IPs
// that are released together with a previous load balancer are left to cleanUpFloatingIPsOfPrevious.
func (v *view) planFloatingIP() []step.Step {
	why := "the Service does not use it"
	if v.desired.Gone {
		why = "the Service no longer exists"
	}
	spare := v.addresses(func(a *address.FloatingIPState) bool {
		// The cleanup of a Service does not wait until Octavia has finished deleting a previous load balancer, so the
		// floating IP of that load balancer counts as unattached.
		cannotWait := v.desired.Gone && a.From != nil && a.From.Provisioning == tree.PendingDelete
		free := a.From == nil || cannotWait
		return a.Place != address.Attached && free
	})
	return slices.Concat(v.changeVIP(), markKept(spare), release(spare, why))
}

// switchFloatingIP returns the steps that attach the selected floating IP to the VIP in place of the old floating IPs.
// An old floating IP is detached only after the new one exists, and released only after the new one is attached. A new
// floating IP from another external network is attached before anything is detached, because Neutron rejects it if the
// VIP's router is not connected to that network.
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

// removeFromVIP returns the steps that detach or release floating IPs when no replacement has to be attached first.
func takeOff(all []*address.FloatingIPState, why string) []step.Step {
	staying := lists.Filter(all, func(a *address.FloatingIPState) bool { return a.Action != address.Release })
	return slices.Concat(markKept(staying), detach(staying, why), release(all, why))
}

func detach(all []*address.FloatingIPState, why string) []step.Step {
	return lists.Map(all, func(a *address.FloatingIPState) step.Step {
		return DetachFloatingIP{ID: a.ID, Address: a.Address, Why: why}
	})
}

// release returns a delete step for each floating IP whose action is Release. No other function plans the deletion of a
// floating IP.
func release(all []*address.FloatingIPState, why string) (steps []step.Step) {
	for _, a := range all {
		if a.Action == address.Release {
			steps = append(steps, DeleteFloatingIP{ID: a.ID, Address: a.Address, Why: why})
		}
	}
	return steps
}

// updateDescriptions returns a step for each floating IP that needs a new description.
func mark(all []*address.FloatingIPState) (steps []step.Step) {
	for _, a := range all {
		if a.Mark != "" {
			steps = append(steps, DescribeFloatingIP{ID: a.ID, Address: a.Address, Description: a.Mark})
		}
	}
	return steps
}

// markRetained returns the steps that write a marker into the description of each retained floating IP, so that no
// Service releases it later.
func markKept(all []*address.FloatingIPState) []step.Step {
	return mark(lists.Filter(all, func(a *address.FloatingIPState) bool { return a.Action == address.Keep }))
}

// markInheritedFloatingIPs returns the steps that rewrite the descriptions of floating IPs that were created for a
// deleted Service. The new description refers to this Service, which becomes responsible for releasing them.
func (v *view) inherit() []step.Step {
	return mark(v.addresses(func(a *address.FloatingIPState) bool { return a.Place != address.Vacated && a.Action != address.Keep }))
}

// prepareFloatingIPsForDeletion returns the steps on floating IPs that must precede the deletion of the load balancer.
// They record the Service in the descriptions. They also detach a floating IP that will be released from a user-created
// port, because that port outlives the load balancer.
func (v *view) vacate() []step.Step {
	all := v.addresses(func(a *address.FloatingIPState) bool {
		return a.Place == address.Vacated && a.From == nil && a.Action != address.Keep
	})
	stuck := lists.Filter(all, func(a *address.FloatingIPState) bool {
		return v.desired.Gone && a.Action == address.Release && v.usersPort(a.PortID)
	})
	return slices.Concat(mark(all), detach(stuck, "its port is not deleted"))
}

// cleanUpFloatingIPsOfPrevious returns the steps that release the floating IPs of the previous load balancer b, or
// update their descriptions. They run before b is deleted, because a user-created VIP port would keep its floating IPs.
func (v *view) vacateFormer(b *tree.Balancer) []step.Step {
	all := v.addresses(func(a *address.FloatingIPState) bool {
		return a.Place == address.Vacated && a.From != nil && a.From.ID == b.ID
	})
	return slices.Concat(mark(all), release(all, "its load balancer is deleted"))
}

// mustKeepPrevious reports whether the Service still needs a previous load balancer, because the new load balancer is
// still being created or is not ready to take over the floating IP.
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

// isUserCreatedPort reports whether the VIP port was created by a user rather than by Octavia.
func (v *view) usersPort(id string) bool {
	return id == v.desired.Balancer.VIP.PortID || slices.ContainsFunc(v.actual.Ports, func(p tree.Port) bool {
		return p.ID == id && tree.OutlivesBalancer(p)
	})
}

// updatePortDescription returns the step that sets the description of the VIP port. A Service that does not own the
// load balancer sets it only if it is the sole user, because two Services would overwrite each other's description.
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
