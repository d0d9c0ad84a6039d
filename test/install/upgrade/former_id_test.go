package upgrade_test

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"

	cli "underlay/cmd/underlay/app"
	"underlay/internal/testing/releases"
	"underlay/pkg/loadbalancer/spec"
	sandbox "underlay/sandbox/cluster"
	shared "underlay/test/internal/testcluster"
)

// A guest's manifest names a load balancer that is replaced, and then deleted and recreated. Server-side apply, the
// CLI and 0.6.0 all work with that ID.
func TestGoBack_FormerID(t *testing.T) {
	t.Parallel()
	old, current := builds(t, releases.V060, sandbox.ControllerName)
	w := open(t, current, "manage-security-groups=true")
	w.lead(current)
	w.JoinAll(1, 1)
	w.Settled(time.Minute)
	w.Untainted("node-1")
	w.Serve("owner", nil, shared.TCP(80))
	address, first := w.Address("owner"), w.balancerOf("owner")
	w.applyGuest(first)
	w.Address("guest")

	w.annotate("owner", map[string]string{"replace": "1"})
	replaced := w.untilSharedAfter(first, address)
	w.applyGuest(first)
	w.Cloud.DeleteLoadBalancer(replaced)
	w.annotate("owner", map[string]string{"connection-limit": "100"}) // causes a reconcile
	recreated := w.untilSharedAfter(replaced, address)
	w.applyGuest(first)

	for _, command := range []string{"explain service/guest --output=json", "status --output=json"} {
		if out := w.underlay(command); !strings.Contains(out, recreated) {
			t.Errorf("%s does not name load balancer %s:\n%s", command, recreated, out)
		}
	}
	w.Cloud.ResetCalls()
	w.unchanged("cleanup", func() { w.underlay("cleanup --orphans --yes") })

	w.takeOver(old)
	w.untilServedAt("guest", address)
	w.takeOver(current)
	w.untilServedAt("guest", address)
	if got := w.servingAt(address); got != recreated {
		t.Errorf("got load balancer %s after the rollback, want %s", got, recreated)
	}
}

// applyGuest applies the guest's manifest as Helm 4 does, and fails on a conflict.
func (w *cluster) applyGuest(id string) {
	w.t.Helper()
	manifest := corev1ac.Service("guest", metav1.NamespaceDefault).WithAnnotations(map[string]string{balancerID: id}).
		WithSpec(corev1ac.ServiceSpec().WithType(corev1.ServiceTypeLoadBalancer).WithPorts(corev1ac.ServicePort().WithPort(8080)))
	if _, err := w.Client.CoreV1().Services(metav1.NamespaceDefault).Apply(w.t.Context(), manifest, metav1.ApplyOptions{FieldManager: "helm"}); err != nil {
		w.t.Fatal(err)
	}
}

// untilSharedAfter waits until both Services use a successor of a load balancer, and returns its ID.
func (w *cluster) untilSharedAfter(previous, address string) (id string) {
	w.t.Helper()
	w.Until(3*time.Minute, "both Services use a new load balancer", func(context.Context) bool {
		w.calm()
		all := w.Cloud.LoadBalancers()
		id = w.servingAt(address)
		return id != previous && len(all) == 1 && len(all[0].Listeners) == 2 && spec.BalancerID(w.Service("guest")) == id
	})
	return id
}

// underlay runs a command of this build that must succeed, and returns its output.
func (w *cluster) underlay(command string) string {
	w.t.Helper()
	var out, errs bytes.Buffer
	args := append(strings.Fields(command), "--cloud-config", w.CloudConfPath(), "--kubeconfig", w.Kubeconfig())
	if code := cli.Run(w.t.Context(), args, &out, &errs); code != 0 {
		w.t.Errorf("%s: got exit code %d:\n%s%s", command, code, &out, &errs)
	}
	return out.String()
}
