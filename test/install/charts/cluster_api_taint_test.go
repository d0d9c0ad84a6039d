package charts_test

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	scheduling "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/klog/v2"

	"underlay/test/internal/helm"
)

// Cluster API removes this taint from a worker only after the controller manager has set its provider ID. With a hosted
// control plane, there are no other nodes.
func TestControllerChart_StartsOnClusterAPIWorkers(t *testing.T) {
	taint := v1.Taint{Key: "node.cluster.x-k8s.io/uninitialized", Effect: v1.TaintEffectNoSchedule}
	for _, own := range []string{"", "tolerations: []", "tolerations: [{key: own, operator: Exists}]"} {
		values := "controlPlaneOnly: false\n" + own
		for kind, pod := range map[string]v1.PodSpec{
			"DaemonSet":  helm.Find[*appsv1.DaemonSet](t, helm.Render(t, controllerRelease(values)).Objects, controllerName).Spec.Template.Spec,
			"Deployment": helm.Find[*appsv1.Deployment](t, helm.Render(t, controllerRelease("kind: Deployment\n"+values)).Objects, controllerName).Spec.Template.Spec,
		} {
			if !scheduling.TolerationsTolerateTaint(klog.Background(), pod.Tolerations, &taint, false) {
				t.Errorf("%s with %q: the pods do not tolerate %s", kind, own, taint.ToString())
			}
		}
	}
}
