package spec

import (
	"time"

	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/tree"
)

// monitorIntent is the health check of one port's members.
type monitorIntent struct {
	// enabled is the annotation, else create-monitor.
	enabled setting[bool]
	// The times are in seconds.
	delay, timeout, retries, retriesDown int
}

func (s scope) monitor(conf config.LoadBalancer) monitorIntent {
	return monitorIntent{
		enabled:     s.boolean(enableMonitor, conf.CreateMonitor),
		delay:       s.integer(monitorDelay, int(conf.MonitorDelay/time.Second)).value,
		timeout:     s.integer(monitorTimeout, int(conf.MonitorTimeout/time.Second)).value,
		retries:     s.integer(monitorRetries, conf.MonitorMaxRetries).value,
		retriesDown: s.integer(monitorDown, conf.MonitorMaxRetriesDown).value,
	}
}

// canProbeKubeProxy reports whether the monitor can probe kube-proxy, by HTTP on a separate port.
func canProbeKubeProxy(transport tree.Protocol, can tree.Capabilities) bool {
	if !can.Has(tree.MonitorPort) || !can.Has(tree.Layer7) {
		return false
	}
	return transport != tree.UDP || can.Has(tree.UDPWithHTTPMonitor)
}

// monitor returns the health monitor, or nil. checkPort is 0 except for a Service with externalTrafficPolicy=Local:
// such a Service is always checked if kube-proxy can be probed, since nodes without one of its pods drop its traffic,
// unless an annotation disables the monitor. Open vSwitch monitors TCP and UDP only.
// Source: ovn_octavia_provider/driver.py, _validate_hm_support.
func (p *portIntent) healthMonitor(checkPort int, can tree.Capabilities) *tree.Monitor {
	local := checkPort > 0 && canProbeKubeProxy(p.key.Transport, can)
	m := p.monitor
	if !m.enabled.value && (!local || m.enabled.key != "") || can.Provider == tree.OVN && p.key.Transport == tree.SCTP {
		return nil
	}
	desired := &tree.Monitor{
		Name: p.monitorName, Type: string(p.key.Transport),
		Delay: &m.delay, Timeout: &m.timeout, MaxRetries: &m.retries, MaxRetriesDown: &m.retriesDown,
	}
	switch {
	case local:
		desired.Type = "HTTP"
		desired.HTTPMethod, desired.URLPath, desired.ExpectedCodes = pointer("GET"), pointer("/healthz"), pointer("200")
	case p.key.Transport == tree.UDP:
		desired.Type = "UDP-CONNECT"
	}
	return desired
}

func pointer[T any](value T) *T { return &value }
