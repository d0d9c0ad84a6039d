package e2e

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	shared "underlay/test/internal/testcluster"
)

// TestCondition_FollowsService: from before the first node, over a typing error, to another type of Service.
func TestCondition_FollowsService(t *testing.T) {
	skip.Large(t)
	w := newCluster(t, sandbox.Options{})
	w.Lead(quick...)
	w.Serve("web", nil, shared.TCP(80))
	w.Until(time.Minute, "web waits for nodes", func(context.Context) bool {
		return w.UntilReady("web", metav1.ConditionFalse).Reason == "WaitingForNodes"
	})

	w.JoinAll(1, 1)
	w.kubectlWait("web")
	if len(w.Service("web").Status.LoadBalancer.Ingress) == 0 || !w.members("web", 1, 1) {
		t.Errorf("ready with the status %+v and the load balancer %+v", w.Service("web").Status, w.balancer("web"))
	}

	const timeout = shared.Annotation + "timeout-client-data"
	w.Edit("web", func(s *corev1.Service) {
		metav1.SetMetaDataAnnotation(&s.ObjectMeta, timeout, "soon")
		s.Spec.Ports = append(s.Spec.Ports, shared.TCP(443))
	})
	w.Until(time.Minute, "the new port is served, and the condition names the annotation", func(context.Context) bool {
		return w.members("web", 2, 1) && strings.Contains(w.UntilReady("web", metav1.ConditionFalse).Message, "timeout-client-data")
	})
	w.Edit("web", func(s *corev1.Service) { delete(s.Annotations, timeout) })
	w.kubectlWait("web")

	w.Edit("web", func(s *corev1.Service) { s.Spec.Type = corev1.ServiceTypeClusterIP })
	w.Until(time.Minute, "the condition is gone", func(context.Context) bool { return len(w.Service("web").Status.Conditions) == 0 })
}

// kubectlWait waits for the load balancer of a Service as a user's script does.
func (c *cluster) kubectlWait(service string) {
	c.t.Helper()
	binaries, err := kube.Build(c.t.Context(), kube.LogProgress(os.Stderr), kube.Kubectl)
	if err != nil {
		c.t.Fatal(err)
	}
	wait := exec.CommandContext(c.t.Context(), binaries[kube.Kubectl], "--kubeconfig", c.Kubeconfig(), "--cache-dir", c.ControlPlane().KubectlCache(),
		"wait", "--for=condition=LoadBalancerReady", "--timeout=2m", "service/"+service)
	if out, err := wait.CombinedOutput(); err != nil {
		c.t.Fatalf("kubectl wait: %v\n%s%+v", err, out, c.Service(service).Status)
	}
}
