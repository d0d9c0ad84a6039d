package loadbalancer

import (
	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// invalidGuests describes how a replacement affects guest Services whose settings are invalid.
type invalidGuests struct {
	// err identifies an invalid guest Service that has a port on the old load balancer. It is nil if there is none.
	err error
	// losePorts is true if the replacement omits the ports of such a Service until its settings are corrected.
	losePorts bool
}

// isInvalidGuest reports whether rs.services[i] has invalid settings and is not the leader of the replacement.
func (rs *replacementSpec) isInvalidGuest(i int) bool {
	return i > 0 && rs.services[i].invalidErr != nil
}

// planInvalidGuests decides which listeners each invalid guest Service gets on the replacement. It keeps its current
// listeners if the invalid setting does not affect them, and otherwise gets none.
func (rs *replacementSpec) planInvalidGuests() {
	for i, guest := range rs.services {
		if !rs.isInvalidGuest(i) {
			continue
		}
		desired := &rs.desired[i]
		// Leave the guest's security group unchanged.
		desired.SecurityGroup = nil
		desired.Balancer.Listeners = lists.Filter(desired.Balancer.Listeners, func(l tree.Listener) bool { return rs.old.Listener(l.Key()) != nil })
		if !plan.Serves(guest.desired, guest.actual) {
			continue
		}
		rs.invalidGuests.err = wouldNotWorkError(guest, guest.invalidErr)
		if !rs.matchesCurrentListeners(guest, *desired) {
			desired.Balancer.Listeners = nil
			rs.invalidGuests.losePorts = true
		}
	}
}

// matchesCurrentListeners reports whether the desired state of an invalid guest Service reproduces its current listeners
// without allowing additional clients.
func (rs *replacementSpec) matchesCurrentListeners(guest *observation, desired tree.Desired) bool {
	if !guest.certain.Members || checkAccessNotWidened(guest, &rs.balancer, desired) != nil {
		return false
	}
	actual := guest.actual
	actual.Balancer = new(*rs.old)
	actual.Balancer.Listeners, desired.Balancer.Listeners = onlySettings(rs.old.Listeners), onlySettings(desired.Balancer.Listeners)
	return plan.Lacks(desired, actual) == ""
}

// onlySettings returns copies of the listeners for a comparison of their settings. It drops the members, which change
// with the nodes, and resets the provisioning statuses, which a failed member update leaves in ERROR.
func onlySettings(listeners []tree.Listener) []tree.Listener {
	return lists.Map(listeners, func(l tree.Listener) tree.Listener {
		if l.Provisioning = tree.Active; l.Pool != nil {
			l.Pool = new(*l.Pool)
			l.Pool.Members, l.Pool.Provisioning = nil, tree.Active
		}
		return l
	})
}

// blockingError returns an error if invalid guest Services prevent the replacement. They do not prevent it if the old
// load balancer has no clients, or if it is an automatic repair that keeps their ports.
func (g invalidGuests) blockingError(requested, servesNobody bool) error {
	if servesNobody || !requested && !g.losePorts {
		return nil
	}
	return g.err
}
