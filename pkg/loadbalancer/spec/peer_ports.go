package spec

import (
	"fmt"
	"slices"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// firstPeerPort is the first of the TCP ports on which amphorae synchronize with each other. Octavia numbers them
// consecutively, one for each listener, and opens them to all addresses in the security group that enforces the allowed
// CIDRs. The API does not show them.
// Source: octavia/db/repositories.py, _find_next_peer_port;
// octavia/network/drivers/neutron/allowed_address_pairs.py, _update_security_group_rules.
const firstPeerPort = 1025

// isPeerPort reports whether a port is a peer port of an amphora with the given number of listeners.
func isPeerPort(key tree.Key, listeners int) bool {
	return key.Transport == tree.TCP && firstPeerPort <= key.Port && key.Port < firstPeerPort+listeners
}

// checkPeerPorts checks that no port with restricted clients is a peer port, and that no new listener makes it one.
func (r *resolver) checkPeerPorts() {
	if !tree.IsAmphora(r.caps.Provider) || !r.caps.Has(tree.AllowedCIDRs) || r.hasVIPSecurityGroups() {
		return
	}
	current, planned := r.countListeners()
	add := func(exposed tree.Key, affects func(*portIntent) bool) {
		cause := fmt.Sprintf("an amphora opens one TCP port for each listener to all clients, starting at %d, and that includes port %d", firstPeerPort, exposed.Port)
		r.addMissingProtection(r.unenforcedRestriction(SourceRangesNotEnforced, cause, fmt.Sprintf("use a port other than %d", exposed.Port), affects))
	}
	isNew := func(p *portIntent) bool { return !r.serves(p) }
	for _, p := range lists.Pointers(r.ports) {
		switch {
		case !isPeerPort(p.key, planned) || !r.restrictsClients(p):
		case isNew(p) || isPeerPort(p.key, current):
			add(p.key, func(other *portIntent) bool { return other.key == p.key })
		default:
			add(p.key, isNew)
		}
	}
	if r.facts.Balancer == nil {
		return
	}
	for _, l := range lists.Pointers(r.facts.Balancer.Listeners) {
		becomesPeerPort := isPeerPort(l.Key(), planned) && !isPeerPort(l.Key(), current)
		if becomesPeerPort && !r.ownsListenerOrPool(l.Tags, l.Name, l.Pool) && rangesFromAllowedCIDRs(l.Settings.AllowedCIDRs).blocksSomeClients(r.vipFamilies...) {
			add(l.Key(), isNew)
		}
	}
}

// countListeners returns how many listeners the load balancer has with the ports that already serve, and with all ports.
func (r *resolver) countListeners() (current, planned int) {
	if b := r.facts.Balancer; b != nil {
		current = len(b.Listeners) - len(r.ownListeners())
	}
	if r.prometheus.port.value != 0 {
		current++
	}
	return current + len(lists.Filter(lists.Pointers(r.ports), r.serves)), current + len(r.ports)
}

// restrictsClients reports whether the port's listener is meant to block some clients.
func (r *resolver) restrictsClients(p *portIntent) bool {
	_, manual := r.manualSettings.ValueForPort(p.key, sourceRangesSetting)
	return manual || slices.ContainsFunc([]rangesIntent{r.ranges, r.listenerRanges(p)}, func(ranges rangesIntent) bool { return ranges.blocksSomeClients(r.vipFamilies...) })
}
