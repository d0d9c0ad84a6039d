package tenant

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
)

// Network is a tenant network with one subnet, attached to a router.
type Network struct {
	ID, SubnetID, RouterID string
	// IPv6SubnetID is "" without AddIPv6.
	IPv6SubnetID string
	Subnet       netip.Prefix
	Gateway      netip.Addr
}

// Route is an extra route of a router.
type Route struct {
	Destination string `json:"destination"`
	NextHop     string `json:"nexthop"`
}

// Port is what Neutron tells its agents of a port.
type Port struct {
	ID           string `json:"id"`
	MAC          string `json:"mac_address"`
	DeviceID     string `json:"device_id"`
	PortSecurity bool   `json:"port_security_enabled"`
	FixedIPs     []struct {
		Address string `json:"ip_address"`
	} `json:"fixed_ips"`
	Pairs  []Pair   `json:"allowed_address_pairs"`
	Groups []string `json:"security_groups"`
}

// Pair is an allowed address pair; without a MAC Neutron takes the port's.
type Pair struct {
	Address string `json:"ip_address"`
	MAC     string `json:"mac_address,omitempty"`
}

const network = "network" // the service type

// MakeNetwork makes a network, its subnet and a router between it and nothing.
func (c *Client) MakeNetwork(ctx context.Context, name string, subnet netip.Prefix) (Network, error) {
	return c.MakeNetworkOn(ctx, name, subnet, "")
}

// MakeNetworkOn is MakeNetwork with a router that is there already, and that RemoveNetwork removes
// as well; "" makes one.
func (c *Client) MakeNetworkOn(ctx context.Context, name string, subnet netip.Prefix, routerID string) (Network, error) {
	created := Network{Subnet: subnet, RouterID: routerID}
	var lan, sub, router struct {
		Network, Subnet, Router struct{ ID, GatewayIP string }
	}
	if err := c.call(ctx, http.MethodPost, network, "/v2.0/networks", object{"network": object{"name": name}}, &lan); err != nil {
		return created, fmt.Errorf("make network %s: %w", name, err)
	}
	created.ID = lan.Network.ID
	created.Gateway = subnet.Masked().Addr().Next()
	if err := c.call(ctx, http.MethodPost, network, "/v2.0/subnets", object{"subnet": object{
		"name": name, "network_id": created.ID, "ip_version": 4, "cidr": subnet.String(), "gateway_ip": created.Gateway.String(),
	}}, &sub); err != nil {
		return created, fmt.Errorf("make subnet %s: %w", name, err)
	}
	created.SubnetID = sub.Subnet.ID
	if created.RouterID == "" {
		if err := c.call(ctx, http.MethodPost, network, "/v2.0/routers", object{"router": object{"name": name}}, &router); err != nil {
			return created, fmt.Errorf("make router %s: %w", name, err)
		}
		created.RouterID = router.Router.ID
	}
	attach := "/v2.0/routers/" + created.RouterID + "/add_router_interface"
	if err := c.call(ctx, http.MethodPut, network, attach, object{"subnet_id": created.SubnetID}, nil); err != nil {
		return created, fmt.Errorf("attach subnet %s: %w", name, err)
	}
	return created, nil
}

// AddIPv6 gives a network a subnet of that family, on the same router. Ports that are made
// later have an address of each.
func (c *Client) AddIPv6(ctx context.Context, created *Network, subnet netip.Prefix) error {
	var sub struct{ Subnet struct{ ID string } }
	if err := c.call(ctx, http.MethodPost, network, "/v2.0/subnets", object{"subnet": object{
		"network_id": created.ID, "ip_version": 6, "cidr": subnet.String(),
	}}, &sub); err != nil {
		return fmt.Errorf("make subnet %s: %w", subnet, err)
	}
	created.IPv6SubnetID = sub.Subnet.ID
	attach := "/v2.0/routers/" + created.RouterID + "/add_router_interface"
	if err := c.call(ctx, http.MethodPut, network, attach, object{"subnet_id": created.IPv6SubnetID}, nil); err != nil {
		return fmt.Errorf("attach subnet %s: %w", subnet, err)
	}
	return nil
}

// RemoveNetwork removes what MakeNetwork made, as far as it came. Nothing may be
// left on it but routes.
func (c *Client) RemoveNetwork(ctx context.Context, created Network) error {
	if err := c.DetachAndRemove(ctx, created); err != nil || created.RouterID == "" {
		return err
	}
	if err := c.call(ctx, http.MethodDelete, network, "/v2.0/routers/"+created.RouterID, nil, nil); err != nil {
		return fmt.Errorf("delete the router: %w", err)
	}
	return nil
}

// DetachAndRemove is RemoveNetwork, but keeps the router, without its routes.
func (c *Client) DetachAndRemove(ctx context.Context, created Network) error {
	if created.RouterID != "" {
		if err := c.SetRoutes(ctx, created.RouterID, nil); err != nil {
			return err
		}
		detach := "/v2.0/routers/" + created.RouterID + "/remove_router_interface"
		for _, subnet := range []string{created.SubnetID, created.IPv6SubnetID} {
			if subnet == "" {
				continue
			}
			if err := c.call(ctx, http.MethodPut, network, detach, object{"subnet_id": subnet}, nil); err != nil && !IsNotFound(err) {
				return fmt.Errorf("detach the router: %w", err)
			}
		}
	}
	if created.ID == "" {
		return nil
	}
	if err := c.call(ctx, http.MethodDelete, network, "/v2.0/networks/"+created.ID, nil, nil); err != nil {
		return fmt.Errorf("delete the network: %w", err)
	}
	return nil
}

// Routes are a router's extra routes.
func (c *Client) Routes(ctx context.Context, routerID string) ([]Route, error) {
	var answer struct{ Router struct{ Routes []Route } }
	if err := c.call(ctx, http.MethodGet, network, "/v2.0/routers/"+routerID, nil, &answer); err != nil {
		return nil, fmt.Errorf("read routes: %w", err)
	}
	return answer.Router.Routes, nil
}

// SetRoutes replaces a router's extra routes by hand.
func (c *Client) SetRoutes(ctx context.Context, routerID string, routes []Route) error {
	if routes == nil {
		routes = []Route{}
	}
	body := object{"router": object{"routes": routes}}
	if err := c.call(ctx, http.MethodPut, network, "/v2.0/routers/"+routerID, body, nil); err != nil {
		return fmt.Errorf("set routes: %w", err)
	}
	return nil
}

// AddRoutes adds routes to a router by hand, beside those that it has.
func (c *Client) AddRoutes(ctx context.Context, routerID string, routes ...Route) error {
	body := object{"router": object{"routes": routes}}
	if err := c.call(ctx, http.MethodPut, network, "/v2.0/routers/"+routerID+"/add_extraroutes", body, nil); err != nil {
		return fmt.Errorf("add routes: %w", err)
	}
	return nil
}

// EnableRouter sets a router's administrative state. While it is disabled, it forwards nothing.
func (c *Client) EnableRouter(ctx context.Context, routerID string, enabled bool) error {
	body := object{"router": object{"admin_state_up": enabled}}
	if err := c.call(ctx, http.MethodPut, network, "/v2.0/routers/"+routerID, body, nil); err != nil {
		return fmt.Errorf("set the router's state: %w", err)
	}
	return nil
}

// Ports are all ports of a network.
func (c *Client) Ports(ctx context.Context, networkID string) ([]Port, error) {
	var answer struct{ Ports []Port }
	if err := c.call(ctx, http.MethodGet, network, "/v2.0/ports?network_id="+networkID, nil, &answer); err != nil {
		return nil, fmt.Errorf("list ports: %w", err)
	}
	return answer.Ports, nil
}

// RouterPort is the router's port on its network, with the gateway's address.
func (c *Client) RouterPort(ctx context.Context, created Network) (Port, error) {
	ports, err := c.Ports(ctx, created.ID)
	if err != nil {
		return Port{}, err
	}
	for _, port := range ports {
		if port.DeviceID == created.RouterID && len(port.FixedIPs) == 1 {
			return port, nil
		}
	}
	return Port{}, fmt.Errorf("find the router's port: router %s has none on network %s", created.RouterID, created.ID)
}

// Port reads one port.
func (c *Client) Port(ctx context.Context, id string) (Port, error) {
	var answer struct{ Port Port }
	if err := c.call(ctx, http.MethodGet, network, "/v2.0/ports/"+id, nil, &answer); err != nil {
		return Port{}, fmt.Errorf("read port: %w", err)
	}
	return answer.Port, nil
}

// SetPairs replaces a port's allowed address pairs by hand.
func (c *Client) SetPairs(ctx context.Context, portID string, pairs []Pair) error {
	if pairs == nil {
		pairs = []Pair{}
	}
	body := object{"port": object{"allowed_address_pairs": pairs}}
	if err := c.call(ctx, http.MethodPut, network, "/v2.0/ports/"+portID, body, nil); err != nil {
		return fmt.Errorf("set address pairs: %w", err)
	}
	return nil
}
