package openstack

import (
	"context"
	"net/http"

	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack/session"
)

var opStatisticsGet = session.Operation{Name: "loadbalancer_stats_get", Method: http.MethodGet, Optional: true}

// Statistics implements cloudapi.Cloud.
func (c *Client) Statistics(ctx context.Context, balancerID string) (tree.Statistics, error) {
	var resp struct {
		Stats struct {
			Connections int64 `json:"total_connections"`
			BytesIn     int64 `json:"bytes_in"`
			BytesOut    int64 `json:"bytes_out"`
			Open        int64 `json:"active_connections"`
		} `json:"stats"`
	}
	err := c.sendOctavia(ctx, session.Request{Op: opStatisticsGet, Path: []string{"lbaas", "loadbalancers", balancerID, "stats"}, Into: &resp})
	return tree.Statistics(resp.Stats), err
}
