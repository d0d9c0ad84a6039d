package tree

import (
	"cmp"
	"fmt"

	"k8s.io/utils/ptr"
)

// Protocol is a listener's or a pool's protocol, in Octavia's spelling.
type Protocol string

// The protocols of listeners and pools.
// Source: octavia/common/constants.py and the compatibility matrix in
// https://docs.openstack.org/api-ref/load-balancer/v2/#protocol-combinations-listener-pool
const (
	TCP             Protocol = "TCP"
	UDP             Protocol = "UDP"
	SCTP            Protocol = "SCTP"
	HTTP            Protocol = "HTTP"
	HTTPS           Protocol = "HTTPS"
	TerminatedHTTPS Protocol = "TERMINATED_HTTPS"
	Prometheus      Protocol = "PROMETHEUS"
	Proxy           Protocol = "PROXY"
	ProxyV2         Protocol = "PROXYV2"
)

// Transport returns the underlying layer-4 protocol: TCP, UDP or SCTP.
func (p Protocol) Transport() Protocol {
	if p == UDP || p == SCTP {
		return p
	}
	return TCP
}

// ParsesHTTP reports whether a listener with the protocol parses HTTP requests.
func (p Protocol) ParsesHTTP() bool { return p == HTTP || p == TerminatedHTTPS }

// IsProxy reports whether a pool with the protocol sends the PROXY protocol.
func (p Protocol) IsProxy() bool { return p == Proxy || p == ProxyV2 }

// Key identifies a listener within a load balancer. Octavia allows one listener per layer-4 protocol and port.
type Key struct {
	Transport Protocol // TCP, UDP or SCTP
	Port      int
}

// String formats the key like "TCP/443".
func (k Key) String() string { return fmt.Sprintf("%s/%d", k.Transport, k.Port) }

// Compare orders keys by port, then transport.
func (k Key) Compare(other Key) int {
	return cmp.Or(cmp.Compare(k.Port, other.Port), cmp.Compare(k.Transport, other.Transport))
}

// Listener is an Octavia listener. Protocol and Port are immutable, so changing them requires a new listener.
// API: https://docs.openstack.org/api-ref/load-balancer/v2/#listeners
type Listener struct {
	ID, BalancerID, Name string
	// Tags are sorted, and nil if the API is older than 2.5. The listeners of a Service have the tag
	// kube_service_<cluster>_<namespace>_<name>.
	Tags     []string
	Protocol Protocol
	Port     int
	Settings ListenerSettings
	// Pool is the default pool, or nil if there is none, as for a PROMETHEUS listener.
	Pool *Pool
	// L7Policies is the number of L7 policies on the listener. The controller never writes L7 policies.
	L7Policies int

	Provisioning Provisioning
}

// Key identifies the listener within its load balancer.
func (l *Listener) Key() Key { return Key{Transport: l.Protocol.Transport(), Port: l.Port} }

// TerminatesTLS reports whether the listener, which may be nil, terminates TLS.
func (l *Listener) TerminatesTLS() bool { return l != nil && l.Protocol == TerminatedHTTPS }

// RequiresClientCertificate reports whether clients must present a TLS certificate.
func (l *Listener) RequiresClientCertificate() bool {
	return ptr.Deref(l.Settings.ClientAuthentication, "") == "MANDATORY"
}

// ListenerSettings holds the mutable settings of a listener. A field is nil if the controller leaves the setting
// unchanged, or if the API version or provider does not support it.
type ListenerSettings struct {
	AdminUp *bool
	// ConnectionLimit is the maximum number of connections, or -1 for no limit.
	ConnectionLimit *int
	// The timeouts are in milliseconds (API 2.1).
	TimeoutClientData, TimeoutMemberConnect, TimeoutMemberData, TimeoutTCPInspect *int
	// AllowedCIDRs are canonical and sorted (API 2.12).
	AllowedCIDRs []string
	// The TLS settings apply only to TERMINATED_HTTPS. The references are Barbican URLs.
	DefaultTLSContainerRef *string
	SNIContainerRefs       []string // sorted
	TLSVersions            []string // sorted (API 2.17)
	TLSCiphers             *string  // OpenSSL list (API 2.15)
	ALPNProtocols          []string // in order of preference (API 2.20)
	HSTS                   *HSTS    // API 2.27
	// ClientAuthentication is NONE, OPTIONAL or MANDATORY. The references are those of the CA that verifies the clients,
	// and of its revocation list (API 2.8).
	ClientAuthentication, ClientCATLSContainerRef, ClientCRLContainerRef *string
	// InsertHeaders has entries such as "X-Forwarded-For": "true". It applies only to HTTP and TERMINATED_HTTPS.
	InsertHeaders map[string]string
}

// HSTS is HTTP Strict Transport Security. MaxAge is in seconds; 0 turns it off.
type HSTS struct {
	MaxAge                     int
	IncludeSubdomains, Preload bool
}

// TLS returns a copy that contains only the certificates, TLS versions, ciphers and ALPN protocols.
func (s *ListenerSettings) TLS() ListenerSettings {
	return ListenerSettings{
		DefaultTLSContainerRef: s.DefaultTLSContainerRef, SNIContainerRefs: s.SNIContainerRefs,
		TLSVersions: s.TLSVersions, TLSCiphers: s.TLSCiphers, ALPNProtocols: s.ALPNProtocols,
	}
}
