package openstack

import (
	"context"
	"net/http"
	"net/url"

	"underlay/internal/neutron"
	"underlay/pkg/openstack/session"
)

// The calls in this file are for the CLI's diagnostics. The controllers make none of them.

var opRouterStateList = session.Operation{Name: "router_list", Method: http.MethodGet}

type neutronRouterState struct {
	ID, Name, Status string
	Description      string
	ProjectID        string          `json:"project_id"`
	AdminUp          *bool           `json:"admin_state_up"`
	Gateway          externalGateway `json:"external_gateway_info"`
	Routes           []neutron.Route
}

func (r *neutronRouterState) state() *neutron.RouterState {
	out := &neutron.RouterState{ID: r.ID, Name: r.Name, ProjectID: r.ProjectID, Disabled: isFalse(r.AdminUp), Failed: r.Status == "ERROR", Routes: r.Routes}
	out.GatewayNetworkID, out.GatewayIPs = r.Gateway.NetworkID, r.Gateway.addresses()
	out.Description, out.NoSNAT = r.Description, isFalse(r.Gateway.SNAT)
	return out
}

// isFalse reports whether an optional boolean field is present and false.
func isFalse(value *bool) bool { return value != nil && !*value }

// RouterState reads one router.
func (c *Client) RouterState(ctx context.Context, id string) (neutron.RouterState, error) {
	var resp struct {
		Router neutronRouterState `json:"router"`
	}
	err := c.session.Send(ctx, session.Request{Op: opRouterGet, Service: network, Path: []string{"routers", id}, Into: &resp})
	return *resp.Router.state(), err
}

// RouterStates lists the routers of the project. The access rules of the controller manager do not allow this call.
func (c *Client) RouterStates(ctx context.Context) ([]neutron.RouterState, error) {
	return session.Convert(ctx, c.session, session.Listing{
		Op: opRouterStateList, Service: network, Path: []string{"routers"}, Query: url.Values{}, ProjectScoped: true,
	}, (*neutronRouterState).state)
}

// DisabledPorts returns the IDs of the project's ports with admin_state_up false.
func (c *Client) DisabledPorts(ctx context.Context) ([]string, error) {
	return c.listDisabled(ctx, portListing(nil))
}

// DisabledNetworks returns the IDs of the visible networks with admin_state_up false.
func (c *Client) DisabledNetworks(ctx context.Context) ([]string, error) {
	return c.listDisabled(ctx, session.Listing{Op: opNetworkList, Service: network, Path: []string{"networks"}})
}

func (c *Client) listDisabled(ctx context.Context, listing session.Listing) ([]string, error) {
	type entry struct {
		ID      string `json:"id"`
		AdminUp *bool  `json:"admin_state_up"`
	}
	listing.Query = url.Values{"admin_state_up": {"false"}, "fields": {"id", "admin_state_up"}}
	return session.Convert(ctx, c.session, listing, func(e *entry) *string {
		if !isFalse(e.AdminUp) {
			return nil
		}
		return &e.ID
	})
}
