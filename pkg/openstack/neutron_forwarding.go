package openstack

import (
	"context"
	"net/url"
	"slices"

	"underlay/pkg/openstack/session"
)

// RouterInterfaceOwners returns the device owners of a router's interfaces. They show whether the router is highly
// available or distributed. The router's own attributes for that are visible only to administrators.
func (c *Client) RouterInterfaceOwners(ctx context.Context, routerID string) ([]string, error) {
	if err := session.CheckID(routerID); err != nil {
		return nil, err
	}
	ports, err := c.interfacePorts(ctx, url.Values{"device_id": {routerID}})
	var owners []string
	for _, port := range ports {
		owners = append(owners, port.DeviceOwner)
	}
	slices.Sort(owners)
	return slices.Compact(owners), err
}

// RouterSNAT returns the ID of a router's external network, or "" if it has no gateway, and whether SNAT is enabled on
// the gateway.
func (c *Client) RouterSNAT(ctx context.Context, routerID string) (networkID string, enabled bool, err error) {
	var resp struct {
		Router struct {
			Gateway *struct {
				NetworkID string `json:"network_id"`
				// SNAT is absent without the extension ext-gw-mode, and then always on.
				SNAT *bool `json:"enable_snat"`
			} `json:"external_gateway_info"`
		} `json:"router"`
	}
	err = c.session.Send(ctx, session.Request{
		Op: opRouterGet, Service: network, Path: []string{"routers", routerID}, Query: url.Values{"fields": {"external_gateway_info"}}, Into: &resp,
	})
	info := resp.Router.Gateway
	if info == nil {
		return "", false, err
	}
	return info.NetworkID, info.SNAT == nil || *info.SNAT, err
}

// NetworkMTU returns the MTU of a network, or 0 if Neutron does not show it.
func (c *Client) NetworkMTU(ctx context.Context, networkID string) (int, error) {
	type entry struct {
		ID  string `json:"id"`
		MTU int    `json:"mtu"`
	}
	found, err := session.Collect[entry](ctx, c.session, session.Listing{
		Op: opNetworkList, Service: network, Path: []string{"networks"}, Query: url.Values{"id": {networkID}, "fields": {"id", "mtu"}},
	})
	for _, n := range found {
		if n.ID == networkID {
			return n.MTU, err
		}
	}
	return 0, err
}
