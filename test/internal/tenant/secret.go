package tenant

import (
	"context"
	"fmt"
	"net/http"
	"path"
)

const keyManager = "key-manager"

// StoreSecret stores a payload in Barbican, and returns its reference.
func (c *Client) StoreSecret(ctx context.Context, name string, payload []byte) (string, error) {
	var created struct {
		Ref string `json:"secret_ref"`
	}
	wanted := map[string]any{"name": name, "payload": payload, "payload_content_type": "application/octet-stream", "payload_content_encoding": "base64"}
	if err := c.call(ctx, http.MethodPost, keyManager, "/v1/secrets", wanted, &created); err != nil {
		return "", fmt.Errorf("store a secret: %w", err)
	}
	return created.Ref, nil
}

// DeleteSecret deletes a secret from Barbican.
func (c *Client) DeleteSecret(ctx context.Context, ref string) error {
	if err := c.call(ctx, http.MethodDelete, keyManager, "/v1/secrets/"+path.Base(ref), nil, nil); err != nil {
		return fmt.Errorf("delete a secret: %w", err)
	}
	return nil
}
