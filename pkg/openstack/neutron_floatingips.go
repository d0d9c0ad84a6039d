package openstack

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"underlay/internal/cloud"
	"underlay/internal/lists"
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

// FloatingIPs implements cloudapi.Cloud. It returns an empty list if Neutron lacks the router extension.
func (c *Client) FloatingIPs(ctx context.Context, portID string) ([]tree.FloatingIP, error) {
	found, err := c.listFloatingIPs(ctx, portID)
	if cloud.IgnoreNotFound(err) != nil {
		return nil, err
	}
	out := lists.Map(found, neutronFloatingIP.toTree)
	slices.SortFunc(out, func(a, b tree.FloatingIP) int { return cmp.Compare(a.ID, b.ID) })
	return out, nil
}

// FindFloatingIP returns the floating IP with an ID, or nil if it does not exist. It uses a filtered list, so that the
// credential's access rules need not allow reading a floating IP by ID.
func (c *Client) FindFloatingIP(ctx context.Context, id string) (*tree.FloatingIP, error) {
	found, err := session.Collect[neutronFloatingIP](ctx, c.session, floatingIPListing(url.Values{"id": {id}}))
	if f := lists.First(found, func(f neutronFloatingIP) bool { return f.ID == id }); f != nil && err == nil {
		return new(f.toTree()), nil
	}
	return nil, cloud.IgnoreNotFound(err)
}

// listFloatingIPs returns the floating IPs of a port or, if portID is "", those of the project. The search by port
// covers all projects, because an administrator may attach a floating IP to another project's port
// (neutron/db/l3_db.py, _internal_fip_assoc_data).
func (c *Client) listFloatingIPs(ctx context.Context, portID string) ([]neutronFloatingIP, error) {
	if portID != "" {
		found, err := session.Collect[neutronFloatingIP](ctx, c.session, floatingIPListing(url.Values{"port_id": {portID}}))
		return lists.Filter(found, func(f neutronFloatingIP) bool { return f.PortID == portID }), err
	}
	listing := floatingIPListing(url.Values{})
	listing.ProjectScoped = true
	found, err := c.floatingIPs.read(ctx, c.session, listing)
	if err == nil {
		c.lastFloatingIPs.Store(&found)
	}
	return found, err
}

func floatingIPListing(query url.Values) session.Listing {
	query["fields"] = floatingIPFields
	return session.Listing{Op: opFloatingIPList, Service: network, Path: []string{"floatingips"}, Query: query}
}

// CreateFloatingIP implements cloudapi.Cloud.
func (c *Client) CreateFloatingIP(ctx context.Context, wanted cloudapi.FloatingIPRequest) (tree.FloatingIP, error) {
	fields := body{"floating_network_id": wanted.NetworkID}
	setIfNotEmpty(fields, "subnet_id", wanted.SubnetID)
	setIfNotEmpty(fields, "floating_ip_address", wanted.Address)
	setIfNotEmpty(fields, "port_id", wanted.PortID)
	setIfNotEmpty(fields, "fixed_ip_address", wanted.FixedIP)
	setIfNotEmpty(fields, "description", wanted.Description)
	out, err := c.floatingIP(ctx, session.Request{Op: opFloatingIPCreate, Path: []string{"floatingips"}, Body: body{"floatingip": fields}})
	var cloudErr *cloud.Error
	switch {
	case !errors.As(err, &cloudErr):
	case errors.Is(cloudErr.Class, cloud.ErrNotFound) && cloudErr.Type != "PortNotFound":
		cloudErr.Class = cloud.ErrInvalid // The network or subnet that the user chose does not exist, so a retry cannot help.
	case errors.Is(cloudErr.Class, cloud.ErrDenied) && strings.Contains(cloudErr.Message, "floating_ip_address"):
		cloudErr.Message += " (the project has no floating IP " + wanted.Address + ", and only admins may choose the address of a new one)"
	}
	return out, err
}

// UpdateFloatingIP implements cloudapi.Cloud.
func (c *Client) UpdateFloatingIP(ctx context.Context, id string, to *tree.VIP, description *string) (tree.FloatingIP, error) {
	return c.updateFloatingIP(ctx, id, nil, to, description)
}

// UpdateUnchangedFloatingIP implements cloudapi.Cloud.
func (c *Client) UpdateUnchangedFloatingIP(ctx context.Context, seen tree.FloatingIP, to *tree.VIP, description *string) (now tree.FloatingIP, err error) {
	err = c.writeIfUnchanged(ctx, seen, func(revision *int) (err error) {
		now, err = c.updateFloatingIP(ctx, seen.ID, revision, to, description)
		return err
	})
	return now, err
}

func (c *Client) updateFloatingIP(ctx context.Context, id string, revision *int, to *tree.VIP, description *string) (tree.FloatingIP, error) {
	wanted := body{}
	if to != nil {
		setOrClear(wanted, "port_id", &to.PortID)
		if to.PortID != "" {
			setIfNotEmpty(wanted, "fixed_ip_address", to.Address)
		}
	}
	setIfNotNil(wanted, "description", description)
	return c.floatingIP(ctx, session.Request{Op: opFloatingIPUpdate, Path: []string{"floatingips", id}, Revision: revision, Body: body{"floatingip": wanted}})
}

// DeleteFloatingIP implements cloudapi.Cloud.
func (c *Client) DeleteFloatingIP(ctx context.Context, id string) error {
	return c.session.Send(ctx, session.Request{Op: opFloatingIPDelete, Service: network, Path: []string{"floatingips", id}})
}

// DeleteUnchangedFloatingIP implements cloudapi.Cloud.
func (c *Client) DeleteUnchangedFloatingIP(ctx context.Context, seen tree.FloatingIP) error {
	return c.writeIfUnchanged(ctx, seen, func(revision *int) error {
		return c.session.Send(ctx, session.Request{Op: opFloatingIPDelete, Service: network, Path: []string{"floatingips", seen.ID}, Revision: revision})
	})
}

// maxConditionalWrites is the number of times that a write is tried with If-Match. A rejection does not prove that
// somebody changed the floating IP, because the revision also increases when the backend updates its status. After this
// many rejections, the write is sent unconditionally, directly after a read that shows no change.
const maxConditionalWrites = 2

// writeIfUnchanged calls write with a revision number at which the floating IP was equal to seen. It returns
// cloud.ErrBusy if the floating IP has changed.
func (c *Client) writeIfUnchanged(ctx context.Context, seen tree.FloatingIP, write func(revision *int) error) (err error) {
	var known *neutronFloatingIP
	if last := c.lastFloatingIPs.Load(); last != nil {
		known = lists.First(*last, func(f neutronFloatingIP) bool { return f.ID == seen.ID && f.toTree() == seen })
	}
	if known == nil {
		if known, err = c.readUnchanged(ctx, seen); err != nil {
			return err
		}
	}
	for range maxConditionalWrites {
		var answer *cloud.Error
		if err := write(&known.Revision); !errors.As(err, &answer) || answer.Status != http.StatusPreconditionFailed {
			return err
		}
		if known, err = c.readUnchanged(ctx, seen); err != nil {
			return err
		}
	}
	return write(nil)
}

// readUnchanged reads a floating IP, and returns an error if it differs from seen. It uses a filtered list, so that the
// credential's access rules need not allow reading a floating IP by ID.
func (c *Client) readUnchanged(ctx context.Context, seen tree.FloatingIP) (*neutronFloatingIP, error) {
	found, err := session.Collect[neutronFloatingIP](ctx, c.session, floatingIPListing(url.Values{"floating_ip_address": {seen.Address}}))
	switch now := lists.First(found, func(f neutronFloatingIP) bool { return f.ID == seen.ID }); {
	case err != nil:
		return nil, err
	case now == nil:
		return nil, fmt.Errorf("floating IP %s: %w", seen.Address, cloud.ErrNotFound)
	case now.toTree() != seen:
		return nil, fmt.Errorf("floating IP %s was changed meanwhile: %w", seen.Address, cloud.ErrBusy)
	default:
		return now, nil
	}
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
