package spec

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/tree"
)

// httpCheckAnnotations are the annotations that select the type of the health monitor and implicitly enable it.
var httpCheckAnnotations = []string{setting.MonitorProtocol, setting.MonitorPath, setting.MonitorCodes, setting.MonitorMethod}

// chooseMonitor returns the port's desired health monitor, or nil for none. memberPort is the monitor_port that the
// members must keep, or nil if they get the usual one. It modifies p, so the caller must pass a copy.
func (builder *listenerBuilder) chooseMonitor(p *portIntent) (monitor *tree.Monitor, memberPort *int) {
	if pool := builder.fallbackPool(p, setting.EnableMonitor); pool != nil {
		p.monitor.enabled = setting.Value[bool]{Value: pool.MonitorID != "", Key: p.annotations.keyOfInvalidAnnotation(setting.EnableMonitor)}
	}
	requested := p.monitor.enabled
	if !requested.Value && requested.Key != "" {
		return nil, nil
	}
	if from := builder.fallbackMonitorPool(p); from != nil && from.Monitor != nil {
		return p.newMonitorFrom(from.Monitor), monitorPortOf(from)
	}
	onlyKubeProxy := builder.mustProbeKubeProxy(p)
	if _, isManual := builder.manualSettings.ValueForPort(p.key, setting.EnableMonitor); isManual {
		p.monitor.enabled.Value = true
	}
	if p.monitor.enabled.Value || builder.getsMonitorByDefault(p) {
		monitor = p.buildHealthMonitor(builder.caps)
	}
	if monitor == nil || onlyKubeProxy {
		return monitor, nil
	}
	return builder.applyManualMonitorSettings(p, monitor)
}

// mustProbeKubeProxy reports whether the port's monitor must check kube-proxy's healthCheckNodePort, even if another
// monitor type or port was set directly in Octavia. It is false if cloud.conf sets provider-requires-serial-api-calls.
// With that option, cloud-provider-openstack creates monitors that check the NodePorts instead, and this controller
// accepts those monitors.
func (builder *listenerBuilder) mustProbeKubeProxy(p *portIntent) bool {
	return p.healthCheckNodePort != 0 && p.monitor.enabled.Value && !builder.config.ProviderRequiresSerialAPICalls
}

// applyManualMonitorSettings returns the requested monitor or, if a monitor type was set directly in Octavia, a monitor
// of that type. memberPort is the members' monitor_port if that was set directly in Octavia, or nil.
func (builder *listenerBuilder) applyManualMonitorSettings(p *portIntent, requested *tree.Monitor) (monitor *tree.Monitor, memberPort *int) {
	monitor = requested
	if kind, isManual := builder.manualSettings.ValueForPort(p.key, setting.MonitorProtocol); isManual {
		monitor = p.newMonitor(kind)
		if kind == "HTTP" || kind == "HTTPS" {
			monitor.HTTPMethod, monitor.URLPath, monitor.ExpectedCodes = new("GET"), new("/"), new("200")
		}
	}
	if port, isManual := builder.manualSettings.ValueForPort(p.key, stored.HealthMonitorPort); isManual {
		memberPort = new(setting.AtoiOrZero(port))
	}
	return monitor, memberPort
}

// fallbackMonitorPool returns the pool to copy the monitor type from while one of the httpCheckAnnotations is invalid.
// It returns nil in each of these cases:
//   - None of these annotations is invalid.
//   - A healthCheckNodePort or a valid annotation determines the type.
//   - The existing monitor checks a healthCheckNodePort that the Service no longer has.
func (builder *listenerBuilder) fallbackMonitorPool(p *portIntent) *tree.Pool {
	decided := p.healthCheckNodePort != 0 || p.annotations.lookUpRawAnnotation(setting.MonitorProtocol).Key != ""
	if decided || builder.probesStaleHealthCheckPort(p, builder.existingPool(p)) {
		return nil
	}
	return cmp.Or(lists.Map(httpCheckAnnotations, func(name string) *tree.Pool { return builder.fallbackPool(p, name) })...)
}

func monitorPortOf(pool *tree.Pool) *int {
	if len(pool.Members) == 0 {
		return nil
	}
	return pool.Members[0].MonitorPort
}

func probesKubeProxyPath(pool *tree.Pool) bool {
	return pool != nil && pool.Monitor != nil && ptr.Deref(pool.Monitor.URLPath, "") == kubeProxyPath
}

// httpMonitorPortOf returns the members' monitor port if the pool has an HTTP monitor. It returns 0 if the pool is nil,
// has no such monitor, or checks its members at their protocol port.
func httpMonitorPortOf(pool *tree.Pool) int {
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
func (builder *listenerBuilder) probesStaleHealthCheckPort(p *portIntent, pool *tree.Pool) bool {
	if probesKubeProxyPath(pool) && len(pool.Members) == 0 { // without members, the monitor port is unknown
		return p.healthCheckNodePort == 0 && builder.lastApplied.HealthCheckNodePort.HasValue()
	}
	port := httpMonitorPortOf(pool)
	if port == 0 || port == p.healthCheckNodePort {
		return false
	}
	byController := strings.HasPrefix(pool.Monitor.Name, "monitor_")
	return byController || builder.lastApplied.HealthCheckNodePort.Is(stored.NumberOf(port))
}

// getsMonitorByDefault reports whether a port with externalTrafficPolicy=Local gets a monitor for its
// healthCheckNodePort without requesting one. It is true if the port already has such a monitor. Otherwise it is false
// in two cases, in which a new monitor might mark every member as down:
//   - The provider is a third-party driver, such as VMware NSX or A10, which ignores the members' monitor port.
//   - Another controller created the load balancer without monitors, so the nodes' security groups might block the
//     healthCheckNodePort. This does not apply to a new port if another port already checks the healthCheckNodePort.
func (builder *listenerBuilder) getsMonitorByDefault(p *portIntent) bool {
	actual := builder.existingPool(p)
	switch {
	case p.healthCheckNodePort == 0:
		return false
	case httpMonitorPortOf(actual) != 0, probesKubeProxyPath(actual) && len(actual.Members) == 0:
		return true
	case builder.caps.ThirdParty():
		return false
	case !builder.manualSettings.HasServiceWideValue(stored.NoHealthMonitor):
		return true
	}
	return builder.existing.ByKey[p.key] == nil && slices.ContainsFunc(builder.existing.Listeners, func(l *tree.Listener) bool { return httpMonitorPortOf(l.Pool) == p.healthCheckNodePort })
}

// newMonitorFrom returns a monitor for the port with the type of other. It also copies the HTTP method, path and expected
// codes, unless annotations configure the HTTP check.
func (p *portIntent) newMonitorFrom(other *tree.Monitor) *tree.Monitor {
	m := p.newMonitor(other.Type)
	m.HTTPMethod, m.URLPath, m.ExpectedCodes = other.HTTPMethod, other.URLPath, other.ExpectedCodes
	if check := p.monitor.http; check != nil && other.URLPath != nil {
		m.HTTPMethod, m.URLPath, m.ExpectedCodes = &check.method, &check.path, &check.codes
	}
	return m
}
