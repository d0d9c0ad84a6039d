package loadbalancer

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// ownership is who owns a load balancer, from a Service's point of view.
type ownership int

const (
	// unrelated: neither created for the Service nor by another cluster. It can only be shared.
	unrelated ownership = iota
	// others: created by another cluster.
	others
	// unproven: it has the Service's name, which another cluster with the same name would also generate. It is left
	// alone.
	unproven
	// own: created for the Service.
	own
)

// ownerOf decides who owns a load balancer; all are the load balancers of the project. The first matching row applies:
//
//	it has the mark of another cluster                                → others
//	it has our mark, and the Service's name in a cluster of any name  → own
//	it has the legacy name, which contains the Service's UID          → own
//	it does not have the generated name                               → unrelated
//	it was the Service's own at the last reconcile of this process    → own
//	the Service's pools on it have members, all of them our nodes     → own
//	the Service's annotation and its status both refer to it          → own
//	anything else                                                     → unproven
func (c *Controller) ownerOf(ctx context.Context, reader *listReader, s *serviceInfo, b *tree.Balancer, all []tree.Balancer) (ownership, error) {
	if who := s.knownOwner(b); who != unproven {
		return who, nil
	}
	whole := *b
	if err := c.readTree(ctx, reader, &whole); err != nil {
		return unproven, err
	}
	ours, err := c.membersAreOurNodes(ctx, s, &whole)
	if err == nil && !ours && s.annotatedID() == b.ID {
		ours, err = statusShowsAddress(ctx, reader, s, b, all)
	}
	if err != nil || !ours {
		return unproven, err
	}
	return own, nil
}

// knownOwner applies the first five rows of ownerOf, which need no call.
func (s *serviceInfo) knownOwner(b *tree.Balancer) ownership {
	uid := owner.MarkedCluster(b.Tags, b.Description)
	switch {
	case uid != "" && uid != s.cluster.UID:
		return others
	case s.hasClusterMark(b) && s.matchesName(b), b.Name == s.legacy:
		return own
	case b.Name != s.name:
		return unrelated
	case b.ID == s.lastBalancerID:
		return own
	}
	return unproven
}

// matchesName reports whether the load balancer has a generated name of the
// Service: today's, the legacy one, or, where our mark is on it, one that it got
// under another --cluster-name.
func (s *serviceInfo) matchesName(b *tree.Balancer) bool {
	return b.Name == s.name || b.Name == s.legacy || s.hasClusterMark(b) && s.owner.MatchesBalancerName(b.Name)
}

// hasClusterMark reports whether the load balancer carries the mark of the Service's cluster.
func (s *serviceInfo) hasClusterMark(b *tree.Balancer) bool {
	return s.cluster.Marked(b.Tags, b.Description)
}

// statusShowsAddress reports whether the Service's status shows an address of the load
// balancer. A copy of a Service brings its annotations along, but never its status. A status
// with host names only is accepted while no load balancer carries our mark for this Service.
func statusShowsAddress(ctx context.Context, reader *listReader, s *serviceInfo, b *tree.Balancer, all []tree.Balancer) (bool, error) {
	shown := map[string]bool{}
	for _, ingress := range s.service.Status.LoadBalancer.Ingress {
		if address, err := netip.ParseAddr(ingress.IP); err == nil {
			shown[address.Unmap().String()] = true
		}
	}
	if len(shown) == 0 {
		marks := func(b *tree.Balancer) bool { return s.matchesName(b) && s.hasClusterMark(b) }
		return len(s.service.Status.LoadBalancer.Ingress) > 0 && pick(all, marks) == nil, nil
	}
	for _, vip := range append([]tree.VIP{b.VIP}, b.AdditionalVIPs...) {
		if shown[vip.Address] {
			return true, nil
		}
	}
	addresses, err := reader.addresses.Get(ctx, reader.maxAge(false))
	if err != nil {
		return false, fmt.Errorf("list floating IPs: %w", err)
	}
	return slices.ContainsFunc(addresses, func(ip tree.FloatingIP) bool {
		return ip.PortID != "" && ip.PortID == b.VIP.PortID && shown[ip.Address]
	}), nil
}

// membersAreOurNodes reports whether the Service's pools have members, and each is a
// node of this cluster. A load balancer of another cluster with the same name has other
// nodes, which may have the same addresses in another network.
func (c *Controller) membersAreOurNodes(ctx context.Context, s *serviceInfo, b *tree.Balancer) (bool, error) {
	members, ours := s.membersOn(b), nodeAddresses(c.listNodes())
	if slices.ContainsFunc(members, func(m tree.Member) bool { return !ours[m.Address] }) {
		return false, nil
	}
	return c.membersInNodeSubnets(ctx, b, members)
}

// membersOn are those in the Service's pools on the load balancer.
func (s *serviceInfo) membersOn(b *tree.Balancer) []tree.Member {
	var members []tree.Member
	for _, pool := range poolsOf(b) {
		if slices.Contains(pool.Tags, s.name) || strings.HasSuffix(pool.Name, "_"+s.name) {
			members = append(members, pool.Members...)
		}
	}
	return members
}

// membersInNodeSubnets reports whether there are members, and all are in the subnets of our nodes.
func (c *Controller) membersInNodeSubnets(ctx context.Context, b *tree.Balancer, members []tree.Member) (bool, error) {
	if len(members) == 0 {
		return false, nil
	}
	ports, err := c.cloud.Ports(ctx, stalePortCacheTTL)
	if err != nil {
		return false, fmt.Errorf("list ports: %w", err)
	}
	subnets, err := c.cloud.Subnets(ctx)
	if err != nil {
		return false, fmt.Errorf("list subnets: %w", err)
	}
	addressSubnets := spec.NodeSubnets(c.listNodes(), ports)
	return !slices.ContainsFunc(members, func(m tree.Member) bool { return inOtherSubnet(m, b, addressSubnets, subnets) }), nil
}

// inOtherSubnet reports whether the member's subnet contains its address, but is
// not the subnet of our node with this address. A subnet that does not contain the
// address proves nothing: the member is reached through a router.
func inOtherSubnet(m tree.Member, b *tree.Balancer, addressSubnets map[string][]string, subnets []tree.Subnet) bool {
	id := b.VIP.SubnetID
	if m.SubnetID != nil && *m.SubnetID != "" {
		id = *m.SubnetID
	}
	ofNode := addressSubnets[m.Address]
	if len(ofNode) == 0 || slices.Contains(ofNode, id) {
		return false
	}
	address, err := netip.ParseAddr(m.Address)
	return err == nil && slices.ContainsFunc(subnets, func(s tree.Subnet) bool {
		prefix, err := netip.ParsePrefix(s.CIDR)
		return s.ID == id && err == nil && prefix.Contains(address)
	})
}
