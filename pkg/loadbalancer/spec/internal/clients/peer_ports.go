package clients

import (
	"cmp"
	"fmt"

	"underlay/internal/lists"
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
func (g *gate) checkPeerPorts() (result findings) {
	if !tree.IsAmphora(g.Caps.Provider) || !g.Caps.Has(tree.AllowedCIDRs) || g.means.VIPGroups {
		return result
	}
	current, planned := g.countListeners()
	add := func(exposed tree.Key, affects func(*Port) bool) {
		cause, advice := describePeerPort(exposed, planned)
		result.addMissing(g.unenforcedRestriction(problem.SourceRangesNotEnforced, cause, advice, affects))
	}
	isNew := func(p *Port) bool { return !g.serves(p) }
	// The ports of a Service can change before it has an address, so any listener may have replaced others.
	isInUse := g.wasPublished() || g.Facts.Shared
	changesBalancer := g.Facts.Balancer != nil && (isInUse || len(g.Facts.Balancer.Listeners) > 0)
	addsListener := func(p *Port) bool { return changesBalancer && isNew(p) && g.actualListener(p.Key) == nil }
	for _, p := range lists.Pointers(g.Ports) {
		switch {
		case !isPeerPort(p.Key, planned+peerPortDrift) || !g.restrictsClients(p):
		case isPeerPort(p.Key, current), isNew(p) && isPeerPort(p.Key, planned), addsListener(p):
			add(p.Key, func(other *Port) bool { return other.Key == p.Key })
		case isPeerPort(p.Key, planned):
			add(p.Key, isNew)
			result.add(g.warnIfPeerPortPossible(p, planned))
		default: // even if no port is new, so that the ports are recorded and a lost listener is not taken for a new one
			add(p.Key, addsListener)
			result.add(g.warnIfPeerPortPossible(p, planned))
		}
	}
	if !changesBalancer {
		return result
	}
	for _, l := range g.Existing.Others {
		mayBecomePeerPort := isPeerPort(l.Key(), planned+peerPortDrift) && !isPeerPort(l.Key(), current)
		if mayBecomePeerPort && source.FromAllowedCIDRs(l.Settings.AllowedCIDRs).BlocksSomeClients(g.Placement.Families...) {
			add(l.Key(), addsListener)
		}
	}
	return result
}

// warnIfPeerPortPossible warns about an existing listener that is open to all clients if earlier listeners have moved the
// peer ports up. Nothing shows whether they have.
func (g *gate) warnIfPeerPortPossible(p *Port, listeners int) (result findings) {
	if g.ownListener(p) != nil {
		cause, advice := describePeerPort(p.Key, listeners)
		result.Advise(problem.SourceRangesNotEnforced, "%s may not be enforced if the load balancer has had other listeners: %s; %s",
			cmp.Or(g.Ranges.Key, "the restriction of clients"), cause, advice)
	}
	return result
}

// describePeerPort says why a port can be open to all clients, and what to do about it.
func describePeerPort(exposed tree.Key, listeners int) (cause, advice string) {
	cause = fmt.Sprintf("an amphora opens one TCP port for each listener to all clients, starting at %d, and that can include port %d",
		firstPeerPort, exposed.Port)
	return cause, fmt.Sprintf("use a port above %d instead of %d", firstPeerPort+listeners+peerPortDrift, exposed.Port)
}

// countListeners returns how many listeners the load balancer has with the ports that already serve, and with all ports.
func (g *gate) countListeners() (current, planned int) {
	if b := g.Facts.Balancer; b != nil {
		current = len(b.Listeners) - len(g.Existing.WithAnyPool)
	}
	if g.HasMetrics {
		current++
	}
	return current + len(lists.Filter(lists.Pointers(g.Ports), g.serves)), current + len(g.Ports)
}
