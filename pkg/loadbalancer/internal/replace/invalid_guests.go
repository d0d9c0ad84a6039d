package replace

import (
	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// invalidGuests describes how replacing a shared load balancer affects those Services on it that have invalid settings.
// It does not cover the Service that leads the replacement.
type invalidGuests struct {
	// err names an invalid Service that has a listener on the old load balancer, and says what is wrong with it. It is
	// nil if there is no such Service.
	err error
	// losePorts is true if an invalid Service gets no listeners on the new load balancer until it is corrected.
	losePorts bool
}

// isInvalidSharingService reports whether rs.services[i] has invalid settings and does not lead the replacement.
func (rs *replacementSpec) isInvalidSharingService(i int) bool {
	return i > 0 && rs.services[i].InvalidErr != nil
}

// planListenersOfInvalidServices decides which listeners each invalid Service gets on the replacement of a shared load
// balancer. If the invalid setting does not affect the Service's current listeners, it keeps them. Otherwise it gets no
// listeners.
func (rs *replacementSpec) planListenersOfInvalidServices() {
	for i, guest := range rs.services {
		if !rs.isInvalidSharingService(i) {
			continue
		}
		desired := &rs.desired[i]
		// Leave the invalid Service's security group unchanged.
		desired.SecurityGroup = nil
		desired.Balancer.Listeners = lists.Filter(desired.Balancer.Listeners, func(l tree.Listener) bool { return rs.old.Listener(l.Key()) != nil })
		if !plan.Serves(guest.Desired, guest.Actual) {
			continue
		}
		rs.invalidGuests.err = serviceWouldBreakError(guest, guest.InvalidErr)
		if !rs.matchesCurrentListeners(guest, *desired) {
			desired.Balancer.Listeners = nil
			rs.invalidGuests.losePorts = true
		}
	}
}

// matchesCurrentListeners reports whether desired reproduces the Service's listeners without allowing more clients.
func (rs *replacementSpec) matchesCurrentListeners(guest *observe.Observation, desired tree.Desired) bool {
	if !guest.ReliableValues.Members || checkAccessNotWidened(guest, &rs.balancer, desired) != nil {
		return false
	}
	actual := guest.Actual
	actual.Balancer = new(*rs.old)
	actual.Balancer.Listeners, desired.Balancer.Listeners = withoutMembersAndStatus(rs.old.Listeners), withoutMembersAndStatus(desired.Balancer.Listeners)
	return plan.Lacks(desired, actual) == ""
}

// withoutMembersAndStatus returns copies of the listeners without members and with the status ACTIVE, so that only
// their settings are compared. Members change with the nodes, and a failed member update leaves the status in ERROR.
func withoutMembersAndStatus(listeners []tree.Listener) []tree.Listener {
	return lists.Map(listeners, func(l tree.Listener) tree.Listener {
		if l.Provisioning = tree.Active; l.Pool != nil {
			l.Pool = new(*l.Pool)
			l.Pool.Members, l.Pool.Provisioning = nil, tree.Active
		}
		return l
	})
}

// blockingError returns an error if the replacement must wait until the invalid Services are corrected:
//   - If the old load balancer has no clients (servesNobody), the replacement never waits.
//   - Otherwise, a replacement that the user requested always waits.
//   - An automatic repair waits only if an invalid Service would lose its ports.
func (g invalidGuests) blockingError(requested, servesNobody bool) error {
	if servesNobody || !requested && !g.losePorts {
		return nil
	}
	return g.err
}
