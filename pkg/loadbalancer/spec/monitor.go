package spec

import (
	"cmp"
	"fmt"
	"time"

	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// monitorIntent holds the requested health monitor settings of one port.
type monitorIntent struct {
	// enabled comes from the enable-health-monitor annotation, or else from create-monitor in cloud.conf.
	enabled setting.Value[bool]
	// delay and timeout are in seconds.
	delay, timeout, retries, retriesDown int
	// http is nil unless annotations request an HTTP health check.
	http *httpCheck
}

func (s annotationScope) readMonitorIntent(conf config.LoadBalancer) monitorIntent {
	return monitorIntent{
		enabled:     s.boolean(setting.EnableMonitor, conf.CreateMonitor),
		delay:       s.integer(setting.MonitorDelay, int(conf.MonitorDelay/time.Second)).Value,
		timeout:     s.integer(setting.MonitorTimeout, int(conf.MonitorTimeout/time.Second)).Value,
		retries:     s.integer(setting.MonitorRetries, conf.MonitorMaxRetries).Value,
		retriesDown: s.integer(setting.MonitorRetriesDown, conf.MonitorMaxRetriesDown).Value,
	}
}

// kubeProxyPath is the URL path that a monitor requests from kube-proxy at healthCheckNodePort.
const kubeProxyPath = "/healthz"

// canProbeKubeProxy reports whether a health monitor can probe kube-proxy. That takes an HTTP check on a port other
// than the member's own.
func canProbeKubeProxy(transport tree.Protocol, caps tree.Capabilities) bool {
	return caps.Has(tree.MonitorPort) && caps.Has(tree.Layer7) && (transport != tree.UDP || caps.Has(tree.UDPWithHTTPMonitor))
}

// buildHealthMonitor returns the port's desired health monitor, or nil. With externalTrafficPolicy=Local, the port gets a
// monitor by default if kube-proxy can be probed, because nodes without a pod drop the traffic. An annotation can
// disable that monitor.
func (p *portIntent) buildHealthMonitor(caps tree.Capabilities) *tree.Monitor {
	local := p.healthCheckNodePort > 0 && canProbeKubeProxy(p.key.Transport, caps)
	m := p.monitor
	// The ovn provider monitors only TCP and UDP.
	// Source: ovn_octavia_provider/driver.py, _validate_hm_support.
	if !m.enabled.Value && (!local || m.enabled.Key != "") || caps.Provider == tree.OVN && p.key.Transport == tree.SCTP {
		return nil
	}
	desired := p.newMonitor(string(p.key.Transport))
	switch {
	case local:
		desired.Type = "HTTP"
		desired.HTTPMethod, desired.URLPath, desired.ExpectedCodes = new("GET"), new(kubeProxyPath), new("200")
	case m.http != nil && caps.Has(tree.Layer7):
		desired.Type = m.http.protocol
		desired.HTTPMethod, desired.URLPath, desired.ExpectedCodes = &m.http.method, &m.http.path, &m.http.codes
	case p.key.Transport == tree.UDP:
		desired.Type = "UDP-CONNECT"
	}
	return desired
}

func (p *portIntent) newMonitor(kind string) *tree.Monitor {
	m := p.monitor
	return &tree.Monitor{Name: p.monitorName, Type: kind, Delay: &m.delay, Timeout: &m.timeout, MaxRetries: &m.retries, MaxRetriesDown: &m.retriesDown}
}

// warnAboutMissingMonitor warns if the requested monitor is unsupported, or if traffic might be lost because no monitor
// detects the nodes without a pod.
func (r *resolver) warnAboutMissingMonitor(p *portIntent, pool *tree.Pool) {
	monitor := pool.Monitor
	if monitor == nil && p.monitor.enabled.Value {
		r.report.Advise(problem.SettingNotSupported, "port %s has no health monitor: the provider %s does not support one for %s", p.key, text.Short(r.caps.Provider), p.key.Transport)
	}
	r.warnIfHTTPCheckUnsupported(p, monitor)
	if p.healthCheckNodePort == 0 || pool.FollowsPods || monitor != nil && monitor.Type == "HTTP" {
		return
	}
	if !canProbeKubeProxy(p.key.Transport, r.caps) {
		r.warnIfNodePortCheckInsufficient(p, monitor)
		return
	}
	why := "annotation " + p.monitor.enabled.Key + " turns the health monitor off"
	switch {
	case p.hasInvalidAnnotation(setting.EnableMonitor):
		why = "annotation " + p.annotations.keyOfInvalidAnnotation(setting.EnableMonitor) + " cannot be read"
	case p.monitor.enabled.Key != "":
	case r.caps.ThirdParty():
		why = fmt.Sprintf("the provider %s gets no health monitor by default; if it honors the monitor port of members, set annotation %s: \"true\"",
			text.Short(r.caps.Provider), setting.Prefix+setting.EnableMonitor)
	default:
		why = fmt.Sprintf("another controller created the load balancer without a health monitor that queries kube-proxy, and Underlay does not add one; allow the load balancer to reach the nodes' TCP port %d "+
			"(healthCheckNodePort), then set annotation %s: \"true\"", p.healthCheckNodePort, setting.Prefix+setting.EnableMonitor)
	}
	r.report.Warn(problem.UnwatchedTraffic, "port %s: %s, so traffic to nodes without a pod may be lost", p.key, why)
}

// warnIfNodePortCheckInsufficient warns that traffic might go to nodes without a pod, for a port with
// externalTrafficPolicy=Local whose monitor cannot probe kube-proxy. Such nodes drop packets to the NodePort. A TCP
// monitor detects that, so a port that has one gets no warning. A UDP monitor cannot detect it, because it treats a
// missing reply as success.
func (r *resolver) warnIfNodePortCheckInsufficient(p *portIntent, monitor *tree.Monitor) {
	remedy := "use externalTrafficPolicy: Cluster"
	if p.key.Transport == tree.TCP {
		if monitor != nil {
			return
		}
		remedy = fmt.Sprintf("to check the NodePort instead, set annotation %s: \"true\"", cmp.Or(p.monitor.enabled.Key, setting.Prefix+setting.EnableMonitor))
	}
	r.report.Warn(problem.UnwatchedTraffic, "port %s: health monitors of %s cannot probe healthCheckNodePort, so traffic to nodes without a pod may be lost; %s",
		p.key, problem.DescribeOctavia(r.caps), remedy)
}
