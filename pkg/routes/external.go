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

// ExternalAPI is an optional part of Cloud. Without it, only the router's own addresses show its external network.
type ExternalAPI interface {
	// NetworkCIDRs lists the ranges of the network's visible subnets. One call.
	NetworkCIDRs(ctx context.Context, networkID string) ([]string, error)
}

// externalNetwork is what is known of the network of a router's gateway.
type externalNetwork struct {
	id      string
	gateway []FixedIP
	// ranges are the subnets that the cloud's policy shows, then the router's addresses.
	ranges []netip.Prefix
	at     time.Time // of the read
}

// overlap returns the first range that has addresses in the prefix. Any overlap counts, since the hosts of an external
// network have no visible ports.
func (n externalNetwork) overlap(prefix netip.Prefix) (netip.Prefix, bool) {
	if at := slices.IndexFunc(n.ranges, prefix.Overlaps); at >= 0 {
		return n.ranges[at], true
	}
	return netip.Prefix{}, false
}

// hasGatewayOn reports whether the router has an external address on the subnet.
func (n externalNetwork) hasGatewayOn(subnetID string) bool {
	return slices.ContainsFunc(n.gateway, func(ip FixedIP) bool { return ip.SubnetID == subnetID })
}

// readExternal returns the router's external network: with one call if the gateway has changed, or after
// attachmentCacheTTL. If only that renewal fails, the known ranges hold for another period. Called with
// observeMu held.
func (c *Controller) readExternal(ctx context.Context, router Router) (externalNetwork, error) {
	unchanged := c.external.id == router.GatewayNetworkID && slices.Equal(c.external.gateway, router.GatewayIPs)
	if unchanged && time.Since(c.external.at) < attachmentCacheTTL {
		return c.external, nil
	}
	network := externalNetwork{id: router.GatewayNetworkID, gateway: router.GatewayIPs, at: time.Now()}
	if api, can := c.routers.(ExternalAPI); can && network.id != "" {
		cidrs, err := api.NetworkCIDRs(ctx, network.id)
		if err != nil && unchanged {
			klog.FromContext(ctx).Info("The last known external subnets are used", "router", router.ID, "reason", err)
			c.external.at = network.at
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
