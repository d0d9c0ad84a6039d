package e2e

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
	simulator "underlay/sandbox/openstack"
	"underlay/test/internal/testcluster"
)

// ourComponents are the sources of the controller manager's events. kube-controller-manager has warnings of its own.
var ourComponents = []string{"cloud-controller-manager", "cloud-node-controller", "cloud-node-lifecycle-controller", "route_controller", "service-controller"}

// confFlag writes a cloud.conf and returns the flag that names it.
func confFlag(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "cloud.conf")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return "--cloud-config=" + path
}

// TestFirstStart_Quiet has all that a healthy cluster may have: nodes that were there first, a router and a region
// that cloud.conf does not name, and a node of another provider.
func TestFirstStart_Quiet(t *testing.T) {
	skip.Slow(t)
	w := newCluster(t, sandbox.Options{})
	twins := []simulator.Server{{ID: "11111111-1111-4111-8111-111111111111", Name: "node-1"}}
	other := &cloudtest.OtherRegion{Next: w.Cloud.Transport(), Servers: twins}
	w.JoinAll(1, 2)
	c := w.Lead(append([]string{confFlag(t, other.Serve(t, w.Cloud)+"[Route]\n"), "-v=4"}, quick...)...)
	w.Settled(time.Minute)

	edge := kubetest.NewNode("edge-1", "10.244.200.0/24")
	edge.UID, edge.Spec.ProviderID, edge.Spec.Taints = "", "metal3://site/host-1/edge-1", nil
	edge.Status.Conditions = append(edge.Status.Conditions, corev1.NodeCondition{Type: corev1.NodeNetworkUnavailable, Status: corev1.ConditionFalse, Reason: "CiliumIsUp"})
	kubetest.Create(t, w.Client.CoreV1().Nodes(), edge)
	w.UntilLogged(c, time.Minute, "Leaving the pod routes of a node alone")
	passes := strings.Count(c.LogTail(100_000), `action for Node "node-1"`)
	w.Until(time.Minute, "two more reconciles of routes", func(context.Context) bool {
		return strings.Count(c.LogTail(100_000), `action for Node "node-1"`) >= passes+2
	})
	for _, got := range w.node(edge.Name).Status.Conditions {
		if diff := cmp.Diff(edge.Status.Conditions[1], got); got.Type == corev1.NodeNetworkUnavailable && diff != "" {
			t.Errorf("condition of the foreign node (-want +got):\n%s", diff)
		}
	}
	w.Serve("web", nil, testcluster.TCP(80))
	w.Address("web")

	if got := strings.Count(c.LogTail(100_000), "cloud.conf names no region"); got != 1 {
		t.Errorf("the choice of a region is logged %d times, want once", got)
	}
	if got := testcluster.Complaints(c.LogTail(100_000)); len(got) > 0 {
		t.Errorf("the log has errors or warnings:\n%s", strings.Join(got, ""))
	}
	warnings, err := w.Client.CoreV1().Events("").List(t.Context(), metav1.ListOptions{FieldSelector: "type=Warning"})
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range warnings.Items {
		if slices.Contains(ourComponents, e.Source.Component) {
			t.Errorf("got the warning %s on %s: %s", e.Reason, e.InvolvedObject.Name, e.Message)
		}
	}
}

func TestFirstStart_RoutesOff(t *testing.T) {
	skip.Large(t)
	w := newCluster(t, sandbox.Options{})
	w.JoinAll(1, 1)
	global := w.Cloud.CloudConf(w.URL)
	for conf, want := range map[string]int{
		global + "[LoadBalancer]\nenabled=false\n": 0,
		global + "[Route]\n":                       1,
	} {
		c := w.Start(confFlag(t, conf), "--allocate-node-cidrs", "--configure-cloud-routes")
		w.UntilLogged(c, time.Minute, "Load balancers are")
		w.Untainted("node-1")
		got := testcluster.Complaints(c.LogTail(100_000))
		if len(got) != want || want > 0 && (got[0][0] != 'W' || !strings.Contains(got[0], "set router-id in [Route]")) {
			t.Errorf("got errors and warnings %q, want %d about router-id", got, want)
		}
		if err := c.Stop(sandbox.StopGrace); err != nil {
			t.Fatal(err)
		}
	}
}
