package spec

import (
	"net/netip"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/source"
	"underlay/pkg/loadbalancer/tree"
)

func isProxyProtocol(p tree.Protocol) bool { return p == tree.Proxy || p == tree.ProxyV2 }

func parsesHTTP(p tree.Protocol) bool { return p == tree.HTTP || p == tree.TerminatedHTTPS }

// defaultPoolProtocol returns the pool protocol for a listener protocol if the PROXY protocol is not used.
func defaultPoolProtocol(listener tree.Protocol) tree.Protocol {
	if parsesHTTP(listener) {
		return tree.HTTP
	}
	return listener
}

// preserveProtocols keeps the listener and pool protocols of a TCP port if they were set directly in Octavia or their
// annotation is invalid. It modifies p, so the caller must pass a copy.
func (builder *listenerBuilder) preserveProtocols(p *portIntent) {
	if p.key.Transport != tree.TCP {
		return
	}
	from := builder.findListenerToCopyProtocol(p)
	if from != nil && from.Protocol != p.listenerProtocol && from.Protocol != tree.Prometheus {
		p.copyProtocolFrom(from)
	}
	if manual, found := builder.manualSettings.ValueForPort(p.key, setting.ProxyProtocol); found {
		p.poolProtocol = tree.Protocol(manual)
	}
	switch pool := builder.fallbackPool(p, setting.ProxyProtocol); {
	case pool == nil:
	case isProxyProtocol(pool.Protocol):
		p.poolProtocol = pool.Protocol
	default:
		p.poolProtocol = defaultPoolProtocol(p.listenerProtocol)
	}
	builder.resolveTLSToMembers(p)
	builder.checkInvalidTLSAnnotations(p)
}

// resolveTLSToMembers applies the tls-to-members annotation. Call it after the pool protocol is final, because only an
// HTTP pool supports the annotation.
//
// A pool can end up without HTTP because use-app-protocol or a header annotation is invalid. A new port that requests
// tls-to-members is then rejected, so that it does not send unencrypted traffic.
func (builder *listenerBuilder) resolveTLSToMembers(p *portIntent) {
	requested := p.annotations.text(setting.TlsToMembers, "").Value == "true"
	if p.poolProtocol == tree.HTTP {
		p.tlsToMembers = &requested
		return
	}
	p.tlsToMembers = nil
	for _, name := range []string{setting.UseAppProtocol, setting.ForwardedFor, setting.ForwardedPort, setting.ForwardedProto} {
		if requested && p.hasInvalidAnnotation(name) && builder.existing.ByKey[p.key] == nil {
			builder.failOnInvalidAnnotation(p, name)
		}
	}
}

// failOnInvalidAnnotation makes Resolve return an error for the port's invalid annotation with the given name. Without
// this call, the annotation would only be skipped.
func (builder *listenerBuilder) failOnInvalidAnnotation(p *portIntent, name string) {
	builder.report.Problems = append(builder.report.Problems, builder.annotations.invalid[p.annotations.keyOfInvalidAnnotation(name)])
}

// findListenerToCopyProtocol returns a listener whose protocol the port must keep, or nil if the requested protocol
// applies. A protocol is kept if it was set directly in Octavia, or if an annotation that selects it (use-app-protocol
// or a header annotation) is invalid. An invalid annotation never turns TLS termination on or off.
func (builder *listenerBuilder) findListenerToCopyProtocol(p *portIntent) *tree.Listener {
	actual, from := builder.existing.ByKey[p.key], builder.stubListenerForManualProtocol(p)
	switch {
	case p.hasExplicitProtocol || p.listenerProtocol == tree.TerminatedHTTPS:
		return nil
	case setting.IsTerminatedHTTPS(from):
		return from
	case setting.IsTerminatedHTTPS(actual):
		return nil
	case p.hasInvalidAnnotation(setting.UseAppProtocol):
		return actual
	}
	for _, h := range headerAnnotations {
		if p.hasInvalidAnnotation(h.name) {
			from = builder.fallbackListener(p, h.name)
		} else if p.settings.InsertHeaders[h.header] != "" {
			return nil
		}
	}
	if setting.IsTerminatedHTTPS(from) {
		return nil
	}
	return from
}

// stubListenerForManualProtocol returns a stub listener with the port's protocol and certificate if these were set
// directly in Octavia, or nil.
func (builder *listenerBuilder) stubListenerForManualProtocol(p *portIntent) *tree.Listener {
	if ref, found := builder.manualSettings.ValueForPort(p.key, setting.TlsContainer); found {
		return &tree.Listener{Protocol: tree.TerminatedHTTPS, Settings: tree.ListenerSettings{DefaultTLSContainerRef: &ref, HSTS: &tree.HSTS{}}}
	}
	if manual, found := builder.manualSettings.ValueForPort(p.key, setting.Protocol); found {
		return &tree.Listener{Protocol: tree.Protocol(manual)}
	}
	return nil
}

// copyProtocolFrom gives the port the protocol of l and, if l terminates TLS, its default certificate and HSTS
// settings.
func (p *portIntent) copyProtocolFrom(l *tree.Listener) {
	p.listenerProtocol = l.Protocol
	if !isProxyProtocol(p.poolProtocol) {
		p.poolProtocol = defaultPoolProtocol(l.Protocol)
	}
	if !parsesHTTP(l.Protocol) {
		p.settings.InsertHeaders = nil
	} else if p.settings.InsertHeaders == nil {
		p.settings.InsertHeaders = map[string]string{}
	}
	if setting.IsTerminatedHTTPS(l) {
		p.settings.DefaultTLSContainerRef = l.Settings.DefaultTLSContainerRef
		p.settings.HSTS = l.Settings.HSTS
	}
}

// checkInvalidTLSAnnotations rejects an invalid tls-versions, tls-ciphers or tls-to-members annotation if the port is
// about to start or stop using TLS. An invalid annotation normally leaves the current value in place. When TLS is
// turned on or off, no current value applies, so the port might be less secure than the Service requests.
func (builder *listenerBuilder) checkInvalidTLSAnnotations(p *portIntent) {
	for _, name := range tlsSecuritySettings {
		if !p.hasInvalidAnnotation(name) {
			continue
		}
		from := builder.fallbackListener(p, name)
		had, wants := setting.IsTerminatedHTTPS(from), p.listenerProtocol == tree.TerminatedHTTPS
		if name == setting.TlsToMembers {
			had = from != nil && from.Pool != nil && from.Pool.Protocol == tree.HTTP
			wants = p.poolProtocol == tree.HTTP
		}
		if had != wants {
			builder.failOnInvalidAnnotation(p, name)
		}
	}
}

// preserveAllowedCIDRs overrides the allowed CIDRs of the desired listener l in these cases:
//   - An operator set them directly in Octavia. They are kept, or the port is rejected if the provider cannot enforce
//     them.
//   - Underlay 0.3.0 closed the port to the IPv6 internet. It stays closed; see legacyIPv6Restriction.
//   - The Service is internal, and has a public IPv4 address; see ipv4Restriction.
func (builder *listenerBuilder) preserveAllowedCIDRs(p *portIntent, l *tree.Listener) {
	text, isManual := builder.manualSettings.ValueForPort(p.key, sourceRangesSetting)
	if builder.hasVIPSecurityGroups() {
		return
	}
	manual := setting.SplitCommas(text)
	restrictIPv6 := func(ranges source.Ranges) {
		l.Settings.AllowedCIDRs = lists.Map(builder.restrictIPv6Ranges(ranges).ForFamilies(builder.vipFamilies...), netip.Prefix.String)
	}
	switch {
	case !isManual && builder.listenersCanRestrictClients() && builder.legacyRestriction.covers(p.key):
		restrictIPv6(builder.listenerRanges(p))
	case !isManual && builder.listenersCanRestrictClients() && builder.ipv4Restriction.appliesTo(p):
		l.Settings.AllowedCIDRs = lists.Map(builder.listenerRanges(p).ForFamilies(builder.vipFamilies...), netip.Prefix.String)
	case !isManual, builder.internalBehindFloatingIP:
		builder.preserveEmptyAllowedCIDRs(p, l)
	case !builder.caps.Has(tree.AllowedCIDRs):
		builder.report.Reject("port "+p.key.String(), text, "are allowed CIDRs that were set manually, and that "+problem.DescribeOctavia(builder.caps)+" cannot enforce",
			"choose another provider with lb-provider, or list the clients in "+source.Field)
	case builder.restrictsIPv6() && source.HasIPv6Internet(access.Listed(manual)):
		restrictIPv6(source.FromAllowedCIDRs(manual))
	default:
		l.Settings.AllowedCIDRs = manual
	}
}

// preserveEmptyAllowedCIDRs keeps an existing listener's empty list of allowed CIDRs if the Service allows all clients.
// An empty list already allows all clients, so an update to 0.0.0.0/0 or ::/0 would have no effect.
func (builder *listenerBuilder) preserveEmptyAllowedCIDRs(p *portIntent, l *tree.Listener) {
	actual := builder.existing.ByKey[p.key]
	if actual == nil || actual.Settings.AllowedCIDRs == nil || l.Settings.AllowedCIDRs == nil {
		return
	}
	if len(actual.Settings.AllowedCIDRs) == 0 && !builder.ranges.BlocksSomeClients(builder.vipFamilies...) {
		l.Settings.AllowedCIDRs = []string{}
	}
}

// preservedMetricsListeners returns the existing Prometheus listener while the prometheus-port annotation is invalid.
// It omits the listener if a port of the Service needs the same port number.
func (builder *listenerBuilder) preservedMetricsListeners() (preserved []tree.Listener) {
	if !builder.annotations.invalid.has(setting.PromPort) {
		return nil
	}
	for _, l := range builder.existing.Listeners {
		if l.Protocol == tree.Prometheus && builder.portsByKey[l.Key()] == nil {
			preserved = append(preserved, tree.Listener{
				Name: l.Name, Tags: l.Tags, Protocol: l.Protocol, Port: l.Port,
				Settings: tree.ListenerSettings{AllowedCIDRs: l.Settings.AllowedCIDRs},
			})
		}
	}
	return preserved
}
