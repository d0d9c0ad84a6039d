package app

import (
	"context"
	"time"

	utilfeature "k8s.io/apiserver/pkg/util/feature"
	coreinformers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/tools/cache"
	cloudprovider "k8s.io/cloud-provider"
	"k8s.io/cloud-provider/app"
	appconfig "k8s.io/cloud-provider/app/config"
	"k8s.io/cloud-provider/controllers/service"
	controllermanager "k8s.io/controller-manager/app"
	"k8s.io/controller-manager/controller"
)

// startServiceController starts the framework's service controller, unless load balancers are off.
func startServiceController(in app.ControllerInitContext, c *appconfig.CompletedConfig, cloud cloudprovider.Interface) app.InitFunc {
	return func(ctx context.Context, manager controllermanager.ControllerContext) (controller.Interface, bool, error) {
		if _, on := cloud.LoadBalancer(); !on {
			return nil, true, nil
		}
		core := c.SharedInformers.Core().V1()
		services, err := service.New(cloud, c.ClientBuilder.ClientOrDie(in.ClientName), core.Services(), oneInitialSync{core.Nodes()},
			c.ComponentConfig.KubeCloudShared.ClusterName, utilfeature.DefaultFeatureGate)
		if err != nil {
			return nil, false, err
		}
		go services.Run(ctx, int(c.ComponentConfig.ServiceController.ConcurrentServiceSyncs), manager.ControllerManagerMetrics)
		return nil, true, nil
	}
}

// oneInitialSync notifies its handler of only one node of the initial list. The service controller compares all nodes for
// all Services after each notification, so its start would take time in proportion to the square of the number of nodes.
type oneInitialSync struct{ coreinformers.NodeInformer }

// Informer implements coreinformers.NodeInformer.
func (i oneInitialSync) Informer() cache.SharedIndexInformer {
	return oneInitialSyncInformer{i.NodeInformer.Informer()}
}

type oneInitialSyncInformer struct{ cache.SharedIndexInformer }

// AddEventHandlerWithResyncPeriod implements cache.SharedInformer.
func (i oneInitialSyncInformer) AddEventHandlerWithResyncPeriod(handler cache.ResourceEventHandler, period time.Duration) (cache.ResourceEventHandlerRegistration, error) {
	notified := false // an informer calls a handler from one goroutine
	return i.SharedIndexInformer.AddEventHandlerWithResyncPeriod(cache.ResourceEventHandlerDetailedFuncs{
		AddFunc: func(node any, inInitialList bool) {
			if !inInitialList || !notified {
				handler.OnAdd(node, inInitialList)
			}
			notified = true
		},
		UpdateFunc: handler.OnUpdate,
		DeleteFunc: handler.OnDelete,
	}, period)
}
