package spec

import (
	"cmp"
	"regexp"
	"strings"

	"k8s.io/utils/ptr"

	"underlay/pkg/loadbalancer/tree"
)

// httpCheck is the request by which a health monitor checks the members of a port.
type httpCheck struct {
	// key is an annotation that asks for it, protocol the type of the monitor.
	key, protocol       string
	method, path, codes string
}

var (
	// checkPath is what reaches HAProxy unchanged. Octavia accepts more, but escapes its configuration as HTML, and
	// HAProxy reads # as a comment (octavia/common/jinja/haproxy/combined_listeners/jinja_cfg.py).
	checkPath = regexp.MustCompile(`^/(?:[\w.~!$()*+,;=:@?%-][\w.~!$()*+,;=:@?%/-]*)?$`)
	// checkCodes is what Octavia accepts (octavia/api/v2/types/health_monitor.py), within the codes of HTTP.
	checkCodes = regexp.MustCompile(`^[1-5]\d\d(?:(?:,[1-5]\d\d)*|-[1-5]\d\d)$`)
)

func parseCheckPath(text string) (path, advice string) {
	if text != "" && !checkPath.MatchString(text) {
		return "", "start with a single slash, and percent-encode spaces, quotes, & and #"
	}
	return text, ""
}

func parseCheckCodes(text string) (codes, advice string) {
	codes = strings.Join(split(text), ",")
	if first, last, isRange := strings.Cut(codes, "-"); text != "" && !checkCodes.MatchString(codes) || isRange && first > last {
		return "", "use one status code, a list such as 200,204, or a range such as 200-299"
	}
	return codes, ""
}

// readHTTPCheck reads the check by HTTP of a port whose protocols are chosen. An annotation for the whole Service is
// for its TCP ports.
func (p *portIntent) readHTTPCheck(s scope) {
	path, codes := read(s, monitorPath, "", parseCheckPath), read(s, monitorCodes, "", parseCheckCodes)
	method, protocol := s.enum(monitorMethod, ""), s.enum(monitorProtocol, "")
	key := ""
	for _, asked := range []setting[string]{protocol, method, codes, path} {
		if asked.value != "" && asked.own && !isTCP(p.port) {
			s.rejectMismatch(asked.key, asked.value, "is only for TCP ports", "remove it, or set it for another port")
		}
		if asked.value != "" {
			key = asked.key
		}
	}
	if key == "" || !isTCP(p.port) || path.own && path.value == "" {
		return
	}
	if p.monitor.enabled.key == "" {
		p.monitor.enabled.value = true
	}
	if protocol.value != "tcp" {
		p.monitor.http = &httpCheck{
			key: key, protocol: strings.ToUpper(cmp.Or(protocol.value, p.memberProtocol())),
			method: cmp.Or(method.value, "GET"), path: cmp.Or(path.value, "/"), codes: cmp.Or(codes.value, "200"),
		}
	}
}

// memberProtocol is what the members of a port are taken to speak: http or https.
func (p *portIntent) memberProtocol() string {
	app := strings.ToLower(ptr.Deref(p.port.AppProtocol, ""))
	passesTLS := p.listener == tree.TCP && (appProtocols[app] == tree.HTTPS || app == "" && p.port.Port == 443)
	if passesTLS || p.listener == tree.HTTPS || ptr.Deref(p.tlsToMembers, false) {
		return "https"
	}
	return "http"
}

// noticeHTTPCheck adds a notice if the port's monitor is not the check by HTTP that was asked for.
func (r *resolver) noticeHTTPCheck(p *portIntent, monitor *tree.Monitor) {
	switch check := p.monitor.http; {
	case check == nil || monitor == nil:
	case !r.caps.Has(tree.Layer7):
		r.advise(SettingNotSupported, "%s has no effect on port %s: the provider ovn checks only whether a member accepts connections", check.key, p.key)
	case p.checkPort != 0:
		r.advise(SettingNotSupported, "%s has no effect on port %s: with externalTrafficPolicy: Local the health monitor asks kube-proxy whether a node has a ready pod; "+
			"set the path in the pods' readinessProbe", check.key, p.key)
	}
}
