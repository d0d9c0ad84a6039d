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

// httpCheckAnnotations are the annotations that select the type of the health monitor and implicitly enable it.
var httpCheckNames = []string{monitorProtocol, monitorPath, monitorCodes, monitorMethod}

// chooseMonitor returns the port's desired health monitor, or nil. memberPort is the monitor port that the members must
// keep, or nil if none is preserved. It modifies p, so the caller must pass a copy.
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

// mustProbeKubeProxy reports whether a monitor is requested with externalTrafficPolicy=Local. It must then probe
// kube-proxy, and no other type of check is preserved. The exception is provider-requires-serial-api-calls, with which
// kubernetes/cloud-provider-openstack checks the NodePorts instead.
func (k *keeper) mustAskKubeProxy(p *portIntent) bool {
	return p.checkPort != 0 && p.monitor.enabled.value && !k.config.ProviderRequiresSerialAPICalls
}

// applyManualMonitorSettings returns the requested monitor, or a monitor of the manually set type if there is one.
// memberPort is the manually set monitor port of the members, or nil.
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

// fallbackMonitorPool returns the existing pool whose monitor type the port copies while one of httpCheckAnnotations is
// invalid, or nil.
func (k *keeper) checkSource(p *portIntent) *tree.Pool {
	decided := p.checkPort != 0 || p.annotations.annotation(monitorProtocol).key != ""
	if decided || k.probesFormerPort(p, k.ownPool(p)) {
		return nil
	}
	return cmp.Or(lists.Map(httpCheckNames, func(name string) *tree.Pool { return k.sourcePool(p, name) })...)
}

// monitorPortOf returns the monitor port of the pool's first member, or nil if the pool has no members.
func monitorPortOf(pool *tree.Pool) *int {
	if len(pool.Members) == 0 {
		return nil
	}
	return pool.Members[0].MonitorPort
}

func asksKubeProxyPath(pool *tree.Pool) bool {
	return pool != nil && pool.Monitor != nil && ptr.Deref(pool.Monitor.URLPath, "") == kubeProxyPath
}

// probedPort returns the members' monitor port if the pool has an HTTP monitor. It returns 0 if the pool is nil, has no
// such monitor, or checks its members at their protocol port.
func probedPort(pool *tree.Pool) int {
	if pool == nil || pool.Monitor == nil || len(pool.Members) == 0 {
		return 0
	}
	if pool.Monitor.Type != "HTTP" {
		return 0
	}
	return ptr.Deref(pool.Members[0].MonitorPort, 0)
}

// probesStaleHealthCheckPort reports whether a pool checks a healthCheckNodePort that the Service no longer has, so
// that every member would fail.
func (k *keeper) probesFormerPort(p *portIntent, pool *tree.Pool) bool {
	if asksKubeProxyPath(pool) && len(pool.Members) == 0 { // without members, the monitor port is unknown
		return p.checkPort == 0 && k.lastApplied.HealthCheckNodePort.HasValue()
	}
	port := probedPort(pool)
	if port == 0 || port == p.checkPort {
		return false
	}
	byController := strings.HasPrefix(pool.Monitor.Name, "monitor_")
	return byController || k.lastApplied.HealthCheckNodePort.Is(stored.NumberOf(port))
}

// getsMonitorByDefault reports whether a port with externalTrafficPolicy=Local gets a monitor although no setting
// requests it. An existing monitor is kept. None is added in two cases where it might fail every member. If the load
// balancer was adopted without monitors, the nodes may allow it to reach only the NodePorts. And third-party drivers,
// such as VMware NSX and A10, ignore the members' monitor port.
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

// monitorLike returns a monitor for the port with the type of other. It also copies the HTTP method, path and expected
// codes, unless annotations configure the HTTP check.
func (p *portIntent) checkLike(other *tree.Monitor) *tree.Monitor {
	m := p.timedMonitor(other.Type)
	m.HTTPMethod, m.URLPath, m.ExpectedCodes = other.HTTPMethod, other.URLPath, other.ExpectedCodes
	if check := p.monitor.http; check != nil && other.URLPath != nil {
		m.HTTPMethod, m.URLPath, m.ExpectedCodes = &check.method, &check.path, &check.codes
	}
	return m
}
