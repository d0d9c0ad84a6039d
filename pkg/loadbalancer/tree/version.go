package tree

import "fmt"

// Version is an Octavia API version, such as 2.26.
type Version struct{ Major, Minor int }

// String is "2.26".
func (v Version) String() string { return fmt.Sprintf("%d.%d", v.Major, v.Minor) }

// AtLeast reports whether the API version is 2.minor or later.
func (v Version) AtLeast(minor int) bool {
	return v.Major > 2 || v.Major == 2 && v.Minor >= minor
}

// Capabilities is what a load balancer can do here: the API's version and the
// provider's own limits together. A feature is used only where both allow it.
type Capabilities struct {
	Version  Version
	Provider string // "amphora", "ovn", …
}

// OVN is the provider that balances in Open vSwitch, layer 4 only.
// Source: ovn-octavia-provider, ovn_octavia_provider/driver.py.
const OVN = "ovn"

// OVNPort is the name prefix of the VIP ports that OVN creates. Floating IPs work on no others
// (ovn_octavia_provider/event.py, LogicalSwitchPortUpdateEvent).
const OVNPort = "ovn-lb-vip-"

// The features, each by the API version that brought it, and by provider.
// Source: octavia/api/root_controller.py lists what came when.

// FullyPopulatedCreate are load balancers created together with their listeners and pools. Before Yoga (2.25) the
// provider ovn ignores those, and they stay PENDING_CREATE.
// Source: https://bugs.launchpad.net/neutron/+bug/1958964.
func (c Capabilities) FullyPopulatedCreate() bool { return c.Version.AtLeast(25) || c.Provider != OVN }

// MonitorsInFullyPopulatedCreate are health monitors created together with their load balancer. The provider ovn of
// the first releases of Yoga (2.25) and Zed (2.26) ignores those, and they stay PENDING_CREATE.
// Source: https://bugs.launchpad.net/neutron/+bug/1997094.
func (c Capabilities) MonitorsInFullyPopulatedCreate() bool {
	return c.Version.AtLeast(27) || c.Provider != OVN
}

// Timeouts of listeners (2.1).
func (c Capabilities) Timeouts() bool { return c.Version.AtLeast(1) && c.Provider != OVN }

// Tags on every object (2.5).
func (c Capabilities) Tags() bool { return c.Version.AtLeast(5) }

// Flavors (2.6).
func (c Capabilities) Flavors() bool { return c.Version.AtLeast(6) && c.Provider != OVN }

// MemberTLS is for pools that speak TLS to their members (2.8).
func (c Capabilities) MemberTLS() bool { return c.Version.AtLeast(8) && c.Provider != OVN }

// AllowedCIDRs on listeners (2.12).
func (c Capabilities) AllowedCIDRs() bool { return c.Version.AtLeast(12) && c.Provider != OVN }

// SourceIPPort is the algorithm SOURCE_IP_PORT (2.13), the only one of ovn, which
// amphorae refuse.
// Source: octavia/api/drivers/amphora_driver/v2/driver.py, _validate_pool_algorithm.
func (c Capabilities) SourceIPPort() bool { return !IsAmphora(c.Provider) && c.Version.AtLeast(13) }

// AvailabilityZones (2.14).
func (c Capabilities) AvailabilityZones() bool { return c.Version.AtLeast(14) && c.Provider != OVN }

// TLSCiphers on listeners (2.15).
func (c Capabilities) TLSCiphers() bool { return c.Version.AtLeast(15) && c.Provider != OVN }

// UDPWithHTTPMonitor is a UDP pool watched by HTTP or TCP (2.16).
func (c Capabilities) UDPWithHTTPMonitor() bool { return c.Version.AtLeast(16) && c.Provider != OVN }

// TLSVersions on listeners (2.17).
func (c Capabilities) TLSVersions() bool { return c.Version.AtLeast(17) && c.Provider != OVN }

// ALPN on listeners (2.20).
func (c Capabilities) ALPN() bool { return c.Version.AtLeast(20) && c.Provider != OVN }

// ProxyV2 pools (2.22).
func (c Capabilities) ProxyV2() bool { return c.Version.AtLeast(22) && c.Provider != OVN }

// SCTP listeners and pools (2.23).
func (c Capabilities) SCTP() bool { return c.Version.AtLeast(23) }

// PrometheusListener (2.25).
func (c Capabilities) PrometheusListener() bool { return c.Version.AtLeast(25) && c.Provider != OVN }

// AdditionalVIPs (2.26). The provider ovn drops them before its release 6.0.0, which came with 2.28
// (ovn_octavia_provider/driver.py, create_vip_port).
func (c Capabilities) AdditionalVIPs() bool {
	return c.Version.AtLeast(28) || c.Version.AtLeast(26) && c.Provider != OVN
}

// SessionPersistence is accepted by all, and ignored by the provider ovn before its release 5.0.0,
// which came with 2.27 (ovn-octavia-provider, commit 382ddb0).
func (c Capabilities) SessionPersistence() bool { return c.Version.AtLeast(27) || c.Provider != OVN }

// HSTS on listeners (2.27).
func (c Capabilities) HSTS() bool { return c.Version.AtLeast(27) && c.Provider != OVN }

// VIPSecurityGroups (2.29).
func (c Capabilities) VIPSecurityGroups() bool { return c.Version.AtLeast(29) && c.Provider != OVN }

// Layer7 is HTTP, TERMINATED_HTTPS, PROXY, insert_headers.
func (c Capabilities) Layer7() bool { return c.Provider != OVN }

// MonitorPort reports whether a member may be monitored on another port.
func (c Capabilities) MonitorPort() bool { return c.Provider != OVN }

// Weights reports whether members have weights. Open vSwitch does not support them, so a member with weight 0 would get
// traffic like the others (ovn_octavia_provider/driver.py, member_create).
func (c Capabilities) Weights() bool { return c.Provider != OVN }

// IsAmphora reports whether a provider is Octavia's own, by any of its names.
func IsAmphora(provider string) bool {
	return provider == "amphora" || provider == "amphorav2" || provider == "octavia"
}
