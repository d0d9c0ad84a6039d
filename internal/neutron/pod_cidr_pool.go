package neutron

import "net/netip"

// allocatorBits is how much shorter than its pod CIDRs a cluster CIDR is taken to be at most: 4,096 nodes, or a /12 cut
// into /24s. A wider guess would route other private ranges to a node.
const allocatorBits = 12

// PodCIDRPool is equal for pod CIDRs that may have been cut from one cluster CIDR: of one size, and near each other.
// It groups pod CIDRs where --cluster-cidr cannot be trusted.
type PodCIDRPool struct {
	around netip.Prefix
	bits   int
}

// PoolOf returns the pool of a pod CIDR.
func PoolOf(cidr netip.Prefix) PodCIDRPool {
	return PodCIDRPool{netip.PrefixFrom(cidr.Addr(), max(cidr.Bits()-allocatorBits, 0)).Masked(), cidr.Bits()}
}
