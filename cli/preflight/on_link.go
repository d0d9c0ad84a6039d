package preflight

import (
	"fmt"
	"slices"

	"underlay/internal/neutron"
)

// onLinkRoutes checks what routes on the nodes need of the cloud. They need no router.
func (p *project) onLinkRoutes() Result {
	if p.subnets.Err != nil {
		return unread(p.subnets.Err)
	}
	subnets := p.nodeSubnets()
	for _, subnet := range subnets {
		if cidr := p.overlap(subnet.CIDR); cidr.IsValid() {
			return result(Fails, fmt.Sprintf("%s overlaps the subnet %s", cidr, subnet.CIDR), "# choose another --cluster-cidr")
		}
	}
	if len(subnets) == 0 {
		subnets = p.candidateSubnets()
	}
	if slices.ContainsFunc(subnets, func(s neutron.Subnet) bool { return s.NetworkID != subnets[0].NetworkID }) {
		return result(Warning, "on-link routes need all nodes on one network, and the nodes may be on several",
			"# name the nodes' subnet: --subnet NAME", "# nodes on several networks need routes on the router")
	}
	return result(OK, "on-link, so the router's limit of routes does not apply")
}
