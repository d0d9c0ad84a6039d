package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"underlay/internal/advice"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/access"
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
	for _, key := range f.listenerKeys() {
		hops = append(hops, f.listenerHop(key))
	}
	if len(hops) == 0 {
		return none(hopListeners, "the Service has no ports")
	}
	h := mergeParallel(hops)
	if exposure := f.exposureHop(hopListeners); f.balancer.Value.Provider != tree.OVN && exposure.severity() > h.severity() {
		return exposure
	}
	if limit := f.preview.Value.ClientLimit; h.State == OK && limit != "" {
		h.Evidence += "; " + limit
	}
	return h
}

func (f *serviceFacts) listenerHop(key tree.Key) Hop {
	l, b := f.listener(key), f.balancer.Value
	switch {
	case l == nil && f.isChanging():
		return waiting(hopListeners, key.String()+" does not exist yet")
	case l == nil:
		return f.notReconciledHop(hopListeners, "there is no listener for "+key.String(),
			"The load balancer has no listener for this port of the Service. If the controller manager is running, it creates one within minutes.", "LoadBalancerIncomplete")
	case f.belongsToOtherService(l):
		return broken(hopListeners, key.String()+" belongs to "+cmp.Or(strings.Join(servicesOf(l), ", "), "an unknown owner"), "Another Service that shares the load balancer already uses this port.",
			"# choose another port in the manifest of the Service")
	case l.Provisioning == tree.Failed || l.Provisioning == tree.PendingCreate && b.Provisioning == tree.Active:
		return f.unfinishedPartHop(hopListeners, "listener", key, l.Provisioning)
	case l.Settings.AdminUp != nil && !*l.Settings.AdminUp:
		return broken(hopListeners, "the listener for "+key.String()+" is disabled", "The listener was disabled.", f.whenActive(text.Commandf("openstack loadbalancer listener set --enable --wait %s", l.ID))...)
	}
	if h := mergeWorst(f.allowedCIDRsHop(l), f.clientProtocolHop(l), f.timeoutsHop(l), f.certificateHop(l)); h.State != OK || l.L7Policies == 0 {
		return h
	}
	return unchecked(hopListeners, key.String()+" has L7 policies, which may reject or redirect requests")
}

// unfinishedPartHop returns the hop for a listener or pool that is in ERROR, or was never created. After a failed update, it may
// still serve with its earlier settings.
func (f *serviceFacts) unfinishedPartHop(hop, kind string, key tree.Key, status tree.Provisioning) Hop {
	h := broken(hop, fmt.Sprintf("the %s for %s is in %s", kind, key, status),
		"Octavia accepted the "+kind+" but did not create it, or failed to update it. Underlay repairs it within minutes.", f.partInErrorFix()...)
	if status == tree.Failed && f.balancer.Value.Serves() {
		return h.asUnconfirmed()
	}
	return h
}

// partInErrorFix returns the fix for a listener, pool, member or health monitor in ERROR. It deletes nothing, because such
// a resource may still be handling traffic after a failed update, and the controller manager repairs it.
func (f *serviceFacts) partInErrorFix() []text.Command {
	return append([]text.Command{seeManual(manualPartInError)}, f.controllerFix()...)
}

// allowedCIDRsHop checks whether the listener's allowed CIDRs include all clients that the Service allows.
func (f *serviceFacts) allowedCIDRsHop(l *tree.Listener) Hop {
	evidence, allowed := l.Key().String()+" allows only "+joinTruncated(l.Settings.AllowedCIDRs), access.Listed(l.Settings.AllowedCIDRs)
	noted := spec.NotedClients(f.service, l.Key())
	if isManual := len(noted) > 0 && slices.Equal(noted, l.Settings.AllowedCIDRs); isManual && len(f.sourceRanges()) == 0 {
		return broken(hopListeners, evidence,
			"The listener had manually set allowed CIDRs when Underlay adopted it. They still apply, but the Service does not list them.",
			"# list these clients in spec.loadBalancerSourceRanges of the Service").asWarning()
	}
	if !f.blocksClients(l) {
		return ok(hopListeners)
	}
	if !f.knowsClients() {
		return f.notPlannedHop(hopListeners, evidence+", and it is not known whether that is intended")
	}
	wanted := f.requiredClients(l.Key())
	var options text.Command
	for _, p := range wanted {
		options = text.Commandf("%s --allowed-cidr %s", options, p)
	}
	repair := advice.NewRepair("set the allowed CIDRs of the listener for "+l.Key().String()+" to "+wanted.String(),
		text.Commandf("openstack loadbalancer listener set --wait%s %s", options, l.ID), "clients that only the listener allows lose access", manualDrift)
	if len(f.sourceRanges()) == 0 && wanted.Equal(access.All().At(f.balancer.Value)) {
		repair = advice.NewRepair("remove the allowed CIDRs of the listener for "+l.Key().String(),
			text.Commandf("openstack loadbalancer listener unset --wait --allowed-cidrs %s", l.ID), "every client can connect", manualDrift)
	}
	fix := repair.Lines(f.repairTarget(serviceRepair{mends: clientsBlocked, port: l.Key(), reconciled: true}))
	return broken(hopListeners, evidence,
		"The listener blocks clients that the Service allows. To restrict clients, use the Service's loadBalancerSourceRanges, because the controller manager reverts manual changes.",
		f.whenActive(fix...)...).degradedIf(len(wanted.Beyond(allowed)) < len(wanted))
}

// blocksClients reports whether a listener's allowed CIDRs lack a client that the Service allows. If an internal Service has
// a floating IP, the controller manager restricts its listeners on purpose.
func (f *serviceFacts) blocksClients(l *tree.Listener) bool {
	return f.assignment.FloatingIP == "" && len(f.requiredClients(l.Key()).Beyond(access.Listed(l.Settings.AllowedCIDRs))) > 0
}

// certificateHop checks whether the certificate of a listener that terminates TLS has expired.
func (f *serviceFacts) certificateHop(l *tree.Listener) Hop {
	name := l.Key().String()
	limits := slices.DeleteFunc(slices.Clone(l.Settings.AllowedCIDRs), func(cidr string) bool { return parsePrefix(cidr).Bits() == 0 })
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
	case f.now.After(seen.Value.notAfter):
		return broken(hopListeners, fmt.Sprintf("%s: the certificate for %s expired on %s", name, seen.Value.name, seen.Value.notAfter.Format(time.DateOnly)),
			"Clients reject the expired certificate.", f.renewCertificateFix()...)
	}
	return ok(hopListeners, fmt.Sprintf("%s, with a certificate for %s that is valid until %s", name, seen.Value.name, seen.Value.notAfter.Format(time.DateOnly)))
}

// renewCertificateFix returns the fix for an expired certificate, which depends on whether it comes from a Secret or from a Barbican
// reference.
func (f *serviceFacts) renewCertificateFix() []text.Command {
	if spec.HasCertificates(spec.Input{Service: f.service}) {
		return append([]text.Command{"# renew the certificate in the Secret from the tls-secrets annotation. If the Secret is up to date, find out why it is not used:"}, f.controllerFix()...)
	}
	return []text.Command{"# store the renewed certificate, and put its reference in the annotation loadbalancer.openstack.org/default-tls-container-ref"}
}

// belongsToOtherService reports whether the listener does not belong to the Service.
func (f *serviceFacts) belongsToOtherService(l *tree.Listener) bool {
	return !slices.ContainsFunc(f.assignment.Listeners, func(own tree.Listener) bool { return own.ID == l.ID })
}

// servicesOf returns the Services that a listener belongs to. Each is identified by the name that its own load balancer
// would have.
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
	for _, key := range f.listenerKeys() {
		if l := f.listener(key); l != nil && !f.belongsToOtherService(l) {
			hops = append(hops, f.poolHop(l, m))
		}
	}
	if len(hops) == 0 {
		return none(hopPools, "there are no listeners")
	}
	h := mergeParallel(hops)
	if h.State == OK {
		h.Evidence = step.Count(len(hops), "pool") + "; " + h.Evidence
	}
	return h
}

func (f *serviceFacts) poolHop(l *tree.Listener, m *backends) Hop {
	key, p := l.Key(), f.pool(l)
	switch {
	case p == nil && f.isChanging():
		return waiting(hopPools, "the listener for "+key.String()+" has no pool yet")
	case p == nil:
		return f.notReconciledHop(hopPools, "the listener for "+key.String()+" has no pool", "The listener has no pool, so it refuses every connection. If the controller manager is running, it creates one within minutes.")
	case p.Provisioning == tree.Failed || p.Provisioning == tree.PendingCreate && f.balancer.Value.Provisioning == tree.Active:
		return f.unfinishedPartHop(hopPools, "pool", key, p.Provisioning)
	case p.Settings.AdminUp != nil && !*p.Settings.AdminUp:
		return broken(hopPools, "the pool for "+key.String()+" is disabled", "The pool was disabled.", f.whenActive(text.Commandf("openstack loadbalancer pool set --enable --wait %s", p.ID))...)
	}
	return mergeWorst(f.monitorHop(key, p, m), f.memberProtocolHop(l, p))
}

func (f *serviceFacts) pool(l *tree.Listener) *tree.Pool {
	return first(f.pools.Value, func(p *tree.Pool) bool { return l.Pool != nil && p.ID == l.Pool.ID })
}
