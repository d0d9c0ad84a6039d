package spec

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/tree"
)

// listenerProtocolOf converts a value of the protocol annotation to an Octavia listener protocol.
func listenerProtocolOf(value string) tree.Protocol {
	return tree.Protocol(strings.ToUpper(strings.ReplaceAll(value, "-", "_")))
}

var headerAnnotations = []struct{ name, header string }{
	{setting.ForwardedFor, "X-Forwarded-For"}, {setting.ForwardedPort, "X-Forwarded-Port"}, {setting.ForwardedProto, "X-Forwarded-Proto"},
}

// layer7Settings holds the annotations that determine the listener and pool protocols of a TCP port.
type layer7Settings struct {
	explicitProtocol setting.Value[string]
	cert             setting.Value[string]
	proxy            setting.Value[string]
	headers          []setting.Value[string] // each value is the name of a header to insert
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
func (p *portIntent) chooseProtocols(s annotationScope, conf config.LoadBalancer) {
	transport := cmp.Or(tree.Protocol(p.port.Protocol), tree.TCP)
	var app tree.Protocol
	if s.boolean(setting.UseAppProtocol, conf.UseAppProtocol).Value {
		app = appProtocols[strings.ToLower(ptr.Deref(p.port.AppProtocol, ""))]
	}
	requested := s.readLayer7Settings(conf)
	if requested.cert.Value != "" {
		// If there is a certificate, use-app-protocol determines which ports terminate TLS. Skipping an invalid value
		// could turn TLS on or off for the wrong port, so reject the Service instead.
		s.blockingKeys = append(s.blockingKeys, setting.Prefix+setting.UseAppProtocol)
	}
	if requested.explicitProtocol.Value != "" && listenerProtocolOf(requested.explicitProtocol.Value).Transport() != transport {
		s.Reject(requested.explicitProtocol.Key, requested.explicitProtocol.Value, "does not match a port whose protocol is "+string(transport), "choose a protocol that uses "+string(transport)+", or change the port")
		requested.explicitProtocol.Value = ""
	}
	p.listenerProtocol, p.poolProtocol = transport, transport
	if transport != tree.TCP {
		s.rejectPerPortLayer7Settings(requested, "is only for TCP ports")
		return
	}
	p.listenerProtocol = requested.chooseListenerProtocol(app)
	p.hasExplicitProtocol = requested.explicitProtocol.Value != "" || app != ""
	p.poolProtocol = defaultPoolProtocol(p.listenerProtocol)
	if parsesHTTP(p.listenerProtocol) {
		p.setInsertedHeaders(s, requested)
	} else {
		s.rejectPerPortLayer7Settings(layer7Settings{headers: requested.headers}, "needs a listener that parses HTTP")
	}
	switch requested.proxy.Value {
	case "true", "v1":
		p.poolProtocol, p.requestedBy[setting.ProxyProtocol] = tree.Proxy, requested.proxy.Key
	case "v2":
		p.poolProtocol, p.requestedBy[setting.ProxyProtocol] = tree.ProxyV2, requested.proxy.Key
	}
	p.readTLSToMembers(s)
}

func (s annotationScope) readLayer7Settings(conf config.LoadBalancer) layer7Settings {
	requested := layer7Settings{
		explicitProtocol: s.enum(setting.Protocol, ""),
		cert:             s.readCertificateSettings(conf).secretsOrDefaultRef(),
		proxy:            s.enum(setting.ProxyProtocol, "false"),
	}
	for _, h := range headerAnnotations {
		if on := s.boolean(h.name, false); on.Value {
			requested.headers = append(requested.headers, setting.Value[string]{h.header, on.Key, on.PerPort})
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
func (p *portIntent) setInsertedHeaders(s annotationScope, requested layer7Settings) {
	p.settings.InsertHeaders = map[string]string{}
	for _, h := range requested.headers {
		p.settings.InsertHeaders[h.Value] = "true"
		p.requestedBy[setting.ForwardedFor] = h.Key
		if requested.proxy.Value != "false" { // headers conflict with the PROXY protocol, and the user may intend either
			const advice = "turn one of them off, for the port or for the Service"
			s.rejectConflictingValue(h.Key, "true", "cannot be used together with "+requested.proxy.Key, advice)
			if s.hasIngress {
				s.Reject(requested.proxy.Key, requested.proxy.Value, "cannot be used together with "+h.Key, advice)
			}
		}
	}
}

// rejectPerPortLayer7Settings records a problem with the given message for each header, certificate or PROXY setting in
// requested that comes from a per-port annotation. It ignores Service-wide annotations, which might be meant for other
// ports.
func (s annotationScope) rejectPerPortLayer7Settings(requested layer7Settings, message string) {
	const advice = "remove it, or set it for another port"
	for _, h := range requested.headers {
		if h.PerPort {
			s.rejectConflictingValue(h.Key, "true", message, advice)
		}
	}
	if requested.cert.PerPort && requested.cert.Value != "" {
		s.Reject(requested.cert.Key, requested.cert.Value, message, advice)
	}
	if requested.proxy.PerPort && requested.proxy.Value != "false" {
		s.rejectConflictingValue(requested.proxy.Key, requested.proxy.Value, message, advice)
	}
}

func (p *portIntent) readTLSToMembers(s annotationScope) {
	on := s.boolean(setting.TlsToMembers, false)
	if p.poolProtocol == tree.HTTP {
		p.tlsToMembers = &on.Value
		if on.Value {
			p.requestedBy[setting.TlsToMembers] = on.Key
		}
	} else if on.PerPort && on.Value {
		s.Reject(on.Key, "true", "is only for ports that are http or terminated-https", "set the port's protocol, or remove it")
	}
}
