package explain_test

import (
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/migration"
	"underlay/internal/testing/kubetest"
)

func TestController_NamesUntoleratedTaint(t *testing.T) {
	const key = "node.cluster.x-k8s.io/uninitialized"
	const named = "does not tolerate: " + key + ":NoSchedule."
	type setup struct {
		*cluster
		ccm *migration.Workload
		pod *v1.Pod
	}
	untaint := func(s setup) { s.changeNode(func(n *v1.Node) { n.Spec.Taints, n.Labels = nil, nil }) }
	for name, tt := range map[string]struct {
		change func(setup)
		want   string
	}{
		"a new pod":  {func(setup) {}, named},
		"an old pod": {func(setup) { time.Sleep(time.Hour) }, named},
		"a DaemonSet without pods has implicit tolerations": {func(s setup) {
			s.ccm.Kind, s.ccm.Wanted, s.pod.Labels = migration.DaemonSet, 0, nil
			s.ccm.Pod.HostNetwork = true
			s.changeNode(func(n *v1.Node) {
				n.Spec.Taints = append(n.Spec.Taints, v1.Taint{Key: v1.TaintNodeUnschedulable, Effect: v1.TaintEffectNoSchedule},
					v1.Taint{Key: v1.TaintNodeNetworkUnavailable, Effect: v1.TaintEffectNoSchedule}, v1.Taint{Key: v1.TaintNodeNotReady, Effect: v1.TaintEffectNoExecute})
			})
		}, named},
		"the untainted node is not selected": {func(s setup) {
			untaint(s)
			s.pod.Spec.NodeSelector = map[string]string{"pool": "a"}
		}, named},
		"one node is untainted":  {untaint, ""},
		"no node is selected":    {func(s setup) { s.pod.Spec.NodeSelector = map[string]string{"pool": "b"} }, ""},
		"the taint is tolerated": {func(s setup) { s.pod.Spec.Tolerations = []v1.Toleration{{Key: key}} }, ""},
		"the pod is scheduled":   {func(s setup) { s.pod.Spec.NodeName, s.pod.Status.Conditions = "worker-0", nil }, ""},
		"another pod is ready":   {func(s setup) { s.ccm.Ready = 1 }, ""},
		"scaled to zero":         {func(s setup) { s.ccm.Wanted, s.pod.Labels = 0, nil }, ""},
	} {
		inCluster(t, name, func(t *testing.T, w *cluster) {
			for _, node := range []string{"worker-0", "worker-1"} {
				kubetest.Update(t, w.kube.CoreV1().Nodes(), node, func(n *v1.Node) {
					n.Labels["pool"] = "a"
					n.Spec.Taints = []v1.Taint{{Key: key, Effect: v1.TaintEffectNoSchedule}, {Key: "soft", Effect: v1.TaintEffectPreferNoSchedule}}
				})
			}
			r := w.reader()
			r.Lease = &migration.Lease{Namespace: "cloud", Name: "absent"}
			ccm := r.Workloads[0]
			ccm.Ready = 0
			pod := &v1.Pod{
				ObjectMeta: metav1.ObjectMeta{Namespace: "cloud", Name: "ccm-x", Labels: ccm.Selector.MatchLabels, CreationTimestamp: metav1.Now()},
				Status: v1.PodStatus{Phase: v1.PodPending, Conditions: []v1.PodCondition{{
					Type: v1.PodScheduled, Status: v1.ConditionFalse, Reason: v1.PodReasonUnschedulable, Message: "0/2 nodes are available",
				}}},
			}
			tt.change(setup{w, ccm, pod})
			w.create(pod)
			chain, err := r.Node(t.Context(), "worker-0")
			w.check(chain, err, want{"controller manager", tt.want, ""})
			if got := w.overview(r); strings.Contains(got, "add a toleration") != (tt.want != "") {
				t.Errorf("got %q, want advice only for the cause %q", got, tt.want)
			}
		})
	}
}
