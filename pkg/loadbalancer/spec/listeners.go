package spec

import (
	"cmp"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/tree"
)

// listeners gives each port its listener, pool, members and monitor.
func (r *resolver) listeners() {
	k := r.keeper()
	k.markAdopted()
	k.holdBackNodes()
	all := k.keptMetrics()
	for i := range r.ports {
		if l := k.listener(r.ports[i]); l != nil {
			all = append(all, *l)
		}
	}
	all = append(all, r.metricsListener()...)
	slices.SortFunc(all, func(a, b tree.Listener) int { return a.Key().Compare(b.Key()) })
	for i := 1; i < len(all); i++ {
		if all[i].Key() == all[i-1].Key() {
			r.reject("spec.ports", all[i].Key().String(), "is listed twice", "Octavia allows one listener per port and transport (TCP, UDP, SCTP); use another port")
		}
	}
	r.desired.Balancer.Listeners = all
	if !r.oversized {
		r.addTags()
	}
}

// listener returns what a port is to have; nil while it waits for a certificate.
func (k *keeper) listener(port portIntent) *tree.Listener {
	p := &port
	if k.oversized {
		return k.unchangedListener(p)
	}
	k.keepProtocols(p)
	if !k.supported(p) { // the Service is refused, and the port's members still follow the nodes
		p.listener, p.pool, p.secrets = p.key.Transport, p.key.Transport, nil
	}
	if len(p.secrets) > 0 && !k.setCertificates(p) {
		return nil
	}
	l := &tree.Listener{Name: p.listenerName, Protocol: p.listener, Port: p.key.Port, Settings: k.settings(p)}
	l.Pool = k.pool(p)
	k.keepSettings(p, l)
	k.keepAllowedCIDRs(p, l)
	if k.caps.Has(tree.Tags) {
		l.Tags, l.Pool.Tags = []string{k.name}, []string{k.name}
	}
	k.keepNames(l)
	return l
}

// actualListener is the existing listener at a key, or nil.
func (r *resolver) actualListener(key tree.Key) *tree.Listener {
	if r.facts.Balancer == nil {
		return nil
	}
	return r.facts.Balancer.Listener(key)
}

// keepNames keeps the existing names of the Service's parts, and leaves an untagged pool untagged: the names carry the
// same information, and each change would be a call that blocks other changes in Octavia. A pool that neither its name
// nor a tag identifies is not adopted, so its replacement needs both.
func (r *resolver) keepNames(l *tree.Listener) {
	actual := r.actualListener(l.Key())
	if actual == nil || !slices.Contains(actual.Tags, r.name) && !strings.HasSuffix(actual.Name, "_"+r.name) {
		return
	}
	l.Name = cmp.Or(actual.Name, l.Name)
	pool := actual.Pool
	if l.Pool == nil || pool == nil {
		return
	}
	untagged := len(owner.ServicesOfPart(pool.Tags, "", r.name)) == 0
	if untagged && !r.namesService(pool.Name) {
		return
	}
	if key, taken := r.poolKeys[pool.Name]; pool.Name != "" && (!taken || key == l.Key()) { // no two pools of a tree have one name
		l.Pool.Name = pool.Name
	}
	if untagged && pool.Protocol == l.Pool.Protocol {
		l.Pool.Tags = nil
	}
}

// namesService reports whether the name of a pool shows it to be the Service's.
func (r *resolver) namesService(name string) bool {
	whose := owner.BalancerOfPartName(name)
	return whose == r.name || whose == owner.LegacyBalancerName(r.service) || owner.IsLegacyPoolName(name)
}

// supported rejects a port whose protocols are not supported.
func (r *resolver) supported(p *portIntent) bool {
	before := len(r.problems)
	where := "port " + cmp.Or(p.port.Name, p.key.String())
	if p.key.Transport == tree.SCTP && !r.caps.Has(tree.SCTPListeners) {
		r.reject(where, "SCTP", "needs Octavia 2.23, but this is "+r.describeOctavia(), "remove the port")
	}
	if p.pool == tree.ProxyV2 && r.caps.Has(tree.Layer7) && !r.caps.Has(tree.ProxyV2Pools) {
		r.rejectUnsupported(proxyProtocol, p.requestedBy[proxyProtocol])
	}
	if !r.caps.Has(tree.Layer7) && (p.listener != p.key.Transport || p.pool != p.key.Transport) {
		asked := lists.Filter([]string{tlsContainer, forwardedFor, proxyProtocol}, func(name string) bool { return p.requestedBy[name] != "" })
		for _, name := range asked {
			r.rejectUnsupported(name, p.requestedBy[name])
		}
		if len(asked) == 0 {
			r.reject(where, string(p.listener), "is not supported by the provider "+text.Short(r.caps.Provider)+", which only forwards TCP, UDP and SCTP", "choose protocol tcp, or another provider")
		}
	}
	return len(r.problems) == before
}

// settings returns those of a port that this API version and provider support.
func (r *resolver) settings(p *portIntent) tree.ListenerSettings {
	l := &tree.Listener{Settings: p.settings}
	for _, row := range plainSettings {
		if r.caps.Has(row.needs) {
			continue
		}
		row.clear(l)
		if key := p.requestedBy[row.name]; key != "" && row.protects {
			r.rejectUnsupported(row.name, key)
		} else {
			r.ignoreUnsupported(row.name, key)
		}
	}
	if !r.caps.Has(tree.HSTSHeader) {
		l.Settings.HSTS = nil
		if key := p.requestedBy[hstsMaxAge]; key != "" {
			r.rejectUnsupported(hstsMaxAge, key)
		}
	}
	r.checkCiphers(p)
	if r.allowedCIDRs == nil {
		r.allowedCIDRs = r.allowed()
	}
	l.Settings.AllowedCIDRs = r.allowedCIDRs
	return l.Settings
}
