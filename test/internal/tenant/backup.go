package tenant

import (
	"context"
	"fmt"
	"net/http"
)

// Backups are all of the project.
func (c *Client) Backups(ctx context.Context) ([]Volume, error) {
	var answer struct{ Backups []Volume }
	if err := c.call(ctx, http.MethodGet, Storage, "/backups/detail", nil, &answer); err != nil {
		return nil, fmt.Errorf("list backups: %w", err)
	}
	return answer.Backups, nil
}
