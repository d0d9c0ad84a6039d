package spec

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

// listenerBuilder builds the desired listeners with their pools and monitors. It copies the settings that must not
// change into the desired state, so that they also survive when a child resource is recreated:
//
//	setting              existing port         new port
//	invalid annotation   its current value     the value of a similar port
//	manual setting       the saved value       the default (for allowed CIDRs, see manualRanges)
//	any other            the requested value   the requested value
type keeper struct {
	*resolver
	adopted bool
	// existing lists the Service's current listeners. A listener's pool is omitted if it does not belong to the
	// Service. existingByKey indexes the list.
	existing []*tree.Listener
	byKey    map[tree.Key]*tree.Listener
	portAt   map[tree.Key]*portIntent
	// unattachedPools holds the Service's pools that have no listener, by the port number of their members.
	idle map[int][]*tree.Pool
}

func (r *resolver) keeper() *keeper {
	k := &keeper{
		resolver: r, adopted: r.Adopted(r.facts.Balancer, r.facts.Shared),
		byKey: map[tree.Key]*tree.Listener{}, portAt: map[tree.Key]*portIntent{}, idle: map[int][]*tree.Pool{},
	}
	if r.facts.Balancer == nil {
		return k
	}
	for _, p := range lists.Pointers(r.ports) {
		k.portAt[p.key] = p
	}
	for _, pool := range lists.Pointers(r.facts.Balancer.Pools) {
		if len(pool.Members) > 0 && r.isOwnName(owner.BalancerOfPartName(pool.Name)) {
			port := pool.Members[0].Port
			k.idle[port] = append(k.idle[port], pool)
		}
	}
	for _, l := range r.facts.Balancer.Listeners {
		if !r.ownsPart(l.Tags, l.Name, l.Pool) {
			continue
		}
		if l.Pool != nil && !r.ownsPart(l.Pool.Tags, l.Pool.Name, l.Pool) {
			l.Pool = nil
		}
		k.existing = append(k.existing, &l)
		k.byKey[l.Key()] = &l
	}
	return k
}

// setAdoptedDescription records in the description that the load balancer was adopted, if Octavia does not support
// tags. The cluster's marker then overwrites the original description, which would otherwise show the origin.
func (k *keeper) markAdopted() {
	if k.adopted && !k.caps.Has(tree.Tags) {
		k.desired.Balancer.Description = k.cluster.AdoptedBalancerDescription(k.service)
	}
}

// isDeferred reports whether any of the settings must stay unchanged for the port because its annotation is invalid.
func (p *portIntent) holds(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return p.annotations.heldKey(name) != "" })
}

// fallbackListener returns the existing listener from which a port copies a setting whose annotation is invalid. That
// is the port's own listener or, for a new port, a similar listener. It returns nil if the annotation is not invalid.
func (k *keeper) source(p *portIntent, name string) *tree.Listener {
	switch own := k.byKey[p.key]; {
	case !p.holds(name):
		return nil
	case own == nil:
		return k.sibling(p, name)
	default:
		return own
	}
}

// fallbackPool returns the existing pool from which a port copies a pool or monitor setting whose annotation is
// invalid, or nil.
func (k *keeper) sourcePool(p *portIntent, name string) *tree.Pool {
	from := k.source(p, name)
	if from != nil && from.Pool == nil {
		from = k.sibling(p, name)
	}
	return ptr.Deref(from, tree.Listener{}).Pool
}

// preserveSettings copies two kinds of values into a desired listener, its pool and its monitor: manual settings, and
// the current values of settings whose annotation is invalid.
func (k *keeper) keepSettings(p *portIntent, l *tree.Listener) {
	if len(k.notes) == 0 && len(k.annotations.held) == 0 {
		return
	}
	for _, row := range lists.Pointers(portSettings()) {
		text, stays := k.staying(p, row)
		if stays && row.appliesTo(l, k.caps) && k.fits(p, l, row.name, text) {
			row.set(l, text)
		}
	}
}

// preservedValue returns the value that a setting keeps although the Service does not request it. That is the current
// value if the annotation is invalid, and otherwise the saved manual setting.
func (k *keeper) staying(p *portIntent, row *portSetting) (text string, stays bool) {
	if from := k.source(p, row.name); from != nil && (terminates(from) || !row.onlyTLS) {
		if text, ok := row.get(&tree.Listener{Settings: from.Settings, Pool: k.sourcePool(p, row.name)}); ok {
			return text, true
		}
	}
	return k.notes.Of(p.key, row.name)
}

// isCompatible reports whether a preserved value works with the other settings of the desired listener.
func (k *keeper) fits(p *portIntent, l *tree.Listener, name, text string) bool {
	switch name {
	case monitorCodes:
		return p.checkPort == 0 || strings.Contains(text, "200") // kube-proxy answers any request with 200
	case affinityEntry:
		return text == sourceIP || parsesHTTP(l.Protocol) || hasCookies(k.ownPool(p), l.Pool.Protocol)
	case affinityLimitEntry, affinityGranularity:
		return l.Pool.Settings.Persistence.Type == sourceIP
	default:
		return true
	}
}

// hasCookiePersistence reports whether the pool, which may be nil, has the protocol and uses cookie-based session
// persistence.
func hasCookies(pool *tree.Pool, protocol tree.Protocol) bool {
	if pool == nil || pool.Protocol != protocol {
		return false
	}
	return strings.HasSuffix(ptr.Deref(pool.Settings.Persistence, tree.Persistence{}).Type, "COOKIE")
}

// existingPool returns the pool of the port's listener, or nil. While the listener is being recreated, it returns the
// unattached pool whose members use the port's NodePort.
func (k *keeper) ownPool(p *portIntent) *tree.Pool {
	if l := k.byKey[p.key]; l != nil {
		return l.Pool
	}
	return lists.Find(k.idle[int(p.port.NodePort)], func(pool *tree.Pool) bool { return pool.Protocol == p.pool })
}

// similarListener returns an existing listener to which the same invalid annotation applies as to p, or nil. It prefers
// a listener with the protocol of p. Listeners of removed ports qualify too, because p may be such a port with a new
// number.
func (k *keeper) sibling(p *portIntent, name string) *tree.Listener {
	key := p.annotations.heldKey(name)
	alike := lists.Filter(k.existing, func(l *tree.Listener) bool {
		if l.Pool == nil || l.Key().Transport != p.key.Transport {
			return false
		}
		other := k.portAt[l.Key()]
		return other == nil || other.annotations.heldKey(name) == key
	})
	return cmp.Or(lists.Find(alike, func(l *tree.Listener) bool { return l.Protocol == p.listener }), cmp.Or(alike...))
}

// withEffectiveProtocols returns a copy of the intent with the protocols of the desired listeners and the IP mode that
// was preserved at adoption. The Service's status depends on these, and they can differ from the annotations.
func (intent Intent) asServed(desired tree.Desired, actual tree.Actual) Intent {
	intent = intent.withNotesOf(actual)
	intent.ports = slices.Clone(intent.ports)
	needsProxy := false
	for _, p := range lists.Pointers(intent.ports) {
		l := desired.Balancer.Listener(p.key)
		if l != nil && l.Pool != nil && len(p.secrets) == 0 {
			p.listener = l.Protocol
			p.pool = l.Pool.Protocol
		}
		needsProxy = needsProxy || isProxy(p.pool) || len(p.secrets) > 0
	}
	if intent.notes.Has(ipMode) && !needsProxy {
		intent.ipMode = "vip"
	}
	return intent
}
