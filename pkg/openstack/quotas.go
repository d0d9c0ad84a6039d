package openstack

import (
	"context"
	"net/http"

	"underlay/pkg/openstack/session"
)

// The calls in this file are for the CLI's checks of a project. The controllers make none of them, and the controllers'
// access rules do not allow them.
var (
	opNetworkQuotaGet  = session.Operation{Name: "network_quota_get", Method: http.MethodGet, Optional: true}
	opBalancerQuotaGet = session.Operation{Name: "loadbalancer_quota_get", Method: http.MethodGet, Optional: true}
	opProviderList     = session.Operation{Name: "loadbalancer_provider_list", Method: http.MethodGet, Optional: true}
)

// Quota is the limit and the usage of one type of resource. A Limit of -1 means unlimited.
type Quota struct{ Limit, Used int }

// NetworkQuotas returns the project's quotas at Neutron by resource, such as "floatingip"
// (https://docs.openstack.org/api-ref/network/v2/#quotas-details-extension-quota-details).
func (c *Client) NetworkQuotas(ctx context.Context) (map[string]Quota, error) {
	project, err := c.session.Project(ctx)
	if err != nil {
		return nil, err
	}
	var resp struct {
		Quota map[string]struct{ Limit, Used, Reserved int }
	}
	err = c.session.Send(ctx, session.Request{Op: opNetworkQuotaGet, Service: network, Path: []string{"quotas", project, "details"}, Into: &resp})
	quotas := map[string]Quota{}
	for resource, q := range resp.Quota {
		quotas[resource] = Quota{Limit: q.Limit, Used: q.Used + q.Reserved}
	}
	return quotas, err
}

// BalancerLimits returns the project's limits at Octavia by resource, such as "load_balancer". Octavia does not say
// what is used (https://docs.openstack.org/api-ref/load-balancer/v2/#quotas).
func (c *Client) BalancerLimits(ctx context.Context) (map[string]int, error) {
	project, err := c.session.Project(ctx)
	if err != nil {
		return nil, err
	}
	var resp struct{ Quota map[string]*int }
	err = c.sendOctavia(ctx, session.Request{Op: opBalancerQuotaGet, Path: []string{"lbaas", "quotas", project}, Into: &resp})
	limits := map[string]int{}
	for resource, limit := range resp.Quota {
		if limit != nil {
			limits[resource] = *limit
		}
	}
	return limits, err
}

// Providers returns the names of Octavia's provider drivers.
func (c *Client) Providers(ctx context.Context) ([]string, error) {
	var resp struct{ Providers []struct{ Name string } }
	err := c.sendOctavia(ctx, session.Request{Op: opProviderList, Path: []string{"lbaas", "providers"}, Into: &resp})
	var names []string
	for _, provider := range resp.Providers {
		names = append(names, provider.Name)
	}
	return names, err
}
