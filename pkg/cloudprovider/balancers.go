package cloudprovider

import (
	"context"
	"fmt"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"
	corelisters "k8s.io/client-go/listers/core/v1"
	cloudprovider "k8s.io/cloud-provider"
	"k8s.io/klog/v2"

	"underlay/internal/text"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/endpoints"
)

// newBalancers creates the load balancer feature, or returns nil if cloud.conf disables it. It depends on p.routes.
func (p *Provider) newBalancers() *loadbalancer.Controller {
	if !p.config.LoadBalancer.Enabled {
		return nil
	}
	options := loadbalancer.OptionsFor(p.config, loadbalancer.Environment{
		ClusterName: p.options.ClusterName, ClusterCIDRs: p.decision.CIDRs, RoutesOn: p.routes != nil,
		Certificates: p.client, Secrets: p.secrets.Of, Endpoints: p.endpoints.Of,
	})
	options.Events, options.FrameworkWorkers = p.events, p.options.ServiceWorkers
	if options.Endpoints != nil {
		options.Pods, options.ServicesSynced = p.kubernetes, p.servicesSynced
	}
	return loadbalancer.New(p.client, p.options.As(serviceController), identityOf(p.kubernetes), p.listNodes, p.listServices, options)
}

// watchPods creates the watch of the pods that load balancers send traffic to. It returns nil if cloud.conf disables
// load balancers.
func (p *Provider) watchPods() (*endpoints.Watch, error) {
	if !p.config.LoadBalancer.Enabled {
		return nil, nil
	}
	return endpoints.New(p.kubernetes, func(namespace, service string) { p.balancers.EndpointsChanged(namespace, service) })
}

// identityOf reads the UID of the kube-system namespace, which is the cluster's identity.
func identityOf(client kubernetes.Interface) func(context.Context) (string, error) {
	return func(ctx context.Context) (string, error) {
		namespace, err := client.CoreV1().Namespaces().Get(ctx, metav1.NamespaceSystem, metav1.GetOptions{})
		if err != nil {
			return "", fmt.Errorf("read namespace %s: %w", metav1.NamespaceSystem, err)
		}
		return string(namespace.UID), nil
	}
}

// serviceCache is the cache of the framework's Service informer.
type serviceCache struct {
	lister    corelisters.ServiceLister
	hasSynced func() bool
}

// servicesSynced reports whether listServices returns all Services of the cluster.
func (p *Provider) servicesSynced() bool {
	services := p.services.Load()
	return services != nil && services.hasSynced()
}

// listServices returns the Services in the informer's cache, none before SetInformers.
func (p *Provider) listServices() []*v1.Service {
	cached := p.services.Load()
	if cached == nil {
		return nil
	}
	services, err := cached.lister.List(labels.Everything())
	if err != nil {
		klog.Background().Error(err, "Cannot list Services from the informer cache")
		return nil
	}
	return services
}

// drainedBalancers is cloudprovider.LoadBalancer behind a drain. Its errors are fit for the framework's events.
type drainedBalancers struct {
	cloudprovider.LoadBalancer
	drain *drain
}

// GetLoadBalancer only reads, so it is never refused.
func (b drainedBalancers) GetLoadBalancer(ctx context.Context, clusterName string, service *v1.Service) (*v1.LoadBalancerStatus, bool, error) {
	status, exists, err := b.LoadBalancer.GetLoadBalancer(ctx, clusterName, service)
	return status, exists, text.Error(err)
}

// EnsureLoadBalancer is refused while the process stops.
func (b drainedBalancers) EnsureLoadBalancer(ctx context.Context, clusterName string, service *v1.Service, nodes []*v1.Node) (*v1.LoadBalancerStatus, error) {
	if err := b.drain.enter(); err != nil {
		return nil, err
	}
	defer b.drain.leave()
	status, err := b.LoadBalancer.EnsureLoadBalancer(ctx, clusterName, service, nodes)
	return status, text.Error(err)
}

// UpdateLoadBalancer is refused while the process stops.
func (b drainedBalancers) UpdateLoadBalancer(ctx context.Context, clusterName string, service *v1.Service, nodes []*v1.Node) error {
	if err := b.drain.enter(); err != nil {
		return err
	}
	defer b.drain.leave()
	return text.Error(b.LoadBalancer.UpdateLoadBalancer(ctx, clusterName, service, nodes))
}

// EnsureLoadBalancerDeleted is refused while the process stops.
func (b drainedBalancers) EnsureLoadBalancerDeleted(ctx context.Context, clusterName string, service *v1.Service) error {
	if err := b.drain.enter(); err != nil {
		return err
	}
	defer b.drain.leave()
	return text.Error(b.LoadBalancer.EnsureLoadBalancerDeleted(ctx, clusterName, service))
}
