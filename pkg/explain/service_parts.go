package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/tree"
)

// listenersHop checks the listener of each port, and its certificate.
func (f *serviceFacts) listenersHop() Hop {
	switch {
	case f.listeners.err != nil:
		return unknown(hopListeners, f.listeners.err)
	case f.balancer.value == nil:
		return f.missingHop(hopListeners)
	}
	var evidence []string
	var worst *Hop
	for _, key := range f.keys() {
		h := f.listenerHop(key)
		evidence = append(evidence, h.Evidence)
		if h.State != OK && (worst == nil || worst.State != Broken && h.State == Broken) {
			worst = &h
		}
	}
	if worst != nil {
		return *worst
	}
	return ok(hopListeners, evidence...)
}

func (f *serviceFacts) listenerHop(key tree.Key) Hop {
	l, b := f.listener(key), f.balancer.value
	// One port that fails leaves the others.
	part := len(f.service.Spec.Ports) > 1
	switch {
	case l == nil && b.Provisioning.Pending():
		return waiting(hopListeners, key.String()+" does not exist yet")
	case l == nil:
		why := latestMessage(f.warnings.value, "SyncLoadBalancerFailed", "LoadBalancerIncomplete")
		return broken(hopListeners, "none for "+key.String(), cmp.Or(why, "The load balancer has no listener for this port of the Service. The controller manager creates it within minutes, if it runs."),
			f.log()).degradedIf(part)
	case f.foreign(l):
		return broken(hopListeners, key.String()+" belongs to "+cmp.Or(strings.Join(servicesOf(l), ", "), "no Service"), "Another Service that shares the load balancer has this port.",
			"# choose another port:", text.Commandf("kubectl -n %s edit service %s", f.service.Namespace, f.service.Name)).degradedIf(part)
	case l.Provisioning == tree.Failed || l.Provisioning == tree.PendingCreate && b.Provisioning == tree.Active:
		return broken(hopListeners, fmt.Sprintf("%s is %s", key, l.Provisioning), "Octavia accepted the listener and did not create it. Underlay recreates it within minutes; if it stays so, delete it.",
			text.Commandf("openstack loadbalancer listener delete %s", l.ID), f.log()).degradedIf(part)
	case l.Settings.AdminUp != nil && !*l.Settings.AdminUp:
		return broken(hopListeners, key.String()+" is disabled", "The listener was disabled.", text.Commandf("openstack loadbalancer listener set --enable %s", l.ID)).degradedIf(part)
	}
	return f.certificateHop(l).degradedIf(part)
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
	case seen.err != nil:
		return ok(hopListeners, name+" with a certificate that cannot be read from here")
	case f.now.After(seen.value.until):
		return broken(hopListeners, fmt.Sprintf("%s: the certificate of %s expired on %s", name, seen.value.name, seen.value.until.Format(time.DateOnly)),
			"Clients refuse the expired certificate.",
			"# store the renewed certificate, and name it in the annotation loadbalancer.openstack.org/default-tls-container-ref:",
			text.Commandf("kubectl -n %s edit service %s", f.service.Namespace, f.service.Name))
	}
	return ok(hopListeners, fmt.Sprintf("%s, certificate of %s until %s", name, seen.value.name, seen.value.until.Format(time.DateOnly)))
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
func (f *serviceFacts) poolsHop() Hop {
	switch {
	case f.pools.err != nil:
		return unknown(hopPools, f.pools.err)
	case f.balancer.value == nil:
		return f.missingHop(hopPools)
	}
	part, pools, watched := len(f.service.Spec.Ports) > 1, 0, []string{}
	for _, key := range f.keys() {
		l := f.listener(key)
		if l == nil || f.foreign(l) {
			continue
		}
		p := f.pool(l)
		switch {
		case p == nil:
			return broken(hopPools, key.String()+" has none", "The listener has no pool, so it refuses every connection. The controller manager creates one within minutes, if it runs.", f.log()).degradedIf(part)
		case p.Provisioning == tree.Failed || p.Provisioning == tree.PendingCreate && f.balancer.value.Provisioning == tree.Active:
			return broken(hopPools, fmt.Sprintf("the pool of %s is %s", key, p.Provisioning), "Octavia accepted the pool and did not create it. Underlay recreates it within minutes; if it stays so, delete it.",
				text.Commandf("openstack loadbalancer pool delete %s", p.ID), f.log()).degradedIf(part)
		case p.Settings.AdminUp != nil && !*p.Settings.AdminUp:
			return broken(hopPools, "the pool of "+key.String()+" is disabled", "The pool was disabled.", text.Commandf("openstack loadbalancer pool set --enable %s", p.ID)).degradedIf(part)
		}
		pools++
		monitor, described := f.monitor(p)
		if monitor != nil && monitor.Provisioning == tree.Failed {
			return broken(hopPools, "the health monitor of "+key.String()+" is ERROR", "Octavia could not apply the health monitor. Underlay creates another one when this one is gone.",
				text.Commandf("openstack loadbalancer healthmonitor delete %s", monitor.ID)).degradedIf(part)
		}
		if p.MonitorID == "" && f.local() {
			return broken(hopPools, "no health monitor for "+key.String(), "With externalTrafficPolicy Local, only nodes with a pod answer, and the load balancer needs a health monitor to find them.",
				text.Commandf("kubectl -n %s annotate service %s loadbalancer.openstack.org/enable-health-monitor=true --overwrite", f.service.Namespace, f.service.Name)).degradedIf(true)
		}
		watched = append(watched, described)
	}
	slices.Sort(watched)
	return ok(hopPools, step.Count(pools, "pool"), strings.Join(slices.Compact(watched), ", "))
}

func (f *serviceFacts) pool(l *tree.Listener) *tree.Pool {
	for i := range f.pools.value {
		if l.Pool != nil && f.pools.value[i].ID == l.Pool.ID {
			return &f.pools.value[i]
		}
	}
	return nil
}

// monitor returns the health monitor of a pool, as far as it could be read, with its description.
func (f *serviceFacts) monitor(p *tree.Pool) (*tree.Monitor, string) {
	if p.MonitorID == "" {
		return nil, "no health monitor"
	}
	for i := range f.monitors.value {
		m := &f.monitors.value[i]
		if m.ID == p.MonitorID && m.Delay != nil {
			return m, fmt.Sprintf("health monitor %s every %d s", m.Type, *m.Delay)
		}
	}
	return nil, "health monitor " + p.MonitorID
}

// membersHop checks the set of members and the results of their health checks.
func (f *serviceFacts) membersHop(m *backends) Hop {
	switch {
	case f.members.err != nil:
		return unknown(hopMembers, f.members.err)
	case f.balancer.value == nil:
		return f.missingHop(hopMembers)
	case len(m.all) == 0 && (f.byPods() || len(f.listeners.value) == 0):
		return affected(hopMembers, "none", "")
	}
	refused := latestMessage(f.warnings.value, "LoadBalancerMembersRefused", "NoMembers", "SyncLoadBalancerFailed")
	refused = cmp.Or(refused, "The controller manager adds and removes members within seconds, if it runs.")
	off := m.names(func(b *backend) bool {
		return b.member.Operating == tree.Offline && b.member.Provisioning == tree.Active
	})
	bad := m.names(func(b *backend) bool { return b.member.Provisioning == tree.Failed })
	silent := m.names((*backend).fails)
	switch {
	case f.balancer.value.Provisioning.Pending() && len(m.missing) > 0:
		return waiting(hopMembers, joinTruncated(m.missing)+" will be added")
	case len(m.missing) > 0:
		return broken(hopMembers, joinTruncated(m.missing)+" missing", refused, f.log()).degradedIf(m.serving())
	case len(m.all) == 0:
		return broken(hopMembers, "none", refused, f.log())
	case len(bad) > 0:
		return broken(hopMembers, joinTruncated(bad)+" in ERROR", "Octavia could not add these members: check their subnet, or a quota.", text.Commandf("openstack loadbalancer member list %s", m.poolOf(bad[0])), f.log()).degradedIf(m.serving())
	case len(off) > 0 && f.balancer.value.Operating != tree.Offline:
		return broken(hopMembers, joinTruncated(off)+" disabled", "These members were disabled.", m.enable(off)...).degradedIf(m.serving())
	case len(silent) > 0:
		return affected(hopMembers, fmt.Sprintf("%s: no answer to health checks", joinTruncated(silent)), "")
	}
	total := len(m.names(func(*backend) bool { return true }))
	if !m.answering() {
		return ok(hopMembers, step.Count(total, "member")+", without a health monitor")
	}
	answer := len(m.names(func(b *backend) bool { return b.member.Operating == tree.Online }))
	if f.local() {
		return ok(hopMembers, fmt.Sprintf("%d of %d answer: those with a pod", answer, total))
	}
	return ok(hopMembers, fmt.Sprintf("%d of %d answer", answer, total))
}

func (m *backends) poolOf(name string) string {
	for i := range m.all {
		if m.all[i].label() == name {
			return m.all[i].poolID
		}
	}
	return ""
}

// enable are the commands that turn members on.
func (m *backends) enable(names []string) []text.Command {
	var all []text.Command
	for i := range m.all {
		if b := &m.all[i]; slices.Contains(names, b.label()) && b.member.Operating == tree.Offline {
			all = append(all, text.Commandf("openstack loadbalancer member set --enable %s %s", b.poolID, b.member.ID))
		}
	}
	return all
}
