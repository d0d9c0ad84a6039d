package charts_test

import (
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"

	"underlay/test/internal/helm"
)

const inZone = "affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: zone, operator: Exists}]}]}}}"

// requiredLabels are the keys of a pod's required node affinity.
func requiredLabels(pod *v1.PodSpec) (keys []string) {
	for _, term := range pod.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms {
		for _, expression := range term.MatchExpressions {
			keys = append(keys, expression.Key)
		}
	}
	return keys
}

func TestControllerChart_Affinity(t *testing.T) {
	pod := helm.Find[*appsv1.DaemonSet](t, helm.Render(t, controllerRelease(inZone)).Objects, controllerName).Spec.Template.Spec
	same(t, "required labels", requiredLabels(&pod), []string{"zone"})
	same(t, "every taint is tolerated", slices.ContainsFunc(pod.Tolerations, func(one v1.Toleration) bool { return one.Key == "" }), false)

	pod = helm.Find[*appsv1.Deployment](t, helm.Render(t, controllerRelease(`
kind: Deployment
affinity:
  nodeAffinity:
    preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: {matchExpressions: [{key: fast, operator: Exists}]}}]
  podAntiAffinity:
    requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: zone, labelSelector: {matchLabels: {component: controllermanager}}}]
`)).Objects, controllerName).Spec.Template.Spec
	same(t, "required labels", requiredLabels(&pod), []string{"node-role.kubernetes.io/control-plane"})
	same(t, "preferences", len(pod.Affinity.NodeAffinity.PreferredDuringSchedulingIgnoredDuringExecution), 1)
	same(t, "terms that keep pods apart", len(pod.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution), 2)
}

// TestUpgrade_KeepsPodNetworkAndAffinity: the pods take no port of the host, and the kubelet reaches them.
func TestUpgrade_KeepsPodNetworkAndAffinity(t *testing.T) {
	for _, version := range []helm.Version{helm.V3, helm.V4} {
		cluster := helm.Start(t, version)
		release := installed(t, cluster, controllerRelease("hostNetwork: false\nnodeSelector: null\n"+inZone), "pod-network")
		cluster.Upgrade(t, release, controllerImage)
		pod := liveController(t, cluster, release.Namespace).Spec.Template.Spec
		c := pod.Containers[0]
		same(t, "on the host's network", pod.HostNetwork, false)
		same(t, "DNS", pod.DNSPolicy, v1.DNSClusterFirst)
		same(t, "port of the host", c.Ports[0].HostPort, int32(0))
		same(t, "probed address", c.LivenessProbe.HTTPGet.Host, "")
		same(t, "listens at the pod's address", slices.Contains(c.Args, "--bind-address=0.0.0.0"), true)
		same(t, "required labels", requiredLabels(&pod), []string{"zone"})

		cluster.Rollback(t, release, 1)
		same(t, "on the host's network after a rollback", liveController(t, cluster, release.Namespace).Spec.Template.Spec.HostNetwork, false)
		cluster.Uninstall(t, release)
	}
}

func TestControllerChart_MonitorAuthorization(t *testing.T) {
	cluster := helm.Start(t, helm.V4)
	release := controllerRelease("serviceMonitor: {enabled: true, authorization: {credentials: {name: reader, key: token}}}")
	cluster.Validate(t, release, "install")
	monitor := helm.Find[*unstructured.Unstructured](t, helm.Render(t, release).Objects, controllerName)
	endpoints, _, _ := unstructured.NestedSlice(monitor.Object, "spec", "endpoints")
	endpoint, _ := endpoints[0].(map[string]any)
	secret, _, _ := unstructured.NestedString(endpoint, "authorization", "credentials", "name")
	same(t, "Secret", secret, "reader")
	same(t, "token file", endpoint["bearerTokenFile"], nil)
}

// TestDriverChart_NewerFields: they are off by default, and an installed release can turn them on and off.
func TestDriverChart_NewerFields(t *testing.T) {
	for _, version := range []helm.Version{helm.V3, helm.V4} {
		cluster := helm.Start(t, version)
		release := driverRelease("")
		has := func(when string, prevents bool, period int64) {
			t.Helper()
			driver, err := cluster.Client.StorageV1().CSIDrivers().Get(t.Context(), "cinder.csi.openstack.org", metav1.GetOptions{})
			if err != nil {
				t.Fatal(err)
			}
			same(t, when+": prevents scheduling", ptr.Deref(driver.Spec.PreventPodSchedulingIfMissing, false), prevents)
			same(t, when+": period", ptr.Deref(driver.Spec.NodeAllocatableUpdatePeriodSeconds, 0), period)
		}
		cluster.Install(t, release, driverImage)
		has("by default", false, 0)
		cluster.Upgrade(t, release, driverImage, "--set=csiDriver.preventPodSchedulingIfMissing=true,csiDriver.nodeAllocatableUpdatePeriodSeconds=60")
		has("turned on", true, 60)
		_, err := cluster.Try(t, release, "upgrade", driverImage, "--set=csiDriver.nodeAllocatableUpdatePeriodSeconds=5")
		refused(t, err, "at least 10")
		cluster.Rollback(t, release, 1)
		has("rolled back", false, 0)
		cluster.Uninstall(t, release)
	}
}
