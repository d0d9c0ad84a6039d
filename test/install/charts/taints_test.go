package charts_test

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	scheduling "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/klog/v2"

	"underlay/pkg/instances"
	"underlay/test/internal/helm"
)

// TestControllerChart_PluginTaints: no network plugin keeps the pods off the control plane, and tainted workers get none.
func TestControllerChart_PluginTaints(t *testing.T) {
	for values, onlyControlPlane := range map[string]bool{
		"":                true,
		"tolerations: []": true,
		"tolerations: [{key: own, operator: Exists}]":                                 true,
		"nodeSelector: {node-role.kubernetes.io/control-plane: ''}":                   true,
		"controlPlaneOnly: false\nnodeSelector: {node-role.kubernetes.io/master: ''}": true,
		"controlPlaneOnly: false\ntolerations: []":                                    false,
		"controlPlaneOnly: false\nnodeSelector: {kubernetes.io/os: linux}":            false,
		"nodeSelector: null": false,
	} {
		pod := helm.Find[*appsv1.DaemonSet](t, helm.Render(t, controllerRelease(values)).Objects, controllerName).Spec.Template.Spec
		for taint, want := range map[v1.Taint]bool{
			{Key: "node.cilium.io/agent-not-ready", Effect: v1.TaintEffectNoSchedule}:               true,
			{Key: "node.cilium.io/agent-not-ready", Value: "true", Effect: v1.TaintEffectNoExecute}: true,
			{Key: "example.org/any", Effect: v1.TaintEffectNoSchedule}:                              onlyControlPlane,
			{Key: v1.TaintNodeOutOfService, Effect: v1.TaintEffectNoExecute}:                        false,
		} {
			if got := scheduling.TolerationsTolerateTaint(klog.Background(), pod.Tolerations, &taint, false); got != want {
				t.Errorf("%q: tolerates %s: got %t, want %t", values, taint.ToString(), got, want)
			}
		}
	}
}

// Only the controller manager removes these taints from a node whose server was started again.
func TestControllerChart_OwnTaints(t *testing.T) {
	const onWorkers = "controlPlaneOnly: false\ntolerations: []\n"
	for kind, pod := range map[string]v1.PodSpec{
		"DaemonSet":  helm.Find[*appsv1.DaemonSet](t, helm.Render(t, controllerRelease(onWorkers)).Objects, controllerName).Spec.Template.Spec,
		"Deployment": helm.Find[*appsv1.Deployment](t, helm.Render(t, controllerRelease(onWorkers+"kind: Deployment")).Objects, controllerName).Spec.Template.Spec,
	} {
		for taint, want := range map[v1.Taint]bool{
			{Key: "node.cloudprovider.kubernetes.io/shutdown", Effect: v1.TaintEffectNoSchedule}:                 true,
			{Key: v1.TaintNodeOutOfService, Value: instances.OutOfServiceValue, Effect: v1.TaintEffectNoExecute}: true,
			{Key: v1.TaintNodeOutOfService, Value: "nodeshutdown", Effect: v1.TaintEffectNoExecute}:              false,
		} {
			if got := scheduling.TolerationsTolerateTaint(klog.Background(), pod.Tolerations, &taint, false); got != want {
				t.Errorf("%s: tolerates %s: got %t, want %t", kind, taint.ToString(), got, want)
			}
		}
	}
}
