package commands_test

import (
	"io"
	"net/netip"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"underlay/cli/commands/cleanup"
	"underlay/cli/connect"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	"underlay/internal/testing/tooltest"
	simulator "underlay/sandbox/openstack"
)

// withDeletedCluster deletes the servers of the cluster Blue, while up to 20 volumes are attached to each.
func withDeletedCluster(t *testing.T, s size, test func(*world)) {
	withWorld(t, s, func(w *world) {
		for i, volume := range w.cloud.Volumes()[:min(s.claims, 20*s.nodes)] {
			w.cloud.AttachVolumeOutOfBand(w.servers[i%s.nodes].ID, volume.ID)
		}
		for _, server := range w.servers {
			w.cloud.DeleteServer(server.ID)
		}
		test(w)
	})
}

func (w *world) cleanup(o cleanup.Options) *run {
	w.t.Helper()
	other := kubetest.NewAPI(&v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "kube-system", UID: types.UID(tooltest.Green.UID)}})
	return w.run(func(target connect.Options, stdout io.Writer) error {
		target.Dial = func(string) (kubernetes.Interface, error) { return other, nil }
		o.Target, o.ClusterID, o.CIDRs, o.DeleteVolumes, o.Yes = target, tooltest.Blue.UID, []netip.Prefix{podCIDR}, true, true
		return cleanup.Run(w.t.Context(), o, stdout)
	})
}

func (w *world) wantNothingLeft() {
	w.t.Helper()
	if balancers, addresses, volumes := len(w.cloud.LoadBalancers()), len(w.cloud.FloatingIPs()), len(w.cloud.Volumes()); balancers+addresses+volumes > 0 {
		w.t.Errorf("%d load balancers, %d floating IPs and %d volumes are left", balancers, addresses, volumes)
	}
}

func TestCleanup_LargeCluster(t *testing.T) {
	skip.Large(t)
	withDeletedCluster(t, size{nodes: 30, services: 200, claims: 1000}, func(w *world) {
		r := w.cleanup(cleanup.Options{Timeout: time.Hour})
		r.want(0)
		r.wantLargeRun(w.size)
		w.wantNothingLeft()
	})
}

func TestCleanup_LowRateLimitAndLongerThanTimeout(t *testing.T) {
	skip.Slow(t)
	withDeletedCluster(t, size{nodes: 3, services: 100, claims: 250}, func(w *world) {
		w.configure("[Global]", "requests-per-second=1")
		const timeout = 15 * time.Minute
		r := w.cleanup(cleanup.Options{Timeout: timeout, JSON: true})
		r.want(0)
		r.wantJSON()
		if w.wantNothingLeft(); r.took < timeout {
			w.t.Errorf("took %s, want longer than the timeout", r.took)
		}
	})
}

func TestCleanup_ContinuesAfterTimeout(t *testing.T) {
	withDeletedCluster(t, size{nodes: 1, services: 2, claims: 2}, func(w *world) {
		w.cleanup(cleanup.Options{Timeout: time.Minute}).want(1, "no progress for 15s, a quarter of --timeout; run the command again to continue")
		w.cleanup(cleanup.Options{Timeout: time.Hour}).want(0)
		w.wantNothingLeft()
	})
}

func TestCleanup_TimeoutWhileReading(t *testing.T) {
	withDeletedCluster(t, size{nodes: 1}, func(w *world) {
		w.cloud.SetLatency(simulator.LatencyProfile{Read: time.Hour})
		w.cleanup(cleanup.Options{Timeout: 20 * time.Second}).want(1, "--timeout of 20s")
	})
}
