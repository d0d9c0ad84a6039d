package spec

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/existing"
	"underlay/pkg/loadbalancer/tree"
)

// listenerBuilder builds the desired listeners with their pools and monitors. A setting is preserved, instead of taken
// from the Service, if its annotation is invalid or an operator set it directly in Octavia. The builder copies
// preserved values into the desired state, so that they also survive when a listener, pool or monitor is recreated:
//
//	setting              existing port         new port
//	invalid annotation   its current value     the value of a similar port
//	set in Octavia       the saved value       the default (for allowed CIDRs, see manualRanges)
//	any other            the requested value   the requested value
type listenerBuilder struct {
	*resolver
	existing   existing.Resources
	portsByKey map[tree.Key]*portIntent
}

func (r *resolver) newListenerBuilder() *listenerBuilder {
	builder := &listenerBuilder{resolver: r, existing: existing.Find(r.owner(), r.facts, &r.lastApplied), portsByKey: map[tree.Key]*portIntent{}}
	for _, p := range lists.Pointers(r.ports) {
		builder.portsByKey[p.key] = p
	}
	return builder
}

func (builder *listenerBuilder) existingPool(p *portIntent) *tree.Pool {
	return builder.existing.Pool(p.key, int(p.port.NodePort), p.poolProtocol)
}

// setAdoptedDescription notes in the load balancer's description that another controller created it, if Octavia lacks
// tags. Without tags, this controller identifies its cluster in the description, and so overwrites the text that showed
// who created the load balancer.
func (builder *listenerBuilder) setAdoptedDescription() {
	if builder.existing.Adopted && !builder.caps.Has(tree.Tags) {
		builder.desired.Balancer.Description = builder.cluster.AdoptedBalancerDescription(builder.service)
	}
}

func (p *portIntent) hasInvalidAnnotation(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return p.annotations.keyOfInvalidAnnotation(name) != "" })
}

// fallbackListener returns the listener from which to copy the named setting while the port's annotation for it is
// invalid: the port's existing listener or, for a new port, the result of findSimilarListener. It returns nil if the
// annotation is valid or absent, or if there is no such listener.
func (builder *listenerBuilder) fallbackListener(p *portIntent, name string) *tree.Listener {
	switch actual := builder.existing.ByKey[p.key]; {
	case !p.hasInvalidAnnotation(name):
		return nil
	case actual == nil:
		return builder.findSimilarListener(p, name)
	default:
		return actual
	}
}

// fallbackPool returns the pool from which to copy the named setting while the port's annotation for it is invalid: the
// port's existing pool or, if it has none, the pool of findSimilarListener. It returns nil if the annotation is valid or
// absent, or if there is no such pool.
func (builder *listenerBuilder) fallbackPool(p *portIntent, name string) *tree.Pool {
	from := builder.fallbackListener(p, name)
	if from != nil && from.Pool == nil {
		from = builder.findSimilarListener(p, name)
	}
	return ptr.Deref(from, tree.Listener{}).Pool
}

// preserveSettings overwrites settings of the desired listener l, its pool and its monitor with values that must be
// kept: the current value if the annotation is invalid, or a value that was set directly in Octavia.
func (builder *listenerBuilder) preserveSettings(p *portIntent, l *tree.Listener) {
	if len(builder.manualSettings) == 0 && len(builder.annotations.invalid) == 0 {
		return
	}
	for _, row := range lists.Pointers(portSettings()) {
		text, preserved := builder.preservedValue(p, row)
		if preserved && row.AppliesTo(l, builder.caps) && builder.isPreservedValueCompatible(p, l, row.Name, text) {
			row.Set(l, text)
		}
	}
}

// preservedValue returns the value that a setting keeps although the Service does not request it: the current value if
// the annotation is invalid, or else a saved value that was set directly in Octavia. preserved is false if there is no
// such value.
func (builder *listenerBuilder) preservedValue(p *portIntent, row *setting.PortSetting) (text string, preserved bool) {
	if from := builder.fallbackListener(p, row.Name); from != nil && (setting.IsTerminatedHTTPS(from) || !row.OnlyTLS) {
		if text, ok := row.Get(&tree.Listener{Settings: from.Settings, Pool: builder.fallbackPool(p, row.Name)}); ok {
			return text, true
		}
	}
	return builder.manualSettings.ValueForPort(p.key, row.Name)
}

// isPreservedValueCompatible reports whether text, the value to keep for the named setting, works with the other
// settings of the desired listener l. For example, an affinity timeout requires SOURCE_IP persistence.
func (builder *listenerBuilder) isPreservedValueCompatible(p *portIntent, l *tree.Listener, name, text string) bool {
	switch name {
	case setting.MonitorCodes:
		return p.healthCheckNodePort == 0 || strings.Contains(text, "200") // on a healthy node, kube-proxy answers any request with 200
	case affinitySetting:
		return text == sourceIP || parsesHTTP(l.Protocol) || hasCookiePersistence(builder.existingPool(p), l.Pool.Protocol)
	case affinityTimeoutSetting, affinityGranularity:
		return l.Pool.Settings.Persistence.Type == sourceIP
	default:
		return true
	}
}

func hasCookiePersistence(pool *tree.Pool, protocol tree.Protocol) bool {
	if pool == nil || pool.Protocol != protocol {
		return false
	}
	return strings.HasSuffix(ptr.Deref(pool.Settings.Persistence, tree.Persistence{}).Type, "COOKIE")
}

// findSimilarListener returns an existing listener from which the new port p can copy the named setting while its
// annotation is invalid, or nil. A listener qualifies if it has a pool and the transport protocol of p, and if either
// of these is true:
//   - The same invalid annotation applies to the listener's port.
//   - The listener's port was removed from the Service, so p might be that port with a new number.
//
// A listener with the same listener protocol as p is preferred.
func (builder *listenerBuilder) findSimilarListener(p *portIntent, name string) *tree.Listener {
	key := p.annotations.keyOfInvalidAnnotation(name)
	similar := lists.Filter(builder.existing.Listeners, func(l *tree.Listener) bool {
		if l.Pool == nil || l.Key().Transport != p.key.Transport {
			return false
		}
		other := builder.portsByKey[l.Key()]
		return other == nil || other.annotations.keyOfInvalidAnnotation(name) == key
	})
	return cmp.Or(lists.Find(similar, func(l *tree.Listener) bool { return l.Protocol == p.listenerProtocol }), cmp.Or(similar...))
}

// withEffectiveProtocols returns a copy of the intent with the protocols and IP mode from which to build the Service's
// status. They can differ from what the annotations request, for example if a protocol was set directly in Octavia.
func (intent Intent) withEffectiveProtocols(desired tree.Desired, actual tree.Actual) Intent {
	intent = intent.withManualSettingsFromActual(actual)
	intent.ports = slices.Clone(intent.ports)
	needsProxy := false
	for _, p := range lists.Pointers(intent.ports) {
		l := desired.Balancer.Listener(p.key)
		if l != nil && l.Pool != nil && len(p.secrets) == 0 {
			p.listenerProtocol = l.Protocol
			p.poolProtocol = l.Pool.Protocol
		}
		needsProxy = needsProxy || isProxyProtocol(p.poolProtocol) || len(p.secrets) > 0
	}
	if intent.manualSettings.HasServiceWideValue(setting.IpMode) && !needsProxy {
		intent.ipMode = "vip"
	}
	return intent
}
