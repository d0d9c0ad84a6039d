package tree

import (
	"cmp"
	"net"
	"strconv"
	"time"

	"k8s.io/utils/ptr"
)

// Pool is an Octavia pool with its members and monitor. Protocol is immutable. In a desired pool, ID is normally empty.
// Setting it makes the Service take over that existing pool.
// API: https://docs.openstack.org/api-ref/load-balancer/v2/#pools
type Pool struct {
	ID, BalancerID, Name string
	Tags                 []string
	Protocol             Protocol
	Settings             PoolSettings
	// Members are sorted by Target. A pool returned by a list call has only MemberIDs.
	Members   []Member
	MemberIDs []string
	// FollowsPods is true in a desired pool whose members are the nodes with a pod of the Service.
	FollowsPods bool
	// MonitorID is empty if the pool has no health monitor. The meaning of a nil Monitor depends on the pool: in an
	// actual pool the monitor is absent or has not been read, and in a desired pool no monitor is wanted.
	MonitorID string
	Monitor   *Monitor
	// ListenerIDs are the IDs of the listeners that use the pool.
	ListenerIDs []string
	// UpdatedAt is Octavia's updated_at (or created_at), as text. It advances with every change to the pool, a member
	// or the monitor.
	UpdatedAt string

	Provisioning Provisioning
}

// MonitorPort returns the monitor port of the first member, or nil.
func (p *Pool) MonitorPort() *int {
	if len(p.Members) == 0 {
		return nil
	}
	return p.Members[0].MonitorPort
}

// PoolSettings holds the mutable settings of a pool.
type PoolSettings struct {
	AdminUp *bool
	// Method is lb_algorithm: ROUND_ROBIN, LEAST_CONNECTIONS, SOURCE_IP, SOURCE_IP_PORT (2.13).
	Method *string
	// Persistence with an empty Type disables session persistence. Nil leaves the setting unchanged.
	Persistence *Persistence
	// TLSEnabled is true if the load balancer uses TLS to connect to the members.
	TLSEnabled *bool
	// The references are Barbican URLs of the certificate that the load balancer presents to the members, the CA that
	// verifies the members, and that CA's revocation list (API 2.8).
	TLSContainerRef, CATLSContainerRef, CRLContainerRef *string
	TLSVersions                                         []string // sorted (API 2.18)
	TLSCiphers                                          *string  // OpenSSL list (API 2.15)
	ALPNProtocols                                       []string // in order of preference (API 2.24)
}

// TLS returns a copy that contains only the TLS settings.
func (s *PoolSettings) TLS() PoolSettings {
	tls := *s
	tls.AdminUp, tls.Method, tls.Persistence = nil, nil, nil
	return tls
}

// HasCertificates reports whether the pool has a client certificate or a CA.
func (s *PoolSettings) HasCertificates() bool {
	return ptr.Deref(s.TLSContainerRef, "") != "" || ptr.Deref(s.CATLSContainerRef, "") != ""
}

// HasCA reports whether the pool uses TLS, and has a CA for the certificates of its members.
func (s *PoolSettings) HasCA() bool {
	return ptr.Deref(s.TLSEnabled, false) && ptr.Deref(s.CATLSContainerRef, "") != ""
}

// Persistence holds the session persistence settings of a pool.
type Persistence struct {
	Type        string // SOURCE_IP, HTTP_COOKIE, APP_COOKIE
	CookieName  string // APP_COOKIE only
	Timeout     int    // seconds; SOURCE_IP of UDP and SCTP only
	Granularity string // netmask; SOURCE_IP of UDP and SCTP only
}

// Target is the address and port of a member. It is immutable, and unique within a pool.
type Target struct {
	Address string // IP address in canonical form
	Port    int
}

// String formats the target like "10.0.0.7:30080" or "[fd00::7]:30080".
func (t Target) String() string { return net.JoinHostPort(t.Address, strconv.Itoa(t.Port)) }

// Compare orders targets by address, then port.
func (t Target) Compare(other Target) int {
	return cmp.Or(cmp.Compare(t.Address, other.Address), cmp.Compare(t.Port, other.Port))
}

// Member is one backend: a node at a NodePort, or a pod. SubnetID is immutable.
// API: https://docs.openstack.org/api-ref/load-balancer/v2/#members
type Member struct {
	Target
	ID       string
	Name     string
	SubnetID *string
	// Weight defaults to 1. A member with weight 0 receives no new connections.
	Weight *int
	// MonitorPort is the port for health checks. 0 means the member's own port.
	MonitorPort *int
	// DrainedFrom is the weight that the member had before the controller set it to 0 to drain the member. It allows
	// the weight to be restored. It is 0 unless the controller is draining the member.
	DrainedFrom int
	// A difference in Disabled, Backup or MonitorAddress does not cause a member update. A desired member must still
	// carry the current values, because a batch update for any other reason would reset them.
	Disabled, Backup bool
	MonitorAddress   string

	Provisioning Provisioning
	Operating    Operating
}

// Monitor is a health monitor. Type is immutable.
// API: https://docs.openstack.org/api-ref/load-balancer/v2/#health-monitor
type Monitor struct {
	ID, PoolID, Name string
	Type             string // TCP, HTTP, HTTPS, UDP-CONNECT, SCTP, PING, TLS-HELLO
	// Delay and Timeout are in seconds; Timeout must be below Delay.
	Delay, Timeout, MaxRetries, MaxRetriesDown *int
	// The HTTP fields are nil unless the monitor makes HTTP requests.
	HTTPMethod, URLPath, ExpectedCodes *string
	// Disabled is true if the monitor is administratively down. The controller never writes this setting.
	Disabled bool

	Provisioning Provisioning
}

// Detection returns how long the monitor can take to change the status of a member.
func (m *Monitor) Detection() time.Duration {
	delay, retries := ptr.Deref(m.Delay, 0), max(ptr.Deref(m.MaxRetries, 0), ptr.Deref(m.MaxRetriesDown, 0))
	return time.Duration(retries*(delay+ptr.Deref(m.Timeout, 0))+delay) * time.Second
}
