package app

import (
	"context"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	coreinformers "k8s.io/client-go/informers/core/v1"
	corelisters "k8s.io/client-go/listers/core/v1"
	cloudprovider "k8s.io/cloud-provider"
	cloudproviderapi "k8s.io/cloud-provider/api"
	"k8s.io/cloud-provider/app"
	appconfig "k8s.io/cloud-provider/app/config"
	"k8s.io/cloud-provider/controllers/nodelifecycle"
	controllermanager "k8s.io/controller-manager/app"
	"k8s.io/controller-manager/controller"

	"underlay/internal/nodestate"
)

// startNodeLifecycle starts the framework's node lifecycle controller without the nodes for which it does nothing. It
// would copy each of them in every period, which is the largest cost of an idle cluster with thousands of nodes.
func startNodeLifecycle(in app.ControllerInitContext, c *appconfig.CompletedConfig, cloud cloudprovider.Interface) app.InitFunc {
	return func(ctx context.Context, manager controllermanager.ControllerContext) (controller.Interface, bool, error) {
		settings := c.ComponentConfig.NodeLifecycleController
		lifecycle, err := nodelifecycle.NewCloudNodeLifecycleController(unhealthyNodesInformer{c.SharedInformers.Core().V1().Nodes()},
			c.ClientBuilder.ClientOrDie(in.ClientName), cloud, settings.NodeMonitorPeriod.Duration, int(settings.ConcurrentNodeLifecycleSyncs))
		if err != nil {
			return nil, false, err
		}
		go lifecycle.Run(ctx, manager.ControllerManagerMetrics)
		return nil, true, nil
	}
}

type unhealthyNodesInformer struct{ coreinformers.NodeInformer }

// Lister implements coreinformers.NodeInformer.
func (i unhealthyNodesInformer) Lister() corelisters.NodeLister {
	return unhealthyNodesLister{i.NodeInformer.Lister()}
}

type unhealthyNodesLister struct{ corelisters.NodeLister }

// List returns the nodes that are not Ready, and those that still have the shutdown taint.
func (l unhealthyNodesLister) List(selector labels.Selector) ([]*v1.Node, error) {
	nodes, err := l.NodeLister.List(selector)
	isShutdown := func(t v1.Taint) bool { return t.Key == cloudproviderapi.TaintNodeShutdown }
	return slices.DeleteFunc(nodes, func(node *v1.Node) bool {
		return nodestate.Ready(node) && !slices.ContainsFunc(node.Spec.Taints, isShutdown)
	}), err
}
