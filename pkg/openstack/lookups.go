package openstack

import (
	"context"
	"net/http"
	"net/url"

	"underlay/internal/neutron"
	"underlay/pkg/openstack/session"
)

// The calls in this file look up the resources that cloud.conf refers to. The controllers make none of them, and the
// controllers' access rules allow only the list of networks.
var (
	opBalancerFlavorList = session.Operation{Name: "loadbalancer_flavor_list", Method: http.MethodGet, Optional: true}
	opBalancerZoneList   = session.Operation{Name: "loadbalancer_zone_list", Method: http.MethodGet, Optional: true}
	opSecretGet          = session.Operation{Name: "secret_get", Method: http.MethodGet, Optional: true}
)

// Offer is a flavor or an availability zone of Octavia. A zone has no ID.
type Offer struct {
	ID, Name string
	Enabled  bool
}

// BalancerFlavors returns Octavia's flavors (https://docs.openstack.org/api-ref/load-balancer/v2/#flavors).
func (c *Client) BalancerFlavors(ctx context.Context) ([]Offer, error) {
	return session.Collect[Offer](ctx, c.session, session.Listing{
		Op: opBalancerFlavorList, Service: octaviaService, Path: []string{"lbaas", "flavors"},
	})
}

// BalancerZones returns Octavia's availability zones, which are not Nova's
// (https://docs.openstack.org/api-ref/load-balancer/v2/#availability-zones).
func (c *Client) BalancerZones(ctx context.Context) ([]Offer, error) {
	return session.Collect[Offer](ctx, c.session, session.Listing{
		Op: opBalancerZoneList, Service: octaviaService, Path: []string{"lbaas", "availabilityzones"}, Key: "availability_zones",
	})
}

// Networks returns the ID and the name of every network that the credentials see.
func (c *Client) Networks(ctx context.Context) ([]neutron.Network, error) {
	return session.Convert(ctx, c.session, session.Listing{
		Op: opNetworkList, Service: network, Path: []string{"networks"}, Query: url.Values{"fields": {"id", "name"}},
	}, func(n *neutronNetwork) *neutron.Network { return &neutron.Network{ID: n.ID, Name: n.Name} })
}

// KeyManagerName returns the name of an object in Barbican. collection is "secrets" or "containers". It calls the
// Barbican endpoint in the service catalog, and does not read the payload.
func (c *Client) KeyManagerName(ctx context.Context, collection, id string) (string, error) {
	var found struct{ Name string }
	err := c.session.Send(ctx, session.Request{Op: opSecretGet, Service: keyManager, Path: []string{collection, id}, Into: &found})
	return found.Name, err
}
