package setting

import "underlay/pkg/loadbalancer/tree"

// This file declares the annotations for listeners, TLS, pools and health monitors. Most of them can be set per port.
// Each variable holds the name of its annotation.

// maxTimeout is the longest timeout that Octavia accepts, in milliseconds: 24 days.
// Source: octavia/common/constants.py, MAX_TIMEOUT.
const maxTimeout = 24 * 24 * 60 * 60 * 1000

var (
	Protocol = listenerGroup.declare(Annotation{Name: "protocol", Kind: Enum, Values: []string{"tcp", "udp", "sctp", "http", "https", "terminated-https"}, PerPort: true, OnlyPort: true, Default: "derived from the other annotations or the port",
		Meaning: "The listener's protocol. `http` parses requests, `terminated-https` terminates TLS with the port's certificate and forwards HTTP, `https` passes TLS through, " +
			"`tcp`, `udp` and `sctp` forward traffic unchanged. It must match the port's `protocol`."})
	UseAppProtocol = listenerGroup.declare(Annotation{Name: "use-app-protocol", Kind: Bool, Default: "`use-app-protocol`",
		Meaning: "Choose the listener's protocol by the port's `appProtocol`, unless an annotation of the port sets it: `http` and `kubernetes.io/ws` are `http`; `https` and `kubernetes.io/wss` are `terminated-https` " +
			"with a certificate and `https` without; `tcp`, `tls`, `ssl`, `grpc`, `grpcs` and `kubernetes.io/h2c` are `tcp`. Other values have no effect."})
	ForwardedFor = listenerGroup.declare(Annotation{Name: "x-forwarded-for", Kind: Bool, PerPort: true, Default: "`false`", Upstream: true, Needs: "not `ovn`",
		Meaning: "Add the client's address to requests as `X-Forwarded-For`. TCP ports then default to `http`."})
	ForwardedPort = listenerGroup.declare(Annotation{Name: "x-forwarded-port", Kind: Bool, PerPort: true, Default: "`false`", Needs: "not `ovn`",
		Meaning: "Add the listener's port as `X-Forwarded-Port`. TCP ports then default to `http`."})
	ForwardedProto = listenerGroup.declare(Annotation{Name: "x-forwarded-proto", Kind: Bool, PerPort: true, Default: "`false`", Needs: "not `ovn`",
		Meaning: "Add `http` or `https` as `X-Forwarded-Proto`. TCP ports then default to `http`."})
	ProxyProtocol = listenerGroup.declare(Annotation{Name: "proxy-protocol", Kind: Enum, Values: []string{"true", "false", "v1", "v2"}, Exact: true, PerPort: true, Default: "`false`", Upstream: true, Needs: "not `ovn`; `v2`: Octavia 2.22",
		Meaning: "Send the client's address to the members with the PROXY protocol, version 1 (`true`, `v1`) or 2 (`v2`). UDP and SCTP ports are left as they are. Cannot be combined with `x-forwarded-…` on one port."})
	_ = listenerGroup.declareListenerField(
		PortSetting{Field: NumberField(func(l *tree.Listener) **int { return &l.Settings.ConnectionLimit })},
		Annotation{Name: "connection-limit", Kind: Int, Min: -1, PerPort: true, Default: "-1", Upstream: true,
			Meaning: "Maximum concurrent connections of a listener; -1 means no limit."})
	_ = listenerGroup.declareListenerField(
		PortSetting{RequiredFeature: tree.Timeouts, Field: NumberField(func(l *tree.Listener) **int { return &l.Settings.TimeoutClientData })},
		Annotation{Name: "timeout-client-data", Kind: Int, Max: maxTimeout, PerPort: true, Default: "50000", Upstream: true, Needs: "Octavia 2.1, not `ovn`",
			Meaning: "Client idle timeout in milliseconds. 0 selects the cloud's default rather than disabling the timeout."})
	_ = listenerGroup.declareListenerField(
		PortSetting{RequiredFeature: tree.Timeouts, Field: NumberField(func(l *tree.Listener) **int { return &l.Settings.TimeoutMemberConnect })},
		Annotation{Name: "timeout-member-connect", Kind: Int, Max: maxTimeout, PerPort: true, Default: "5000", Upstream: true, Needs: "Octavia 2.1, not `ovn`",
			Meaning: "Milliseconds to connect to a member. With 0 an amphora uses the cloud's default, usually 5000."})
	_ = listenerGroup.declareListenerField(
		PortSetting{RequiredFeature: tree.Timeouts, Field: NumberField(func(l *tree.Listener) **int { return &l.Settings.TimeoutMemberData })},
		Annotation{Name: "timeout-member-data", Kind: Int, Max: maxTimeout, PerPort: true, Default: "50000", Upstream: true, Needs: "Octavia 2.1, not `ovn`",
			Meaning: "Backend idle timeout in milliseconds. 0 selects the cloud's default rather than disabling the timeout."})
	_ = listenerGroup.declareListenerField(
		PortSetting{RequiredFeature: tree.Timeouts, Field: NumberField(func(l *tree.Listener) **int { return &l.Settings.TimeoutTCPInspect })},
		Annotation{Name: "timeout-tcp-inspect", Kind: Int, Max: maxTimeout, PerPort: true, Default: "0", Upstream: true, Needs: "Octavia 2.1, not `ovn`",
			Meaning: "Milliseconds to wait for more packets when content is inspected."})
)

var (
	TlsContainer = tlsGroup.declare(Annotation{Name: "default-tls-container-ref", Kind: Text, MaxLength: MaxTextLength, PerPort: true, Default: "`default-tls-container-ref`", Upstream: true, Needs: "not `ovn`",
		Meaning: "Reference to the certificate's Barbican container or secret. TCP ports then default to `terminated-https`. An empty value means no certificate and overrides cloud.conf."})
	SniContainers = tlsGroup.declare(Annotation{Name: "sni-container-refs", Kind: List, PerPort: true, Needs: "not `ovn`",
		Meaning: "Barbican references of additional certificates, selected by SNI. The first is the default unless you set `default-tls-container-ref`."})
	TlsSecrets = tlsGroup.declare(Annotation{Name: "tls-secrets", Kind: List, PerPort: true, Needs: "Barbican, not `ovn`",
		Meaning: "Names of [TLS Secrets](../how-to/run-an-ingress-controller.md#tls-termination) in the Service's namespace. TCP ports then default to `terminated-https`. " +
			"Cannot be combined with Barbican references on one port."})
	TlsVersions = tlsGroup.declareListenerField(
		PortSetting{OnlyTLS: true, RequiredFeature: tree.TLSVersions, SecurityCritical: true, Field: SortedListField(func(l *tree.Listener) *[]string { return &l.Settings.TLSVersions })},
		Annotation{Name: "tls-versions", Kind: List, Values: []string{"SSLv3", "TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"}, PerPort: true, Default: OctaviasDefault, Needs: "Octavia 2.17, not `ovn`",
			Meaning: "TLS versions that clients may use."})
	TlsCiphers = tlsGroup.declareListenerField(
		PortSetting{OnlyTLS: true, RequiredFeature: tree.TLSCiphers, SecurityCritical: true, Field: TextField(func(l *tree.Listener) **string { return &l.Settings.TLSCiphers })},
		Annotation{Name: "tls-ciphers", Kind: Text, MaxLength: 2048, PerPort: true, Default: OctaviasDefault, Needs: "Octavia 2.15, not `ovn`",
			Meaning: "Ciphers in OpenSSL's notation, separated by colons; at most 2048 characters. In an amphora they apply up to TLS 1.2, and the list must select one of those."})
	AlpnProtocols = tlsGroup.declareListenerField(
		PortSetting{OnlyTLS: true, RequiredFeature: tree.ALPN, Field: listField(func(l *tree.Listener) *[]string { return &l.Settings.ALPNProtocols })},
		Annotation{Name: "alpn-protocols", Kind: List, Values: []string{"h2", "http/1.1", "http/1.0"}, PerPort: true, Default: OctaviasDefault, Needs: "Octavia 2.20, not `ovn`",
			Meaning: "Protocols that ALPN offers, the preferred one first."})
	HstsMaxAge = tlsGroup.declare(Annotation{Name: "hsts-max-age", Kind: Int, PerPort: true, Default: "0", Needs: "Octavia 2.27, not `ovn`",
		Meaning: "Seconds for which browsers are told to use HTTPS only (HTTP Strict Transport Security); 0 disables it."})
	HstsSubdomains = tlsGroup.declare(Annotation{Name: "hsts-include-subdomains", Kind: Bool, PerPort: true, Default: "`false`", Needs: "Octavia 2.27, not `ovn`",
		Meaning: "Apply HSTS to all subdomains too. Needs `hsts-max-age`."})
	HstsPreload = tlsGroup.declare(Annotation{Name: "hsts-preload", Kind: Bool, PerPort: true, Default: "`false`", Needs: "Octavia 2.27, not `ovn`",
		Meaning: "Allow browsers to include the domain in their HSTS preload lists. Needs `hsts-max-age`."})
	TlsToMembers = tlsGroup.declare(Annotation{Name: "tls-to-members", Kind: Bool, PerPort: true, Default: "`false`", Needs: "Octavia 2.8, not `ovn`",
		Meaning: "Use TLS to the members too, on ports that are `http` or `terminated-https`. It cannot be combined with `proxy-protocol`."})
)

var (
	Method = poolGroup.declare(Annotation{Name: "lb-method", Kind: Enum, Values: []string{"ROUND_ROBIN", "LEAST_CONNECTIONS", "SOURCE_IP", "SOURCE_IP_PORT"}, PerPort: true, Default: "class, `lb-method`", Upstream: true,
		Meaning: "The load balancing algorithm. `ovn` uses `SOURCE_IP_PORT`, unless you request `SOURCE_IP` and the load balancer already has it. " +
			"With `sessionAffinity: ClientIP`, amphora TCP pools that do not have affinity yet default to `SOURCE_IP`, because a single amphora otherwise loses its sessions at every update. " +
			"Clients can still move when members change. The affinity's `timeoutSeconds` applies only to amphora UDP and SCTP ports, where the default means 360 seconds."})
	NodeSelector = poolGroup.declare(Annotation{Name: "node-selector", Kind: Labels, Default: "`node-selector`", Upstream: true,
		Meaning: "Use only nodes that have all these labels, written as `name=value` or `name`. An empty value selects all nodes."})
	MaxMemberNodes = poolGroup.declare(Annotation{Name: "max-member-nodes", Kind: Int, Default: "`max-member-nodes`",
		Meaning: "With `externalTrafficPolicy: Cluster`, the number of usable nodes at which the pools are full. A full pool takes only a sample of further nodes. " +
			"0 makes all usable nodes members. A lower value removes no member: the pools shrink as their nodes leave."})
)

var (
	EnableMonitor = monitorGroup.declare(Annotation{Name: "enable-health-monitor", Kind: Bool, PerPort: true, Default: "`create-monitor`; `true` with `externalTrafficPolicy: Local`", Upstream: true,
		Meaning: "Enable health checks. With `externalTrafficPolicy: Local`, they query kube-proxy for local pods. " +
			"Adopted load balancers and providers other than `amphora` get a new monitor only if you set this or `create-monitor`. " +
			"With `ovn`, [only the nodes with a pod are members](../how-to/expose-a-service.md#client-source-ip-with-ovn) instead."})
	MonitorPath = monitorGroup.declare(Annotation{Name: "health-monitor-http-path", Kind: Path, MaxLength: 2048, PerPort: true, Needs: "not `ovn`",
		Meaning: "The HTTP health check path for TCP ports. Requests use HTTP/1.0 without a `Host` header, and the PROXY protocol if enabled. " +
			"This and the next three annotations enable the monitor unless `enable-health-monitor` is `false`. An empty per-port value exempts that port. " +
			"Node checks ignore it with `externalTrafficPolicy: Local`."})
	MonitorCodes = monitorGroup.declare(Annotation{Name: "health-monitor-expected-codes", Kind: Codes, MaxLength: 64, PerPort: true, Default: "`200`", Needs: "not `ovn`",
		Meaning: "The status codes of a healthy member: one, a list such as `200,204`, or a range such as `200-299`. Without a path, `/` is requested."})
	MonitorMethod = monitorGroup.declare(Annotation{Name: "health-monitor-http-method", Kind: Enum, Values: []string{"GET", "HEAD", "OPTIONS", "POST"}, PerPort: true, Default: "`GET`", Needs: "not `ovn`",
		Meaning: "The HTTP method of the health check."})
	MonitorProtocol = monitorGroup.declare(Annotation{Name: "health-monitor-protocol", Kind: Enum, Values: []string{"tcp", "http", "https"}, PerPort: true, Needs: "not `ovn`",
		Default: "`tcp`; the backend's protocol if an HTTP check is configured",
		Meaning: "How the members of a TCP port are checked. `https` does not verify their certificates. Underlay assumes that the members speak HTTPS with `tls-to-members`, on a port whose `protocol` annotation is `https`, " +
			"and on a plain TCP port whose `appProtocol` is `https` or, without one, whose number is 443."})
	MonitorDelay = monitorGroup.declare(Annotation{Name: "health-monitor-delay", Kind: Int, Min: 1, PerPort: true, Default: "`monitor-delay`", Upstream: true,
		Meaning: "Seconds between two checks of a member."})
	MonitorTimeout = monitorGroup.declare(Annotation{Name: "health-monitor-timeout", Kind: Int, Min: 1, PerPort: true, Default: "`monitor-timeout`", Upstream: true,
		Meaning: "Seconds after which a check times out."})
	MonitorRetries = monitorGroup.declare(Annotation{Name: "health-monitor-max-retries", Kind: Int, Min: 1, Max: 10, PerPort: true, Default: "`monitor-max-retries`", Upstream: true,
		Meaning: "Consecutive successful checks that mark a member healthy."})
	MonitorRetriesDown = monitorGroup.declare(Annotation{Name: "health-monitor-max-retries-down", Kind: Int, Min: 1, Max: 10, PerPort: true, Default: "`monitor-max-retries-down`", Upstream: true,
		Meaning: "Consecutive failed checks that mark a member unhealthy. An amphora resets the count at every update. " +
			"After you enable `externalTrafficPolicy: Local` or a pool is replaced, requests can be slow for up to a minute while it retries other nodes. " +
			"A value of 1 shortens this, but also removes a node briefly when kube-proxy restarts."})
)
