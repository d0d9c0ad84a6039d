package neutron

import (
	"net/netip"
	"slices"
)

// The default sizes of a node's pod CIDRs in kube-controller-manager.
const nodeBitsIPv4, nodeBitsIPv6 = 24, 64

// IsWholeRange reports whether a prefix is one of the cluster CIDRs, and too wide to be the usual pod CIDR of one node.
func IsWholeRange(prefix netip.Prefix, clusterCIDRs []netip.Prefix) bool {
	nodeBits := nodeBitsIPv6
	if prefix.Addr().Is4() {
		nodeBits = nodeBitsIPv4
	}
	return prefix.Bits() < nodeBits && slices.Contains(clusterCIDRs, prefix)
}
