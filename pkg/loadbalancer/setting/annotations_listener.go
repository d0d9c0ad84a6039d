package setting

import (
	"regexp"
	"strconv"
	"strings"
	"time"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/tree"
)

// This file is the table of the settings of listeners, pools and health monitors. Most of them can be set per port. Each
// variable holds the name of its annotation. A Row is a field in Octavia; the other annotations choose protocols, the
// monitor's type or the members.

// maxTimeout is the longest timeout that Octavia accepts, in milliseconds: 24 days.
// Source: octavia/common/constants.py, MAX_TIMEOUT.
const maxTimeout = 24 * 24 * 60 * 60 * 1000

// These patterns precede the table, so that its rows are initialized in the order in which they are written.
var (
	cipherListPattern = regexp.MustCompile(`^[A-Za-z0-9_+!@=.:-]+$`)
	noCipherPattern   = regexp.MustCompile(`^((([!+@-][^:]*)|TLS_(AES|CHACHA20)_\w+)?(:|$))*$`)
)

// These are the defaults for TLS in Octavia's default configuration. A pool without TLS has none.
// Source: octavia/common/config.py, default_listener_* and default_pool_*.
var (
	usualTLSVersions = []string{"", "TLSv1.2,TLSv1.3"}
	usualALPN        = []string{"", "h2,http/1.1,http/1.0", "http/1.1,http/1.0"}
	usualTLSCiphers  = []string{"", "TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256:TLS_AES_128_GCM_SHA256:" +
		"DHE-RSA-AES256-GCM-SHA384:DHE-RSA-AES128-GCM-SHA256:ECDHE-RSA-AES256-GCM-SHA384:ECDHE-RSA-AES128-GCM-SHA256:" +
		"DHE-RSA-AES256-SHA256:DHE-RSA-AES128-SHA256:ECDHE-RSA-AES256-SHA384:ECDHE-RSA-AES128-SHA256"}
)

// These annotations configure listeners.
var (
	Protocol = listenerGroup.declare(Annotation{Name: "protocol", Kind: Enum, Values: []string{"tcp", "udp", "sctp", "http", "https", "terminated-https"}, PerPort: true, OnlyPort: true, Default: "derived from the other annotations or the port",
		Meaning: "The listener's protocol. `http` parses requests, `terminated-https` terminates TLS with the port's certificate and forwards HTTP, `https` passes TLS through, " +
			"`tcp`, `udp` and `sctp` forward traffic unchanged. It must match the port's `protocol`."})
	UseAppProtocol = listenerGroup.declare(Annotation{Name: "use-app-protocol", Kind: Bool, Default: "`use-app-protocol`",
		Meaning: "Choose the listener's protocol by the port's `appProtocol`, unless an annotation of the port sets it: `http` and `kubernetes.io/ws` are `http`; `https` and `kubernetes.io/wss` are `terminated-https` " +
			"with a certificate and `https` without; `tcp`, `tls`, `ssl`, `grpc`, `grpcs` and `kubernetes.io/h2c` are `tcp`. Other values have no effect."})
	ForwardedFor = listenerGroup.declareRow(Row{
		Annotation: Annotation{Name: "x-forwarded-for", Kind: Bool, PerPort: true, Default: "`false`", Upstream: true, Needs: "not `ovn`",
			Meaning: "Add the client's address to requests as `X-Forwarded-For`. TCP ports then default to `http`."},
		Field: headerField("X-Forwarded-For"), On: HTTPListeners, LeftoverIsHarmless: true, Custom: true,
	})
	ForwardedPort = listenerGroup.declareRow(Row{
		Annotation: Annotation{Name: "x-forwarded-port", Kind: Bool, PerPort: true, Default: "`false`", Needs: "not `ovn`",
			Meaning: "Add the listener's port as `X-Forwarded-Port`. TCP ports then default to `http`."},
		Field: headerField("X-Forwarded-Port"), On: HTTPListeners, LeftoverIsHarmless: true, Custom: true,
	})
	ForwardedProto = listenerGroup.declareRow(Row{
		Annotation: Annotation{Name: "x-forwarded-proto", Kind: Bool, PerPort: true, Default: "`false`", Needs: "not `ovn`",
			Meaning: "Add `http` or `https` as `X-Forwarded-Proto`. TCP ports then default to `http`."},
		Field: headerField("X-Forwarded-Proto"), On: HTTPListeners, LeftoverIsHarmless: true, Custom: true,
	})
	ProxyProtocol = listenerGroup.declare(Annotation{Name: "proxy-protocol", Kind: Enum, Values: []string{"true", "false", "v1", "v2"}, Exact: true, PerPort: true, Default: "`false`", Upstream: true, Needs: "not `ovn`; `v2`: Octavia 2.22",
		Meaning: "Send the client's address to the members with the PROXY protocol, version 1 (`true`, `v1`) or 2 (`v2`). UDP and SCTP ports are left as they are. Cannot be combined with `x-forwarded-…` on one port."})
	_ = listenerGroup.declareRow(Row{
		Annotation: Annotation{Name: "connection-limit", Kind: Int, Min: -1, PerPort: true, Default: "-1", Upstream: true,
			Meaning: "Maximum concurrent connections of a listener; -1 means no limit."},
		Field: numberField("connection limit", func(s *tree.ListenerSettings) **int { return &s.ConnectionLimit }),
	})
	_ = listenerGroup.declareRow(Row{
		Annotation: Annotation{Name: "timeout-client-data", Kind: Int, Max: maxTimeout, PerPort: true, Default: "50000", Upstream: true,
			Meaning: "Client idle timeout in milliseconds. 0 selects the cloud's default rather than disabling the timeout."},
		Field:   numberField("client timeout", func(s *tree.ListenerSettings) **int { return &s.TimeoutClientData }),
		Feature: tree.Since(1),
	})
	_ = listenerGroup.declareRow(Row{
		Annotation: Annotation{Name: "timeout-member-connect", Kind: Int, Max: maxTimeout, PerPort: true, Default: "5000", Upstream: true,
			Meaning: "Milliseconds to connect to a member. With 0 an amphora uses the cloud's default, usually 5000."},
		Field:   numberField("member connect timeout", func(s *tree.ListenerSettings) **int { return &s.TimeoutMemberConnect }),
		Feature: tree.Since(1),
	})
	_ = listenerGroup.declareRow(Row{
		Annotation: Annotation{Name: "timeout-member-data", Kind: Int, Max: maxTimeout, PerPort: true, Default: "50000", Upstream: true,
			Meaning: "Backend idle timeout in milliseconds. 0 selects the cloud's default rather than disabling the timeout."},
		Field:   numberField("member timeout", func(s *tree.ListenerSettings) **int { return &s.TimeoutMemberData }),
		Feature: tree.Since(1),
	})
	_ = listenerGroup.declareRow(Row{
		Annotation: Annotation{Name: "timeout-tcp-inspect", Kind: Int, Max: maxTimeout, PerPort: true, Default: "0", Upstream: true,
			Meaning: "Milliseconds to wait for more packets when content is inspected."},
		Field:   numberField("inspect timeout", func(s *tree.ListenerSettings) **int { return &s.TimeoutTCPInspect }),
		Feature: tree.Since(1),
	})
)

// These annotations configure TLS.
var (
	TLSContainer = tlsGroup.declareRow(Row{
		Annotation: Annotation{Name: "default-tls-container-ref", Kind: Text, MaxLength: MaxTextLength, Certificate: true, PerPort: true, Default: "`default-tls-container-ref`", Upstream: true, Needs: "not `ovn`",
			Meaning: "Reference to the certificate's Barbican container or secret. TCP ports then default to `terminated-https`. An empty value means no certificate and overrides cloud.conf."},
		Field: textField("certificate", func(s *tree.ListenerSettings) **string { return &s.DefaultTLSContainerRef }),
		On:    TLSListeners, Custom: true,
	})
	SNIContainers = tlsGroup.declareRow(Row{
		Annotation: Annotation{Name: "sni-container-refs", Kind: List, Certificate: true, PerPort: true, Needs: "not `ovn`",
			Meaning: "Barbican references of additional certificates, selected by SNI. The first is the default unless you set `default-tls-container-ref`."},
		Field: setField("SNI certificates", func(s *tree.ListenerSettings) *[]string { return &s.SNIContainerRefs }),
		On:    TLSListeners, LeftoverIsHarmless: true, Custom: true,
	})
	TLSSecrets = tlsGroup.declare(Annotation{Name: "tls-secrets", Kind: List, PerPort: true, Needs: "Barbican, not `ovn`",
		Meaning: "Names of [TLS Secrets](../how-to/run-an-ingress-controller.md#tls-termination) in the Service's namespace. TCP ports then default to `terminated-https`. " +
			"Cannot be combined with Barbican references on one port."})
	TLSVersions = tlsGroup.declareRow(Row{
		Annotation: Annotation{Name: "tls-versions", Kind: List, Values: []string{"SSLv3", "TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"}, PerPort: true, Default: OctaviasDefault,
			Meaning: "TLS versions that clients may use."},
		Field: setField("TLS versions", func(s *tree.ListenerSettings) *[]string { return &s.TLSVersions }),
		On:    TLSListeners, Feature: tree.Since(17), Importance: Protective, Usual: usualTLSVersions,
	})
	TLSCiphers = tlsGroup.declareRow(Row{
		Annotation: Annotation{Name: "tls-ciphers", Kind: Text, MaxLength: 2048, PerPort: true, Default: OctaviasDefault,
			Meaning: "Ciphers in OpenSSL's notation, separated by colons; at most 2048 characters. In an amphora they apply up to TLS 1.2, and the list must select one of those."},
		Field: textField("TLS ciphers", func(s *tree.ListenerSettings) **string { return &s.TLSCiphers }),
		On:    TLSListeners, Feature: tree.Since(15), Importance: Protective, Usual: usualTLSCiphers, Check: checkCiphers,
	})
	ALPNProtocols = tlsGroup.declareRow(Row{
		Annotation: Annotation{Name: "alpn-protocols", Kind: List, Values: []string{"h2", "http/1.1", "http/1.0"}, PerPort: true, Default: OctaviasDefault,
			Meaning: "Protocols that ALPN offers, the preferred one first."},
		Field: listField("ALPN protocols", func(s *tree.ListenerSettings) *[]string { return &s.ALPNProtocols }),
		On:    TLSListeners, Feature: tree.Since(20), Usual: usualALPN,
	})
	HSTSMaxAge = tlsGroup.declareRow(Row{
		Annotation: Annotation{Name: "hsts-max-age", Kind: Int, PerPort: true, Default: "0",
			Meaning: "Seconds for which browsers are told to use HTTPS only (HTTP Strict Transport Security); 0 disables it."},
		Field: hstsField(func(h tree.HSTS) string { return strconv.Itoa(h.MaxAge) },
			func(h *tree.HSTS, text string) { h.MaxAge = AtoiOrZero(text) }),
		On: TLSListeners, Feature: tree.Since(27), Importance: Required, LeftoverIsHarmless: true, Custom: true,
	})
	HSTSSubdomains = tlsGroup.declareRow(Row{
		Annotation: Annotation{Name: "hsts-include-subdomains", Kind: Bool, PerPort: true, Default: "`false`",
			Meaning: "Apply HSTS to all subdomains too. Needs `hsts-max-age`."},
		Field: hstsField(func(h tree.HSTS) string { return strconv.FormatBool(h.IncludeSubdomains) },
			func(h *tree.HSTS, text string) { h.IncludeSubdomains = text == "true" && h.MaxAge > 0 }),
		On: TLSListeners, Feature: tree.Since(27), Importance: Required, LeftoverIsHarmless: true, Custom: true,
	})
	HSTSPreload = tlsGroup.declareRow(Row{
		Annotation: Annotation{Name: "hsts-preload", Kind: Bool, PerPort: true, Default: "`false`",
			Meaning: "Allow browsers to include the domain in their HSTS preload lists. Needs `hsts-max-age`."},
		Field: hstsField(func(h tree.HSTS) string { return strconv.FormatBool(h.Preload) },
			func(h *tree.HSTS, text string) { h.Preload = text == "true" && h.MaxAge > 0 }),
		On: TLSListeners, Feature: tree.Since(27), Importance: Required, LeftoverIsHarmless: true, Custom: true,
	})
	PoolTLS = tlsGroup.declareRow(Row{
		Annotation: Annotation{Name: "pool-enable-tls", Kind: Bool, PerPort: true, Default: "`false`", Upstream: true,
			Meaning: "[Use TLS to the members](../how-to/run-an-ingress-controller.md#tls-to-the-pods) of all TCP ports, whatever their protocol. Upstream v1.37.1 ignores this and the next two annotations."},
		Field: boolField("TLS to members", func(s *tree.PoolSettings) **bool { return &s.TLSEnabled }),
		On:    TCPPools, Feature: tree.Since(8), Importance: Protective, LeftoverIsHarmless: true, Usual: []string{"false"},
	})
	PoolCA = tlsGroup.declareRow(Row{
		Annotation: Annotation{Name: "pool-ca-tls-container-ref", Kind: Text, MaxLength: MaxTextLength, Certificate: true, PerPort: true, Upstream: true,
			Meaning: "Reference to a Barbican secret with the CA certificates, in PEM format, that verify the members. Without it, any certificate is accepted. " +
				"Applies to the ports with TLS to the members."},
		Field: textField("CA of the members", func(s *tree.PoolSettings) **string { return &s.CATLSContainerRef }),
		On:    TCPPools, Feature: tree.Since(8), Importance: Protective, Usual: []string{""}, InEffect: poolHasTLS,
	})
	PoolCertificate = tlsGroup.declareRow(Row{
		Annotation: Annotation{Name: "pool-tls-container-ref", Kind: Text, MaxLength: MaxTextLength, Certificate: true, PerPort: true, Upstream: true,
			Meaning: "Reference to a Barbican secret with the client certificate and key, in PKCS #12 format, that the load balancer presents to the members. " +
				"Applies to the ports with TLS to the members."},
		Field: textField("client certificate", func(s *tree.PoolSettings) **string { return &s.TLSContainerRef }),
		On:    TCPPools, Feature: tree.Since(8), Importance: Protective, LeftoverIsHarmless: true, Usual: []string{""}, InEffect: poolHasTLS,
	})
	// TLSToMembers shares its field with PoolTLS. Its row comes later, so that its value applies to HTTP pools.
	TLSToMembers = tlsGroup.declareRow(Row{
		Annotation: Annotation{Name: "tls-to-members", Kind: Bool, PerPort: true, Default: "`false`",
			Meaning: "Like `pool-enable-tls`, but only for ports that are `http` or `terminated-https`, and not with `proxy-protocol`. A port uses TLS if either annotation is `true`."},
		Field: boolField("TLS to members", func(s *tree.PoolSettings) **bool { return &s.TLSEnabled }),
		On:    HTTPPools, Feature: tree.Since(8), Importance: Protective, LeftoverIsHarmless: true,
	})
)

// These annotations configure pools and members.
var (
	Method = poolGroup.declareRow(Row{
		Annotation: Annotation{Name: "lb-method", Kind: Enum, Values: []string{"ROUND_ROBIN", "LEAST_CONNECTIONS", "SOURCE_IP", "SOURCE_IP_PORT"}, PerPort: true, Default: "class, `lb-method`", Upstream: true,
			Meaning: "The load balancing algorithm. `ovn` uses `SOURCE_IP_PORT`, unless you request `SOURCE_IP` and the load balancer already has it. " +
				"With `sessionAffinity: ClientIP`, amphora TCP pools that do not have affinity yet default to `SOURCE_IP`, because a single amphora otherwise loses its sessions at every update. " +
				"Clients can still move when members change. The affinity's `timeoutSeconds` applies only to amphora UDP and SCTP ports, where the default means 360 seconds."},
		Field: textField("method", func(s *tree.PoolSettings) **string { return &s.Method }), Custom: true,
	})
	NodeSelector = poolGroup.declare(Annotation{Name: "node-selector", Kind: Labels, Default: "`node-selector`", Upstream: true,
		Meaning: "Use only nodes that have all these labels, written as `name=value` or `name`. An empty value selects all nodes."})
	MaxMemberNodes = poolGroup.declare(Annotation{Name: "max-member-nodes", Kind: Int, Default: "`max-member-nodes`",
		Meaning: "With `externalTrafficPolicy: Cluster`, the number of usable nodes at which the pools are full. A full pool takes only a sample of further nodes. " +
			"0 makes all usable nodes members. A lower value removes no member: the pools shrink as their nodes leave."})
)

// These annotations configure health monitors.
var (
	EnableMonitor = monitorGroup.declare(Annotation{Name: "enable-health-monitor", Kind: Bool, PerPort: true, Default: "`create-monitor`; `true` with `externalTrafficPolicy: Local`", Upstream: true,
		Meaning: "Enable health checks. With `externalTrafficPolicy: Local`, they query kube-proxy for local pods. " +
			"Adopted load balancers and providers other than `amphora` get a new monitor only if you set this or `create-monitor`. " +
			"With `ovn`, [only the nodes with a pod are members](load-balancers.md#local-traffic-policy-with-ovn) instead."})
	MonitorPath = monitorGroup.declareRow(Row{
		Annotation: Annotation{Name: "health-monitor-http-path", Kind: Path, MaxLength: 2048, PerPort: true, Needs: "not `ovn`",
			Meaning: "The HTTP health check path for TCP ports. Requests use HTTP/1.0 without a `Host` header, and the PROXY protocol if enabled. " +
				"This and the next three annotations enable the monitor unless `enable-health-monitor` is `false`. An empty per-port value exempts that port. " +
				"Node checks ignore it with `externalTrafficPolicy: Local`."},
		Field: httpCheckField("URL path", func(m *tree.Monitor) **string { return &m.URLPath }), Custom: true,
	})
	MonitorCodes = monitorGroup.declareRow(Row{
		Annotation: Annotation{Name: "health-monitor-expected-codes", Kind: Codes, MaxLength: 64, PerPort: true, Default: "`200`", Needs: "not `ovn`",
			Meaning: "The status codes of a healthy member: one, a list such as `200,204`, or a range such as `200-299`. Without a path, `/` is requested."},
		Field: httpCheckField("expected codes", func(m *tree.Monitor) **string { return &m.ExpectedCodes }), Custom: true,
	})
	MonitorMethod = monitorGroup.declareRow(Row{
		Annotation: Annotation{Name: "health-monitor-http-method", Kind: Enum, Values: []string{"GET", "HEAD", "OPTIONS", "POST"}, PerPort: true, Default: "`GET`", Needs: "not `ovn`",
			Meaning: "The HTTP method of the health check."},
		Field: httpCheckField("HTTP method", func(m *tree.Monitor) **string { return &m.HTTPMethod }), Custom: true,
	})
	MonitorProtocol = monitorGroup.declare(Annotation{Name: "health-monitor-protocol", Kind: Enum, Values: []string{"tcp", "http", "https"}, PerPort: true, Needs: "not `ovn`",
		Default: "`tcp`; the backend's protocol if an HTTP check is configured",
		Meaning: "How the members of a TCP port are checked. `https` does not verify their certificates, unless `pool-ca-tls-container-ref` is set. Underlay assumes that the members speak HTTPS with TLS to the members, on a port whose `protocol` annotation is `https`, " +
			"and on a plain TCP port whose `appProtocol` is `https` or, without one, whose number is 443."})
	MonitorDelay = monitorGroup.declareRow(Row{
		Annotation: Annotation{Name: "health-monitor-delay", Kind: Int, Min: 1, PerPort: true, Upstream: true,
			Meaning: "Seconds between two checks of a member."},
		Field:     numberField("delay", func(m *tree.Monitor) **int { return &m.Delay }),
		ConfigKey: "monitor-delay", FromConfig: func(c *config.LoadBalancer) int { return int(c.MonitorDelay / time.Second) },
	})
	MonitorTimeout = monitorGroup.declareRow(Row{
		Annotation: Annotation{Name: "health-monitor-timeout", Kind: Int, Min: 1, PerPort: true, Upstream: true,
			Meaning: "Seconds after which a check times out."},
		Field:     numberField("timeout", func(m *tree.Monitor) **int { return &m.Timeout }),
		ConfigKey: "monitor-timeout", FromConfig: func(c *config.LoadBalancer) int { return int(c.MonitorTimeout / time.Second) },
	})
	MonitorRetries = monitorGroup.declareRow(Row{
		Annotation: Annotation{Name: "health-monitor-max-retries", Kind: Int, Min: 1, Max: 10, PerPort: true, Upstream: true,
			Meaning: "Consecutive successful checks that mark a member healthy."},
		Field:     numberField("retries", func(m *tree.Monitor) **int { return &m.MaxRetries }),
		ConfigKey: "monitor-max-retries", FromConfig: func(c *config.LoadBalancer) int { return c.MonitorMaxRetries },
	})
	MonitorRetriesDown = monitorGroup.declareRow(Row{
		Annotation: Annotation{Name: "health-monitor-max-retries-down", Kind: Int, Min: 1, Max: 10, PerPort: true, Upstream: true,
			Meaning: "Consecutive failed checks that mark a member unhealthy. An amphora resets the count at every update. " +
				"After you enable `externalTrafficPolicy: Local` or a pool is replaced, requests can be slow for up to a minute while it retries other nodes. " +
				"A value of 1 shortens this, but also removes a node briefly when kube-proxy restarts."},
		Field:     numberField("retries down", func(m *tree.Monitor) **int { return &m.MaxRetriesDown }),
		ConfigKey: "monitor-max-retries-down", FromConfig: func(c *config.LoadBalancer) int { return c.MonitorMaxRetriesDown },
	})
)

// SourceIP is the name of both a session persistence type and a load balancing algorithm.
const SourceIP = "SOURCE_IP"

// These rows have no annotation. The Service's spec requests the first two. Their names are keys in the
// load-balancer-settings annotation, and must not change.
var (
	Affinity = declareManualRow("session-affinity", persistenceRow(
		func(p tree.Persistence) string { return strings.TrimSpace(p.Type + " " + p.CookieName) },
		func(p *tree.Persistence, text string) bool {
			p.Type, p.CookieName, _ = strings.Cut(text, " ")
			return true
		}))
	AffinityTimeout = declareManualRow("session-affinity-timeout", persistenceRow(
		func(p tree.Persistence) string { return strconv.Itoa(p.Timeout) },
		func(p *tree.Persistence, text string) bool { p.Timeout = AtoiOrZero(text); return p.Type == SourceIP }))
	// The granularity is a netmask that groups clients, so that all clients of a group reach the same member.
	_ = declareManualRow("session-affinity-granularity", persistenceRow(
		func(p tree.Persistence) string { return p.Granularity },
		func(p *tree.Persistence, text string) bool { p.Granularity = text; return p.Type == SourceIP }))
	// Source: octavia/common/constants.py, SUPPORTED_SSL_HEADERS.
	_ = lists.Map([]string{
		"X-SSL-Client-Verify", "X-SSL-Client-Has-Cert", "X-SSL-Client-DN", "X-SSL-Client-CN", "X-SSL-Issuer",
		"X-SSL-Client-SHA1", "X-SSL-Client-Not-Before", "X-SSL-Client-Not-After",
	}, func(header string) string {
		return declareManualRow(strings.ToLower(header), Row{Field: headerField(header), On: TLSListeners, LeftoverIsHarmless: true, Custom: true})
	})
)

// These rows have no annotation either. They are the protections that only an operator sets, directly in Octavia.
var (
	_ = declareManualRow("listener-enabled", Row{
		Field: boolField("administrative state", func(s *tree.ListenerSettings) **bool { return &s.AdminUp }), Usual: []string{"true"}, Custom: true,
	})
	_ = declareManualRow("pool-enabled", Row{
		Field: boolField("administrative state", func(s *tree.PoolSettings) **bool { return &s.AdminUp }), Usual: []string{"true"}, Custom: true,
	})
	_ = declareManualRow("client-authentication", Row{
		Field: textField("client authentication", func(s *tree.ListenerSettings) **string { return &s.ClientAuthentication }),
		On:    TLSListeners, Feature: tree.Since(8), Usual: []string{"NONE"}, Custom: true,
	})
	_ = declareManualRow("client-ca-tls-container-ref", certificateRow(TLSListeners, authenticatesClients,
		textField("CA of the clients", func(s *tree.ListenerSettings) **string { return &s.ClientCATLSContainerRef })))
	_ = declareManualRow("client-crl-container-ref", certificateRow(TLSListeners, authenticatesClients,
		textField("revocation list", func(s *tree.ListenerSettings) **string { return &s.ClientCRLContainerRef })))
	_ = declareManualRow("pool-crl-container-ref", certificateRow(TCPPools, poolHasTLS,
		textField("revocation list", func(s *tree.PoolSettings) **string { return &s.CRLContainerRef })))
	_ = declareManualRow("pool-tls-versions", poolTLSRow(18, usualTLSVersions,
		setField("TLS versions", func(s *tree.PoolSettings) *[]string { return &s.TLSVersions })))
	_ = declareManualRow("pool-tls-ciphers", poolTLSRow(15, usualTLSCiphers,
		textField("TLS ciphers", func(s *tree.PoolSettings) **string { return &s.TLSCiphers })))
	_ = declareManualRow("pool-alpn-protocols", poolTLSRow(24, usualALPN,
		listField("ALPN protocols", func(s *tree.PoolSettings) *[]string { return &s.ALPNProtocols })))
)

// certificateRow returns the row for a reference to Barbican that has no annotation.
func certificateRow(on Ports, inEffect func(*tree.Listener) bool, field Field) Row {
	return Row{
		Annotation: Annotation{Certificate: true}, Field: field, On: on, Feature: tree.Since(8), Usual: []string{""}, InEffect: inEffect, Custom: true,
	}
}

// poolTLSRow returns the row for a TLS setting of a pool that Octavia fills in by default, from API 2.minor on.
func poolTLSRow(minor int, usual []string, field Field) Row {
	return Row{
		Annotation: Annotation{Default: OctaviasDefault}, Field: field, On: TCPPools, Feature: tree.Since(minor), Usual: usual, InEffect: poolHasTLS, Custom: true,
	}
}

func poolHasTLS(l *tree.Listener) bool { return ptr.Deref(l.Pool.Settings.TLSEnabled, false) }

func authenticatesClients(l *tree.Listener) bool {
	return ptr.Deref(l.Settings.ClientAuthentication, "NONE") != "NONE"
}

// persistenceRow returns the row for one part of the session persistence, which Octavia updates as a whole. update reports
// whether the value fits the other parts.
func persistenceRow(format func(tree.Persistence) string, update func(*tree.Persistence, string) bool) Row {
	locate := func(s *tree.PoolSettings) **tree.Persistence { return &s.Persistence }
	return Row{Field: newField("session persistence", locate, pointerTo(format, update)), LeftoverIsHarmless: true, Custom: true}
}

func checkCiphers(text string) (message, advice string) {
	if !cipherListPattern.MatchString(text) {
		return "is not a list of ciphers", "use names in OpenSSL's notation, separated by colons"
	}
	return "", ""
}

// SelectsNoCipher reports whether OpenSSL selects no cipher from a list, so that HAProxy rejects it. In such a list, every
// item removes or reorders ciphers, or is a TLS 1.3 suite, which OpenSSL configures separately.
// Source: https://docs.openssl.org/3.0/man1/openssl-ciphers/
func SelectsNoCipher(list string) bool { return noCipherPattern.MatchString(list) }
