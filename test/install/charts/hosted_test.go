package charts_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"

	"underlay/test/internal/helm"
)

const (
	inManagement = "hosted: {cluster: management, kubeconfigSecret: blue-kubeconfig}\n"
	inWorkload   = "hosted: {cluster: workload}\n"
)

// mounting lists the containers that mount a volume.
func mounting(pod v1.PodSpec, volume string) []string {
	var names []string
	for _, c := range pod.Containers {
		if slices.ContainsFunc(c.VolumeMounts, func(m v1.VolumeMount) bool { return m.Name == volume }) {
			names = append(names, c.Name)
		}
	}
	return names
}

// TestHosted_Halves: with everything turned on, each kind of object is in its own cluster.
func TestHosted_Halves(t *testing.T) {
	const manager = "serviceMonitor: {enabled: true}\ndashboard: {enabled: true}\nadmissionPolicy: {enabled: true}"
	const driver = "csi: {plugin: {podMonitor: {enabled: true}}}\n" +
		"storageClass: {custom: '{apiVersion: storage.k8s.io/v1, kind: VolumeAttributesClass, metadata: {name: a}, driverName: d}'}"
	const rights = "ClusterRole ClusterRoleBinding "
	for want, release := range map[string]helm.Release{
		"ConfigMap Deployment Service ServiceAccount ServiceMonitor":                                                     controllerRelease(inManagement + manager),
		rights + "Role RoleBinding ServiceAccount ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding":            controllerRelease(inWorkload + manager),
		"Deployment PodDisruptionBudget PodMonitor ServiceAccount":                                                       driverRelease(inManagement + driver),
		"CSIDriver " + rights + "ConfigMap DaemonSet Role RoleBinding ServiceAccount StorageClass VolumeAttributesClass": driverRelease(inWorkload + driver),
	} {
		var kinds []string
		for _, object := range helm.Render(t, release).Objects {
			kinds = append(kinds, object.GetObjectKind().GroupVersionKind().Kind)
		}
		slices.Sort(kinds)
		same(t, release.Values, strings.Join(slices.Compact(kinds), " "), want)
	}
}

// TestHosted_Pods: every container reaches the workload cluster, and none gets anything of the management cluster.
func TestHosted_Pods(t *testing.T) {
	for name, release := range map[string]helm.Release{controllerName: controllerRelease(inManagement), driverController: driverRelease(inManagement)} {
		pod := helm.Find[*appsv1.Deployment](t, helm.Render(t, release).Objects, name).Spec.Template.Spec
		same(t, name+": containers with the kubeconfig", len(mounting(pod, "workload-kubeconfig")), len(pod.Containers))
		onHost := pod.HostNetwork || slices.ContainsFunc(pod.Volumes, func(v v1.Volume) bool { return v.HostPath != nil })
		same(t, name+": host, token, priority, tolerations", fmt.Sprint(onHost, *pod.AutomountServiceAccountToken, pod.PriorityClassName, pod.Tolerations), fmt.Sprint(false, false, "", []int{}))
	}
	pod := helm.Find[*appsv1.Deployment](t, helm.Render(t, controllerRelease(inManagement+"dnsPolicy: None\npriorityClassName: high")).Objects, controllerName).Spec.Template.Spec
	same(t, "own values", string(pod.DNSPolicy)+" "+pod.PriorityClassName, "None high")
}

func TestHosted_Refused(t *testing.T) {
	for _, c := range []struct {
		release helm.Release
		want    string
	}{
		{controllerRelease("hosted: {cluster: management}"), "needs hosted.kubeconfigSecret"},
		{driverRelease("hosted: {kubeconfigSecret: k}"), "needs hosted.cluster"},
		{driverRelease("hosted: {cluster: other}"), "management"},
		{controllerRelease(inWorkload + "cloudConfig: {global: {password: p}}"), "takes no cloud.conf"},
		{controllerRelease(inWorkload + "cloudConfigContents: '[Global]'"), "takes no cloud.conf"},
		{driverRelease(inWorkload + "secret: {data: {cloud.conf: '[Global]'}}"), "takes no cloud.conf"},
		{driverRelease(inWorkload + "csi: {plugin: {nodePlugin: {sharedCloudConfig: true}}}"), "no cloud.conf to share"},
	} {
		_, err := helm.TryRender(t, c.release)
		refused(t, err, c.want)
	}
}

// TestServiceAccountToken: only the programs that log in get the token.
func TestServiceAccountToken(t *testing.T) {
	const values, volume = "serviceAccountToken: {audience: keystone}", "openstack-token"
	manager := helm.Find[*appsv1.DaemonSet](t, helm.Render(t, controllerRelease(values)).Objects, controllerName).Spec.Template.Spec
	controller, node := driverPods(t, helm.Render(t, driverRelease(values)).Objects)
	same(t, "containers", slices.Concat(mounting(manager, volume), mounting(controller, volume), mounting(node, volume)), []string{controllerName, "cinder-csi-plugin"})
	for _, pod := range []v1.PodSpec{manager, controller} {
		same(t, "audience", pod.Volumes[len(pod.Volumes)-1].Projected.Sources[0].ServiceAccountToken.Audience, "keystone")
	}
}
