package e2e

import (
	"context"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	simulator "underlay/sandbox/openstack"
)

// TestTwoRegions runs a controller manager for each region, as docs/how-to/manage-nodes.md#multi-region-clusters
// has it. Both regions have a server of the same name.
func TestTwoRegions(t *testing.T) {
	skip.Large(t)
	w := newCluster(t, sandbox.Options{})
	two := simulator.New(simulator.Options{Region: "two"})
	url := httptest.NewServer(two)
	t.Cleanup(url.Close)
	network := two.AddNetwork(simulator.NetworkSpec{Name: "nodes", Subnets: []string{"10.2.0.0/24"}})
	server := two.AddServer(simulator.ServerSpec{Name: "twin", Networks: []simulator.NIC{{NetworkID: network.ID}}})
	w.Cloud.AddServer(simulator.ServerSpec{Name: "twin", Networks: []simulator.NIC{{NetworkID: w.NetworkID}}})
	conf := filepath.Join(t.TempDir(), "two.conf")
	if err := os.WriteFile(conf, []byte(two.CloudConf(url.URL)), 0o600); err != nil {
		t.Fatal(err)
	}

	regional := []string{"OS_CCM_REGIONAL=true"}
	flags := append([]string{"--configure-cloud-routes=false"}, quick...)
	start := func(spec sandbox.ControllerSpec) *sandbox.Controller {
		t.Helper()
		spec.Env, spec.Args = regional, append(spec.Args, flags...)
		c, err := w.StartController(t.Context(), spec)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	w.LedBy(start(sandbox.ControllerSpec{Name: "one"}), "", time.Minute)
	start(sandbox.ControllerSpec{Name: "two", Args: []string{
		"--cloud-config=" + conf, "--controllers=cloud-node-controller,cloud-node-lifecycle-controller",
		"--leader-elect-resource-name=cloud-controller-manager-two",
	}})

	w.JoinAll(1, 1)
	twin, err := kube.JoinNode(t.Context(), w.Client, kube.NodeSpec{
		Name: "twin", SystemUUID: server.ID, Labels: map[string]string{corev1.LabelTopologyRegion: "two"}, Heartbeat: time.Second,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(twin.Stop)
	w.Until(time.Minute, "each node is initialized by its region", func(context.Context) bool {
		return w.node("twin").Spec.ProviderID == "openstack://two/"+server.ID &&
			w.node("node-1").Spec.ProviderID == "openstack://RegionOne/"+w.Member("node-1").ServerID
	})
	w.Untainted("twin", "node-1")

	// A node that is not ready goes when its own region has no server of it any more.
	w.Member("node-1").Node.Stop()
	twin.Stop()
	w.Until(time.Minute, "no word from the nodes", func(context.Context) bool {
		return kubetest.Condition(w.node("twin"), corev1.NodeReady) != corev1.ConditionTrue && kubetest.Condition(w.node("node-1"), corev1.NodeReady) != corev1.ConditionTrue
	})
	time.Sleep(10 * time.Second) // several looks of both
	w.node("twin")
	w.node("node-1")
	two.DeleteServer(server.ID)
	w.Until(time.Minute, "the node of the deleted server is removed", func(ctx context.Context) bool {
		_, err := w.Client.CoreV1().Nodes().Get(ctx, "twin", metav1.GetOptions{})
		return apierrors.IsNotFound(err)
	})
	w.node("node-1")
}
