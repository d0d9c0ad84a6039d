package routes

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/neutron"
)

// externalNetwork describes the external network that a router's gateway is attached to.
type externalNetwork struct {
	id      string
	gateway []neutron.FixedIP
	// ranges are the CIDRs of the subnets that these credentials can see, followed by the router's own addresses.
	ranges []netip.Prefix
	readAt time.Time // when the network was last read
}

// overlap returns the first of the network's ranges that overlaps the prefix. Any overlap counts, because the hosts of an
// external network have no visible ports that would show which addresses are in use.
func (n externalNetwork) overlap(prefix netip.Prefix) (netip.Prefix, bool) {
	return neutron.FirstOverlap(n.ranges, prefix)
}

// hasGatewayOn reports whether the router has an external address on the subnet.
func (n externalNetwork) hasGatewayOn(subnetID string) bool {
	return slices.ContainsFunc(n.gateway, func(ip neutron.FixedIP) bool { return ip.SubnetID == subnetID })
}

// readExternal returns the router's external network from a cache. It makes one API call if the gateway has changed, or
// if the cache is older than routerSubnetCacheTTL. If the call fails and the gateway is unchanged, the cached ranges
// are used for another routerSubnetCacheTTL. The caller must hold observeMu.
func (c *Controller) readExternal(ctx context.Context, router neutron.Router) (externalNetwork, error) {
	unchanged := c.external.id == router.GatewayNetworkID && slices.Equal(c.external.gateway, router.GatewayIPs)
	if unchanged && time.Since(c.external.readAt) < routerSubnetCacheTTL {
		return c.external, nil
	}
	network := externalNetwork{id: router.GatewayNetworkID, gateway: router.GatewayIPs, readAt: time.Now()}
	if network.id != "" {
		cidrs, err := c.api.NetworkCIDRs(ctx, network.id)
		if err != nil && unchanged {
			klog.FromContext(ctx).Info("The last known external subnets are used", "router", router.ID, "reason", err)
			c.external.readAt = network.readAt
			return c.external, nil
		}
		if err != nil && !isPermanent(err) {
			return externalNetwork{}, fmt.Errorf("read the external subnets of router %s: %w", router.ID, err)
		}
		for _, cidr := range cidrs {
			if prefix, err := neutron.ParsePrefix(cidr); err == nil {
				network.ranges = append(network.ranges, prefix)
			}
		}
	}
	for _, ip := range network.gateway {
		if addr, err := neutron.ParseAddr(ip.Address); err == nil {
			network.ranges = append(network.ranges, netip.PrefixFrom(addr, addr.BitLen()))
		}
	}
	c.external = network
	return network, nil
}
