package observe

import (
	"context"
	"net/netip"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/client-go/kubernetes"

	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/internal/health"
	"underlay/pkg/loadbalancer/inventory"
)

// Options are the settings and the sources of an Observer.
type Options struct {
	Config       config.LoadBalancer
	Classes      map[string]*config.LoadBalancerClass
	ClusterCIDRs []netip.Prefix

	Cloud      cloudapi.Reader
	Inventory  *inventory.Inventory
	Kubernetes kubernetes.Interface
	// Nodes returns the contents of an informer's cache.
	Nodes func() []*v1.Node
	// Endpoints and LocalEndpoints are as in loadbalancer.Options, and may be nil.
	Endpoints, LocalEndpoints func(context.Context, *v1.Service) ([]*discovery.EndpointSlice, error)
	// Certificates and Secrets are as in loadbalancer.Options, and may be nil. All Services share Census.
	Certificates cloudapi.CertificateReader
	Secrets      func(ctx context.Context, namespace, name string) (*v1.Secret, error)
	Census       *certificates.Census
}

// Observer reads the actual state of Services, and computes their desired state. It is safe for concurrent use.
type Observer struct {
	options   Options
	cloud     cloudapi.Reader
	inventory *inventory.Inventory

	health       health.Tracker
	claims       assign.Index
	nodeFailures nodeFailures
}

// New returns an Observer. It makes no API call.
func New(options Options) *Observer {
	return &Observer{options: options, cloud: options.Cloud, inventory: options.Inventory}
}
