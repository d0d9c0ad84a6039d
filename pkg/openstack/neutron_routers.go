package openstack

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/layer3/extraroutes"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/layer3/routers"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/pkg/openstack/session"
	"underlay/pkg/routes"
)

var _ routes.RouterAPI = (*Client)(nil)

// Operations on routers (https://docs.openstack.org/api-ref/network/v2/#routers-routers).
var (
	opRouterGet    = session.Operation{Name: "router_get", Method: http.MethodGet}
	opRouterUpdate = session.Operation{Name: "router_update", Method: http.MethodPut}
	// Neutron skips routes to add that exist, and routes to remove that do not (neutron/db/extraroute_db.py): both
	// calls are idempotent.
	opRoutesAdd    = session.Operation{Name: "extraroute_add", Method: http.MethodPut, Idempotent: true}
	opRoutesRemove = session.Operation{Name: "extraroute_remove", Method: http.MethodPut, Idempotent: true}

	opInterfaceList = session.Operation{Name: "router_interface_list", Method: http.MethodGet}
	opSubnetList    = session.Operation{Name: "subnet_list", Method: http.MethodGet}
)

// Router implements routes.RouterAPI.
func (c *Client) Router(ctx context.Context, id string) (neutron.Router, error) {
	router, err := c.router(ctx, opRouterGet, id, func(ctx context.Context, client *gophercloud.ServiceClient) gophercloud.Result {
		return routers.Get(ctx, client, id).Result
	})
	return router, routerError(err)
}

// AddRoutes implements routes.RouterAPI.
func (c *Client) AddRoutes(ctx context.Context, routerID string, add []neutron.Route) (neutron.Router, error) {
	if len(add) == 0 {
		return c.Router(ctx, routerID)
	}
	router, err := c.router(ctx, opRoutesAdd, routerID, func(ctx context.Context, client *gophercloud.ServiceClient) gophercloud.Result {
		return extraroutes.Add(ctx, client, routerID, extraroutes.Opts{Routes: neutronRoutes(add)}).Result
	})
	return router, c.atomicRoutesError(err)
}

// RemoveRoutes implements routes.RouterAPI.
func (c *Client) RemoveRoutes(ctx context.Context, routerID string, remove []neutron.Route) (neutron.Router, error) {
	if len(remove) == 0 {
		return c.Router(ctx, routerID)
	}
	router, err := c.router(ctx, opRoutesRemove, routerID, func(ctx context.Context, client *gophercloud.ServiceClient) gophercloud.Result {
		return extraroutes.Remove(ctx, client, routerID, extraroutes.Opts{Routes: neutronRoutes(remove)}).Result
	})
	return router, c.atomicRoutesError(err)
}

// atomicRoutesError classifies a 404 from an extraroute-atomic call. The error type RouterNotFound means that the
// router is deleted. Any other 404 from Neutron means that it lacks the call, which the client then remembers.
func (c *Client) atomicRoutesError(err error) error {
	var cloudErr *cloud.Error
	if errors.As(err, &cloudErr) && cloudErr.Status == http.StatusNotFound &&
		errors.Is(cloudErr.Class, cloud.ErrNotFound) && cloudErr.Type != "RouterNotFound" {
		cloudErr.Class = cloud.ErrUnsupported
		c.lacksAtomicRoutes.Store(true)
		c.features.Invalidate()
	}
	return err
}

// SetRoutes implements routes.RouterAPI.
func (c *Client) SetRoutes(ctx context.Context, routerID string, revision int, all []neutron.Route) (neutron.Router, error) {
	router, err := c.router(ctx, opRouterUpdate, routerID, func(ctx context.Context, client *gophercloud.ServiceClient) gophercloud.Result {
		return routers.Update(ctx, client, routerID, routers.UpdateOpts{
			Routes: neutronRoutes(all), RevisionNumber: &revision,
		}).Result
	})
	return router, routerError(err)
}

// router makes one call that returns a router.
func (c *Client) router(ctx context.Context, op session.Operation, id string,
	request func(context.Context, *gophercloud.ServiceClient) gophercloud.Result,
) (neutron.Router, error) {
	ctx, call := c.session.Begin(ctx, op)
	if err := session.CheckID(id); err != nil {
		return neutron.Router{}, call.Classify(err)
	}
	client, err := c.session.ServiceClient(ctx, network)
	if err != nil {
		return neutron.Router{}, call.Classify(err)
	}
	var resp struct {
		ID, Name  string
		ProjectID string `json:"project_id"`
		Revision  int    `json:"revision_number"`
		AdminUp   *bool  `json:"admin_state_up"`
		Routes    []struct{ Destination, NextHop string }
		Gateway   externalGateway `json:"external_gateway_info"`
		Tags      []string
	}
	result := request(ctx, client)
	if err := result.ExtractIntoStructPtr(&resp, "router"); err != nil {
		return neutron.Router{}, call.Classify(err)
	}
	router := neutron.Router{ID: resp.ID, Name: resp.Name, ProjectID: resp.ProjectID, Revision: resp.Revision, Disabled: isFalse(resp.AdminUp)}
	router.GatewayNetworkID, router.GatewayIPs = resp.Gateway.NetworkID, resp.Gateway.addresses()
	router.Tags = append(router.Tags, resp.Tags...)
	for _, route := range resp.Routes {
		router.Routes = append(router.Routes, neutron.Route{Destination: route.Destination, NextHop: route.NextHop})
	}
	return router, nil
}

// externalGateway is a router's external_gateway_info.
type externalGateway struct {
	NetworkID string    `json:"network_id"`
	FixedIPs  []fixedIP `json:"external_fixed_ips"`
	// SNAT is absent without the extension ext-gw-mode, and then always on.
	SNAT *bool `json:"enable_snat"`
}

func (g externalGateway) addresses() []neutron.FixedIP {
	var all []neutron.FixedIP
	for _, ip := range g.FixedIPs {
		all = append(all, neutron.FixedIP(ip))
	}
	return all
}

// NetworkCIDRs returns the CIDRs of the subnets of a network.
func (c *Client) NetworkCIDRs(ctx context.Context, networkID string) ([]string, error) {
	type subnet struct {
		NetworkID string `json:"network_id"`
		CIDR      string `json:"cidr"`
	}
	query := url.Values{"network_id": {networkID}, "fields": {"id", "network_id", "cidr"}}
	listing := session.Listing{Op: opSubnetList, Service: network, Path: []string{"subnets"}, Query: query}
	return session.Convert(ctx, c.session, listing, func(s *subnet) *string {
		if s.NetworkID != networkID {
			return nil
		}
		return &s.CIDR
	})
}

func neutronRoutes(all []neutron.Route) *[]routers.Route {
	out := make([]routers.Route, 0, len(all))
	for _, route := range all {
		out = append(out, routers.Route{DestinationCIDR: route.Destination, NextHop: route.NextHop})
	}
	return &out
}

// interfaceOwners are the device owners of the ports that attach a router to a tenant subnet
// (neutron_lib/constants.py). In order, they are for a regular router, DVR, HA with L2 population, and DVR's SNAT
// address, which also belongs to the router. The gateway port is left out, because next hops must be on the nodes' side
// of the router.
var interfaceOwners = []string{
	"network:router_interface",
	"network:router_interface_distributed",
	"network:ha_router_replicated_interface",
	"network:router_centralized_snat",
}

type interfacePort struct {
	ID          string    `json:"id"`
	DeviceID    string    `json:"device_id"`
	DeviceOwner string    `json:"device_owner"`
	NetworkID   string    `json:"network_id"`
	FixedIPs    []fixedIP `json:"fixed_ips"`
}

type fixedIP struct {
	SubnetID string `json:"subnet_id"`
	Address  string `json:"ip_address"`
}

// Interfaces implements routes.RouterAPI. It makes one call for the ports and one for their subnets.
func (c *Client) Interfaces(ctx context.Context, routerID string) ([]routes.Interface, error) {
	if err := session.CheckID(routerID); err != nil {
		return nil, err
	}
	ports, err := c.interfacePorts(ctx, url.Values{"device_id": {routerID}})
	if err != nil {
		return nil, err
	}
	var interfaces []routes.Interface
	var subnets []string
	for _, port := range ports {
		for _, ip := range port.FixedIPs {
			interfaces = append(interfaces, routes.Interface{SubnetID: ip.SubnetID, NetworkID: port.NetworkID, Address: ip.Address})
			subnets = append(subnets, ip.SubnetID)
		}
	}
	if len(interfaces) == 0 {
		return nil, nil
	}
	slices.Sort(subnets)
	ranges, err := c.subnetRanges(ctx, slices.Compact(subnets))
	if err != nil {
		return nil, err
	}
	// A subnet that was deleted between the two calls has no interface any more.
	interfaces = slices.DeleteFunc(interfaces, func(i routes.Interface) bool { return ranges[i.SubnetID] == "" })
	for i := range interfaces {
		interfaces[i].CIDR = ranges[interfaces[i].SubnetID]
	}
	slices.SortFunc(interfaces, func(a, b routes.Interface) int {
		return strings.Compare(a.SubnetID+" "+a.Address, b.SubnetID+" "+b.Address)
	})
	return interfaces, nil
}

// RoutersOn implements routes.RouterAPI.
func (c *Client) RoutersOn(ctx context.Context, subnetIDs []string) ([]string, error) {
	var found []string
	for batch := range slices.Chunk(subnetIDs, idsPerQuery) {
		query := url.Values{"device_owner": interfaceOwners}
		for _, id := range batch {
			query.Add("fixed_ips", "subnet_id="+id)
		}
		ports, err := c.interfacePorts(ctx, query)
		if err != nil {
			return nil, err
		}
		for _, port := range ports {
			// The filter's behavior with several values is not documented, so check the result here.
			on := slices.ContainsFunc(port.FixedIPs, func(ip fixedIP) bool { return slices.Contains(batch, ip.SubnetID) })
			if on && port.DeviceID != "" {
				found = append(found, port.DeviceID)
			}
		}
	}
	slices.Sort(found)
	return slices.Compact(found), nil
}

func (c *Client) interfacePorts(ctx context.Context, query url.Values) ([]interfacePort, error) {
	ctx, call := c.session.Begin(ctx, opInterfaceList)
	client, err := c.session.ServiceClient(ctx, network)
	if err != nil {
		return nil, call.Classify(err)
	}
	query["fields"] = []string{"id", "device_id", "device_owner", "network_id", "fixed_ips"}
	ports, err := session.List[interfacePort](ctx, client, "ports", query, "ports")
	if err != nil {
		return nil, call.ListError(err)
	}
	return slices.DeleteFunc(ports, func(p interfacePort) bool { return !slices.Contains(interfaceOwners, p.DeviceOwner) }), nil
}

// idsPerQuery is how many ids one query carries, so that its URL stays below 4 KiB, uWSGI's default limit. Eventlet and
// Apache accept 8 KiB.
const idsPerQuery = 50

// subnetRanges returns the canonical CIDR of each subnet.
func (c *Client) subnetRanges(ctx context.Context, ids []string) (map[string]string, error) {
	ctx, call := c.session.Begin(ctx, opSubnetList)
	client, err := c.session.ServiceClient(ctx, network)
	if err != nil {
		return nil, call.Classify(err)
	}
	ranges := map[string]string{}
	for batch := range slices.Chunk(ids, idsPerQuery) {
		query := url.Values{"id": batch, "fields": {"id", "cidr"}}
		subnets, err := session.List[struct{ ID, CIDR string }](ctx, client, "subnets", query, "subnets")
		if err != nil {
			return nil, call.ListError(err)
		}
		for _, subnet := range subnets {
			if prefix, err := netip.ParsePrefix(subnet.CIDR); err == nil {
				ranges[subnet.ID] = prefix.Masked().String()
			}
		}
	}
	return ranges, nil
}

// ForeignSubnets implements routes.RouterAPI.
func (c *Client) ForeignSubnets(ctx context.Context, subnetIDs []string) (map[string]string, error) {
	project, err := c.session.Project(ctx)
	if err != nil {
		return nil, err
	}
	type ownedSubnet struct {
		ID      string `json:"id"`
		Project string `json:"project_id"`
	}
	owners := map[string]string{}
	for batch := range slices.Chunk(subnetIDs, idsPerQuery) {
		subnets, err := session.Collect[ownedSubnet](ctx, c.session, session.Listing{
			Op: opSubnetList, Service: network, Path: []string{"subnets"}, Query: url.Values{"id": batch, "fields": {"id", "project_id"}},
		})
		if err != nil {
			return nil, err
		}
		for _, subnet := range subnets {
			if subnet.Project != "" && subnet.Project != project {
				owners[subnet.ID] = subnet.Project
			}
		}
	}
	return owners, nil
}
