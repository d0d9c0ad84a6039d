package plan

import (
	"cmp"
	"slices"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/internal/address"
	"underlay/pkg/loadbalancer/tree"
)

// decideFloatingIPActions decides what to do with each floating IP, such as attach or release it. The result is cached.
func (pl *planner) decideFloatingIPActions() address.Decision {
	if pl.floatingIPDecision != nil {
		return *pl.floatingIPDecision
	}
	g := address.Input{Desired: &pl.desired, Actual: &pl.actual, OtherServices: pl.otherServices, DeletesBalancer: pl.balancerWillBeDeleted()}
	for i := range pl.actual.Former {
		if previous := pl.plannerForPreviousBalancer(i); previous.balancerWillBeDeleted() {
			g.Abandoned = append(g.Abandoned, address.Abandoned{Balancer: &pl.actual.Former[i], Owned: previous.actual.Owned, HasListener: len(previous.ownListeners()) > 0})
		}
	}
	pl.floatingIPDecision = new(address.Decide(g))
	return *pl.floatingIPDecision
}

func (pl *planner) balancerWillBeDeleted() bool {
	deletedWithService := pl.desired.Gone && pl.deletesBalancerWithService()
	return pl.deletingBalancer != nil || pl.replacesBalancer || deletedWithService
}

func (pl *planner) filterFloatingIPs(matches func(*address.FloatingIPState) bool) []*address.FloatingIPState {
	return lists.Filter(pl.decideFloatingIPActions().Addresses, matches)
}

func mustBeRemovedFromVIP(a *address.FloatingIPState) bool {
	return a.Attachment == address.Attached && a.Action.RemovesAddress()
}

// planFloatingIP returns the steps that create, attach, detach and release the Service's floating IPs. See
// cleanUpPreviousFloatingIPs for the floating IPs of load balancers that the Service no longer uses.
func (pl *planner) planFloatingIP() []step.Step {
	why := "the Service does not use it"
	if pl.desired.Gone {
		why = "the Service no longer exists"
	}
	unattached := pl.filterFloatingIPs(func(a *address.FloatingIPState) bool {
		// A deleted Service does not wait for a previous load balancer in PENDING_DELETE to disappear, so no later plan
		// would handle that load balancer's floating IP. Treat the floating IP as already detached.
		cannotWait := pl.desired.Gone && a.PreviousBalancer != nil && a.PreviousBalancer.Provisioning == tree.PendingDelete
		free := a.PreviousBalancer == nil || cannotWait
		return a.Attachment != address.Attached && free
	})
	return slices.Concat(pl.switchFloatingIP(), markFloatingIPsToKeep(unattached), releaseFloatingIPSteps(unattached, why))
}

// switchFloatingIP returns the steps that give the VIP the desired floating IP, or none if the Service is internal. To
// replace a floating IP, the steps create the new one, detach the old one, attach the new one and release the old one.
//
// If the external network changes, attaching comes before detaching. Neutron rejects the new floating IP if the VIP's
// router is not connected to the new network, and the Service then still has its old floating IP.
func (pl *planner) switchFloatingIP() []step.Step {
	want, chosen, old := pl.desired.FloatingIP, pl.decideFloatingIPActions().Chosen(), pl.filterFloatingIPs(mustBeRemovedFromVIP)
	if want == nil {
		return detachOrReleaseFloatingIPs(old, "the Service is internal")
	}
	why := "the Service requests " + want.Address
	var create []step.Step
	var attach AttachFloatingIP
	switch {
	case pl.decideFloatingIPActions().Create && len(old) == 0:
		return []step.Step{CreateFloatingIP{Intent: *want}}
	case pl.decideFloatingIPActions().Create:
		create = []step.Step{CreateFloatingIP{Intent: *want, Unattached: true}}
		attach = AttachFloatingIP{Address: want.Address, NetworkID: want.NetworkID}
	case chosen != nil && chosen.Action == address.Attach && chosen.Attachment != address.Attached:
		attach = AttachFloatingIP{ID: chosen.ID, Address: chosen.Address, NetworkID: chosen.NetworkID, Moves: chosen.PreviousBalancer != nil && chosen.PreviousBalancer.HasListener}
	default:
		return detachOrReleaseFloatingIPs(old, why)
	}
	sameNetwork := func(a *address.FloatingIPState) bool { return cmp.Or(attach.NetworkID, a.NetworkID) == a.NetworkID }
	before := lists.Filter(old, sameNetwork)
	after := slices.DeleteFunc(slices.Clone(old), sameNetwork)
	return slices.Concat(create, markFloatingIPsToKeep(old), detachFloatingIPSteps(before, why), []step.Step{attach}, detachFloatingIPSteps(after, why), releaseFloatingIPSteps(old, why))
}

// detachOrReleaseFloatingIPs returns the steps that detach or release the floating IPs.
func detachOrReleaseFloatingIPs(all []*address.FloatingIPState, why string) []step.Step {
	notReleased := lists.Filter(all, func(a *address.FloatingIPState) bool { return a.Action != address.Release })
	return slices.Concat(markFloatingIPsToKeep(notReleased), detachFloatingIPSteps(notReleased, why), releaseFloatingIPSteps(all, why))
}

func detachFloatingIPSteps(all []*address.FloatingIPState, why string) []step.Step {
	return lists.Map(all, func(a *address.FloatingIPState) step.Step {
		return DetachFloatingIP{ID: a.ID, Address: a.Address, Why: why}
	})
}

// releaseFloatingIPSteps returns the steps that delete the floating IPs whose action is address.Release. No other
// function plans the deletion of a floating IP.
func releaseFloatingIPSteps(all []*address.FloatingIPState, why string) (steps []step.Step) {
	for _, a := range all {
		if a.Action == address.Release {
			steps = append(steps, DeleteFloatingIP{ID: a.ID, Address: a.Address, Why: why})
		}
	}
	return steps
}

func floatingIPDescriptionSteps(all []*address.FloatingIPState) (steps []step.Step) {
	for _, a := range all {
		if a.NewDescription != "" {
			steps = append(steps, DescribeFloatingIP{ID: a.ID, Address: a.Address, Description: a.NewDescription})
		}
	}
	return steps
}

// markFloatingIPsToKeep returns the steps that protect the floating IPs whose action is address.Keep, for example
// because the user wants to keep them. A marker in their description stops any Service from releasing them later.
func markFloatingIPsToKeep(all []*address.FloatingIPState) []step.Step {
	return floatingIPDescriptionSteps(lists.Filter(all, func(a *address.FloatingIPState) bool { return a.Action == address.Keep }))
}

// takeOverOrphanedFloatingIPs returns the steps that rewrite the descriptions of floating IPs that were created for a
// deleted Service. The new description refers to this Service, which becomes responsible for releasing them.
func (pl *planner) takeOverOrphanedFloatingIPs() []step.Step {
	return floatingIPDescriptionSteps(pl.filterFloatingIPs(func(a *address.FloatingIPState) bool {
		return a.Attachment != address.Vacated && a.Action != address.Keep
	}))
}

// updateKeepRequests returns the steps that record in the description of each floating IP whether a Service requests
// that it be kept. They come last in a plan, so that their failure blocks no other step.
func (pl *planner) updateKeepRequests() (steps []step.Step) {
	for _, a := range pl.decideFloatingIPActions().Addresses {
		if a.KeepRequestUpdate == "" {
			continue
		}
		why := "its Service no longer asks to keep it"
		if owner.HasKeepRequest(a.KeepRequestUpdate) {
			why = "its Service asks to keep it"
		}
		steps = append(steps, DescribeFloatingIP{ID: a.ID, Address: a.Address, Description: a.KeepRequestUpdate, Why: why})
	}
	return steps
}

// prepareFloatingIPsForDeletion returns the steps that must run before the load balancer is deleted:
//   - Write the Service into the description of each floating IP that was created for the load balancer. After the
//     deletion, only the description links the floating IP to the Service.
//   - Detach the floating IPs that will be released from a user-created VIP port, which outlives the load balancer.
func (pl *planner) prepareFloatingIPsForDeletion() []step.Step {
	all := pl.filterFloatingIPs(func(a *address.FloatingIPState) bool {
		return a.Attachment == address.Vacated && a.PreviousBalancer == nil && a.Action != address.Keep
	})
	onUserPort := lists.Filter(all, func(a *address.FloatingIPState) bool {
		return pl.desired.Gone && a.Action == address.Release && pl.isUserCreatedPort(a.PortID)
	})
	return slices.Concat(floatingIPDescriptionSteps(all), detachFloatingIPSteps(onUserPort, "its port is not deleted"))
}

// cleanUpPreviousFloatingIPs returns the steps that release the floating IPs of the previous load balancer b, or update
// their descriptions. They run before b is deleted, because deleting b does not detach the floating IPs if the user
// created its VIP port.
func (pl *planner) cleanUpPreviousFloatingIPs(b *tree.Balancer) []step.Step {
	all := pl.filterFloatingIPs(func(a *address.FloatingIPState) bool {
		return a.Attachment == address.Vacated && a.PreviousBalancer != nil && a.PreviousBalancer.ID == b.ID
	})
	return slices.Concat(floatingIPDescriptionSteps(all), releaseFloatingIPSteps(all, "its load balancer is deleted"))
}

// mustKeepPreviousBalancer reports whether a previous load balancer of the Service has to stay for now. It stays while
// the current load balancer is being created, and while its floating IP cannot move to the current one yet.
func (pl *planner) mustKeepPreviousBalancer(previous *tree.Balancer) bool {
	if pl.balancer != nil && pl.balancer.Provisioning == tree.PendingCreate {
		return true
	}
	chosen := pl.decideFloatingIPActions().Chosen()
	if chosen == nil || chosen.PreviousBalancer == nil || pl.desired.FloatingIP.Unusable {
		return false
	}
	return chosen.Action == address.Hold && chosen.PreviousBalancer.ID == previous.ID
}

func (pl *planner) isUserCreatedPort(id string) bool {
	return id == pl.desired.Balancer.VIP.PortID || slices.ContainsFunc(pl.actual.Ports, func(p neutron.Port) bool {
		return p.ID == id && tree.OutlivesBalancer(p)
	})
}

// updatePortDescription returns the step that sets the description of the VIP port. If several Services share the load
// balancer, only the Service that owns it sets the description, so that the Services do not overwrite each other's
// text.
func (pl *planner) updatePortDescription() []step.Step {
	text := pl.desired.PortDescription
	mayWrite := pl.actual.Owned || len(pl.otherServices) == 0
	if text == nil || !mayWrite {
		return nil
	}
	id := pl.vipPortID()
	differs := func(p neutron.Port) bool { return p.ID == id && p.Description != *text }
	describesNewPort := id == "" && *text != ""
	if describesNewPort || slices.ContainsFunc(pl.actual.Ports, differs) {
		return []step.Step{DescribePort{PortID: id, Description: *text}}
	}
	return nil
}
