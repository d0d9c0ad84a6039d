package routes

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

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

// load reads the subnets of the ports that are not cached yet, with one API call for each. A subnet that these
// credentials cannot read is cached as an invalid prefix. The caller must hold mu.
func (s *subnetCache) load(ctx context.Context, api Cloud, ports []*neutron.Port) error {
	if s.cidrs == nil {
		s.cidrs = map[string]netip.Prefix{}
	}
	for _, port := range ports {
		for _, ip := range port.FixedIPs {
			if _, known := s.cidrs[ip.SubnetID]; known {
				continue
			}
			all, err := api.NetworkCIDRs(ctx, port.NetworkID)
			if err != nil && !isPermanent(err) {
				return fmt.Errorf("read the subnets of network %s: %w", port.NetworkID, err)
			}
			addr, _ := neutron.ParseAddr(ip.Address) // no subnet contains an invalid address
			s.cidrs[ip.SubnetID] = netip.Prefix{}
			for _, text := range all {
				if prefix, err := neutron.ParsePrefix(text); err == nil && prefix.Contains(addr) {
					s.cidrs[ip.SubnetID] = prefix
				}
			}
		}
	}
	return nil
}

// findOverlaps adds an error to overlaps for each cluster CIDR that overlaps a subnet of a node's ports.
func (c *Controller) findOverlaps(ctx context.Context, node string, ownPorts []*neutron.Port, overlaps map[netip.Prefix]error) error {
	subnets := &c.nodeSubnets
	unlock, err := subnets.mu.Lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	if err := subnets.load(ctx, c.api, ownPorts); err != nil {
		return err
	}
	for cidr, subnet := range OverlappingSubnets(c.clusterCIDRs, ownPorts, func(id string) netip.Prefix { return subnets.cidrs[id] }) {
		if overlaps[cidr] == nil {
			overlaps[cidr] = errors.New(advice.DescribeOverlap(cidr, subnet) + " of node " + node + "; " + advice.NarrowClusterCIDR)
		}
	}
	return nil
}
