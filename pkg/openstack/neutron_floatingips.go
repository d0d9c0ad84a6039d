package openstack

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"underlay/internal/cloud"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack/session"
)

// Operations on floating IPs (https://docs.openstack.org/api-ref/network/v2/#floating-ips-floatingips). An update does
// not depend on the previous state, and IDs are never reused, so updates and deletes may be retried.
var (
	opFloatingIPList   = session.Operation{Name: "floating_ip_list", Method: http.MethodGet}
	opFloatingIPCreate = session.Operation{Name: "floating_ip_create", Method: http.MethodPost}
	opFloatingIPUpdate = session.Operation{Name: "floating_ip_update", Method: http.MethodPut, Idempotent: true}
	opFloatingIPDelete = session.Operation{Name: "floating_ip_delete", Method: http.MethodDelete, Idempotent: true}
)

// neutronFloatingIP has the fields of a floating IP that we read.
type neutronFloatingIP struct {
	ID          string `json:"id"`
	Address     string `json:"floating_ip_address"`
	NetworkID   string `json:"floating_network_id"`
	PortID      string `json:"port_id"`
	FixedIP     string `json:"fixed_ip_address"`
	Description string `json:"description"`
	Revision    int    `json:"revision_number"`
}

var floatingIPFields = []string{
	"id", "floating_ip_address", "floating_network_id", "port_id", "fixed_ip_address", "description", "revision_number",
}

func (f neutronFloatingIP) version() (string, int) { return f.ID, f.Revision }

func (f neutronFloatingIP) toTree() tree.FloatingIP {
	return tree.FloatingIP{
		ID: f.ID, Address: canonicalAddress(f.Address), NetworkID: f.NetworkID, PortID: f.PortID,
		FixedIP: canonicalAddress(f.FixedIP), Description: f.Description,
	}
}

// FloatingIPs implements cloudapi.Cloud.
func (c *Client) FloatingIPs(ctx context.Context, portID string) ([]tree.FloatingIP, error) {
	if portID == "" {
		return c.listFloatingIPs(ctx, url.Values{})
	}
	return c.listFloatingIPs(ctx, url.Values{"port_id": {portID}})
}

func (c *Client) listFloatingIPs(ctx context.Context, query url.Values) ([]tree.FloatingIP, error) {
	read := session.Collect[neutronFloatingIP]
	if len(query) == 0 {
		read = c.floatingIPs.read
	}
	query["fields"] = floatingIPFields
	found, err := read(ctx, c.session, session.Listing{
		Op: opFloatingIPList, Service: network, Path: []string{"floatingips"}, Query: query, ProjectScoped: true,
	})
	if err != nil {
		return nil, err
	}
	out := make([]tree.FloatingIP, 0, len(found))
	for _, f := range found {
		out = append(out, f.toTree())
	}
	slices.SortFunc(out, func(a, b tree.FloatingIP) int { return cmp.Compare(a.ID, b.ID) })
	return out, nil
}

// CreateFloatingIP implements cloudapi.Cloud.
func (c *Client) CreateFloatingIP(ctx context.Context, wanted cloudapi.FloatingIPRequest) (tree.FloatingIP, error) {
	created := body{"floating_network_id": wanted.NetworkID}
	setText(created, "subnet_id", wanted.SubnetID)
	setText(created, "floating_ip_address", wanted.Address)
	setText(created, "port_id", wanted.PortID)
	setText(created, "fixed_ip_address", wanted.FixedIP)
	setText(created, "description", wanted.Description)
	out, err := c.floatingIP(ctx, session.Request{Op: opFloatingIPCreate, Path: []string{"floatingips"}, Body: body{"floatingip": created}})
	var cloudErr *cloud.Error
	switch {
	case !errors.As(err, &cloudErr):
	case errors.Is(cloudErr.Class, cloud.ErrNotFound) && cloudErr.Type != "PortNotFound":
		cloudErr.Class = cloud.ErrInvalid // the network or subnet that the user chose does not exist; observing again does not help
	case errors.Is(cloudErr.Class, cloud.ErrDenied) && strings.Contains(cloudErr.Message, "floating_ip_address"):
		cloudErr.Message += " (the project has no floating IP " + wanted.Address + ", and only admins may choose the address of a new one)"
	}
	return out, err
}

// UpdateFloatingIP implements cloudapi.Cloud.
func (c *Client) UpdateFloatingIP(ctx context.Context, id string, to *tree.VIP, description *string) (tree.FloatingIP, error) {
	wanted := body{}
	if to != nil {
		setOrClear(wanted, "port_id", &to.PortID)
		if to.PortID != "" {
			setText(wanted, "fixed_ip_address", to.Address)
		}
	}
	setTo(wanted, "description", description)
	return c.floatingIP(ctx, session.Request{Op: opFloatingIPUpdate, Path: []string{"floatingips", id}, Body: body{"floatingip": wanted}})
}

// DeleteFloatingIP implements cloudapi.Cloud.
func (c *Client) DeleteFloatingIP(ctx context.Context, id string) error {
	return c.session.Send(ctx, session.Request{Op: opFloatingIPDelete, Service: network, Path: []string{"floatingips", id}})
}

// floatingIP makes one call that returns a floating IP.
func (c *Client) floatingIP(ctx context.Context, r session.Request) (tree.FloatingIP, error) {
	var resp struct {
		FloatingIP neutronFloatingIP `json:"floatingip"`
	}
	r.Service, r.Into = network, &resp
	err := c.session.Send(ctx, r)
	var cloudErr *cloud.Error
	if errors.As(err, &cloudErr) && cloudErr.Type == "ExternalGatewayForFloatingIPNotFound" {
		cloudErr.Class = cloudapi.ErrNoGateway
	}
	if err != nil {
		return tree.FloatingIP{}, err
	}
	return resp.FloatingIP.toTree(), nil
}
