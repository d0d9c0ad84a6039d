package spec

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/tree"
)

// protocolOf converts a value of the protocol annotation to an Octavia listener protocol.
func protocolOf(value string) tree.Protocol {
	return tree.Protocol(strings.ToUpper(strings.ReplaceAll(value, "-", "_")))
}

// headerAnnotations lists the annotations that insert an HTTP header, each with its header.
var headers = []struct{ name, header string }{
	{forwardedFor, "X-Forwarded-For"}, {forwardedPort, "X-Forwarded-Port"}, {forwardedProto, "X-Forwarded-Proto"},
}

// layer7Settings holds the annotations that determine the listener and pool protocols of a TCP port.
type layer7 struct {
	explicit setting[string]
	cert     setting[string]
	proxy    setting[string]
	headers  []setting[string] // each value is the name of a header to insert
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
func (p *portIntent) chooseProtocols(s scope, conf config.LoadBalancer) {
	transport := cmp.Or(tree.Protocol(p.port.Protocol), tree.TCP)
	var app tree.Protocol
	if s.boolean(useAppProtocol, conf.UseAppProtocol).value {
		app = appProtocols[strings.ToLower(ptr.Deref(p.port.AppProtocol, ""))]
	}
	ask := s.layer7(conf)
	if ask.cert.value != "" {
		s.refused = append(s.refused, Prefix+useAppProtocol) // it selects the TLS ports, so an invalid value must not be skipped
	}
	if ask.explicit.value != "" && protocolOf(ask.explicit.value).Transport() != transport {
		s.reject(ask.explicit.key, ask.explicit.value, "does not match a port whose protocol is "+string(transport), "choose a protocol that uses "+string(transport)+", or change the port")
		ask.explicit.value = ""
	}
	p.listener, p.pool = transport, transport
	if transport != tree.TCP {
		s.rejectLayer7(ask, "is only for TCP ports")
		return
	}
	p.listener = ask.protocol(app)
	p.chosen = ask.explicit.value != "" || app != ""
	p.pool = plainPool(p.listener)
	if parsesHTTP(p.listener) {
		p.insertHeaders(s, ask)
	} else {
		s.rejectLayer7(layer7{headers: ask.headers}, "needs a listener that parses HTTP")
	}
	switch ask.proxy.value {
	case "true", "v1":
		p.pool, p.requestedBy[proxyProtocol] = tree.Proxy, ask.proxy.key
	case "v2":
		p.pool, p.requestedBy[proxyProtocol] = tree.ProxyV2, ask.proxy.key
	}
	p.tlsToPool(s)
}

func (s scope) layer7(conf config.LoadBalancer) layer7 {
	ask := layer7{
		explicit: s.enum(protocol, ""),
		cert:     s.certificates(conf).any(),
		proxy:    s.enum(proxyProtocol, "false"),
	}
	for _, h := range headers {
		if on := s.boolean(h.name, false); on.value {
			ask.headers = append(ask.headers, setting[string]{h.header, on.key, on.own})
		}
	}
	return ask
}

// protocol returns the listener protocol of a TCP port; app is the one derived from appProtocol, or "".
func (l layer7) protocol(app tree.Protocol) tree.Protocol {
	switch {
	case l.explicit.value != "":
		return protocolOf(l.explicit.value)
	case l.cert.value != "" && (l.cert.own || app == tree.HTTPS):
		return tree.TerminatedHTTPS
	case l.cert.value == "" && slices.ContainsFunc(l.headers, func(h setting[string]) bool { return h.own }):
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

// insertHeaders sets the headers that an HTTP or TERMINATED_HTTPS listener inserts.
func (p *portIntent) insertHeaders(s scope, ask layer7) {
	p.settings.InsertHeaders = map[string]string{}
	for _, h := range ask.headers {
		p.settings.InsertHeaders[h.value] = "true"
		p.requestedBy[forwardedFor] = h.key
		if ask.proxy.value != "false" { // the two settings conflict, and it is unknown which one the user intends
			const advice = "turn one of them off, for the port or for the Service"
			s.rejectMismatch(h.key, "true", "cannot be used together with "+ask.proxy.key, advice)
			if s.served {
				s.reject(ask.proxy.key, ask.proxy.value, "cannot be used together with "+h.key, advice)
			}
		}
	}
}

// rejectLayer7 rejects the header, certificate and PROXY settings that per-port annotations request. It ignores
// Service-wide annotations, which may be meant for other ports.
func (s scope) rejectLayer7(ask layer7, message string) {
	const advice = "remove it, or set it for another port"
	for _, h := range ask.headers {
		if h.own {
			s.rejectMismatch(h.key, "true", message, advice)
		}
	}
	if ask.cert.own && ask.cert.value != "" {
		s.reject(ask.cert.key, ask.cert.value, message, advice)
	}
	if ask.proxy.own && ask.proxy.value != "false" {
		s.rejectMismatch(ask.proxy.key, ask.proxy.value, message, advice)
	}
}

// readTLSToMembers reads the annotation that enables TLS between the load balancer and the members.
func (p *portIntent) tlsToPool(s scope) {
	on := s.boolean(tlsToMembers, false)
	if p.pool == tree.HTTP {
		p.tlsToMembers = &on.value
		if on.value {
			p.requestedBy[tlsToMembers] = on.key
		}
	} else if on.own && on.value {
		s.reject(on.key, "true", "is only for ports that are http or terminated-https", "set the port's protocol, or remove it")
	}
}
