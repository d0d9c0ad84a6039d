package openstack

import (
	"context"
	"net/url"
	"slices"

	"underlay/pkg/openstack/session"
)

// NetworkNames returns the names of the networks with the given IDs, by ID.
func (c *Client) NetworkNames(ctx context.Context, ids []string) (map[string]string, error) {
	names := map[string]string{}
	for batch := range slices.Chunk(ids, idsPerQuery) {
		networks, err := session.Collect[struct{ ID, Name string }](ctx, c.session, session.Listing{
			Op: opNetworkList, Service: network, Path: []string{"networks"}, Query: url.Values{"id": batch, "fields": {"id", "name"}},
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
