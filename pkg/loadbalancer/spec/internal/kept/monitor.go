package kept

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/tree"
)

// chooseCheck returns the type and the HTTP request of the port's health monitor, or nil for none. monitorPort is the
// monitor_port that the members must keep, or nil if they get the usual one. It also updates p.Monitor.Enabled.
func (m *Merger) chooseCheck(p *port.Port) (check *tree.Monitor, monitorPort *int) {
	enabled := &p.Monitor.Enabled
	if pool := m.fallbackPool(p, setting.EnableMonitor); pool != nil {
		*enabled = setting.Value[bool]{Value: pool.MonitorID != "", Key: p.Annotations.InvalidKey(setting.EnableMonitor)}
	}
	if !enabled.Value && enabled.Key != "" {
		return nil, nil
	}
	if from := m.fallbackMonitorPool(p); from != nil && from.Monitor != nil {
		return copyCheck(from.Monitor, p.Monitor.HTTP), from.MonitorPort()
	}
	onlyKubeProxy := m.mustProbeKubeProxy(p)
	if _, isManual := m.in.Manual.ValueForPort(p.Key, setting.EnableMonitor); isManual {
		enabled.Value = true
	}
	if enabled.Value || m.getsMonitorByDefault(p) {
		check = p.RequestedCheck(m.in.Capabilities)
	}
	if check == nil || onlyKubeProxy {
		return check, nil
	}
	if kind, isManual := m.in.Manual.ValueForPort(p.Key, setting.MonitorProtocol); isManual {
		check = &tree.Monitor{Type: kind}
		if kind == "HTTP" || kind == "HTTPS" {
			check.HTTPMethod, check.URLPath, check.ExpectedCodes = new("GET"), new("/"), new("200")
		}
	}
	if number, isManual := m.in.Manual.ValueForPort(p.Key, stored.HealthMonitorPort); isManual {
		monitorPort = new(setting.AtoiOrZero(number))
	}
	return check, monitorPort
}

// copyCheck returns the type of an existing monitor. It also copies the HTTP method, path and expected codes, unless
// annotations configure the HTTP check.
func copyCheck(from *tree.Monitor, requested *port.HTTPCheck) *tree.Monitor {
	if requested != nil && from.URLPath != nil {
		return &tree.Monitor{Type: from.Type, HTTPMethod: &requested.Method, URLPath: &requested.Path, ExpectedCodes: &requested.Codes}
	}
	return &tree.Monitor{Type: from.Type, HTTPMethod: from.HTTPMethod, URLPath: from.URLPath, ExpectedCodes: from.ExpectedCodes}
}

// mustProbeKubeProxy reports whether the port's monitor must check kube-proxy's healthCheckNodePort, even if another
// monitor type or port was set directly in Octavia. It is false if cloud.conf sets provider-requires-serial-api-calls.
// With that option, cloud-provider-openstack creates monitors that check the NodePorts instead, and this controller
// accepts those monitors.
func (m *Merger) mustProbeKubeProxy(p *port.Port) bool {
	return p.HealthCheckNodePort != 0 && p.Monitor.Enabled.Value && !m.in.SerialAPICalls
}

// fallbackMonitorPool returns the pool to copy the monitor type from while one of port.HTTPCheckAnnotations is invalid.
// It returns nil in each of these cases:
//   - None of these annotations is invalid.
//   - A healthCheckNodePort or a valid annotation determines the type.
//   - The existing monitor checks a healthCheckNodePort that the Service no longer has.
func (m *Merger) fallbackMonitorPool(p *port.Port) *tree.Pool {
	decided := p.HealthCheckNodePort != 0 || p.Annotations.Specifies(setting.MonitorProtocol)
	if decided || m.probesStaleHealthCheckPort(p, p.ExistingPool(m.in.Existing)) {
		return nil
	}
	return cmp.Or(lists.Map(port.HTTPCheckAnnotations, func(name string) *tree.Pool { return m.fallbackPool(p, name) })...)
}

// KeepsCurrentCheck reports whether the port copies the type of an existing monitor, because an annotation is invalid.
func (m *Merger) KeepsCurrentCheck(p *port.Port) bool { return m.fallbackMonitorPool(p) != nil }

// CanKeepMonitor reports whether the pool has a monitor that may be an operator's choice, and that the port can keep. A
// monitor that queries kube-proxy, or has to, belongs to the controller.
func (m *Merger) CanKeepMonitor(p *port.Port, pool *tree.Pool) bool {
	if pool.Monitor == nil || m.probesStaleHealthCheckPort(p, pool) || m.mustProbeKubeProxy(p) {
		return false
	}
	return p.HealthCheckNodePort == 0 || httpMonitorPortOf(pool) != p.HealthCheckNodePort && !probesKubeProxyWithoutMembers(pool)
}

// probesKubeProxyWithoutMembers reports whether the pool's monitor has the path of kube-proxy, and no member shows its
// port.
func probesKubeProxyWithoutMembers(pool *tree.Pool) bool {
	return pool != nil && pool.Monitor != nil && ptr.Deref(pool.Monitor.URLPath, "") == port.KubeProxyPath && len(pool.Members) == 0
}

// httpMonitorPortOf returns the members' monitor port if the pool has an HTTP monitor. It returns 0 if the pool is nil,
// has no such monitor, or checks its members at their protocol port.
func httpMonitorPortOf(pool *tree.Pool) int {
	if pool == nil || pool.Monitor == nil || pool.Monitor.Type != "HTTP" {
		return 0
	}
	return ptr.Deref(pool.MonitorPort(), 0)
}

// probesStaleHealthCheckPort reports whether a pool checks a healthCheckNodePort that the Service no longer has, so
// that every member would fail.
func (m *Merger) probesStaleHealthCheckPort(p *port.Port, pool *tree.Pool) bool {
	if probesKubeProxyWithoutMembers(pool) {
		return p.HealthCheckNodePort == 0 && hasRecordedHealthCheckPort(m.in.LastApplied)
	}
	number := httpMonitorPortOf(pool)
	if number == 0 || number == p.HealthCheckNodePort {
		return false
	}
	byController := strings.HasPrefix(pool.Monitor.Name, "monitor_")
	return byController || isRecordedHealthCheckPort(m.in.LastApplied, number)
}

// getsMonitorByDefault reports whether a port with externalTrafficPolicy=Local gets a monitor for its
// healthCheckNodePort without requesting one. It is true if the port already has such a monitor. Otherwise it is false
// in two cases, in which a new monitor might mark every member as down:
//   - The provider is a third-party driver, such as VMware NSX or A10, which ignores the members' monitor port.
//   - Another controller created the load balancer without monitors, so the nodes' security groups might block the
//     healthCheckNodePort. This does not apply to a new port if another port already checks the healthCheckNodePort.
func (m *Merger) getsMonitorByDefault(p *port.Port) bool {
	actual := p.ExistingPool(m.in.Existing)
	switch {
	case p.HealthCheckNodePort == 0:
		return false
	case httpMonitorPortOf(actual) != 0, probesKubeProxyWithoutMembers(actual):
		return true
	case m.in.Capabilities.ThirdParty():
		return false
	case !m.in.Manual.HasServiceWideValue(stored.NoHealthMonitor):
		return true
	}
	checksPort := func(l *tree.Listener) bool { return httpMonitorPortOf(l.Pool) == p.HealthCheckNodePort }
	return m.in.Existing.ByKey[p.Key] == nil && slices.ContainsFunc(m.in.Existing.Listeners, checksPort)
}
