package openstack

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"slices"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/tree"
)

// Gateways implements cloudapi.Cloud.
func (c *Client) Gateways(ctx context.Context, subnetID string) (tree.Gateways, error) {
	ports, err := c.interfacePorts(ctx, url.Values{"device_owner": interfaceOwners, "fixed_ips": {"subnet_id=" + subnetID}})
	if err != nil {
		return tree.Gateways{}, err
	}
	if len(ports) > 1 {
		subnets, err := c.Subnets(ctx)
		if err != nil {
			return tree.Gateways{}, err
		}
		sortByGateway(ports, subnetID, subnets)
	}
	out := tree.Gateways{Complete: len(ports) > 0}
	seen := map[string]bool{}
	for _, port := range ports {
		if port.DeviceID == "" || seen[port.DeviceID] {
			continue
		}
		seen[port.DeviceID] = true
		network, _, err := c.RouterSNAT(ctx, port.DeviceID)
		switch {
		case errors.Is(err, cloud.ErrNotFound), errors.Is(err, cloud.ErrDenied) && !cloud.Unauthenticated(err):
			out.Complete = false // The router belongs to another project.
		case err != nil:
			return tree.Gateways{}, err
		case network != "" && !slices.Contains(out.NetworkIDs, network):
			out.NetworkIDs = append(out.NetworkIDs, network)
		}
	}
	return out, nil
}

// sortByGateway puts the router that has the subnet's gateway address first: the load balancer's replies go through it.
func sortByGateway(ports []interfacePort, subnetID string, subnets []neutron.Subnet) {
	at := slices.IndexFunc(subnets, func(s neutron.Subnet) bool { return s.ID == subnetID })
	rank := func(p interfacePort) int {
		if at >= 0 && slices.ContainsFunc(p.FixedIPs, func(ip fixedIP) bool { return canonicalAddress(ip.Address) == subnets[at].Gateway }) {
			return 0
		}
		return 1
	}
	slices.SortFunc(ports, func(a, b interfacePort) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(a.DeviceID, b.DeviceID))
	})
}
