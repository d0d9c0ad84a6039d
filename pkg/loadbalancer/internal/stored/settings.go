// Package stored defines the format of the load-balancer-settings annotation. The controller uses it to store facts about
// a Service that it needs after a restart and cannot read from the cloud.
//
// The annotation is a JSON object of strings. Older releases read it after a rollback, so an entry never changes its
// key or its meaning. docs/developing/load-balancer-settings.md describes each entry, and how to add one.
package stored

import "maps"

// Settings is the parsed settings annotation. The zero value represents a Service without the annotation. Settings can be
// copied safely, because its methods replace the maps instead of modifying them.
type Settings struct {
	// These settings cannot change after the load balancer is created. Each is stored only if it was explicitly
	// requested.
	FlavorID, AvailabilityZone                                         Entry[string]
	SubnetID, NetworkID, PortID, AdditionalSubnetID, FloatingNetworkID Entry[string]

	// MemberSubnetID is the subnet that the Service, its class or cloud.conf chose for the members.
	MemberSubnetID Entry[string]
	// These are the tags that the controller has added, so that it removes a tag that is no longer requested.
	Tags, BalancerTags, ListenerTags, PoolTags Entry[List]
	// ManageSecurityGroups records that manage-security-groups was enabled in cloud.conf.
	ManageSecurityGroups Entry[Switch]

	// SharedWith is the name of the load balancer that the Service shares as a guest, that is, without owning it.
	SharedWith Entry[string]
	// SharedPortID is the VIP port of a shared load balancer whose floating IP this Service inherited from the owner.
	SharedPortID Entry[string]
	// Replaces is the ID of a shared load balancer that was deleted externally, and that this Service has recreated.
	Replaces Entry[string]
	// FulfilledRequest is the digest of the last value of the replace annotation for which the load balancer was
	// replaced.
	FulfilledRequest Entry[string]
	// EarlierRequests are the digests of the values that were fulfilled before FulfilledRequest, oldest first.
	EarlierRequests Entry[List]

	// LimitedBy records how access to the Service was restricted, so that this is still known if the load balancer is
	// deleted externally.
	LimitedBy Entry[AccessControl]
	// Either GlobalIPv6 or IPv6Clients records who may connect to a global IPv6 address. There are two entries because,
	// after a rollback, release 0.3.0 restricts access to every internal Service that has GlobalIPv6. States in which an
	// internal Service may stay reachable therefore use IPv6Clients.
	GlobalIPv6  Entry[IPv6State]
	IPv6Clients Entry[IPv6Clients]
	// ConfinedPorts lists the ports that release 0.3.0 blocked from the IPv6 internet and that stay blocked, or
	// EveryPort.
	ConfinedPorts Entry[List]
	// ConfinedRanges holds the source ranges that covered the IPv6 internet at the upgrade from release 0.3.0, and may be
	// empty. ConfinedPorts stops applying when these ranges change.
	ConfinedRanges Entry[List]

	// FloatingIPRequest records which floating IP the Service requested at its last reconcile. It is stored only if the
	// VIP is on a shared subnet with public addresses, and explains why the Service's status has the VIP instead of a
	// floating IP.
	FloatingIPRequest Entry[FloatingIPRequest]

	// Adopted is the ID of the load balancer, if another controller created it.
	Adopted Entry[string]
	// IgnoredAddress is the value of spec.loadBalancerIP at adoption, if that value had no effect at the time.
	IgnoredAddress Entry[string]
	// SourceRanges is present if the controller writes the allowed CIDRs of an adopted Service.
	SourceRanges Entry[Origin]
	// NotedFor is the namespace/name of the Service for which the manual settings were saved. SetNotes writes it.
	NotedFor Entry[string]
	// NotedPorts lists the Service's ports for as long as manually set allowed CIDRs are preserved. It distinguishes a
	// new port from an existing port whose listener is missing.
	NotedPorts Entry[NodePorts]
	// HealthCheckNodePort is the spec.healthCheckNodePort of an adopted Service. Only release 0.3.0 writes it.
	HealthCheckNodePort Entry[Number]

	// notes holds the preserved manual settings: the entries whose keys begin with notePrefix, with that prefix removed.
	notes map[manualSettingKey]string
	// replacedListeners are the entries that begin with replacedListenerPrefix, by port.
	replacedListeners map[string]replacedListener
	// annotations holds all remaining entries: stored annotation values, and unknown entries written by a later release.
	annotations map[AnnotationKey]string

	exists bool
}

// fields maps each JSON key that has a dedicated field in Settings to an accessor for that field.
var fields = map[string]func(*Settings) field{
	"flavor-id":              func(s *Settings) field { return &s.FlavorID },
	"availability-zone":      func(s *Settings) field { return &s.AvailabilityZone },
	"subnet-id":              func(s *Settings) field { return &s.SubnetID },
	"network-id":             func(s *Settings) field { return &s.NetworkID },
	"port-id":                func(s *Settings) field { return &s.PortID },
	"additional-subnet-id":   func(s *Settings) field { return &s.AdditionalSubnetID },
	"floating-network-id":    func(s *Settings) field { return &s.FloatingNetworkID },
	"member-subnet-id":       func(s *Settings) field { return &s.MemberSubnetID },
	"tags":                   func(s *Settings) field { return &s.Tags },
	"load-balancer-tags":     func(s *Settings) field { return &s.BalancerTags },
	"listener-tags":          func(s *Settings) field { return &s.ListenerTags },
	"pool-tags":              func(s *Settings) field { return &s.PoolTags },
	"manage-security-groups": func(s *Settings) field { return &s.ManageSecurityGroups },
	sharedWithKey:            func(s *Settings) field { return &s.SharedWith },
	"shared-port-id":         func(s *Settings) field { return &s.SharedPortID },
	"replaces":               func(s *Settings) field { return &s.Replaces },
	"replace":                func(s *Settings) field { return &s.FulfilledRequest },
	"earlier-requests":       func(s *Settings) field { return &s.EarlierRequests },
	"clients-limited-by":     func(s *Settings) field { return &s.LimitedBy },
	"global-ipv6":            func(s *Settings) field { return &s.GlobalIPv6 },
	"ipv6-clients":           func(s *Settings) field { return &s.IPv6Clients },
	"confined-ports":         func(s *Settings) field { return &s.ConfinedPorts },
	"confined-ranges":        func(s *Settings) field { return &s.ConfinedRanges },
	"floating-ip-request":    func(s *Settings) field { return &s.FloatingIPRequest },
	"adopted":                func(s *Settings) field { return &s.Adopted },
	"ignored-address":        func(s *Settings) field { return &s.IgnoredAddress },
	SourceRanges:             func(s *Settings) field { return &s.SourceRanges },
	"noted":                  func(s *Settings) field { return &s.NotedFor },
	"noted-ports":            func(s *Settings) field { return &s.NotedPorts },
	"health-check-node-port": func(s *Settings) field { return &s.HealthCheckNodePort },
}

const sharedWithKey = "shared-with"

// Exists reports whether the settings were parsed from a valid annotation, even an empty one. If not, there is no
// evidence that this controller has reconciled the Service before.
func (s Settings) Exists() bool { return s.exists }

// Merge returns the union of the entries of s and other. If both have an entry, the value in other wins, even if it is
// empty.
func (s Settings) Merge(other Settings) Settings {
	all := s.entries()
	maps.Copy(all, other.entries())
	merged := fromEntries(all)
	merged.exists = s.exists || other.exists
	return merged
}

// Equal reports whether s and other have the same entries.
func (s Settings) Equal(other Settings) bool { return maps.Equal(s.entries(), other.entries()) }
