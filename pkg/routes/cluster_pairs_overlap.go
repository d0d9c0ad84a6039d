package routes

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"underlay/internal/advice"
	"underlay/internal/keylock"
	"underlay/internal/neutron"
)

// subnetCache has the CIDRs of the nodes' subnets by ID. The cache does not expire, because a subnet's CIDR cannot
// change. The zero value is ready to use.
type subnetCache struct {
	mu    keylock.Mutex
	cidrs map[string]netip.Prefix
}

// cidrOf returns the CIDR of the subnet that a port's address is on. It makes one API call for each subnet that is not
// cached. If these credentials cannot read the subnet, it returns a prefix that contains only the address.
func (s *subnetCache) cidrOf(ctx context.Context, api ExternalAPI, port *Port, ip FixedIP) (netip.Prefix, error) {
	unlock, err := s.mu.Lock(ctx)
	if err != nil {
		return netip.Prefix{}, err
	}
	defer unlock()
	addr, _ := neutron.ParseAddr(ip.Address) // an invalid address overlaps nothing
	cidr, known := s.cidrs[ip.SubnetID]
	if !known && api != nil {
		all, err := api.NetworkCIDRs(ctx, port.NetworkID)
		if err != nil && !isPermanent(err) {
			return netip.Prefix{}, fmt.Errorf("read the subnets of network %s: %w", port.NetworkID, err)
		}
		for _, text := range all {
			if prefix, err := neutron.ParsePrefix(text); err == nil && prefix.Contains(addr) {
				cidr = prefix
			}
		}
		if s.cidrs == nil {
			s.cidrs = map[string]netip.Prefix{}
		}
		s.cidrs[ip.SubnetID] = cidr
	}
	if !cidr.IsValid() {
		return netip.PrefixFrom(addr, addr.BitLen()), nil
	}
	return cidr, nil
}

// findOverlaps adds an error to overlaps for each cluster CIDR that overlaps a subnet of a node's ports. An address
// pair for such a CIDR would let every node spoof the addresses of the other servers on that subnet.
func (c *Controller) findOverlaps(ctx context.Context, node string, ownPorts []*Port, overlaps map[netip.Prefix]error) error {
	api, _ := c.routerAPI.(ExternalAPI)
	for _, port := range ownPorts {
		for _, ip := range port.FixedIPs {
			subnet, err := c.nodeSubnets.cidrOf(ctx, api, port, ip)
			if err != nil {
				return err
			}
			if at := slices.IndexFunc(c.clusterCIDRs, subnet.Overlaps); at >= 0 && overlaps[c.clusterCIDRs[at]] == nil {
				overlaps[c.clusterCIDRs[at]] = errors.New(advice.DescribeOverlap(c.clusterCIDRs[at], subnet) + " of node " + node + "; " + advice.NarrowClusterCIDR)
			}
		}
	}
	return nil
}
