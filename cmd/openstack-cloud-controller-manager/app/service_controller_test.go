package app

import (
	"context"
	"testing"
	"testing/synctest"

	"k8s.io/client-go/informers"
	"k8s.io/client-go/tools/cache"

	"underlay/internal/testing/kubetest"
)

func TestServiceController_OneSyncForInitialNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := kubetest.NewAPI(kubetest.NewNode("a"), kubetest.NewNode("b"), kubetest.NewNode("c"))
		factory := informers.NewSharedInformerFactory(api, 0)
		added := make(chan any, 10)
		_, err := oneInitialSync{factory.Core().V1().Nodes()}.Informer().AddEventHandlerWithResyncPeriod(
			cache.ResourceEventHandlerFuncs{AddFunc: func(node any) { added <- node }}, 0)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer factory.Shutdown()
		defer cancel()
		factory.Start(ctx.Done())
		factory.WaitForCacheSync(ctx.Done())
		for want, later := range []string{"d", "e", "f"} {
			if synctest.Wait(); len(added) != want+1 {
				t.Errorf("before node %s joins, got %d notifications, want %d", later, len(added), want+1)
			}
			kubetest.Create(t, api.CoreV1().Nodes(), kubetest.NewNode(later))
		}
	})
}
