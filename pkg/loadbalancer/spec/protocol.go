package spec

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/tree"
)

// listenerProtocolOf converts a value of the protocol annotation to an Octavia listener protocol.
func listenerProtocolOf(value string) tree.Protocol {
	return tree.Protocol(strings.ToUpper(strings.ReplaceAll(value, "-", "_")))
}

var headerAnnotations = []struct{ name, header string }{
	{forwardedFor, "X-Forwarded-For"}, {forwardedPort, "X-Forwarded-Port"}, {forwardedProto, "X-Forwarded-Proto"},
}

// layer7Settings holds the annotations that determine the listener and pool protocols of a TCP port.
type layer7Settings struct {
	explicitProtocol setting[string]
	cert             setting[string]
	proxy            setting[string]
	headers          []setting[string] // each value is the name of a header to insert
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
	if s.boolean(useAppProtocol, conf.UseAppProtocol).value {
		app = appProtocols[strings.ToLower(ptr.Deref(p.port.AppProtocol, ""))]
	}
	requested := s.readLayer7Settings(conf)
	if requested.cert.value != "" {
		// If there is a certificate, use-app-protocol determines which ports terminate TLS. Skipping an invalid value
		// could turn TLS on or off for the wrong port, so reject the Service instead.
		s.blockingKeys = append(s.blockingKeys, Prefix+useAppProtocol)
	}
	if requested.explicitProtocol.value != "" && listenerProtocolOf(requested.explicitProtocol.value).Transport() != transport {
		s.reject(requested.explicitProtocol.key, requested.explicitProtocol.value, "does not match a port whose protocol is "+string(transport), "choose a protocol that uses "+string(transport)+", or change the port")
		requested.explicitProtocol.value = ""
	}
	p.listenerProtocol, p.poolProtocol = transport, transport
	if transport != tree.TCP {
		s.rejectPerPortLayer7Settings(requested, "is only for TCP ports")
		return
	}
	p.listenerProtocol = requested.chooseListenerProtocol(app)
	p.hasExplicitProtocol = requested.explicitProtocol.value != "" || app != ""
	p.poolProtocol = defaultPoolProtocol(p.listenerProtocol)
	if parsesHTTP(p.listenerProtocol) {
		p.setInsertedHeaders(s, requested)
	} else {
		s.rejectPerPortLayer7Settings(layer7Settings{headers: requested.headers}, "needs a listener that parses HTTP")
	}
	switch requested.proxy.value {
	case "true", "v1":
		p.poolProtocol, p.requestedBy[proxyProtocol] = tree.Proxy, requested.proxy.key
	case "v2":
		p.poolProtocol, p.requestedBy[proxyProtocol] = tree.ProxyV2, requested.proxy.key
	}
	p.readTLSToMembers(s)
}

func (s annotationScope) readLayer7Settings(conf config.LoadBalancer) layer7Settings {
	requested := layer7Settings{
		explicitProtocol: s.enum(protocol, ""),
		cert:             s.readCertificateSettings(conf).secretsOrDefaultRef(),
		proxy:            s.enum(proxyProtocol, "false"),
	}
	for _, h := range headerAnnotations {
		if on := s.boolean(h.name, false); on.value {
			requested.headers = append(requested.headers, setting[string]{h.header, on.key, on.perPort})
		}
	}
	return requested
}

// chooseListenerProtocol returns the listener protocol of a TCP port; app is the one derived from appProtocol, or "".
func (l layer7Settings) chooseListenerProtocol(app tree.Protocol) tree.Protocol {
	switch {
	case l.explicitProtocol.value != "":
		return listenerProtocolOf(l.explicitProtocol.value)
	case l.cert.value != "" && (l.cert.perPort || app == tree.HTTPS):
		return tree.TerminatedHTTPS
	case l.cert.value == "" && slices.ContainsFunc(l.headers, func(h setting[string]) bool { return h.perPort }):
		return tree.HTTP
	case app != "":
		return app
	case l.cert.value != "":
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
		p.settings.InsertHeaders[h.value] = "true"
		p.requestedBy[forwardedFor] = h.key
		if requested.proxy.value != "false" { // headers conflict with the PROXY protocol, and the user may intend either
			const advice = "turn one of them off, for the port or for the Service"
			s.rejectConflictingValue(h.key, "true", "cannot be used together with "+requested.proxy.key, advice)
			if s.hasIngress {
				s.reject(requested.proxy.key, requested.proxy.value, "cannot be used together with "+h.key, advice)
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
		if h.perPort {
			s.rejectConflictingValue(h.key, "true", message, advice)
		}
	}
	if requested.cert.perPort && requested.cert.value != "" {
		s.reject(requested.cert.key, requested.cert.value, message, advice)
	}
	if requested.proxy.perPort && requested.proxy.value != "false" {
		s.rejectConflictingValue(requested.proxy.key, requested.proxy.value, message, advice)
	}
}

func (p *portIntent) readTLSToMembers(s annotationScope) {
	on := s.boolean(tlsToMembers, false)
	if p.poolProtocol == tree.HTTP {
		p.tlsToMembers = &on.value
		if on.value {
			p.requestedBy[tlsToMembers] = on.key
		}
	} else if on.perPort && on.value {
		s.reject(on.key, "true", "is only for ports that are http or terminated-https", "set the port's protocol, or remove it")
	}
}
