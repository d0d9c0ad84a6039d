package config

import "time"

// Config is a whole cloud.conf after reading, defaulting and validating.
// Every field is documented where its key is declared (keys_*.go).
type Config struct {
	Global Global
	// Clouds are the [Global "name"] sections (several clouds, for CSI).
	Clouds              map[string]*Global
	Networking          Networking
	Route               Route
	Metadata            Metadata
	LoadBalancer        LoadBalancer
	LoadBalancerClasses map[string]*LoadBalancerClass
	BlockStorage        BlockStorage
}

// Global has the address of Keystone and the credentials.
type Global struct {
	AuthURL, Region                                        string
	UserID, Username, Password                             string
	TenantID, TenantName, TenantDomainID, TenantDomainName string
	UserDomainID, UserDomainName, DomainID, DomainName     string
	TrustID, TrusteeID, TrusteePassword                    string
	Token                                                  string
	ApplicationCredentialID, ApplicationCredentialName     string
	ApplicationCredentialSecret                            string
	EndpointType                                           string // public, internal or admin
	RequestsPerSecond                                      int
	CAFile, CertFile, KeyFile                              string
	TLSInsecure                                            bool
	UseClouds                                              bool
	CloudsFile, Cloud                                      string
	// AuthType is OIDCAccessToken, OIDCClientCredentials or OIDCPassword if OIDC is in use. Other values
	// only select among the credentials while the file is read.
	AuthType string
	OIDC     OIDC
	// EndpointOverrides come from clouds.yaml. There is at most one for each service.
	EndpointOverrides []EndpointOverride
	// WatchFiles are all files whose content went into these credentials; a
	// change of any of them means: read the configuration again.
	WatchFiles []string
}

// Networking selects the server addresses that a Node reports.
type Networking struct {
	IPv6SupportDisabled  bool
	PublicNetworkNames   []string
	InternalNetworkNames []string
	AddressSortOrder     []string // CIDRs
}

// Route configures pod routes.
type Route struct {
	// Present is true when the file has a [Route] section, even an empty one:
	// then a missing RouterID means "find the router on the nodes' subnet".
	Present  bool
	RouterID string
	// AddressPairsOnly leaves the router alone: the network plugin routes between the nodes.
	AddressPairsOnly bool
	// AllowClusterCIDR allows the whole cluster CIDR on each node's port, for a network plugin with its own IPAM.
	AllowClusterCIDR bool
	// OnLink means that the nodes have the routes of `underlay node-config --on-link`.
	OnLink bool
}

// WithClusterCIDRAllowed returns the settings that apply with the flag --allow-cluster-cidr, whatever cloud.conf has.
// OnLink is cleared, because on-link routes lead only to the nodes' pod CIDRs.
func (r Route) WithClusterCIDRAllowed() Route {
	r.Present, r.AddressPairsOnly, r.AllowClusterCIDR, r.OnLink = true, true, true, false
	return r
}

// UsesOnLink reports whether on-link routes are the only way to the pods.
func (r Route) UsesOnLink() bool { return r.OnLink && r.AddressPairsOnly }

// Metadata configures where a node's metadata is read, and request timeouts.
type Metadata struct {
	SearchOrder    []string
	RequestTimeout time.Duration
}

// LoadBalancer configures Octavia load balancers.
type LoadBalancer struct {
	Enabled                                             bool
	LBVersion, LBProvider, LBMethod                     string
	SubnetID, MemberSubnetID, NetworkID                 string
	FloatingNetworkID, FloatingSubnetID, FloatingSubnet string
	FloatingSubnetTags                                  string
	CreateMonitor                                       bool
	MonitorDelay, MonitorTimeout                        time.Duration
	MonitorMaxRetries, MonitorMaxRetriesDown            int
	ManageSecurityGroups, InternalLB, KeepFloatingIP    bool
	NodeSelector                                        string
	MaxMemberNodes                                      int
	CascadeDelete, DisableAutoReplace                   bool
	FlavorID, AvailabilityZone                          string
	MaxSharedLB                                         int
	EnableIngressHostname                               bool
	IngressHostnameSuffix                               string
	DefaultTLSContainerRef, ContainerStore              string
	ProviderRequiresSerialAPICalls                      bool
	// Tags, separated by commas, are put on every load balancer.
	Tags           string
	UseAppProtocol bool
	// AllowUnenforcedRanges serves a new Service that the public reaches against its source ranges.
	AllowUnenforcedRanges bool
	// Restrict has values of Restriction, or "all". Use Restricts to read it.
	Restrict []string
	// IgnoredProtections are the keys without effect that may request a protection. No new public Service is served
	// while one applies to it.
	IgnoredProtections []IgnoredProtection
	// WrittenDefaults are the keys for pools and monitors that the file sets to their default. Use Names to read it.
	WrittenDefaults []string
}

// LoadBalancerClass is one [LoadBalancerClass "name"].
type LoadBalancerClass struct {
	FloatingNetworkID, FloatingSubnetID, FloatingSubnet, FloatingSubnetTags string
	NetworkID, SubnetID, MemberSubnetID                                     string
	LBProvider, LBMethod, FlavorID, AvailabilityZone, Tags                  string
}

// BlockStorage configures the CSI driver.
type BlockStorage struct {
	NodeVolumeAttachLimit    int
	RescanOnResize           bool
	IgnoreVolumeAZ           bool
	IgnoreVolumeMicroversion bool
}
