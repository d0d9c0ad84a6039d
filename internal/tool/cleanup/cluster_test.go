package cleanup

import (
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	kubetesting "k8s.io/client-go/testing"

	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
)

func TestIdentify_NeverHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, began := kubetest.NewAPI(), time.Now()
		api.PrependReactor("get", "namespaces", func(kubetesting.Action) (bool, runtime.Object, error) {
			time.Sleep(time.Hour) // a login that ignores the context
			return false, nil, nil
		})
		if _, err := identifyCluster(t.Context(), api); err == nil || time.Since(began) > 5*time.Second {
			t.Errorf("got %v after %s", err, time.Since(began))
		}
		time.Sleep(time.Hour)
	})
}

func TestReadCluster_Witness(t *testing.T) {
	server := cloudtest.New(simulator.Options{}, "10.0.0.0/24").Boot("node")
	c := readClusterAtHand(t.Context(), kubetest.NewAPI(kubetest.Node(server)), "uid")
	for _, c.Stays = range []bool{false, true} {
		if w := c.Witness(); w.Nodes.Has(server.ID) == c.Stays || w.OtherNodes.Has(server.ID) != c.Stays {
			t.Errorf("stays %v: got %+v", c.Stays, w)
		}
	}
}
