package spec

import (
	"net/netip"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

func isProxy(p tree.Protocol) bool { return p == tree.Proxy || p == tree.ProxyV2 }

func parsesHTTP(p tree.Protocol) bool { return p == tree.HTTP || p == tree.TerminatedHTTPS }

// plainPool is the protocol of a listener's pool without the PROXY protocol.
func plainPool(listener tree.Protocol) tree.Protocol {
	if parsesHTTP(listener) {
		return tree.HTTP
	}
	return listener
}

// keepProtocols gives a TCP port the protocols that stay. p is the caller's copy.
func (k *keeper) keepProtocols(p *portIntent) {
	if p.key.Transport != tree.TCP {
		return
	}
	from := k.protocolSource(p)
	if from != nil && from.Protocol != p.listener && from.Protocol != tree.Prometheus {
		p.speak(from)
	}
	if noted, found := k.notes.Of(p.key, proxyProtocol); found {
		p.pool = tree.Protocol(noted)
	}
	switch pool := k.sourcePool(p, proxyProtocol); {
	case pool == nil:
	case isProxy(pool.Protocol):
		p.pool = pool.Protocol
	default:
		p.pool = plainPool(p.listener)
	}
	k.keepTLSToMembers(p)
	k.checkHeldTLS(p)
}

// keepTLSToMembers applies tls-to-members to the pool that the port has in the end. It needs HTTP, so a value that
// may ask for HTTP is a problem rather than let a new port go without TLS.
func (k *keeper) keepTLSToMembers(p *portIntent) {
	asked := p.annotations.text(tlsToMembers, "").value == "true"
	if p.pool == tree.HTTP {
		p.tlsToMembers = &asked
		return
	}
	p.tlsToMembers = nil
	for _, name := range []string{useAppProtocol, forwardedFor, forwardedPort, forwardedProto} {
		if asked && p.holds(name) && k.byKey[p.key] == nil {
			k.refuseHeld(p, name)
		}
	}
}

// refuseHeld makes a problem of a setting that is held back for the port.
func (k *keeper) refuseHeld(p *portIntent, name string) {
	k.problems = append(k.problems, k.annotations.held[p.annotations.heldKey(name)])
}

// protocolSource returns the listener whose protocol the port keeps or takes, or nil. A value that is held back never
// decides whether TLS is terminated.
func (k *keeper) protocolSource(p *portIntent) *tree.Listener {
	own, from := k.byKey[p.key], k.notedProtocol(p)
	switch {
	case p.chosen || p.listener == tree.TerminatedHTTPS:
		return nil
	case terminates(from):
		return from
	case terminates(own):
		return nil
	case p.holds(useAppProtocol):
		return own
	}
	for _, h := range headers {
		if p.holds(h.name) {
			from = k.source(p, h.name)
		} else if p.settings.InsertHeaders[h.header] != "" {
			return nil
		}
	}
	if terminates(from) {
		return nil
	}
	return from
}

// notedProtocol returns a listener with the noted protocol and certificate of a port, or nil.
func (k *keeper) notedProtocol(p *portIntent) *tree.Listener {
	if ref, found := k.notes.Of(p.key, tlsContainer); found {
		return &tree.Listener{Protocol: tree.TerminatedHTTPS, Settings: tree.ListenerSettings{DefaultTLSContainerRef: &ref, HSTS: &tree.HSTS{}}}
	}
	if noted, found := k.notes.Of(p.key, protocol); found {
		return &tree.Listener{Protocol: tree.Protocol(noted)}
	}
	return nil
}

func terminates(l *tree.Listener) bool { return l != nil && l.Protocol == tree.TerminatedHTTPS }

// speak gives the port the protocol of a listener, with the certificates that this needs.
func (p *portIntent) speak(l *tree.Listener) {
	p.listener = l.Protocol
	if !isProxy(p.pool) {
		p.pool = plainPool(l.Protocol)
	}
	if !parsesHTTP(l.Protocol) {
		p.settings.InsertHeaders = nil
	} else if p.settings.InsertHeaders == nil {
		p.settings.InsertHeaders = map[string]string{}
	}
	if terminates(l) {
		p.settings.DefaultTLSContainerRef = l.Settings.DefaultTLSContainerRef
		p.settings.HSTS = l.Settings.HSTS
	}
}

// checkHeldTLS makes a problem of a held-back TLS setting where there is nothing to keep: the port is to begin or to
// stop using TLS, and might be less protected than its Service asks.
func (k *keeper) checkHeldTLS(p *portIntent) {
	for _, name := range protectTLS {
		if !p.holds(name) {
			continue
		}
		from := k.source(p, name)
		had, wants := terminates(from), p.listener == tree.TerminatedHTTPS
		if name == tlsToMembers {
			had = from != nil && from.Pool != nil && from.Pool.Protocol == tree.HTTP
			wants = p.pool == tree.HTTP
		}
		if had != wants {
			k.refuseHeld(p, name)
		}
	}
}

// keepAllowedCIDRs gives a listener its noted allowed CIDRs. A port that was limited by hand is never served without them.
func (k *keeper) keepAllowedCIDRs(p *portIntent, l *tree.Listener) {
	text, isNoted := k.notes.Of(p.key, rangesEntry)
	if k.hasVIPGroups() {
		return
	}
	noted := split(text)
	confine := func(ranges rangesIntent) {
		l.Settings.AllowedCIDRs = lists.Map(k.confinedRanges(ranges).of(k.vipFamilies...), netip.Prefix.String)
	}
	switch {
	case !isNoted && k.listenersLimit() && k.confined.covers(p.key):
		confine(k.ranges)
	case !isNoted, k.exposed:
		k.keepOpenListener(p, l)
	case !k.caps.Has(tree.AllowedCIDRs):
		k.reject("port "+p.key.String(), text, "are allowed CIDRs that were set manually, and that "+k.describeOctavia()+" cannot enforce",
			"choose another provider with lb-provider, or list the clients in "+sourceRangesField)
	case k.confinesIPv6() && parseRanges(noted).allowsIPv6Internet():
		confine(parseRanges(noted))
	default:
		l.Settings.AllowedCIDRs = noted
	}
}

// keepOpenListener spares a write to a listener that admits everybody by an empty list.
func (k *keeper) keepOpenListener(p *portIntent, l *tree.Listener) {
	own := k.byKey[p.key]
	if own == nil || own.Settings.AllowedCIDRs == nil || l.Settings.AllowedCIDRs == nil {
		return
	}
	if len(own.Settings.AllowedCIDRs) == 0 && !k.ranges.restricted(k.vipFamilies...) {
		l.Settings.AllowedCIDRs = []string{}
	}
}

// keptMetrics returns the listener for Prometheus as it is, while its port is held back. It yields to a port of the Service.
func (k *keeper) keptMetrics() (kept []tree.Listener) {
	if !k.annotations.held.has(promPort) {
		return nil
	}
	for _, l := range k.existing {
		if l.Protocol == tree.Prometheus && k.portAt[l.Key()] == nil {
			kept = append(kept, tree.Listener{
				Name: l.Name, Tags: l.Tags, Protocol: l.Protocol, Port: l.Port,
				Settings: tree.ListenerSettings{AllowedCIDRs: l.Settings.AllowedCIDRs},
			})
		}
	}
	return kept
}
