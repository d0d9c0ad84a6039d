package loadbalancer

import (
	"context"
	"net/netip"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"

	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/cloudapi"
)

// Environment is what the options depend on apart from cloud.conf.
type Environment struct {
	// ClusterName and ClusterCIDRs are --cluster-name and --cluster-cidr.
	ClusterName  string
	ClusterCIDRs []netip.Prefix
	// RoutesOn is true if the route controller runs.
	RoutesOn bool
	// Certificates, Secrets and Endpoints are as in Options. A Previewer does not use Certificates.
	Certificates cloudapi.Certificates
	Secrets      func(ctx context.Context, namespace, name string) (*v1.Secret, error)
	Endpoints    func(context.Context, *v1.Service) ([]*discovery.EndpointSlice, error)
}

// OptionsFor returns the options that decide what a Controller does in the cloud. Pods can be members only if the router
// has routes to them.
func OptionsFor(cfg *config.Config, env Environment) Options {
	options := Options{
		Config:         cfg.LoadBalancer,
		Classes:        cfg.LoadBalancerClasses,
		ClusterName:    env.ClusterName,
		Certificates:   env.Certificates,
		Secrets:        env.Secrets,
		LocalEndpoints: env.Endpoints,
	}
	if env.RoutesOn {
		options.ClusterCIDRs = env.ClusterCIDRs
	}
	if env.RoutesOn && !cfg.Route.AddressPairsOnly {
		options.Endpoints = env.Endpoints
	}
	return options
}
