package spec

import (
	"cmp"
	"regexp"
	"strings"

	"k8s.io/utils/ptr"

	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// httpCheck is the request by which a health monitor checks the members of a port.
type httpCheck struct {
	// key is the key of an annotation that requests the check, for use in messages. protocol is "HTTP" or "HTTPS".
	key, protocol       string
	method, path, codes string
}

var (
	// monitorPathPattern matches the URL paths that reach HAProxy unchanged. Octavia accepts more characters, but they
	// would be corrupted: Octavia HTML-escapes the HAProxy configuration, and HAProxy treats # as the start of a
	// comment (octavia/common/jinja/haproxy/combined_listeners/jinja_cfg.py).
	monitorPathPattern = regexp.MustCompile(`^/(?:[\w.~!$()*+,;=:@?%-][\w.~!$()*+,;=:@?%/-]*)?$`)
	// monitorCodesPattern matches the expected_codes that Octavia accepts (octavia/api/v2/types/health_monitor.py),
	// limited to the status codes 100 to 599.
	monitorCodesPattern = regexp.MustCompile(`^[1-5]\d\d(?:(?:,[1-5]\d\d)*|-[1-5]\d\d)$`)
)

func parseHealthCheckPath(text string) (path, advice string) {
	if text != "" && !monitorPathPattern.MatchString(text) {
		return "", "start with a single slash, and percent-encode spaces, quotes, & and #"
	}
	return text, ""
}

func parseHealthCheckCodes(text string) (codes, advice string) {
	codes = strings.Join(setting.SplitCommas(text), ",")
	if first, last, isRange := strings.Cut(codes, "-"); text != "" && !monitorCodesPattern.MatchString(codes) || isRange && first > last {
		return "", "use one status code, a list such as 200,204, or a range such as 200-299"
	}
	return codes, ""
}

// readHTTPCheck reads the annotations for the port's HTTP health check. Service-wide annotations apply only to TCP
// ports. chooseProtocols must have run.
func (p *portIntent) readHTTPCheck(s annotationScope) {
	path, codes := parseAnnotation(s, setting.MonitorPath, "", parseHealthCheckPath), parseAnnotation(s, setting.MonitorCodes, "", parseHealthCheckCodes)
	method, protocol := s.enum(setting.MonitorMethod, ""), s.enum(setting.MonitorProtocol, "")
	key := ""
	for _, requested := range []setting.Value[string]{protocol, method, codes, path} {
		if requested.Value != "" && requested.PerPort && !isTCP(p.port) {
			s.rejectConflictingValue(requested.Key, requested.Value, "is only for TCP ports", "remove it, or set it for another port")
		}
		if requested.Value != "" {
			key = requested.Key
		}
	}
	if key == "" || !isTCP(p.port) || path.PerPort && path.Value == "" {
		return
	}
	if p.monitor.enabled.Key == "" {
		p.monitor.enabled.Value = true
	}
	if protocol.Value != "tcp" {
		p.monitor.http = &httpCheck{
			key: key, protocol: strings.ToUpper(cmp.Or(protocol.Value, p.assumedMemberScheme())),
			method: cmp.Or(method.Value, "GET"), path: cmp.Or(path.Value, "/"), codes: cmp.Or(codes.Value, "200"),
		}
	}
}

// assumedMemberScheme returns the protocol that the port's members are assumed to use, "http" or "https".
func (p *portIntent) assumedMemberScheme() string {
	app := strings.ToLower(ptr.Deref(p.port.AppProtocol, ""))
	passesTLS := p.listenerProtocol == tree.TCP && (appProtocols[app] == tree.HTTPS || app == "" && p.port.Port == 443)
	if passesTLS || p.listenerProtocol == tree.HTTPS || ptr.Deref(p.tlsToMembers, false) {
		return "https"
	}
	return "http"
}

// warnIfHTTPCheckUnsupported warns if the port's monitor cannot perform the requested HTTP health check.
func (r *resolver) warnIfHTTPCheckUnsupported(p *portIntent, monitor *tree.Monitor) {
	switch check := p.monitor.http; {
	case check == nil || monitor == nil:
	case !r.caps.Has(tree.Layer7):
		r.report.Advise(problem.SettingNotSupported, "%s has no effect on port %s: the provider ovn checks only whether a member accepts connections", check.key, p.key)
	case p.healthCheckNodePort != 0:
		r.report.Advise(problem.SettingNotSupported, "%s has no effect on port %s: with externalTrafficPolicy: Local the health monitor asks kube-proxy whether a node has a ready pod; "+
			"set the path in the pods' readinessProbe", check.key, p.key)
	}
}
