package spec

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/tree"
)

// httpCheckNames are the annotations that choose the type of a monitor, and turn it on.
var httpCheckNames = []string{monitorProtocol, monitorPath, monitorCodes, monitorMethod}

// chooseMonitor returns the port's health monitor, or nil. memberPort is where the members are checked, if that stays.
// p is the caller's copy.
func (k *keeper) chooseMonitor(p *portIntent) (monitor *tree.Monitor, memberPort *int) {
	if pool := k.sourcePool(p, enableMonitor); pool != nil {
		p.monitor.enabled = setting[bool]{value: pool.MonitorID != "", key: p.annotations.heldKey(enableMonitor)}
	}
	asked := p.monitor.enabled
	if !asked.value && asked.key != "" {
		return nil, nil
	}
	if from := k.checkSource(p); from != nil && from.Monitor != nil {
		return p.checkLike(from.Monitor), monitorPortOf(from)
	}
	onlyKubeProxy := k.mustAskKubeProxy(p)
	if _, noted := k.notes.Of(p.key, enableMonitor); noted {
		p.monitor.enabled.value = true
	}
	if p.monitor.enabled.value || k.monitorsUnasked(p) {
		monitor = p.healthMonitor(k.caps)
	}
	if monitor == nil || onlyKubeProxy {
		return monitor, nil
	}
	return k.notedCheck(p, monitor)
}

// mustAskKubeProxy reports whether a monitor is asked for with externalTrafficPolicy=Local, so that no other kind of check
// stays. With provider-requires-serial-api-calls, kubernetes/cloud-provider-openstack checks the NodePorts instead.
func (k *keeper) mustAskKubeProxy(p *portIntent) bool {
	return p.checkPort != 0 && p.monitor.enabled.value && !k.config.ProviderRequiresSerialAPICalls
}

// notedCheck returns a monitor with the noted type, and the noted port of its members or nil.
func (k *keeper) notedCheck(p *portIntent, asked *tree.Monitor) (monitor *tree.Monitor, memberPort *int) {
	monitor = asked
	if kind, noted := k.notes.Of(p.key, monitorProtocol); noted {
		monitor = p.timedMonitor(kind)
		if kind == "HTTP" || kind == "HTTPS" {
			monitor.HTTPMethod, monitor.URLPath, monitor.ExpectedCodes = new("GET"), new("/"), new("200")
		}
	}
	if port, noted := k.notes.Of(p.key, stored.CheckedPort); noted {
		memberPort = new(numberIn(port))
	}
	return monitor, memberPort
}

// checkSource returns the pool whose kind of check the port keeps or takes while that is held back, or nil.
func (k *keeper) checkSource(p *portIntent) *tree.Pool {
	decided := p.checkPort != 0 || p.annotations.annotation(monitorProtocol).key != ""
	if decided || k.probesFormerPort(p, k.ownPool(p)) {
		return nil
	}
	return cmp.Or(lists.Map(httpCheckNames, func(name string) *tree.Pool { return k.sourcePool(p, name) })...)
}

// monitorPortOf is the monitor port of a pool's members; nil if none shows it.
func monitorPortOf(pool *tree.Pool) *int {
	if len(pool.Members) == 0 {
		return nil
	}
	return pool.Members[0].MonitorPort
}

func asksKubeProxyPath(pool *tree.Pool) bool {
	return pool != nil && pool.Monitor != nil && ptr.Deref(pool.Monitor.URLPath, "") == kubeProxyPath
}

// probedPort is the port at which a pool, which may be nil, checks its members by HTTP; 0 for their own port, and for
// any other check.
func probedPort(pool *tree.Pool) int {
	if pool == nil || pool.Monitor == nil || len(pool.Members) == 0 {
		return 0
	}
	if pool.Monitor.Type != "HTTP" {
		return 0
	}
	return ptr.Deref(pool.Members[0].MonitorPort, 0)
}

// probesFormerPort reports whether a pool checks a healthCheckNodePort that the Service no longer has, so that every
// member would fail.
func (k *keeper) probesFormerPort(p *portIntent, pool *tree.Pool) bool {
	if asksKubeProxyPath(pool) && len(pool.Members) == 0 { // no member shows the port
		return p.checkPort == 0 && k.lastApplied.HealthCheckNodePort.HasValue()
	}
	port := probedPort(pool)
	if port == 0 || port == p.checkPort {
		return false
	}
	byController := strings.HasPrefix(pool.Monitor.Name, "monitor_")
	return byController || k.lastApplied.HealthCheckNodePort.Is(stored.NumberOf(port))
}

// monitorsUnasked reports whether a port with externalTrafficPolicy=Local has a monitor although nothing asks for one.
// Unless one works already, it might fail every member: the nodes may admit a load balancer that was adopted without
// one only at the NodePorts, and the drivers of VMware NSX and A10 ignore the members' monitor port.
func (k *keeper) monitorsUnasked(p *portIntent) bool {
	own := k.ownPool(p)
	switch {
	case p.checkPort == 0:
		return false
	case probedPort(own) != 0, asksKubeProxyPath(own) && len(own.Members) == 0:
		return true
	case k.caps.ThirdParty():
		return false
	case !k.notes.Has(stored.UnwatchedPorts):
		return true
	}
	return k.byKey[p.key] == nil && slices.ContainsFunc(k.existing, func(l *tree.Listener) bool { return probedPort(l.Pool) == p.checkPort })
}

// checkLike returns a monitor of the same type as another. It makes the same request, unless annotations name one.
func (p *portIntent) checkLike(other *tree.Monitor) *tree.Monitor {
	m := p.timedMonitor(other.Type)
	m.HTTPMethod, m.URLPath, m.ExpectedCodes = other.HTTPMethod, other.URLPath, other.ExpectedCodes
	if check := p.monitor.http; check != nil && other.URLPath != nil {
		m.HTTPMethod, m.URLPath, m.ExpectedCodes = &check.method, &check.path, &check.codes
	}
	return m
}
