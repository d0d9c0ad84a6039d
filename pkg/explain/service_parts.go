package explain

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	discovery "k8s.io/api/discovery/v1"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// listenersHop checks the listener of each port, and its certificate.
func (f *serviceFacts) listenersHop() Hop {
	switch {
	case f.listeners.Err != nil:
		return unknown(hopListeners, f.listeners.Err)
	case f.balancer.Value == nil:
		return f.missingHop(hopListeners)
	}
	hops := []Hop{}
	for _, key := range f.keys() {
		hops = append(hops, f.listenerHop(key))
	}
	if len(hops) == 0 {
		return none(hopListeners, "the Service has no ports")
	}
	return inParallel(hops)
}

func (f *serviceFacts) listenerHop(key tree.Key) Hop {
	l, b := f.listener(key), f.balancer.Value
	switch {
	case l == nil && b.Provisioning.Pending():
		return waiting(hopListeners, key.String()+" does not exist yet")
	case l == nil:
		return f.waitsForController(hopListeners, "there is no listener for "+key.String(),
			"The load balancer has no listener for this port of the Service. If the controller manager is running, it creates one within minutes.", "LoadBalancerIncomplete")
	case f.foreign(l):
		return broken(hopListeners, key.String()+" belongs to "+cmp.Or(strings.Join(servicesOf(l), ", "), "an unknown owner"), "Another Service that shares the load balancer already uses this port.",
			"# choose another port:", f.kubectl("edit"))
	case l.Provisioning == tree.Failed || l.Provisioning == tree.PendingCreate && b.Provisioning == tree.Active:
		return broken(hopListeners, fmt.Sprintf("the listener for %s is in %s", key, l.Provisioning), "Octavia accepted the listener but did not create it, or failed to update it. Underlay repairs it within minutes.",
			f.whenActive(onlyIfPortIsDown, text.Commandf("openstack loadbalancer listener delete --wait %s", l.ID))...)
	case l.Settings.AdminUp != nil && !*l.Settings.AdminUp:
		return broken(hopListeners, "the listener for "+key.String()+" is disabled", "The listener was disabled.", f.whenActive(text.Commandf("openstack loadbalancer listener set --enable --wait %s", l.ID))...)
	}
	if h := worst(f.allowedHop(l), f.unwantedAtListener(l), f.clientProtocolHop(l), f.timeoutsHop(l), f.certificateHop(l)); h.State != OK || l.L7Policies == 0 {
		return h
	}
	return unchecked(hopListeners, key.String()+" has L7 policies, which may reject or redirect requests")
}

// onlyIfPortIsDown precedes the deletion of a listener or pool in ERROR, which keeps serving after a failed update.
const onlyIfPortIsDown = "# only if it is not repaired and the port does not respond, because this closes its connections:"

// allowedHop checks whether the listener allows the clients that the Service does.
func (f *serviceFacts) allowedHop(l *tree.Listener) Hop {
	allowed := prefixesOf(l.Settings.AllowedCIDRs)
	if len(allowed) == 0 || f.holding.FloatingIP != "" { // the controller manager limits an internal Service behind a floating IP
		return ok(hopListeners)
	}
	var wanted []netip.Prefix
	for _, vip := range f.vips() {
		wanted = append(wanted, f.wantedAt(vip)...)
	}
	if !slices.ContainsFunc(wanted, func(p netip.Prefix) bool { return !neutron.Covered(p, allowed) }) {
		return ok(hopListeners)
	}
	if len(f.clients()) == 0 && slices.Equal(spec.NotedClients(f.service, l.Key()), l.Settings.AllowedCIDRs) {
		return broken(hopListeners, l.Key().String()+" allows only "+joinTruncated(l.Settings.AllowedCIDRs),
			"The listener had manually set allowed CIDRs when Underlay adopted it. They still apply, but the Service does not list them.",
			"# list these clients in spec.loadBalancerSourceRanges:", f.kubectl("edit")).asWarning()
	}
	fix := text.Command("openstack loadbalancer listener set --wait")
	for _, p := range wanted {
		fix = text.Commandf("%s --allowed-cidr %s", fix, p)
	}
	if len(f.clients()) == 0 && !slices.ContainsFunc(f.vips(), f.confinedAt) {
		fix = "openstack loadbalancer listener unset --wait --allowed-cidrs"
	}
	return broken(hopListeners, l.Key().String()+" allows only "+joinTruncated(l.Settings.AllowedCIDRs),
		"The listener blocks clients that the Service allows. To restrict clients, use the Service's loadBalancerSourceRanges, because the controller manager reverts manual changes.",
		f.whenActive(text.Commandf("%s %s", fix, l.ID))...).degradedIf(slices.ContainsFunc(wanted, func(p netip.Prefix) bool { return neutron.Covered(p, allowed) }))
}

// clientsAt returns the clients that the Service allows in the family of an address.
func (f *serviceFacts) clientsAt(address netip.Prefix) []netip.Prefix {
	if len(f.clients()) == 0 {
		return []netip.Prefix{everywhere(address)}
	}
	return slices.DeleteFunc(f.clients(), func(p netip.Prefix) bool { return !sameFamily(p, address) })
}

// certificateHop checks what a client sees of the certificate where TLS ends at the load balancer.
func (f *serviceFacts) certificateHop(l *tree.Listener) Hop {
	name := l.Key().String()
	limits := slices.DeleteFunc(slices.Clone(l.Settings.AllowedCIDRs), func(cidr string) bool { return cidr == "0.0.0.0/0" || cidr == "::/0" })
	if len(limits) > 0 {
		name += " only for " + joinTruncated(limits)
	}
	if l.Protocol != tree.TerminatedHTTPS {
		return ok(hopListeners, name)
	}
	seen, asked := f.certificates[l.Port]
	switch {
	case !asked:
		return ok(hopListeners, name+" with a certificate")
	case seen.Err != nil:
		return ok(hopListeners, name+" with a certificate that cannot be read from this machine")
	case f.now.After(seen.Value.until):
		return broken(hopListeners, fmt.Sprintf("%s: the certificate for %s expired on %s", name, seen.Value.name, seen.Value.until.Format(time.DateOnly)),
			"Clients reject the expired certificate.", f.renew()...)
	}
	return ok(hopListeners, fmt.Sprintf("%s, with a certificate for %s that is valid until %s", name, seen.Value.name, seen.Value.until.Format(time.DateOnly)))
}

// renew says where the load balancer takes its certificate from.
func (f *serviceFacts) renew() []text.Command {
	if spec.HasCertificates(spec.Input{Service: f.service}) {
		return append([]text.Command{"# renew the certificate in the Secret from the tls-secrets annotation. If the Secret is up to date, find out why it is not used:"}, f.byController()...)
	}
	return []text.Command{"# store the renewed certificate, and put its reference in the annotation loadbalancer.openstack.org/default-tls-container-ref:", f.kubectl("edit")}
}

// foreign reports whether the listener is not the Service's.
func (f *serviceFacts) foreign(l *tree.Listener) bool {
	return !slices.ContainsFunc(f.holding.Listeners, func(own tree.Listener) bool { return own.ID == l.ID })
}

// servicesOf are the Services to which a listener belongs, by the names of their load balancers.
func servicesOf(l *tree.Listener) []string {
	return owner.ServicesOfPart(l.Tags, l.Name)
}

// poolsHop checks the pools and their health monitors.
func (f *serviceFacts) poolsHop(m *backends) Hop {
	switch {
	case f.pools.Err != nil:
		return unknown(hopPools, f.pools.Err)
	case f.balancer.Value == nil:
		return f.missingHop(hopPools)
	}
	var hops []Hop
	for _, key := range f.keys() {
		if l := f.listener(key); l != nil && !f.foreign(l) {
			hops = append(hops, f.poolHop(l, m))
		}
	}
	if len(hops) == 0 {
		return none(hopPools, "there are no listeners")
	}
	h := inParallel(hops)
	if h.State == OK {
		h.Evidence = step.Count(len(hops), "pool") + "; " + h.Evidence
	}
	return h
}

func (f *serviceFacts) poolHop(l *tree.Listener, m *backends) Hop {
	key, p := l.Key(), f.pool(l)
	switch {
	case p == nil && f.balancer.Value.Provisioning.Pending():
		return waiting(hopPools, "the listener for "+key.String()+" has no pool yet")
	case p == nil:
		return f.waitsForController(hopPools, "the listener for "+key.String()+" has no pool", "The listener has no pool, so it refuses every connection. If the controller manager is running, it creates one within minutes.")
	case p.Provisioning == tree.Failed || p.Provisioning == tree.PendingCreate && f.balancer.Value.Provisioning == tree.Active:
		return broken(hopPools, fmt.Sprintf("the pool for %s is in %s", key, p.Provisioning), "Octavia accepted the pool but did not create it, or failed to update it. Underlay repairs it within minutes.",
			f.whenActive(onlyIfPortIsDown, text.Commandf("openstack loadbalancer pool delete --wait %s", p.ID))...)
	case p.Settings.AdminUp != nil && !*p.Settings.AdminUp:
		return broken(hopPools, "the pool for "+key.String()+" is disabled", "The pool was disabled.", f.whenActive(text.Commandf("openstack loadbalancer pool set --enable --wait %s", p.ID))...)
	}
	return worst(f.monitorHop(key, p, m), f.memberProtocolHop(l, p))
}

// monitorHop checks whether a pool finds out which members answer.
func (f *serviceFacts) monitorHop(key tree.Key, p *tree.Pool, m *backends) Hop {
	monitor, described := f.monitor(p)
	idle := m.names(func(b *backend) bool {
		takenOut := b.monitored && b.member.Operating == tree.Unhealthy
		getsClients := b.key == key && b.chosen() && !takenOut
		return getsClients && !b.expected && f.endpoints.Err == nil
	})
	// A check by UDP takes silence for an answer, and kube-proxy is silent where it has no pod.
	checksByUDP := monitor != nil && monitor.Type == "UDP-CONNECT"
	wouldCheckByUDP := p.MonitorID == "" && key.Transport != tree.TCP && f.balancer.Value.Provider == tree.OVN
	blind := checksByUDP || wouldCheckByUDP
	switch {
	case monitor != nil && monitor.Provisioning == tree.Failed:
		return broken(hopPools, "the health monitor for "+key.String()+" is in ERROR", "Octavia could not apply the health monitor. After you delete it, Underlay creates a new one.",
			f.whenActive(text.Commandf("openstack loadbalancer healthmonitor delete --wait %s", monitor.ID))...).degradedIf(true).losslessIf(len(idle) == 0)
	case monitor != nil && monitor.Disabled:
		return broken(hopPools, "the health monitor for "+key.String()+" is disabled", "The health monitor was disabled, so unhealthy members also receive connections.",
			f.whenActive(text.Commandf("openstack loadbalancer healthmonitor set --enable --wait %s", monitor.ID))...).asAside().losslessIf(len(idle) == 0)
	case f.followsPods(p):
		return f.followedPodsHop(key, m, idle, described)
	case blind && len(idle) > 0:
		return broken(hopPools, key.String()+" is also sent to nodes without a pod: "+joinTruncated(idle), "With externalTrafficPolicy Local, only nodes with a pod respond, and this load balancer cannot detect which nodes those are.",
			"# run a pod on every node or, if the pods do not need the client source IP, run:",
			text.Commandf("%s --patch %s", f.kubectl("patch"), `{"spec":{"externalTrafficPolicy":"Cluster"}}`)).asAside()
	case p.MonitorID == "" && len(idle) > 0:
		return broken(hopPools, key.String()+" has no health monitor, and there is no pod on "+joinTruncated(idle), "With externalTrafficPolicy Local, only nodes with a pod respond, and the load balancer needs a health monitor to find them.",
			f.annotate("enable-health-monitor", "true")).asAside()
	}
	return ok(hopPools, described)
}

// followedPodsHop checks a pool whose members should be the nodes with a pod. idle are its members without a ready pod.
// They are no fault while their pod terminates, or while no member has a ready pod, which other hops report.
func (f *serviceFacts) followedPodsHop(key tree.Key, m *backends, idle []string, monitor string) Hop {
	for _, e := range endpointsOf(f.endpoints.Value, func(e *discovery.Endpoint) bool { return ptr.Deref(e.Conditions.Serving, false) }) {
		idle = lists.Filter(idle, func(node string) bool { return node != ptr.Deref(e.NodeName, "") })
	}
	if len(idle) == 0 || !slices.ContainsFunc(m.all, func(b backend) bool { return b.key == key && b.takes() }) {
		return ok(hopPools, monitor+"; the members follow the pods")
	}
	return f.waitsForController(hopPools, key.String()+" is also sent to nodes without a pod: "+joinTruncated(idle),
		"The members are out of date. If the controller manager is running and may list and watch EndpointSlices, it updates them within seconds.", spec.UnwatchedTraffic).asAside()
}

func (f *serviceFacts) pool(l *tree.Listener) *tree.Pool {
	return first(f.pools.Value, func(p *tree.Pool) bool { return l.Pool != nil && p.ID == l.Pool.ID })
}

// monitor returns the health monitor of a pool, as far as it could be read, with its description.
func (f *serviceFacts) monitor(p *tree.Pool) (*tree.Monitor, string) {
	if p == nil || p.MonitorID == "" {
		return nil, "no health monitor"
	}
	if m := first(f.monitors, func(m *tree.Monitor) bool { return m.ID == p.MonitorID && m.Delay != nil }); m != nil {
		return m, fmt.Sprintf("%s health check every %d s", m.Type, *m.Delay)
	}
	return nil, "health monitor " + p.MonitorID
}
