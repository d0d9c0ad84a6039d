package openstack

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"time"

	"underlay/internal/neutron"
	"underlay/pkg/openstack/session"
)

// networksMaxAge is how long networks and subnets are cached. They rarely change, because only operators create them.
const networksMaxAge = 10 * time.Minute

type neutronNetwork struct {
	ID       string   `json:"id"`
	Name     string   `json:"name"`
	External bool     `json:"router:external"`
	Subnets  []string `json:"subnets"`
}

type neutronSubnet struct {
	ID        string             `json:"id"`
	Name      string             `json:"name"`
	NetworkID string             `json:"network_id"`
	ProjectID string             `json:"project_id"`
	CIDR      string             `json:"cidr"`
	IPVersion int                `json:"ip_version"`
	Gateway   string             `json:"gateway_ip"`
	Tags      optional[[]string] `json:"tags"`
	// AddressMode is null for IPv4 (neutron_lib/constants.py, IPV6_MODES).
	AddressMode string          `json:"ipv6_address_mode"`
	HostRoutes  []neutron.Route `json:"host_routes"`
	NameServers []string        `json:"dns_nameservers"`
}

// ExternalNetworks implements cloudapi.Cloud. The networks are sorted by ID.
func (c *Client) ExternalNetworks(ctx context.Context) ([]neutron.Network, error) {
	found, err := c.externalNetworks.Get(ctx, networksMaxAge)
	out := slices.Clone(found)
	for i := range out {
		out[i].SubnetIDs = slices.Clone(out[i].SubnetIDs)
	}
	return out, err
}

// Subnets implements cloudapi.Cloud. The subnets are sorted by id.
func (c *Client) Subnets(ctx context.Context) ([]neutron.Subnet, error) {
	found, err := c.subnets.Get(ctx, networksMaxAge)
	out := slices.Clone(found)
	for i := range out {
		out[i].Tags = slices.Clone(out[i].Tags)
	}
	return out, err
}

// UsableNetworks implements cloudapi.Cloud.
func (c *Client) UsableNetworks(ctx context.Context) ([]string, error) {
	found, err := c.usableNetworks.Get(ctx, networksMaxAge)
	return slices.Clone(found), err
}

func (c *Client) listUsableNetworks(ctx context.Context) ([]string, error) {
	project, err := c.session.Project(ctx)
	if err != nil {
		return nil, err
	}
	type entry struct {
		ID      string `json:"id"`
		Project string `json:"project_id"`
		// Shared is computed for the caller's project (neutron/db/db_base_plugin_common.py, _is_network_shared).
		Shared   bool `json:"shared"`
		External bool `json:"router:external"`
	}
	return session.Convert(ctx, c.session, session.Listing{
		Op: opNetworkList, Service: network, Path: []string{"networks"}, Query: url.Values{"fields": {"id", "project_id", "shared", "router:external"}},
	}, func(e *entry) *string {
		if project == "" || e.Project == "" || e.Project == project || e.Shared || e.External {
			return &e.ID
		}
		return nil
	})
}

func (c *Client) listExternalNetworks(ctx context.Context) ([]neutron.Network, error) {
	found, err := session.Collect[neutronNetwork](ctx, c.session, session.Listing{
		Op: opNetworkList, Service: network, Path: []string{"networks"},
		Query: url.Values{"router:external": {"true"}, "fields": {"id", "name", "router:external", "subnets"}},
	})
	if err != nil {
		return nil, err
	}
	out := make([]neutron.Network, 0, len(found))
	for _, n := range found {
		slices.Sort(n.Subnets)
		out = append(out, neutron.Network{ID: n.ID, Name: n.Name, External: n.External, SubnetIDs: n.Subnets})
	}
	slices.SortFunc(out, func(a, b neutron.Network) int { return cmp.Compare(a.ID, b.ID) })
	return out, nil
}

func (c *Client) listSubnets(ctx context.Context) ([]neutron.Subnet, error) {
	found, err := session.Collect[neutronSubnet](ctx, c.session, session.Listing{
		Op: opSubnetList, Service: network, Path: []string{"subnets"},
		Query: url.Values{"fields": {"id", "name", "network_id", "project_id", "cidr", "ip_version", "gateway_ip", "tags", "ipv6_address_mode", "host_routes", "dns_nameservers"}},
	})
	if err != nil {
		return nil, err
	}
	project, err := c.session.Project(ctx)
	if err != nil {
		return nil, err
	}
	out := make([]neutron.Subnet, 0, len(found))
	for _, s := range found {
		out = append(out, neutron.Subnet{
			ID: s.ID, Name: s.Name, NetworkID: s.NetworkID, CIDR: canonicalPrefix(s.CIDR), IPv6: s.IPVersion == 6, Tags: sorted(s.Tags),
			Gateway:      canonicalAddress(s.Gateway),
			Automatic:    s.AddressMode == "slaac" || s.AddressMode == "dhcpv6-stateless",
			SharedPublic: s.ProjectID != project && neutron.PublicIPv4(neutron.ParseRange(s.CIDR)),
			HostRoutes:   append([]neutron.Route(nil), s.HostRoutes...),
			NameServers:  append([]string(nil), s.NameServers...),
		})
	}
	slices.SortFunc(out, func(a, b neutron.Subnet) int { return cmp.Compare(a.ID, b.ID) })
	return out, nil
}
