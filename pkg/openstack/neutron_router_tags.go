package openstack

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"underlay/internal/cloud"
	"underlay/pkg/openstack/session"
)

// Both calls change one tag, so they cannot overwrite the tags of others.
var (
	opRouterTagAdd    = session.Operation{Name: "router_tag_add", Method: http.MethodPut, Idempotent: true}
	opRouterTagRemove = session.Operation{Name: "router_tag_remove", Method: http.MethodDelete, Idempotent: true}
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

// changeRouterTag sends no request that the credential's access rules forbid. Many working credentials lack the rules
// for tags, and repeated 401s would raise the alert for rejected credentials.
func (c *Client) changeRouterTag(ctx context.Context, op session.Operation, routerID, tag string) error {
	identity, err := c.session.Identity(ctx)
	if err != nil {
		return err
	}
	segments := []string{"routers", routerID, "tags", tag}
	if path := "/v2.0/" + strings.Join(segments, "/"); identity.Allows != nil && !identity.Allows(op.Method, path) {
		return &cloud.Error{
			Class: cloud.ErrDenied, Barred: true, Request: op.Method + " " + path,
			Message: "the access rules of the application credential do not allow this call: create a credential with the current access-rules.json",
		}
	}
	return c.session.Send(ctx, session.Request{Op: op, Service: network, Path: segments})
}
