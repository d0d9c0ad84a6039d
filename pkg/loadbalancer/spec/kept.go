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

// keeper puts the settings that stay as they are into the desired state, so that a part which is replaced keeps them too.
//
//	the setting is    a port that exists has   a new port gets
//	held back         what it has              what the other ports have
//	noted             the noted value          the default; for allowed CIDRs, see manualRanges
//	anything else     what is asked            what is asked
type keeper struct {
	*resolver
	adopted bool
	// existing are the Service's listeners, each with its pool if that is the Service's too; byKey indexes them.
	existing []*tree.Listener
	byKey    map[tree.Key]*tree.Listener
	portAt   map[tree.Key]*portIntent
	// idle are the Service's pools without a listener, by the port of their members.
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

// markAdopted keeps the origin of the load balancer visible where the description has to carry the cluster's mark.
func (k *keeper) markAdopted() {
	if k.adopted && !k.caps.Has(tree.Tags) {
		k.desired.Balancer.Description = k.cluster.AdoptedBalancerDescription(k.service)
	}
}

// holds reports whether one of the settings is held back for the port.
func (p *portIntent) holds(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return p.annotations.heldKey(name) != "" })
}

// source returns the listener from which a port takes a setting that is held back; nil if it is not.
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

// sourcePool is source for a setting of the pool or its monitor.
func (k *keeper) sourcePool(p *portIntent, name string) *tree.Pool {
	from := k.source(p, name)
	if from != nil && from.Pool == nil {
		from = k.sibling(p, name)
	}
	return ptr.Deref(from, tree.Listener{}).Pool
}

// keepSettings gives a listener, with its pool and monitor, the values in portSettings that stay.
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

// staying returns the value that a setting keeps, although the Service does not ask for it.
func (k *keeper) staying(p *portIntent, row *portSetting) (text string, stays bool) {
	if from := k.source(p, row.name); from != nil && (terminates(from) || !row.onlyTLS) {
		if text, ok := row.get(&tree.Listener{Settings: from.Settings, Pool: k.sourcePool(p, row.name)}); ok {
			return text, true
		}
	}
	return k.notes.Of(p.key, row.name)
}

// fits reports whether a value that stays works with the rest of a desired listener.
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

// hasCookies reports whether a pool, which may be nil, has the protocol, and persistence by cookies.
func hasCookies(pool *tree.Pool, protocol tree.Protocol) bool {
	if pool == nil || pool.Protocol != protocol {
		return false
	}
	return strings.HasSuffix(ptr.Deref(pool.Settings.Persistence, tree.Persistence{}).Type, "COOKIE")
}

// ownPool is the pool that serves the port or, while its listener is being replaced, waits for it; or nil.
func (k *keeper) ownPool(p *portIntent) *tree.Pool {
	if l := k.byKey[p.key]; l != nil {
		return l.Pool
	}
	return lists.Find(k.idle[int(p.port.NodePort)], func(pool *tree.Pool) bool { return pool.Protocol == p.pool })
}

// sibling returns a listener that the same held-back value stands for, if possible one of the port's protocol; or nil.
// The listener of a port that is gone counts: the port may have got another number.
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

// asServed returns the intent with what the status depends on and the keeper has decided: the protocols, and the noted
// IP mode.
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
