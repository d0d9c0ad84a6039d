package tree

import "fmt"

// Version is an Octavia API version, such as 2.26.
type Version struct{ Major, Minor int }

// String formats the version like "2.26".
func (v Version) String() string { return fmt.Sprintf("%d.%d", v.Major, v.Minor) }

// AtLeast reports whether the API version is 2.minor or later.
func (v Version) AtLeast(minor int) bool {
	return v.Major > 2 || v.Major == 2 && v.Minor >= minor
}

// Capabilities determines which features a load balancer supports. A feature is used only if both the API version and
// the provider support it.
type Capabilities struct {
	Version  Version
	Provider string // "amphora", "ovn", …
}

// OVN is the name of the ovn provider, which balances traffic in Open vSwitch and supports only layer 4.
// Source: ovn-octavia-provider, ovn_octavia_provider/driver.py.
const OVN = "ovn"

// OVNPort is the name prefix of the VIP ports that the ovn provider creates. With that provider, floating IPs work only
// on ports with this prefix (ovn_octavia_provider/event.py, LogicalSwitchPortUpdateEvent).
const OVNPort = "ovn-lb-vip-"

// IsAmphora reports whether provider is one of the names of the amphora provider.
// Source: octavia/setup.cfg, octavia.api.drivers.
func IsAmphora(provider string) bool {
	return provider == "amphora" || provider == "amphorav2" || provider == "octavia"
}

// Feature is an Octavia feature whose support depends on the API version or the provider.
type Feature struct {
	// These fields are minor API versions, such as 26 for 2.26:
	//   - since is the version that introduced the feature.
	//   - ovnSince is the first version in which the ovn provider supports the feature.
	//   - amphoraFixedIn is set if the feature is broken in the amphora provider from Xena (2.24) on. It is the first
	//     version in which the feature works again.
	since, ovnSince, amphoraFixedIn int
	// amphoraOnly is true if the feature is not used with third-party providers, because they might accept the setting
	// without applying it.
	amphoraOnly bool
}

// xenaMinorVersion is the minor API version that both Wallaby and Xena report. The amphora v2 driver became the default
// while the API had this version.
const xenaMinorVersion = 24

// always and never stand in for a minor API version in a Feature: every version supports the feature, or none does.
const always, never = 0, -1

// Since returns a feature that API version 2.minor introduced, and that the ovn provider lacks.
func Since(minor int) Feature { return Feature{since: minor, ovnSince: never} }

// Requirements returns the minor API version that introduced the feature, and whether the ovn provider can support it.
func (f Feature) Requirements() (minor int, withOVN bool) { return f.since, f.ovnSince != never }

// These features can be passed to Capabilities.Has. The API versions are from octavia/api/root_controller.py. The rows
// of package setting declare their own.
var (
	Tags                = Feature{since: 5, ovnSince: 5} // tags on all Octavia resources
	Flavors             = Feature{since: 6, ovnSince: never}
	AllowedCIDRs        = Feature{since: 12, ovnSince: never}
	AvailabilityZones   = Feature{since: 14, ovnSince: never}
	UDPWithHTTPMonitor  = Feature{since: 16, ovnSince: never} // HTTP or TCP health monitors on a UDP pool
	ProxyV2Pools        = Feature{since: 22, ovnSince: never}
	SCTPListeners       = Feature{since: 23, ovnSince: 23}
	PrometheusListeners = Feature{since: 25, ovnSince: never}
	VIPSecurityGroups   = Feature{since: 29, ovnSince: never}
	Layer7              = Feature{since: always, ovnSince: never} // HTTP, TERMINATED_HTTPS, PROXY, insert_headers
	MonitorPort         = Feature{since: always, ovnSince: never} // a member is monitored on another port

	// Weights is support for member weights. Open vSwitch has none, so a member with weight 0 would still get traffic
	// (ovn_octavia_provider/driver.py, member_create). The drivers of A10 and VMware NSX ignore or reject weight 0.
	Weights = Feature{since: always, ovnSince: never, amphoraOnly: true}
	// AdditionalVIPs is support for more than one VIP. The ovn provider ignores additional VIPs before its release
	// 6.0.0 (ovn_octavia_provider/driver.py, create_vip_port).
	AdditionalVIPs = Feature{since: 26, ovnSince: 28}
	// SessionPersistence is support for session persistence on pools. The ovn provider ignores the setting before its
	// release 5.0.0 (ovn-octavia-provider, commit 382ddb0).
	SessionPersistence = Feature{since: always, ovnSince: 27}
	// FullyPopulatedCreate is support for creating a load balancer with its listeners and pools in one request. These
	// releases ignore the child resources, which then stay in PENDING_CREATE:
	//   - the ovn provider before Yoga (https://bugs.launchpad.net/neutron/+bug/1958964)
	//   - the amphora provider without a jobboard in Xena, 10.0.0 and 11.0.0 (octavia, commit 216cce39)
	//
	// The API does not show whether a patch release has fixed the bug, so these release series are excluded entirely.
	FullyPopulatedCreate = Feature{since: always, ovnSince: 25, amphoraFixedIn: 27}
	// DualStackCIDRs is support for allowed CIDRs of both IP families on a dual-stack load balancer. Octavia 12.0.0 and
	// releases before 11.0.2 reject CIDRs of the second family (octavia, commit 60f579b6).
	DualStackCIDRs = Feature{since: 27, ovnSince: never}
	// MonitorsInFullyPopulatedCreate is support for health monitors in the request that creates a load balancer. The
	// ovn provider ignores such monitors up to the first releases of Yoga and Zed
	// (https://bugs.launchpad.net/neutron/+bug/1997094).
	MonitorsInFullyPopulatedCreate = Feature{since: always, ovnSince: 27}
)

// ThirdParty reports whether the provider is known to be neither amphora nor ovn.
func (c Capabilities) ThirdParty() bool {
	return c.Provider != "" && c.Provider != OVN && !IsAmphora(c.Provider)
}

// Has reports whether the feature can be used.
func (c Capabilities) Has(f Feature) bool {
	if f.amphoraOnly && c.ThirdParty() {
		return false
	}
	if c.Provider == OVN {
		return f.ovnSince != never && c.Version.AtLeast(f.ovnSince)
	}
	if IsAmphora(c.Provider) && c.Version.AtLeast(xenaMinorVersion) && !c.Version.AtLeast(f.amphoraFixedIn) {
		return false
	}
	return f.since == always || c.Version.AtLeast(f.since)
}

// SourceIPPort reports whether the SOURCE_IP_PORT algorithm (API 2.13) is available. It is the only algorithm of the
// ovn provider, and the amphora provider rejects it.
// Source: octavia/api/drivers/amphora_driver/v2/driver.py, _validate_pool_algorithm.
func (c Capabilities) SourceIPPort() bool { return c.Version.AtLeast(13) && !IsAmphora(c.Provider) }
