package app

import (
	"context"
	"maps"

	cloudprovider "k8s.io/cloud-provider"
	"k8s.io/cloud-provider/app"
	appconfig "k8s.io/cloud-provider/app/config"
	"k8s.io/cloud-provider/names"
	controllermanager "k8s.io/controller-manager/app"
	"k8s.io/controller-manager/controller"

	provider "underlay/pkg/cloudprovider"
)

// controllers returns the framework's controllers, with the provider's own starts for three of them. One that
// cloud.conf turns off counts as started: the provider logs why it is off, and the framework would add a warning.
func controllers(running func() *provider.Provider) map[string]app.ControllerInitFuncConstructor {
	all := maps.Clone(app.DefaultInitFuncConstructors)

	lifecycle := all[names.CloudNodeLifecycleController]
	lifecycle.Constructor = startNodeLifecycle
	all[names.CloudNodeLifecycleController] = lifecycle

	routes := all[names.NodeRouteController]
	routes.Constructor = func(in app.ControllerInitContext, c *appconfig.CompletedConfig, _ cloudprovider.Interface) app.InitFunc {
		return func(ctx context.Context, manager controllermanager.ControllerContext) (controller.Interface, bool, error) {
			framework, err := running().RouteController(c.ClientBuilder.ClientOrDie(in.ClientName), c.SharedInformers.Core().V1().Nodes())
			if framework != nil {
				go framework.Run(ctx, c.ComponentConfig.KubeCloudShared.RouteReconciliationPeriod.Duration, manager.ControllerManagerMetrics)
			}
			return nil, err == nil, err
		}
	}
	all[names.NodeRouteController] = routes

	services := all[names.ServiceLBController]
	services.Constructor = startServiceController
	all[names.ServiceLBController] = services
	return all
}
