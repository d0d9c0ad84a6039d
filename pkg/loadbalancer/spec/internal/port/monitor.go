package port

import (
	"cmp"
	"strings"
	"time"

	"k8s.io/utils/ptr"

	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/tree"
)

// Monitor indicates whether a port requests a health monitor, and of which type. Its timing is in Port.Values.
type Monitor struct {
	// Enabled comes from the enable-health-monitor annotation, or else from create-monitor in cloud.conf.
	Enabled setting.Value[bool]
	// HTTP is nil unless annotations request an HTTP health check.
	HTTP *HTTPCheck
}

// HTTPCheck is the request by which a health monitor checks the members of a port.
type HTTPCheck struct {
	// Key is the key of an annotation that requests the check, for use in messages. Protocol is "HTTP" or "HTTPS".
	Key, Protocol       string
	Method, Path, Codes string
}

// HTTPCheckAnnotations select the type of the health monitor and implicitly enable it.
var HTTPCheckAnnotations = []string{setting.MonitorProtocol, setting.MonitorPath, setting.MonitorCodes, setting.MonitorMethod}

// readHTTPCheck reads the annotations for the port's HTTP health check. Service-wide annotations apply only to TCP
// ports. readRows must have run.
func (p *Port) readHTTPCheck(s annotation.Scope) {
	path, codes := s.Canonical(setting.MonitorPath, ""), s.Canonical(setting.MonitorCodes, "")
	method, protocol := s.Enum(setting.MonitorMethod, ""), s.Enum(setting.MonitorProtocol, "")
	key := ""
	for _, requested := range []setting.Value[string]{protocol, method, codes, path} {
		if requested.Value != "" && requested.PerPort && !IsTCP(p.Spec) {
			s.RejectConflictingValue(requested.Key, requested.Value, "is only for TCP ports", "remove it, or set it for another port")
		}
		if requested.Value != "" {
			key = requested.Key
		}
	}
	if key == "" || !IsTCP(p.Spec) || path.PerPort && path.Value == "" {
		return
	}
	if p.Monitor.Enabled.Key == "" {
		p.Monitor.Enabled.Value = true
	}
	if protocol.Value != "tcp" {
		p.Monitor.HTTP = &HTTPCheck{
			Key: key, Protocol: strings.ToUpper(cmp.Or(protocol.Value, p.assumedMemberScheme())),
			Method: cmp.Or(method.Value, "GET"), Path: cmp.Or(path.Value, "/"), Codes: cmp.Or(codes.Value, "200"),
		}
	}
}

// assumedMemberScheme returns the protocol that the port's members are assumed to use, "http" or "https".
func (p *Port) assumedMemberScheme() string {
	app := strings.ToLower(ptr.Deref(p.Spec.AppProtocol, ""))
	passesTLS := p.ListenerProtocol == tree.TCP && (appProtocols[app] == tree.HTTPS || app == "" && p.Spec.Port == 443)
	if passesTLS || p.ListenerProtocol == tree.HTTPS || p.EncryptsToMembers() {
		return "https"
	}
	return "http"
}

// KubeProxyPath is the URL path that a monitor requests from kube-proxy at healthCheckNodePort.
const KubeProxyPath = "/healthz"

// CanProbeKubeProxy reports whether the port's health monitor can probe kube-proxy. That takes an HTTP check on a port
// other than the member's own.
func (p *Port) CanProbeKubeProxy(caps tree.Capabilities) bool {
	return caps.Has(tree.MonitorPort) && caps.Has(tree.Layer7) && (p.Key.Transport != tree.UDP || caps.Has(tree.UDPWithHTTPMonitor))
}

// RequestedCheck returns the type and the HTTP request of the port's health monitor, or nil. With
// externalTrafficPolicy=Local, the port gets a monitor by default if kube-proxy can be probed, because nodes without a
// pod drop the traffic. An annotation can disable that monitor.
func (p *Port) RequestedCheck(caps tree.Capabilities) *tree.Monitor {
	local, m := p.HealthCheckNodePort > 0 && p.CanProbeKubeProxy(caps), p.Monitor
	switch {
	case !m.Enabled.Value && (!local || m.Enabled.Key != ""):
		return nil
	// The ovn provider monitors only TCP and UDP.
	// Source: ovn_octavia_provider/driver.py, _validate_hm_support.
	case caps.Provider == tree.OVN && p.Key.Transport == tree.SCTP:
		return nil
	case local:
		return &tree.Monitor{Type: "HTTP", HTTPMethod: new("GET"), URLPath: new(KubeProxyPath), ExpectedCodes: new("200")}
	case m.HTTP != nil && caps.Has(tree.Layer7):
		check := &tree.Monitor{Type: m.HTTP.Protocol, HTTPMethod: &m.HTTP.Method, URLPath: &m.HTTP.Path, ExpectedCodes: &m.HTTP.Codes}
		// In an amphora, an HTTPS monitor turns off the verification of the members, even for the requests of clients. An
		// HTTP monitor uses the pool's TLS settings.
		// Source: octavia/common/jinja/haproxy/combined_listeners/templates/macros.j2, member_macro.
		if p.RequestsCA() && !caps.ThirdParty() {
			check.Type = "HTTP"
		}
		return check
	case p.Key.Transport == tree.UDP:
		return &tree.Monitor{Type: "UDP-CONNECT"}
	default:
		return &tree.Monitor{Type: string(p.Key.Transport)}
	}
}

// Detection returns how long the port's health monitor takes to mark a member that never answers as unhealthy.
func (p *Port) Detection() time.Duration {
	number := func(name string) int { return setting.AtoiOrZero(p.Values[name]) }
	delay := number(setting.MonitorDelay)
	return time.Duration(number(setting.MonitorRetriesDown)*(delay+number(setting.MonitorTimeout))+delay) * time.Second
}
