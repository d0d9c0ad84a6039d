package openstack

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"underlay/internal/cloud"
	"underlay/pkg/openstack/session"
)

var opPortDelete = session.Operation{Name: "port_delete", Method: http.MethodDelete, Idempotent: true}

// PortAge implements leftovers.Cloud. It makes one call.
func (c *Client) PortAge(ctx context.Context, id string) (time.Duration, error) {
	var resp struct {
		Port struct {
			CreatedAt time.Time `json:"created_at"`
		} `json:"port"`
	}
	err := c.session.Send(ctx, session.Request{
		Op: opPortGet, Service: network, Path: []string{"ports", id}, Query: url.Values{"fields": {"created_at"}}, Into: &resp,
	})
	if err != nil {
		return 0, err
	}
	if resp.Port.CreatedAt.IsZero() {
		return 0, fmt.Errorf("read the age of port %s: Neutron does not report its creation time: %w", id, cloud.ErrUnsupported)
	}
	return time.Since(resp.Port.CreatedAt), nil
}

// DeletePort implements leftovers.Cloud.
func (c *Client) DeletePort(ctx context.Context, id string) error {
	err := c.session.Send(ctx, session.Request{Op: opPortDelete, Service: network, Path: []string{"ports", id}})
	if err == nil || errors.Is(err, cloud.ErrAmbiguous) {
		c.invalidatePorts()
	}
	return err
}
