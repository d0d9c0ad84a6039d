// Package stored defines the format of the load-balancer-settings annotation. The controller uses it to store facts about
// a Service that it needs after a restart and cannot read from the cloud.
//
// The annotation is a JSON object of strings. Each release reads what any earlier one wrote, and the previous release
// reads it after a rollback. So an entry never changes its key or its meaning.
// docs/developing/load-balancer-settings.md describes each entry, and how to add one.
package stored

import "maps"

// Settings is the parsed load-balancer-settings annotation. The zero value represents a Service without it. Settings can
// be copied safely, because its methods replace the maps instead of modifying them.
type Settings struct {
	// Format is the version of the annotation's format. It is absent from a value that predates it; see legacy.go.
	Format Entry[Format]

	// These settings cannot change after the load balancer is created. Each is stored only if it was explicitly
	// requested.
	FlavorID, AvailabilityZone                                         Entry[string]
	SubnetID, NetworkID, PortID, AdditionalSubnetID, FloatingNetworkID Entry[string]

	// MemberSubnetID is the members' subnet, as specified by the Service or cloud.conf.
	MemberSubnetID Entry[string]
	// These entries list the tags that the controller has added, so that it can remove a tag when the Service stops
	// requesting it.
	Tags, BalancerTags, ListenerTags, PoolTags Entry[List]
	// ManageSecurityGroups records that manage-security-groups was enabled in cloud.conf.
	ManageSecurityGroups Entry[BoolSetting]
	// FollowsPods records that, with the provider ovn and externalTrafficPolicy=Local, only the nodes with a pod are
	// members. It is absent for a Service that already had this policy under an earlier release or another controller.
	FollowsPods Entry[BoolSetting]

	// SharedWith is the name of the load balancer, if the Service uses one that it does not own.
	SharedWith Entry[string]
	// SharedPortID is the VIP port of a shared load balancer that another Service created. It is set only after this
	// Service has inherited the load balancer's floating IP from that Service.
	SharedPortID Entry[string]
	// Replaces is the ID of a shared load balancer that was deleted externally, and that this Service has recreated.
	Replaces Entry[string]
	// FulfilledRequest is a hash of the last value of the "replace" annotation for which the load balancer was
	// replaced. It prevents a second replacement for the same value.
	FulfilledRequest Entry[string]
	// EarlierRequests are the previous values of FulfilledRequest, oldest first.
	EarlierRequests Entry[List]

	// LimitedBy records how access to the Service was restricted, so that this is still known if the load balancer is
	// deleted externally.
	LimitedBy Entry[AccessControl]
	// Protections lists the protections that the Service requested, so that it does not lose one whose key is later
	// misspelled.
	Protections Entry[List]
	// AdmittedPorts lists the ports that are served while a requested protection cannot be provided. Other ports are not
	// opened when the load balancer is recreated.
	AdmittedPorts Entry[List]
	// OpenIPv4Ports lists the ports that stay open to all IPv4 clients while the Service is internal and has no source
	// ranges. It can also be NoPort or Unrestricted.
	OpenIPv4Ports Entry[List]
	// InternalBy records what made the Service internal. It is set only where a later reconcile needs to know.
	InternalBy Entry[InternalSetting]
	// GlobalIPv6 and IPv6Clients record who is allowed to connect to the Service's global IPv6 address. Only one of
	// them is set: IPv6Clients for an internal Service that outside clients might use, and GlobalIPv6 otherwise.
	GlobalIPv6  Entry[IPv6State]
	IPv6Clients Entry[IPv6Clients]
	// ConfinedPorts lists the ports that stay closed to the IPv6 internet because Underlay 0.3.0 closed them. The item
	// EveryPort stands for all ports.
	ConfinedPorts Entry[List]
	// ConfinedRanges is used to detect that the user has edited the source ranges since the upgrade from Underlay
	// 0.3.0. It holds the ranges that covered the IPv6 internet at that upgrade, such as ::/0, and can be empty. Once
	// the user changes these ranges, ConfinedPorts is ignored.
	ConfinedRanges Entry[List]

	// FloatingIPRequest records whether the Service last requested a floating IP, and on which network. It is set only
	// if the VIP is on a shared public subnet. A Service that publishes such a VIP directly is not given a floating IP
	// unless its request changes, and this entry is needed to detect the change.
	FloatingIPRequest Entry[FloatingIPRequest]

	// Adopted is the ID of the load balancer, if another controller created it.
	Adopted Entry[string]
	// IgnoredAddress is a spec.loadBalancerIP that had no effect when this controller took over the load balancer.
	IgnoredAddress Entry[string]
	// SourceRanges is present if this controller manages the allowed CIDRs of a load balancer that it took over.
	SourceRanges Entry[SettingOrigin]
	// NotedFor is the namespace/name of the Service that the "manual.*" keys were saved for. If it differs from the
	// Service's own name, the annotation was copied from another Service's manifest.
	NotedFor Entry[string]
	// NotedPorts lists the Service's ports with their NodePorts. It is set only while the controller keeps allowed
	// CIDRs that were set directly in Octavia. For a port without a listener, it shows whether the port is new, was
	// renumbered (same NodePort), or has lost its listener.
	NotedPorts Entry[NodePorts]
	// HealthCheckNodePort is the Service's spec.healthCheckNodePort. Only Underlay 0.3.0 writes it, for load balancers
	// that it took over from another controller.
	HealthCheckNodePort Entry[Number]

	// manualEntries holds the "manual.*" keys: values that were set directly in Octavia.
	manualEntries     map[manualEntryKey]string
	replacedListeners map[string]replacedListenerJSON
	// annotations holds all other keys: last applied annotation values, and unknown keys of a later release.
	annotations map[AnnotationKey]string

	exists bool
}

// fields maps each JSON key that has a dedicated field in Settings to an accessor for that field.
var fields = map[string]func(*Settings) untypedEntry{
	"format":                 func(s *Settings) untypedEntry { return &s.Format },
	"flavor-id":              func(s *Settings) untypedEntry { return &s.FlavorID },
	"availability-zone":      func(s *Settings) untypedEntry { return &s.AvailabilityZone },
	"subnet-id":              func(s *Settings) untypedEntry { return &s.SubnetID },
	"network-id":             func(s *Settings) untypedEntry { return &s.NetworkID },
	"port-id":                func(s *Settings) untypedEntry { return &s.PortID },
	"additional-subnet-id":   func(s *Settings) untypedEntry { return &s.AdditionalSubnetID },
	"floating-network-id":    func(s *Settings) untypedEntry { return &s.FloatingNetworkID },
	"member-subnet-id":       func(s *Settings) untypedEntry { return &s.MemberSubnetID },
	"tags":                   func(s *Settings) untypedEntry { return &s.Tags },
	"load-balancer-tags":     func(s *Settings) untypedEntry { return &s.BalancerTags },
	"listener-tags":          func(s *Settings) untypedEntry { return &s.ListenerTags },
	"pool-tags":              func(s *Settings) untypedEntry { return &s.PoolTags },
	"manage-security-groups": func(s *Settings) untypedEntry { return &s.ManageSecurityGroups },
	"follows-pods":           func(s *Settings) untypedEntry { return &s.FollowsPods },
	sharedWithKey:            func(s *Settings) untypedEntry { return &s.SharedWith },
	"shared-port-id":         func(s *Settings) untypedEntry { return &s.SharedPortID },
	"replaces":               func(s *Settings) untypedEntry { return &s.Replaces },
	"replace":                func(s *Settings) untypedEntry { return &s.FulfilledRequest },
	"earlier-requests":       func(s *Settings) untypedEntry { return &s.EarlierRequests },
	"clients-limited-by":     func(s *Settings) untypedEntry { return &s.LimitedBy },
	"protections":            func(s *Settings) untypedEntry { return &s.Protections },
	"admitted-ports":         func(s *Settings) untypedEntry { return &s.AdmittedPorts },
	"open-ipv4-ports":        func(s *Settings) untypedEntry { return &s.OpenIPv4Ports },
	"internal-by":            func(s *Settings) untypedEntry { return &s.InternalBy },
	"global-ipv6":            func(s *Settings) untypedEntry { return &s.GlobalIPv6 },
	"ipv6-clients":           func(s *Settings) untypedEntry { return &s.IPv6Clients },
	"confined-ports":         func(s *Settings) untypedEntry { return &s.ConfinedPorts },
	"confined-ranges":        func(s *Settings) untypedEntry { return &s.ConfinedRanges },
	"floating-ip-request":    func(s *Settings) untypedEntry { return &s.FloatingIPRequest },
	"adopted":                func(s *Settings) untypedEntry { return &s.Adopted },
	"ignored-address":        func(s *Settings) untypedEntry { return &s.IgnoredAddress },
	SourceRanges:             func(s *Settings) untypedEntry { return &s.SourceRanges },
	"noted":                  func(s *Settings) untypedEntry { return &s.NotedFor },
	"noted-ports":            func(s *Settings) untypedEntry { return &s.NotedPorts },
	"health-check-node-port": func(s *Settings) untypedEntry { return &s.HealthCheckNodePort },
}

const sharedWithKey = "shared-with"

// Exists reports whether the settings were parsed from a valid annotation, even an empty one. True means that this
// controller has reconciled the Service before, unless the annotation was copied (see IsCopyFromOtherService).
func (s Settings) Exists() bool { return s.exists }

// Merge returns the union of the entries of s and other. If both have an entry, the value in other wins, even if it is
// empty.
func (s Settings) Merge(other Settings) Settings {
	all := s.entries()
	maps.Copy(all, other.entries())
	merged := settingsFromEntries(all)
	merged.exists = s.exists || other.exists
	return merged
}

// Equal reports whether s and other have the same entries.
func (s Settings) Equal(other Settings) bool { return maps.Equal(s.entries(), other.entries()) }

// WithFormat returns s, which replaces previous, with its Format entry. rebuilt is false if s has kept the entries of previous,
// and so has its format too. The entry alone is no reason to rewrite the annotation.
func (s Settings) WithFormat(previous Settings, rebuilt bool) Settings {
	s.Format = previous.Format
	if !previous.exists || rebuilt && !s.Equal(previous) {
		s.Format.Set(CurrentFormat)
	}
	return s
}
