package openstack

import (
	"context"
	"errors"
	"net/http"

	"underlay/internal/cloud"
	"underlay/pkg/openstack/session"
)

// Both calls change one tag, so they cannot overwrite the tags of others.
var (
	opRouterTagAdd    = session.Operation{Name: "router_tag_add", Method: http.MethodPut, Idempotent: true, Optional: true}
	opRouterTagRemove = session.Operation{Name: "router_tag_remove", Method: http.MethodDelete, Idempotent: true, Optional: true}
)

// AddRouterTag adds a tag to a router. The tag may contain letters, digits, "-" and "_".
func (c *Client) AddRouterTag(ctx context.Context, routerID, tag string) error {
	return c.changeRouterTag(ctx, opRouterTagAdd, routerID, tag)
}

// RemoveRouterTag removes a tag from a router. It succeeds if the router does not have the tag.
func (c *Client) RemoveRouterTag(ctx context.Context, routerID, tag string) error {
	err := c.changeRouterTag(ctx, opRouterTagRemove, routerID, tag)
	if errors.Is(err, cloud.ErrNotFound) {
		return nil
	}
	return err
}

func (c *Client) changeRouterTag(ctx context.Context, op session.Operation, routerID, tag string) error {
	return c.session.Send(ctx, session.Request{Op: op, Service: network, Path: []string{"routers", routerID, "tags", tag}})
}
