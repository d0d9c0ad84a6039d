package neutron

import (
	"net/netip"
	"slices"
)

// Inside is the cluster as a client of its own NodePorts. Its nodes and pods have to reach each other, so a rule that
// admits only them is no breach of a Service's source ranges.
type Inside struct {
	// Subnets are those of the nodes and of the load balancer's members.
	Subnets []netip.Prefix
	// ClusterCIDRs are those that are known.
	ClusterCIDRs []netip.Prefix
	// Pods are the nodes' pod CIDRs.
	Pods []netip.Prefix
	// CloudSubnets are all that are visible.
	CloudSubnets []netip.Prefix
}

// AddPairs counts the private address pairs of a node's port as pods: a network plugin may have its own ranges.
func (in *Inside) AddPairs(port *Port) {
	for _, pair := range port.AddressPairs {
		prefix, err := netip.ParsePrefix(pair.IPAddress)
		if err == nil && in.mayBePods(prefix) {
			in.Pods = append(in.Pods, prefix)
		}
	}
}

// linkLocal addresses pass no router.
var linkLocal = []netip.Prefix{netip.MustParsePrefix("169.254.0.0/16"), netip.MustParsePrefix("fe80::/10")}

// usualBits is the length of the usual cluster CIDR, by the length of an address.
var usualBits = map[int]int{32: 16, 128: 48}

// Covers reports whether remote has only addresses of the cluster and of the clients. A range of the usual size that
// MayCover guesses to be the cluster CIDR counts.
func (in *Inside) Covers(remote netip.Prefix, clients []netip.Prefix) bool {
	return in.knows(remote, clients) || in.guesses(remote) && remote.Bits() >= usualBits[remote.Addr().BitLen()]
}

// MayCover is Covers with any range around the nodes' pod CIDRs, while no cluster CIDR of its family is known.
func (in *Inside) MayCover(remote netip.Prefix, clients []netip.Prefix) bool {
	return in.knows(remote, clients) || in.guesses(remote)
}

func (in *Inside) knows(remote netip.Prefix, clients []netip.Prefix) bool {
	return Covered(remote, slices.Concat(clients, in.Subnets, in.ClusterCIDRs, in.Pods, linkLocal))
}

func (in *Inside) guesses(remote netip.Prefix) bool {
	known := slices.ContainsFunc(in.ClusterCIDRs, func(p netip.Prefix) bool { return p.Addr().Is4() == remote.Addr().Is4() })
	return !known && in.mayBePods(remote) && slices.ContainsFunc(in.Pods, remote.Overlaps)
}

// sharedSpace (RFC 6598) is a common choice for pods.
var sharedSpace = netip.MustParsePrefix("100.64.0.0/10")

// Unrouted reports whether no address of the prefix is routed on the internet.
func Unrouted(p netip.Prefix) bool { return Private(p) || Within(p, sharedSpace) }

func (in *Inside) mayBePods(p netip.Prefix) bool {
	return Unrouted(p) && !slices.ContainsFunc(in.CloudSubnets, p.Overlaps)
}
