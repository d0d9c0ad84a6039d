package spec

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

const (
	// sourceIP is the name of both a session persistence type and a load balancing algorithm.
	sourceIP = "SOURCE_IP"
	// defaultAffinitySeconds is the session affinity timeout that the API server fills in. A Service with this value is
	// treated as if it requested no timeout.
	defaultAffinitySeconds = int(v1.DefaultClientIPServiceAffinitySeconds)
	affinityTimeoutField   = "spec.sessionAffinityConfig.clientIP.timeoutSeconds"
)

// buildPool returns the desired pool of a port, with its monitor and members. It modifies p, so the caller must pass a
// copy.
func (builder *listenerBuilder) buildPool(p *portIntent) *tree.Pool {
	builder.preserveMethod(p)
	monitor, monitorPort := builder.chooseMonitor(p)
	pool := &tree.Pool{Name: p.poolName, Protocol: p.poolProtocol, Settings: builder.buildPoolSettings(p), Monitor: monitor, Members: builder.desiredMembers(p, monitor)}
	if !builder.caps.Has(tree.Weights) {
		pool.Members = slices.DeleteFunc(pool.Members, func(m tree.Member) bool { return *m.Weight == 0 })
	}
	pool.Members = builder.trimToQuota(p, pool.Members)
	builder.followPods(p, pool)
	builder.reuseAdoptedPool(p, pool)
	builder.preserveMemberSettings(p, pool.Members, monitorPort)
	builder.warnAboutMissingMonitor(p, pool)
	return pool
}

func (r *resolver) buildPoolSettings(p *portIntent) tree.PoolSettings {
	s := tree.PoolSettings{Method: new(r.resolveMethod(p)), Persistence: &tree.Persistence{}}
	r.applyAffinity(p, &s)
	if r.caps.Has(tree.MemberTLS) {
		s.TLSEnabled = p.tlsToMembers
	} else if ptr.Deref(p.tlsToMembers, false) {
		r.report.RejectUnsupported(r.caps, setting.TlsToMembers, p.requestedBy[setting.TlsToMembers])
	}
	return s
}

// resolveMethod returns the requested load balancing algorithm, or a substitute if the provider does not support it.
// Even the default in cloud.conf can be unsupported, because the Service or its existing load balancer can use a
// different provider than cloud.conf specifies.
func (r *resolver) resolveMethod(p *portIntent) string {
	const sourceIPPort, roundRobin = "SOURCE_IP_PORT", "ROUND_ROBIN"
	chosen, why := p.method.Value, ""
	inheritsOVNDefault := p.method.Key == "" && r.config.LBProvider == tree.OVN && r.caps.Provider != tree.OVN
	switch {
	// ovn releases after 2026.1 also support SOURCE_IP, but the API version does not show this. If an existing pool
	// uses the algorithm, the provider evidently supports it.
	case r.caps.Provider == tree.OVN && r.hasPoolWithMethod(chosen):
	case r.caps.Provider == tree.OVN && chosen != sourceIPPort:
		chosen, why = sourceIPPort, "the provider ovn supports only SOURCE_IP_PORT"
	case inheritsOVNDefault && r.class.LBMethod == "":
		chosen = roundRobin
	case chosen == sourceIPPort && (inheritsOVNDefault || !r.caps.SourceIPPort()):
		chosen, why = roundRobin, "SOURCE_IP_PORT is not supported by "+problem.DescribeOctavia(r.caps)+", so ROUND_ROBIN is used"
	}
	if why != "" && p.method.Key != "" {
		r.report.Advise(problem.SettingNotSupported, "%s has no effect: %s", p.method.Key, why)
	}
	return chosen
}

// hasPoolWithMethod reports whether an existing pool uses the algorithm, which proves that the provider supports it.
func (r *resolver) hasPoolWithMethod(method string) bool {
	return r.facts.Balancer != nil && slices.ContainsFunc(r.facts.Balancer.Listeners, func(l tree.Listener) bool {
		return l.Pool != nil && ptr.Deref(l.Pool.Settings.Method, "") == method
	})
}

// affinitySeconds returns the Service's session affinity timeout, or 0 without session affinity.
func affinitySeconds(service *v1.Service) int {
	if service.Spec.SessionAffinity != v1.ServiceAffinityClientIP {
		return 0
	}
	if c := service.Spec.SessionAffinityConfig; c != nil && c.ClientIP != nil && c.ClientIP.TimeoutSeconds != nil {
		return max(int(*c.ClientIP.TimeoutSeconds), 1)
	}
	return defaultAffinitySeconds
}

// applyAffinity converts the Service's session affinity to the pool's session persistence in s. With amphora, it can
// also set a timeout or change the algorithm. It warns about requests that the provider cannot fulfill.
func (r *resolver) applyAffinity(p *portIntent, s *tree.PoolSettings) {
	if r.affinitySeconds == 0 {
		return
	}
	s.Persistence.Type = sourceIP
	if !r.caps.Has(tree.SessionPersistence) {
		r.report.Warn(problem.SettingNotSupported, "spec.sessionAffinity has no effect on port %s: the provider ovn ignores it before Octavia 2.27, and this is %s", p.key, problem.DescribeOctavia(r.caps))
		return
	}
	var sticky *tree.PoolSettings // the existing pool's settings, if it already has session affinity
	if l := r.actualListener(p.key); l != nil && l.Pool != nil && l.Pool.Settings.Persistence != nil && l.Pool.Settings.Persistence.Type == sourceIP {
		sticky = &l.Pool.Settings
	}
	switch amphora := tree.IsAmphora(r.caps.Provider); {
	case amphora && p.key.Transport != tree.TCP:
		s.Persistence.Timeout = r.chooseAffinityTimeout(sticky)
		return
	case amphora:
		s.Method = new(r.chooseMethodForAffinity(p, *s.Method, sticky))
	}
	if r.affinitySeconds != defaultAffinitySeconds {
		r.report.Advise(problem.SettingNotSupported, "%s has no effect on port %s: only UDP and SCTP ports of an amphora have such a timeout", affinityTimeoutField, p.key)
	}
}

// chooseMethodForAffinity returns the algorithm for an amphora TCP pool with session affinity. chosen is the algorithm
// that would apply without affinity. sticky is the existing pool's settings if that pool already has affinity, or nil.
//
// At every reload, HAProxy forgets which member each client uses. The SOURCE_IP algorithm hashes a client to the same
// member again, so it is used instead of the default, ROUND_ROBIN. However, a pool that already has affinity and
// ROUND_ROBIN keeps that algorithm, because a change would move clients to other members.
func (r *resolver) chooseMethodForAffinity(p *portIntent, chosen string, sticky *tree.PoolSettings) string {
	byDefault := p.method.Key == "" && chosen == "ROUND_ROBIN"
	if chosen == sourceIP || byDefault && (sticky == nil || ptr.Deref(sticky.Method, "") != chosen) {
		return sourceIP
	}
	r.report.Advise(problem.SettingNotSupported, "port %s: with the method %s, a single amphora loses session affinity at every update of the load balancer; "+
		"to keep it, set annotation %s: %s, which reassigns clients once", p.key, chosen, setting.Prefix+setting.Method, sourceIP)
	return chosen
}

// chooseAffinityTimeout returns the persistence timeout for an amphora UDP or SCTP pool, or 0 for Octavia's default of
// 360 seconds. sticky is the existing pool's settings if that pool already has affinity, or nil.
//
// Octavia cannot remove a timeout. So a pool that has one gets the Service's value even if that is the default.
// Source: octavia/common/jinja/lvs/templates/macros.j2.
func (r *resolver) chooseAffinityTimeout(sticky *tree.PoolSettings) int {
	hasTimeout := sticky != nil && sticky.Persistence.Timeout != 0
	if r.affinitySeconds == defaultAffinitySeconds && !hasTimeout {
		return 0
	}
	return r.affinitySeconds
}
