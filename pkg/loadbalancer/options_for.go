package loadbalancer

import (
	"context"
	"net/netip"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/client-go/kubernetes"

	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/readiness"
)

// Environment is what the options depend on apart from cloud.conf.
type Environment struct {
	// ClusterName and ClusterCIDRs are --cluster-name and --cluster-cidr.
	ClusterName  string
	ClusterCIDRs []netip.Prefix
	// RoutesOn is true if the route controller runs.
	RoutesOn bool
	// Certificates, Secrets and Endpoints are as in Options.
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

// ForPreview returns the options for a Controller that only plans. Such a Controller does not watch pods, so it reads
// from the API server which pods wait only for their readiness gate.
func (o Options) ForPreview(client kubernetes.Interface) Options {
	if list := o.Endpoints; list != nil {
		o.Endpoints = func(ctx context.Context, service *v1.Service) ([]*discovery.EndpointSlice, error) {
			all, err := list(ctx, service)
			if err != nil {
				return nil, err
			}
			return readiness.WithGatedPodsReady(ctx, client, service, all)
		}
	}
	return o
}
