package listener

import (
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

const (
	roundRobin           = "ROUND_ROBIN"
	affinityTimeoutField = "spec.sessionAffinityConfig.clientIP.timeoutSeconds"
)

// supportedMethod returns the requested load balancing algorithm, or a substitute if the provider does not support it.
// Even the default in cloud.conf can be unsupported, because the Service or its existing load balancer can use a
// different provider than cloud.conf specifies.
func (b *builder) supportedMethod() string {
	const sourceIPPort = "SOURCE_IP_PORT"
	caps, chosen, key, why := b.Capabilities, b.port.Values[setting.Method], b.port.RequestedBy[setting.Method], ""
	inheritsOVNDefault := key == "" && b.ConfiguredProvider == tree.OVN && caps.Provider != tree.OVN
	switch {
	// ovn releases after 2026.1 also support SOURCE_IP, but the API version does not show this. If an existing pool
	// uses the algorithm, the provider evidently supports it.
	case caps.Provider == tree.OVN && b.hasPoolWithMethod(chosen):
	case caps.Provider == tree.OVN && chosen != sourceIPPort:
		chosen, why = sourceIPPort, "the provider ovn supports only SOURCE_IP_PORT"
	case inheritsOVNDefault && b.ClassMethod == "":
		chosen = roundRobin
	case chosen == sourceIPPort && (inheritsOVNDefault || !caps.SourceIPPort()):
		chosen, why = roundRobin, "SOURCE_IP_PORT is not supported by "+problem.DescribeOctavia(caps)+", so ROUND_ROBIN is used"
	}
	if why != "" && key != "" {
		b.report.Advise(problem.SettingNotSupported, "%s has no effect: %s", key, why)
	}
	return chosen
}

// hasPoolWithMethod reports whether an existing pool uses the algorithm, which proves that the provider supports it.
func (b *builder) hasPoolWithMethod(method string) bool {
	return b.Balancer != nil && slices.ContainsFunc(b.Balancer.Listeners, func(l tree.Listener) bool {
		return l.Pool != nil && ptr.Deref(l.Pool.Settings.Method, "") == method
	})
}

// choosePersistence converts the Service's session affinity to session persistence. With amphora, it can also set a
// timeout or change the port's algorithm. It warns about requests that the provider cannot fulfill.
func (b *builder) choosePersistence() *tree.Persistence {
	p, caps := b.port, b.Capabilities
	if kind, kept := p.Values[setting.Affinity]; kept && kind != setting.SourceIP && !b.canUseCookies() {
		delete(p.Values, setting.Affinity)
	}
	if p.AffinitySeconds == 0 {
		return &tree.Persistence{}
	}
	persistence := &tree.Persistence{Type: setting.SourceIP}
	if !caps.Has(tree.SessionPersistence) {
		b.report.Warn(problem.SettingNotSupported, "spec.sessionAffinity has no effect on port %s: the provider ovn ignores it before Octavia 2.27, and this is %s", p.Key, problem.DescribeOctavia(caps))
		return persistence
	}
	var sticky *tree.PoolSettings // the existing pool's settings, if it already has session affinity
	if l := b.actual; l != nil && l.Pool != nil && l.Pool.Settings.Persistence != nil && l.Pool.Settings.Persistence.Type == setting.SourceIP {
		sticky = &l.Pool.Settings
	}
	switch amphora := tree.IsAmphora(caps.Provider); {
	case amphora && p.Key.Transport != tree.TCP:
		persistence.Timeout = chooseAffinityTimeout(p.AffinitySeconds, sticky)
		return persistence
	case amphora:
		p.Values[setting.Method] = b.chooseMethodForAffinity(sticky)
	}
	if p.AffinitySeconds != port.DefaultAffinitySeconds {
		b.report.Advise(problem.SettingNotSupported, "%s has no effect on port %s: only UDP and SCTP ports of an amphora have such a timeout", affinityTimeoutField, p.Key)
	}
	return persistence
}

// canUseCookies reports whether the port parses HTTP, or its pool already has session persistence by cookies.
func (b *builder) canUseCookies() bool {
	p := b.port
	pool := p.ExistingPool(b.Existing)
	hasCookies := pool != nil && pool.Protocol == p.PoolProtocol && strings.HasSuffix(ptr.Deref(pool.Settings.Persistence, tree.Persistence{}).Type, "COOKIE")
	return p.ListenerProtocol.ParsesHTTP() || hasCookies
}

// chooseMethodForAffinity returns the algorithm for an amphora TCP pool with session affinity. sticky is the existing
// pool's settings if that pool already has affinity, or nil.
//
// At every reload, HAProxy forgets which member each client uses. The SOURCE_IP algorithm hashes a client to the same
// member again, so it is used instead of the default, ROUND_ROBIN. However, a pool that already has affinity and
// ROUND_ROBIN keeps that algorithm, because a change would move clients to other members.
func (b *builder) chooseMethodForAffinity(sticky *tree.PoolSettings) string {
	chosen := b.port.Values[setting.Method]
	byDefault := b.port.RequestedBy[setting.Method] == "" && chosen == roundRobin
	if chosen == setting.SourceIP || byDefault && (sticky == nil || ptr.Deref(sticky.Method, "") != chosen) {
		return setting.SourceIP
	}
	b.report.Advise(problem.SettingNotSupported, "port %s: with the method %s, a single amphora loses session affinity at every update of the load balancer; "+
		"to keep it, set annotation %s: %s, which reassigns clients once", b.port.Key, chosen, setting.Prefix+setting.Method, setting.SourceIP)
	return chosen
}

// chooseAffinityTimeout returns the persistence timeout for an amphora UDP or SCTP pool, or 0 for Octavia's default of
// 360 seconds. sticky is the existing pool's settings if that pool already has affinity, or nil.
//
// Octavia cannot remove a timeout. So a pool that has one gets the Service's value even if that is the default.
// Source: octavia/common/jinja/lvs/templates/macros.j2.
func chooseAffinityTimeout(requested int, sticky *tree.PoolSettings) int {
	hasTimeout := sticky != nil && sticky.Persistence.Timeout != 0
	if requested == port.DefaultAffinitySeconds && !hasTimeout {
		return 0
	}
	return requested
}
