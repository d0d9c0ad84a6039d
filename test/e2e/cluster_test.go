package e2e

import (
	"net/http"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
	shared "underlay/test/internal/testcluster"
)

// quick are flags that shorten what tests would wait for, where the waiting is
// not what they test.
var quick = []string{"--route-reconciliation-period=2s", "--node-monitor-period=1s", "--node-status-update-frequency=3s"}

// cluster is one on the simulated cloud.
type cluster struct {
	*shared.World
	t *testing.T
}

// newWorld starts a cloud and a cluster; no controller yet.
func newCluster(t *testing.T, opts sandbox.Options) *cluster {
	t.Helper()
	skip.DemoLab(t)
	t.Parallel()
	built, err := programs()
	if err != nil {
		t.Fatal(err)
	}
	opts.Binaries, opts.Controller = built.Binaries, built.Controller
	if opts.NodeGrace == 0 {
		opts.NodeGrace, opts.Heartbeat = 6*time.Second, time.Second
	}
	return &cluster{World: shared.New(t, "../..", opts), t: t}
}

func (c *cluster) node(name string) *corev1.Node {
	c.t.Helper()
	return kubetest.Get(c.t, c.Client.CoreV1().Nodes(), name)
}

// writes counts the calls that changed the router or a port.
func (c *cluster) writes() (router, port int) {
	for _, call := range c.Cloud.Calls() {
		switch {
		case call.Method == http.MethodGet:
		case strings.Contains(call.Pattern, "/routers/"):
			router++
		case strings.Contains(call.Pattern, "/ports/"):
			port++
		}
	}
	return router, port
}

// routes of the router as "destination via nexthop".
func (c *cluster) routes() map[string]bool {
	all := map[string]bool{}
	for _, route := range c.Cloud.Router(c.RouterID).Routes {
		all[route.Destination+" via "+route.NextHop] = true
	}
	return all
}
