package config

import "slices"

// Restriction is a value of the key restrict in [LoadBalancer].
type Restriction string

// The restrictions. None applies by default.
const (
	// RestrictSharing lets a Service join only load balancers that were created for a Service of its namespace.
	RestrictSharing Restriction = "sharing"
	// RestrictAddresses refuses a floating IP that was created or kept for a Service of another namespace or cluster.
	RestrictAddresses Restriction = "addresses"
	// RestrictCertificates refuses references to Barbican in annotations.
	RestrictCertificates Restriction = "certificates"
	// RestrictMembers leaves out endpoints whose address is neither in a pod CIDR nor a node's.
	RestrictMembers Restriction = "members"
	// RestrictCloudIDs refuses annotations that name objects of the cloud.
	RestrictCloudIDs Restriction = "cloud-ids"
)

const restrictAll = "all"

var restrictValues = []string{
	string(RestrictSharing), string(RestrictAddresses), string(RestrictCertificates), string(RestrictMembers), string(RestrictCloudIDs), restrictAll,
}

// Restricts reports whether the restriction applies.
func (b LoadBalancer) Restricts(r Restriction) bool {
	return slices.Contains(b.Restrict, string(r)) || slices.Contains(b.Restrict, restrictAll)
}
