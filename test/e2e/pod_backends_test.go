package e2e

import (
	"context"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/spec"
)

// A pod with an address from the network plugin's own pool is reported by the controller manager and by explain.
func TestPodBackends_OutsidePodCIDR(t *testing.T) {
	const fromPool = "10.0.0.17"
	o := newOperator(t)
	o.readyPod(o.node("node-1"))
	pods := o.Client.CoreV1().Pods(metav1.NamespaceDefault)
	kubetest.Update(t, pods, "web-node-1", func(pod *corev1.Pod) {
		pod.Status.PodIP, pod.Status.PodIPs = fromPool, []corev1.PodIP{{IP: fromPool}}
	})
	o.expose("web", func(s *corev1.ServiceSpec) { s.AllocateLoadBalancerNodePorts = new(false) })

	o.Until(2*time.Minute, "the Service has the warning", func(ctx context.Context) bool {
		events, err := o.Client.CoreV1().Events(metav1.NamespaceDefault).List(ctx, metav1.ListOptions{FieldSelector: "reason=" + spec.PodsOutsidePodCIDR})
		return err == nil && len(events.Items) == 1 && strings.Contains(events.Items[0].Message, fromPool+" on node node-1")
	})
	o.shell.Fix(web, "#the-load-balancer-cannot-reach-its-members")
	t.Log(o.shell.Run("underlay explain --timeout 1m " + web))
	o.UntilReady("web", metav1.ConditionTrue)

	o.shell.Run("kubectl delete pod web-node-1 --force")
	o.readyPod(o.node("node-1"))
	o.shell.Works(web)
	if got := o.shell.Run("underlay explain --timeout 1m " + web); strings.Contains(got, spec.PodsOutsidePodCIDR) {
		t.Errorf("the warning has outlasted its cause:\n%s", got)
	}
}
