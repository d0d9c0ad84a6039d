package openstack

import (
	"context"
	"net/url"
	"slices"

	"underlay/pkg/instances"
	"underlay/pkg/openstack/session"
)

var _ instances.NetworkNamer = (*Client)(nil)

// NetworkNames implements instances.NetworkNamer.
func (c *Client) NetworkNames(ctx context.Context, ids []string) (map[string]string, error) {
	names := map[string]string{}
	for some := range slices.Chunk(ids, idsPerQuery) {
		networks, err := session.Collect[struct{ ID, Name string }](ctx, c.session, session.Listing{
			Op: opNetworkList, Service: network, Path: []string{"networks"}, Query: url.Values{"id": some, "fields": {"id", "name"}},
		})
		if err != nil {
			return nil, err
		}
		for _, n := range networks {
			names[n.ID] = n.Name
		}
	}
	return names, nil
}
