package openstack

import (
	"context"
	"errors"
	"net/netip"
	"net/url"
	"slices"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/pkg/openstack/session"
)

// PortsWithAddresses returns the ports that have one of the addresses as a fixed IP. The list is not restricted to the
// token's project, because the owner of a network may read the ports that other projects have on it.
func (c *Client) PortsWithAddresses(ctx context.Context, addresses []netip.Addr) ([]neutron.Port, error) {
	var found []neutron.Port
	for batch := range slices.Chunk(addresses, maxFilterValues) {
		listing := portListing(url.Values{"fields": portFields})
		listing.ProjectScoped = false
		for _, address := range batch {
			listing.Query.Add("fixed_ips", "ip_address="+address.String())
		}
		ports, err := session.Convert(ctx, c.session, listing, func(listed *neutronPort) *neutron.Port { return new(listed.port()) })
		if err != nil {
			return nil, err
		}
		found = append(found, ports...)
	}
	return found, nil
}

// ServerDeleted reports whether Nova confirms that the server does not exist.
func (c *Client) ServerDeleted(ctx context.Context, id string) (bool, error) {
	_, err := c.Server(ctx, id)
	if errors.Is(err, cloud.ErrNotFound) {
		return true, nil
	}
	return false, err
}
