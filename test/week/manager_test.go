package week

import (
	"context"
	"time"

	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/client-go/informers"
	nodecontroller "k8s.io/cloud-provider/controllers/node"
	"k8s.io/cloud-provider/controllers/nodelifecycle"
	servicecontroller "k8s.io/cloud-provider/controllers/service"
	controllersmetrics "k8s.io/component-base/metrics/prometheus/controllers"
	_ "k8s.io/controller-manager/pkg/features/register" // the feature gates of the route controller

	"underlay/internal/testing/kubetest"
	"underlay/pkg/cloudprovider"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

// managerSettings returns the lines of cloud.conf after the credentials.
func (c *cluster) managerSettings() []string {
	lines := append([]string{"[Route]", "[LoadBalancer]"}, c.model.Advised...)
	if c.model.BarbicanUnreachable {
		emptyPKCS12 := []byte{0x30, 0x05, 0x02, 0x01, 0x03, 0x30, 0x00}
		lines = append(lines, "container-store=external", "default-tls-container-ref="+simulator.Endpoint+c.cloud.AddSecret("wildcard", emptyPKCS12))
	}
	return lines
}

// withControllerManager runs steps beside the provider and the framework's controllers, which have their default periods.
func (c *cluster) withControllerManager(steps func()) {
	const monitorPeriod = 5 * time.Second
	options := cloudprovider.Options{
		Routes: cloudprovider.RouteFlags{ConfigureCloudRoutes: true}, ClusterName: clusterName, DeletionBrake: 25, MonitorPeriod: monitorPeriod,
	}
	if !c.model.OnShared {
		options.Routes.ClusterCIDR = clusterCIDR
	}
	client, err := openstack.New(c.managerConfig.Global, openstack.Options{Transport: c.recorder, Nodes: openstack.NodesOf(c.api)})
	must(c.t, err)
	provider, err := cloudprovider.New(c.managerConfig, client, c.api, c.recorder, options)
	must(c.t, err)
	ctx, cancel := context.WithCancel(c.t.Context())
	defer cancel()
	provider.Initialize(nil, ctx.Done())
	factory := informers.NewSharedInformerFactory(c.api, 0)
	provider.SetInformers(factory)

	nodes, metrics := factory.Core().V1().Nodes(), controllersmetrics.NewControllerManagerMetrics("week")
	initializer, err := nodecontroller.NewCloudNodeController(nodes, c.api, provider, 5*time.Minute, 1, 1)
	must(c.t, err)
	lifecycle, err := nodelifecycle.NewCloudNodeLifecycleController(nodes, c.api, provider, monitorPeriod, 1)
	must(c.t, err)
	routes, err := provider.RouteController(c.api, nodes)
	must(c.t, err)
	var services *servicecontroller.Controller
	if c.managerConfig.LoadBalancer.Enabled {
		services, err = servicecontroller.New(provider, c.api, kubetest.LateServices(factory.Core().V1().Services()), nodes, clusterName, utilfeature.DefaultFeatureGate)
		must(c.t, err)
	}
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())
	go initializer.RunWithContext(ctx, metrics)
	go lifecycle.Run(ctx, metrics)
	if routes != nil {
		go routes.Run(ctx, 10*time.Second, metrics)
	}
	if services != nil {
		go services.Run(ctx, 10, metrics)
	}
	sleepUntilNext(5 * time.Minute)

	steps()

	must(c.t, provider.Stop(c.t.Context()))
	cancel()
	factory.Shutdown()
	sleepUntilNext(5 * time.Minute) // the framework does not wait for its workers
}
