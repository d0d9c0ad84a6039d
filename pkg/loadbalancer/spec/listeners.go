package spec

import (
	"cmp"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// resolveListeners sets the desired listener, pool, members and monitor of each port.
func (r *resolver) resolveListeners() {
	builder := r.newListenerBuilder()
	r.followsPods = builder.mayFollowPods()
	builder.setAdoptedDescription()
	builder.skipNewNodesIfSelectorInvalid()
	builder.chooseMemberNodes()
	all := builder.preservedMetricsListeners()
	for i := range r.ports {
		if l := builder.buildListener(r.ports[i]); l != nil {
			all = append(all, *l)
		}
	}
	all = append(all, r.buildMetricsListeners()...)
	slices.SortFunc(all, func(a, b tree.Listener) int { return a.Key().Compare(b.Key()) })
	for i := 1; i < len(all); i++ {
		if all[i].Key() == all[i-1].Key() {
			r.report.Reject("spec.ports", all[i].Key().String(), "is listed twice", "Octavia allows one listener per port and transport (TCP, UDP, SCTP); use another port")
		}
	}
	builder.fitMembersIntoHeartbeat(all)
	r.desired.Balancer.Listeners = all
	if !r.oversized {
		r.addTags()
	}
}

// buildListener returns the desired listener of a port, with its pool. It returns nil if the listener cannot be created
// yet, because its certificate is missing or the Service is too large.
func (builder *listenerBuilder) buildListener(port portIntent) *tree.Listener {
	p := &port
	if builder.oversized {
		return builder.existingListenerWithNewMembers(p)
	}
	builder.preserveProtocols(p)
	if !builder.checkProtocolSupport(p) { // the Service is rejected, but the port's members must still be updated
		p.listenerProtocol, p.poolProtocol, p.secrets = p.key.Transport, p.key.Transport, nil
	}
	if len(p.secrets) > 0 && !builder.setCertificates(p) {
		return nil
	}
	l := &tree.Listener{Name: p.listenerName, Protocol: p.listenerProtocol, Port: p.key.Port, Settings: builder.supportedListenerSettings(p)}
	l.Pool = builder.buildPool(p)
	builder.preserveSettings(p, l)
	builder.preserveAllowedCIDRs(p, l)
	if builder.caps.Has(tree.Tags) {
		l.Tags, l.Pool.Tags = []string{builder.balancerName}, []string{builder.balancerName}
	}
	builder.preserveNames(l)
	builder.tagPoolIfFollowingPods(p, l.Pool)
	return l
}

// actualListener returns the existing listener with the given transport protocol and port, or nil.
func (r *resolver) actualListener(key tree.Key) *tree.Listener {
	if r.facts.Balancer == nil {
		return nil
	}
	return r.facts.Balancer.Listener(key)
}

// preserveNames copies the names of the existing listener and pool into the desired listener l, and leaves an untagged
// pool untagged. This avoids cosmetic updates, each of which blocks other changes in Octavia.
func (r *resolver) preserveNames(l *tree.Listener) {
	actual := r.actualListener(l.Key())
	if actual == nil || !slices.Contains(actual.Tags, r.balancerName) && !strings.HasSuffix(actual.Name, "_"+r.balancerName) {
		return
	}
	l.Name = cmp.Or(actual.Name, l.Name)
	pool := actual.Pool
	if l.Pool == nil || pool == nil {
		return
	}
	untagged := len(owner.ServicesOfPart(pool.Tags, "", r.balancerName)) == 0
	// Nothing on the existing pool identifies the Service. Keep the standard name and tag in the desired pool, so that
	// it can be identified if it is recreated.
	if untagged && !r.isOwnPoolName(pool.Name) {
		return
	}
	if key, taken := r.poolKeys[pool.Name]; pool.Name != "" && (!taken || key == l.Key()) { // pool names must be unique within the load balancer
		l.Pool.Name = pool.Name
	}
	if untagged && pool.Protocol == l.Pool.Protocol {
		l.Pool.Tags = nil
	}
}

func (r *resolver) isOwnPoolName(name string) bool {
	balancerName := owner.BalancerOfPartName(name)
	return balancerName == r.balancerName || balancerName == owner.LegacyBalancerName(r.service) || owner.IsLegacyPoolName(name)
}

// checkProtocolSupport reports whether Octavia and the provider support the port's protocols, and records a problem if
// not.
func (r *resolver) checkProtocolSupport(p *portIntent) bool {
	before := len(r.report.Problems)
	where := "port " + cmp.Or(p.port.Name, p.key.String())
	if p.key.Transport == tree.SCTP && !r.caps.Has(tree.SCTPListeners) {
		r.report.Reject(where, "SCTP", "needs Octavia 2.23, but this is "+problem.DescribeOctavia(r.caps), "remove the port")
	}
	if p.poolProtocol == tree.ProxyV2 && r.caps.Has(tree.Layer7) && !r.caps.Has(tree.ProxyV2Pools) {
		r.report.RejectUnsupported(r.caps, setting.ProxyProtocol, p.requestedBy[setting.ProxyProtocol])
	}
	if !r.caps.Has(tree.Layer7) && (p.listenerProtocol != p.key.Transport || p.poolProtocol != p.key.Transport) {
		requested := lists.Filter([]string{setting.TlsContainer, setting.ForwardedFor, setting.ProxyProtocol}, func(name string) bool { return p.requestedBy[name] != "" })
		for _, name := range requested {
			r.report.RejectUnsupported(r.caps, name, p.requestedBy[name])
		}
		if len(requested) == 0 {
			r.report.Reject(where, string(p.listenerProtocol), "is not supported by the provider "+text.Short(r.caps.Provider)+", which only forwards TCP, UDP and SCTP", "choose protocol tcp, or another provider")
		}
	}
	return len(r.report.Problems) == before
}

// supportedListenerSettings returns the port's listener settings that the API version and provider support. Each
// unsupported setting causes a warning or an error.
func (r *resolver) supportedListenerSettings(p *portIntent) tree.ListenerSettings {
	l := &tree.Listener{Settings: p.settings}
	for _, row := range setting.ListenerFieldSettings {
		if r.caps.Has(row.RequiredFeature) {
			continue
		}
		row.Clear(l)
		if key := p.requestedBy[row.Name]; key != "" && row.SecurityCritical {
			r.report.RejectUnsupported(r.caps, row.Name, key)
		} else {
			r.report.WarnUnsupported(r.caps, row.Name, key)
		}
	}
	if !r.caps.Has(tree.HSTSHeader) {
		l.Settings.HSTS = nil
		if key := p.requestedBy[setting.HstsMaxAge]; key != "" {
			r.report.RejectUnsupported(r.caps, setting.HstsMaxAge, key)
		}
	}
	r.checkCiphers(p)
	if r.allowedCIDRs == nil {
		r.allowedCIDRs = r.desiredAllowedCIDRs()
	}
	l.Settings.AllowedCIDRs = r.allowedCIDRs
	return l.Settings
}
