package spec

import (
	"net/netip"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

func isProxy(p tree.Protocol) bool { return p == tree.Proxy || p == tree.ProxyV2 }

func parsesHTTP(p tree.Protocol) bool { return p == tree.HTTP || p == tree.TerminatedHTTPS }

// defaultPoolProtocol returns the pool protocol for a listener protocol if the PROXY protocol is not used.
func plainPool(listener tree.Protocol) tree.Protocol {
	if parsesHTTP(listener) {
		return tree.HTTP
	}
	return listener
}

// preserveProtocols keeps the listener and pool protocols of a TCP port if they were set manually or their annotation
// is invalid. It modifies p, so the caller must pass a copy.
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

// resolveTLSToMembers applies tls-to-members once the port's pool protocol is final. The setting requires an HTTP pool.
// If an annotation that could select HTTP is invalid, a new port is rejected, so that it does not send unencrypted
// traffic to the members.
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

// rejectDeferred turns the port's invalid annotation, which would otherwise only be skipped, into an error of Resolve.
func (k *keeper) refuseHeld(p *portIntent, name string) {
	k.problems = append(k.problems, k.annotations.held[p.annotations.heldKey(name)])
}

// protocolSource returns the listener whose protocol overrides the port's parsed protocol, or nil. The override comes
// from a manual setting or an invalid annotation. An invalid annotation never turns TLS termination on or off.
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

// manualProtocolListener returns a listener with the protocol and certificate from the port's manual settings, or nil.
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

// copyProtocolFrom gives the port the protocol of l and, if l terminates TLS, its default certificate and HSTS
// settings.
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

// checkDeferredTLS rejects an invalid TLS annotation if the port is about to start or stop using TLS. There is then no
// current value to keep, and the port might be less secure than the Service requests.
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

// preserveAllowedCIDRs gives a desired listener its manually set allowed CIDRs, or the IPv6 restriction from release
// 0.3.0. It rejects a manually restricted port if the provider cannot enforce allowed CIDRs.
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

// preserveEmptyAllowedCIDRs keeps a listener's empty list of allowed CIDRs if the Service allows all clients. This
// avoids an update that would have no effect.
func (k *keeper) keepOpenListener(p *portIntent, l *tree.Listener) {
	own := k.byKey[p.key]
	if own == nil || own.Settings.AllowedCIDRs == nil || l.Settings.AllowedCIDRs == nil {
		return
	}
	if len(own.Settings.AllowedCIDRs) == 0 && !k.ranges.restricted(k.vipFamilies...) {
		l.Settings.AllowedCIDRs = []string{}
	}
}

// preservedMetricsListeners returns the existing Prometheus listener while the prometheus-port annotation is invalid.
// It omits the listener if a port of the Service needs the same port number.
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
