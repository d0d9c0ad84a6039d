package spec

import (
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"underlay/pkg/loadbalancer/tree"
)

const (
	// sourceIP is both a type of session persistence and a method.
	sourceIP = "SOURCE_IP"
	// defaultAffinity is what the API server fills in, so it is not taken for a request.
	defaultAffinity = int(v1.DefaultClientIPServiceAffinitySeconds)
	affinityKey     = "spec.sessionAffinityConfig.clientIP.timeoutSeconds"
)

// pool returns the pool of a port, with its monitor and members. p is the caller's copy.
func (k *keeper) pool(p *portIntent) *tree.Pool {
	k.keepMethod(p)
	monitor, monitorPort := k.chooseMonitor(p)
	pool := &tree.Pool{Name: p.poolName, Protocol: p.pool, Settings: k.poolSettings(p), Monitor: monitor, Members: k.members(p, monitor)}
	if !k.caps.Has(tree.Weights) {
		pool.Members = slices.DeleteFunc(pool.Members, func(m tree.Member) bool { return *m.Weight == 0 })
	}
	k.claimPool(p, pool)
	k.keepMembers(p, pool.Members, monitorPort)
	k.noticeMonitor(p, monitor)
	k.markUnwatched(p, monitor)
	return pool
}

func (r *resolver) poolSettings(p *portIntent) tree.PoolSettings {
	s := tree.PoolSettings{Method: new(r.method(p)), Persistence: &tree.Persistence{}}
	r.affinity(p, &s)
	if r.caps.Has(tree.MemberTLS) {
		s.TLSEnabled = p.tlsToMembers
	} else if ptr.Deref(p.tlsToMembers, false) {
		r.rejectUnsupported(tlsToMembers, p.requestedBy[tlsToMembers])
	}
	return s
}

// method returns the requested algorithm, or one that the provider supports: a Service may use another provider than
// cloud.conf, and a load balancer one that was configured earlier.
func (r *resolver) method(p *portIntent) string {
	const ovns, usual = "SOURCE_IP_PORT", "ROUND_ROBIN"
	chosen, why := p.method.value, ""
	others := p.method.key == "" && r.config.LBProvider == tree.OVN && r.caps.Provider != tree.OVN
	switch {
	case r.caps.Provider == tree.OVN && r.hasPoolWith(chosen): // releases after 2026.1 have SOURCE_IP, which no API version shows
	case r.caps.Provider == tree.OVN && chosen != ovns:
		chosen, why = ovns, "the provider ovn supports only SOURCE_IP_PORT"
	case others && r.class.LBMethod == "":
		chosen = usual
	case chosen == ovns && (others || !r.caps.SourceIPPort()):
		chosen, why = usual, "SOURCE_IP_PORT is not supported by "+r.describeOctavia()+", so ROUND_ROBIN is used"
	}
	if why != "" && p.method.key != "" {
		r.advise(SettingNotSupported, "%s has no effect: %s", p.method.key, why)
	}
	return chosen
}

// hasPoolWith reports whether a pool of the load balancer has the method, so that its provider supports it.
func (r *resolver) hasPoolWith(method string) bool {
	return r.facts.Balancer != nil && slices.ContainsFunc(r.facts.Balancer.Listeners, func(l tree.Listener) bool {
		return l.Pool != nil && ptr.Deref(l.Pool.Settings.Method, "") == method
	})
}

// affinitySeconds is how long a client is to keep its member; 0 without session affinity.
func affinitySeconds(service *v1.Service) int {
	if service.Spec.SessionAffinity != v1.ServiceAffinityClientIP {
		return 0
	}
	if c := service.Spec.SessionAffinityConfig; c != nil && c.ClientIP != nil && c.ClientIP.TimeoutSeconds != nil {
		return max(int(*c.ClientIP.TimeoutSeconds), 1)
	}
	return defaultAffinity
}

// affinity applies session affinity to the settings of a pool.
func (r *resolver) affinity(p *portIntent, s *tree.PoolSettings) {
	if r.affinitySeconds == 0 {
		return
	}
	s.Persistence.Type = sourceIP
	if !r.caps.Has(tree.SessionPersistence) {
		r.notice(SettingNotSupported, "spec.sessionAffinity has no effect on port %s: the provider ovn ignores it before Octavia 2.27, and this is %s", p.key, r.describeOctavia())
		return
	}
	var sticky *tree.PoolSettings // of an existing pool that has affinity already
	if l := r.actualListener(p.key); l != nil && l.Pool != nil && l.Pool.Settings.Persistence != nil && l.Pool.Settings.Persistence.Type == sourceIP {
		sticky = &l.Pool.Settings
	}
	switch amphora := tree.IsAmphora(r.caps.Provider); {
	case amphora && p.key.Transport != tree.TCP:
		s.Persistence.Timeout = r.affinityTimeout(p, sticky)
		return
	case amphora:
		s.Method = new(r.affinityMethod(p, *s.Method, sticky))
	}
	if r.affinitySeconds != defaultAffinity {
		r.advise(SettingNotSupported, "%s has no effect on port %s: only UDP and SCTP ports of an amphora have such a timeout", affinityKey, p.key)
	}
}

// affinityMethod is the method of a TCP pool of an amphora. HAProxy forgets its table of clients at every reload, and a
// hash of the client's address finds the same member again. It replaces the default method, except in a pool that has
// affinity already: the change would move its clients.
func (r *resolver) affinityMethod(p *portIntent, chosen string, sticky *tree.PoolSettings) string {
	byDefault := p.method.key == "" && chosen == "ROUND_ROBIN"
	if chosen == sourceIP || byDefault && (sticky == nil || ptr.Deref(sticky.Method, "") != chosen) {
		return sourceIP
	}
	r.advise(SettingNotSupported, "port %s: with the method %s, a single amphora loses session affinity at every update of the load balancer; "+
		"to keep it, set annotation %s: %s, which reassigns clients once", p.key, chosen, Prefix+method, sourceIP)
	return chosen
}

// affinityTimeout is the timeout of a UDP or SCTP pool of an amphora; 0 is Octavia's 360 seconds. An update cannot take
// a timeout away. So a pool that has affinity without one gets none: older releases want none, and could not take the
// pool back.
// Source: octavia/common/jinja/lvs/templates/macros.j2.
func (r *resolver) affinityTimeout(p *portIntent, sticky *tree.PoolSettings) int {
	switch {
	case sticky != nil && sticky.Persistence.Timeout != 0:
		return r.affinitySeconds
	case r.affinitySeconds == defaultAffinity:
		return 0
	case sticky == nil:
		return r.affinitySeconds
	}
	r.advise(SettingNotSupported, "%s is not applied to port %s, whose pool already has session affinity without a timeout; set spec.sessionAffinity to None and back", affinityKey, p.key)
	return 0
}
