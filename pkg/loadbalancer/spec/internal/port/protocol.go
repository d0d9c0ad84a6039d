package port

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/tree"
)

// listenerProtocolOf converts a value of the protocol annotation to an Octavia listener protocol.
func listenerProtocolOf(value string) tree.Protocol {
	return tree.Protocol(strings.ToUpper(strings.ReplaceAll(value, "-", "_")))
}

// DefaultPoolProtocol returns the pool protocol for a listener protocol if the PROXY protocol is not used.
func DefaultPoolProtocol(listener tree.Protocol) tree.Protocol {
	if listener.ParsesHTTP() {
		return tree.HTTP
	}
	return listener
}

// HeaderAnnotations make a listener insert a header, and so parse HTTP.
var HeaderAnnotations = []string{setting.ForwardedFor, setting.ForwardedPort, setting.ForwardedProto}

// layer7Settings holds the annotations that determine the listener and pool protocols of a TCP port.
type layer7Settings struct {
	explicitProtocol setting.Value[string]
	cert             setting.Value[string]
	proxy            setting.Value[string]
	headers          []setting.Value[string] // each value is the name of an annotation that is true
}

// chooseProtocols sets the port's listener and pool protocols. For a TCP port, the first matching row applies:
//
//	per-port protocol annotation            → the annotated protocol
//	per-port certificate or headers         → TERMINATED_HTTPS or HTTP
//	appProtocol, with use-app-protocol      → see appProtocols
//	Service-wide certificate                → TERMINATED_HTTPS
//	Service-wide headers                    → HTTP
//	none of these                           → TCP
//
// UDP and SCTP ports always use their transport protocol.
func (p *Port) chooseProtocols(s annotation.Scope, conf *config.LoadBalancer) {
	transport := cmp.Or(tree.Protocol(p.Spec.Protocol), tree.TCP)
	var app tree.Protocol
	if s.Bool(setting.UseAppProtocol, conf.UseAppProtocol).Value {
		app = appProtocols[strings.ToLower(ptr.Deref(p.Spec.AppProtocol, ""))]
	}
	requested := readLayer7Settings(s, conf)
	if requested.cert.Value != "" {
		// If there is a certificate, use-app-protocol determines which ports terminate TLS. Skipping an invalid value
		// could turn TLS on or off for the wrong port, so reject the Service instead.
		s.Block(setting.Prefix + setting.UseAppProtocol)
	}
	if explicit := requested.explicitProtocol; explicit.Value != "" && listenerProtocolOf(explicit.Value).Transport() != transport {
		s.Reject(explicit.Key, explicit.Value, "does not match a port whose protocol is "+string(transport), "choose a protocol that uses "+string(transport)+", or change the port")
		requested.explicitProtocol.Value = ""
	}
	p.ListenerProtocol, p.PoolProtocol = transport, transport
	if transport != tree.TCP {
		requested.rejectIfPerPort(s, "is only for TCP ports")
		return
	}
	p.ListenerProtocol = requested.chooseListenerProtocol(app)
	p.HasExplicitProtocol = requested.explicitProtocol.Value != "" || app != ""
	p.PoolProtocol = DefaultPoolProtocol(p.ListenerProtocol)
	if p.ListenerProtocol.ParsesHTTP() {
		p.setInsertedHeaders(s, requested)
	} else {
		layer7Settings{headers: requested.headers}.rejectIfPerPort(s, "needs a listener that parses HTTP")
	}
	switch requested.proxy.Value {
	case "true", "v1":
		p.PoolProtocol, p.RequestedBy[setting.ProxyProtocol] = tree.Proxy, requested.proxy.Key
	case "v2":
		p.PoolProtocol, p.RequestedBy[setting.ProxyProtocol] = tree.ProxyV2, requested.proxy.Key
	}
}

func readLayer7Settings(s annotation.Scope, conf *config.LoadBalancer) layer7Settings {
	requested := layer7Settings{
		explicitProtocol: s.Enum(setting.Protocol, ""),
		cert:             readCertificateSettings(s, conf).secretsOrDefaultRef(),
		proxy:            s.Enum(setting.ProxyProtocol, "false"),
	}
	for _, name := range HeaderAnnotations {
		if on := s.Bool(name, false); on.Value {
			requested.headers = append(requested.headers, setting.Value[string]{Value: name, Key: on.Key, PerPort: on.PerPort})
		}
	}
	return requested
}

// chooseListenerProtocol returns the listener protocol of a TCP port; app is the one derived from appProtocol, or "".
func (l layer7Settings) chooseListenerProtocol(app tree.Protocol) tree.Protocol {
	switch {
	case l.explicitProtocol.Value != "":
		return listenerProtocolOf(l.explicitProtocol.Value)
	case l.cert.Value != "" && (l.cert.PerPort || app == tree.HTTPS):
		return tree.TerminatedHTTPS
	case l.cert.Value == "" && slices.ContainsFunc(l.headers, func(h setting.Value[string]) bool { return h.PerPort }):
		return tree.HTTP
	case app != "":
		return app
	case l.cert.Value != "":
		return tree.TerminatedHTTPS
	case len(l.headers) > 0:
		return tree.HTTP
	default:
		return tree.TCP
	}
}

// appProtocols are the listener protocols for the standard values of appProtocol.
// Source: k8s.io/api/core/v1, ServicePort.AppProtocol.
var appProtocols = map[string]tree.Protocol{
	"http": tree.HTTP, "kubernetes.io/ws": tree.HTTP,
	"https": tree.HTTPS, "kubernetes.io/wss": tree.HTTPS,
	"tcp": tree.TCP, "tls": tree.TCP, "ssl": tree.TCP, "grpc": tree.TCP, "grpcs": tree.TCP, "kubernetes.io/h2c": tree.TCP,
}

// setInsertedHeaders sets the headers that an HTTP or TERMINATED_HTTPS listener inserts.
func (p *Port) setInsertedHeaders(s annotation.Scope, requested layer7Settings) {
	p.Values[setting.ForwardedFor] = "" // with one entry, the listener loses all headers that have none
	for _, h := range requested.headers {
		p.Values[h.Value], p.RequestedBy[setting.ForwardedFor] = "true", h.Key
		if requested.proxy.Value != "false" { // headers conflict with the PROXY protocol, and the user may intend either
			const advice = "turn one of them off, for the port or for the Service"
			s.RejectConflictingValue(h.Key, "true", "cannot be used together with "+requested.proxy.Key, advice)
			if s.HasIngress {
				s.Reject(requested.proxy.Key, requested.proxy.Value, "cannot be used together with "+h.Key, advice)
			}
		}
	}
}

// rejectIfPerPort records a problem with the given message for each header, certificate or PROXY setting that comes from
// a per-port annotation. It ignores Service-wide annotations, which might be meant for other ports.
func (l layer7Settings) rejectIfPerPort(s annotation.Scope, message string) {
	const advice = "remove it, or set it for another port"
	for _, h := range l.headers {
		if h.PerPort {
			s.RejectConflictingValue(h.Key, "true", message, advice)
		}
	}
	if l.cert.PerPort && l.cert.Value != "" {
		s.Reject(l.cert.Key, l.cert.Value, message, advice)
	}
	if l.proxy.PerPort && l.proxy.Value != "false" {
		s.RejectConflictingValue(l.proxy.Key, l.proxy.Value, message, advice)
	}
}
