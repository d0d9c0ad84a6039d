package spec

import (
	"cmp"
	"fmt"
	"slices"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/source"
	"underlay/pkg/loadbalancer/tree"
)

// firstPeerPort is the first of the TCP ports on which amphorae synchronize with each other. Octavia numbers them
// consecutively, one for each listener, and opens them to all addresses in the security group that enforces the allowed
// CIDRs. The API does not show them.
// Source: octavia/db/repositories.py, _find_next_peer_port;
// octavia/network/drivers/neutron/allowed_address_pairs.py, _update_security_group_rules.
const firstPeerPort = 1025

// peerPortDrift is how much higher the peer ports of an existing load balancer are assumed to be. A new listener gets the
// port after the highest one in use, so each replaced listener moves the range up by one.
const peerPortDrift = 16

// isPeerPort reports whether a port is a peer port of an amphora that has had the given number of listeners.
func isPeerPort(key tree.Key, listeners int) bool {
	return key.Transport == tree.TCP && firstPeerPort <= key.Port && key.Port < firstPeerPort+listeners
}

// checkPeerPorts checks that no port with restricted clients is a peer port, and that no new listener makes it one.
func (r *resolver) checkPeerPorts() {
	if !tree.IsAmphora(r.caps.Provider) || !r.caps.Has(tree.AllowedCIDRs) || r.hasVIPSecurityGroups() {
		return
	}
	current, planned := r.countListeners()
	add := func(exposed tree.Key, affects func(*port.Port) bool) {
		cause, advice := describePeerPort(exposed, planned)
		r.addMissingProtection(r.unenforcedRestriction(problem.SourceRangesNotEnforced, cause, advice, affects))
	}
	isNew := func(p *port.Port) bool { return !r.serves(p) }
	changesBalancer := r.facts.Balancer != nil && (r.wasPublished() || r.facts.Shared)
	addsListener := func(p *port.Port) bool { return changesBalancer && isNew(p) && r.actualListener(p.Key) == nil }
	for _, p := range lists.Pointers(r.ports) {
		switch {
		case !isPeerPort(p.Key, planned+peerPortDrift) || !r.restrictsClients(p):
		case isPeerPort(p.Key, current), isNew(p) && isPeerPort(p.Key, planned), addsListener(p):
			add(p.Key, func(other *port.Port) bool { return other.Key == p.Key })
		case isPeerPort(p.Key, planned):
			add(p.Key, isNew)
			r.warnIfPeerPortPossible(p, planned)
		default: // even if no port is new, so that the ports are recorded and a lost listener is not taken for a new one
			add(p.Key, addsListener)
			r.warnIfPeerPortPossible(p, planned)
		}
	}
	if !changesBalancer {
		return
	}
	for _, l := range r.ListenersOfOthers(r.facts.Balancer) {
		mayBecomePeerPort := isPeerPort(l.Key(), planned+peerPortDrift) && !isPeerPort(l.Key(), current)
		if mayBecomePeerPort && source.FromAllowedCIDRs(l.Settings.AllowedCIDRs).BlocksSomeClients(r.vipFamilies...) {
			add(l.Key(), addsListener)
		}
	}
}

// warnIfPeerPortPossible warns about an existing listener that is open to all clients if earlier listeners have moved the
// peer ports up. Nothing shows whether they have.
func (r *resolver) warnIfPeerPortPossible(p *port.Port, listeners int) {
	if r.ownListener(p) != nil {
		cause, advice := describePeerPort(p.Key, listeners)
		r.report.Advise(problem.SourceRangesNotEnforced, "%s may not be enforced if the load balancer has had other listeners: %s; %s",
			cmp.Or(r.ranges.Key, "the restriction of clients"), cause, advice)
	}
}

// describePeerPort says why a port can be open to all clients, and what to do about it.
func describePeerPort(exposed tree.Key, listeners int) (cause, advice string) {
	cause = fmt.Sprintf("an amphora opens one TCP port for each listener to all clients, starting at %d, and that can include port %d",
		firstPeerPort, exposed.Port)
	return cause, fmt.Sprintf("use a port above %d instead of %d", firstPeerPort+listeners+peerPortDrift, exposed.Port)
}

// countListeners returns how many listeners the load balancer has with the ports that already serve, and with all ports.
func (r *resolver) countListeners() (current, planned int) {
	if b := r.facts.Balancer; b != nil {
		current = len(b.Listeners) - len(r.ownListeners())
	}
	if r.prometheus.port.Value != 0 {
		current++
	}
	return current + len(lists.Filter(lists.Pointers(r.ports), r.serves)), current + len(r.ports)
}

// restrictsClients reports whether the port's listener is meant to block some clients.
func (r *resolver) restrictsClients(p *port.Port) bool {
	_, manual := r.manualSettings.ValueForPort(p.Key, stored.SourceRanges)
	return manual || slices.ContainsFunc([]source.Ranges{r.ranges, r.listenerRanges(p)}, func(ranges source.Ranges) bool { return ranges.BlocksSomeClients(r.vipFamilies...) })
}
