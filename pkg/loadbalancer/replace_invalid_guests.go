package loadbalancer

import (
	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// invalidGuests is what a replacement does to the guests whose Service is invalid.
type invalidGuests struct {
	// err names one that has a port on the old load balancer, or is nil.
	err error
	// losePorts: the replacement lacks a port of one of them, until that Service is corrected.
	losePorts bool
}

// isInvalidGuest reports whether the sharer with this index is an invalid Service that does not lead the replacement.
func (rs *replacementSpec) isInvalidGuest(i int) bool { return i > 0 && rs.sharers[i].invalid != nil }

// planInvalidGuests gives each invalid guest the ports that it has, if its mistake does not affect them, and else none.
func (rs *replacementSpec) planInvalidGuests() {
	for i, guest := range rs.sharers {
		if !rs.isInvalidGuest(i) {
			continue
		}
		desired := &rs.desired[i]
		desired.SecurityGroup = nil // it stays as it is
		desired.Balancer.Listeners = lists.Filter(desired.Balancer.Listeners, func(l tree.Listener) bool { return rs.old.Listener(l.Key()) != nil })
		if !plan.Serves(guest.desired, guest.actual) {
			continue
		}
		rs.invalidGuests.err = notServed(guest, guest.invalid)
		if !rs.describesItsPorts(guest, *desired) {
			desired.Balancer.Listeners = nil
			rs.invalidGuests.losePorts = true
		}
	}
}

// describesItsPorts reports whether the desired state of an invalid guest has the listeners that it has now, and allows no
// other clients.
func (rs *replacementSpec) describesItsPorts(guest *observation, desired tree.Desired) bool {
	if !guest.certain.Members || opened(guest, &rs.balancer, desired) != nil {
		return false
	}
	actual := guest.actual
	actual.Balancer = new(*rs.old)
	actual.Balancer.Listeners, desired.Balancer.Listeners = onlySettings(rs.old.Listeners), onlySettings(desired.Balancer.Listeners)
	return plan.Lacks(desired, actual) == ""
}

// onlySettings returns copies of listeners without their members, which follow the nodes, and without the statuses that a
// failed write of the members leaves.
func onlySettings(listeners []tree.Listener) []tree.Listener {
	return lists.Map(listeners, func(l tree.Listener) tree.Listener {
		if l.Provisioning = tree.Active; l.Pool != nil {
			l.Pool = new(*l.Pool)
			l.Pool.Members, l.Pool.Provisioning = nil, tree.Active
		}
		return l
	})
}

// veto returns why the guests forbid the replacement, or nil. They have nothing to lose on a load balancer that serves
// nobody, or from a repair that keeps their ports.
func (g invalidGuests) veto(requested, servesNobody bool) error {
	if servesNobody || !requested && !g.losePorts {
		return nil
	}
	return g.err
}
