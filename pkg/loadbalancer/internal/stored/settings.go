// Package stored is the format of the annotation load-balancer-settings, in which the controller stores what it needs
// to know about a Service after a restart and cannot read from the cloud.
//
// The annotation is a JSON object of strings. Older releases read it after a rollback, so an entry never changes its
// key or its meaning. docs/developing/load-balancer-settings.md describes each entry, and how to add one.
package stored

import "maps"

// Settings is the content of the annotation. The zero value is that of a Service without the annotation. A copy is
// independent of the original: methods replace the maps, and do not write to them.
type Settings struct {
	// These settings are fixed at creation. Each has a value if the load balancer got it on request.
	FlavorID, AvailabilityZone                                         Entry[string]
	SubnetID, NetworkID, PortID, AdditionalSubnetID, FloatingNetworkID Entry[string]

	// MemberSubnetID is the subnet that the Service, its class or cloud.conf chose for the members.
	MemberSubnetID Entry[string]
	// These are the tags that the controller has added, so that it removes a tag that is no longer requested.
	Tags, BalancerTags, ListenerTags, PoolTags Entry[List]
	// ManageSecurityGroups is the key of that name in cloud.conf.
	ManageSecurityGroups Entry[Switch]

	// SharedWith is the name of the load balancer on which the Service is a guest.
	SharedWith Entry[string]
	// SharedPortID is the VIP port of that load balancer, if the Service has inherited the floating IP there.
	SharedPortID Entry[string]
	// Replaces is the ID of a shared load balancer that was lost, and that the Service has recreated.
	Replaces Entry[string]
	// FulfilledRequest is the digest of the last value of the annotation replace that a replacement has fulfilled.
	FulfilledRequest Entry[string]
	// EarlierRequests are the digests of the values before that one, the oldest first.
	EarlierRequests Entry[List]

	// LimitedBy tells how open the Service was, after its load balancer is lost.
	LimitedBy Entry[Limiter]
	// GlobalIPv6 or IPv6Clients has the state of a global IPv6 address. 0.3.0 confines every Service that has the first
	// entry, so the states that may be open need the second.
	GlobalIPv6  Entry[IPv6State]
	IPv6Clients Entry[IPv6Clients]
	// ConfinedPorts are the ports that 0.3.0 closed to the IPv6 internet and that stay closed, or EveryPort.
	ConfinedPorts Entry[List]
	// ConfinedRanges are the source ranges that covered the IPv6 internet at the upgrade from 0.3.0. It may be empty.
	ConfinedRanges Entry[List]

	// FloatingIPRequest is what the Service asked for when it was last served on a shared subnet with public addresses.
	// It tells why the Service shows its VIP there.
	FloatingIPRequest Entry[FloatingIPRequest]

	// Adopted is the ID of the load balancer, if another controller created it.
	Adopted Entry[string]
	// IgnoredAddress is the value that spec.loadBalancerIP had, without effect, at the adoption.
	IgnoredAddress Entry[string]
	// SourceRanges is present if the controller writes the allowed CIDRs of an adopted Service.
	SourceRanges Entry[Origin]
	// NotedFor is the namespace and name of the Service for which the notes were taken. SetNotes writes it.
	NotedFor Entry[string]
	// NotedPorts exists while allowed CIDRs are noted. It distinguishes a new port from one whose listener is missing.
	NotedPorts Entry[NodePorts]
	// HealthCheckNodePort is the field of that name of an adopted Service. Only 0.3.0 writes it.
	HealthCheckNodePort Entry[Number]

	// notes are the entries that begin with notePrefix, without it.
	notes map[noteEntry]string
	// replacedListeners are the entries that begin with replacedListenerPrefix, by port.
	replacedListeners map[string]replacedListener
	// annotations are the remaining entries: those named after an annotation, and those of a later release.
	annotations map[AnnotationKey]string

	exists bool
}

// fields are the entries that have a field in Settings, by their keys in the annotation.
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

// Exists reports whether the settings come from a valid annotation, which may have no entries. If not, no release that
// writes the annotation is known to have served the Service.
func (s Settings) Exists() bool { return s.exists }

// Merge returns the entries of both. Where both have an entry, that of other wins, even if it is empty.
func (s Settings) Merge(other Settings) Settings {
	all := s.entries()
	maps.Copy(all, other.entries())
	merged := fromEntries(all)
	merged.exists = s.exists || other.exists
	return merged
}

// Equal reports whether both have the same entries.
func (s Settings) Equal(other Settings) bool { return maps.Equal(s.entries(), other.entries()) }
