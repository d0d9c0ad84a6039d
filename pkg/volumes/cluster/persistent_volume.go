package cluster

import (
	"context"
	"net/http"
	"net/url"
)

// CheckPersistentVolume implements controller.PersistentVolumes.
func (r *Client) CheckPersistentVolume(ctx context.Context, name string) error {
	return r.do(ctx, http.MethodGet, "/api/v1/persistentvolumes/"+url.PathEscape(name), nil, nil)
}
