package charts_test

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/releases"
	"underlay/test/internal/helm"
)

// topologyFlags returns the --with-topology arguments of the controller and of the node plugin.
func topologyFlags(t *testing.T, rendered helm.Rendered) [2]string {
	t.Helper()
	controller, node := driverPods(t, rendered.Objects)
	var flags [2]string
	for i, pod := range []v1.PodSpec{controller, node} {
		for _, arg := range pod.Containers[0].Args {
			if value, found := strings.CutPrefix(arg, "--with-topology="); found {
				flags[i] += value
			}
		}
	}
	return flags
}

// TestUpgrade_KeepsDriverSettings checks values that are omitted in the upgrade from upstream's chart, and set later.
func TestUpgrade_KeepsDriverSettings(t *testing.T) {
	cluster := helm.Start(t, helm.V4)
	release := installed(t, cluster, driverRelease(`
csi:
  provisioner: {topology: false}
  snapshotter: {enabled: false}
  plugin: {controllerPlugin: {priorityClassName: storage}}`), "settings")
	defer cluster.Uninstall(t, release)
	withArgs := planned(t, cluster, release, driverImage, "--set=csi.plugin.extraArgs={--user-agent=a}")
	same(t, "topology with extra arguments", topologyFlags(t, withArgs), [2]string{"false", "false"})

	apply(t, cluster, release, driverImage)
	kept := planned(t, cluster, release, driverImage)
	controller, node := driverPods(t, kept.Objects)
	same(t, "topology", topologyFlags(t, kept), [2]string{"false", "false"})
	same(t, "priorities", []string{controller.PriorityClassName, node.PriorityClassName}, []string{"storage", "system-node-critical"})
	same(t, "has the snapshotter or its role", strings.Contains(kept.Manifest, "csi-snapshotter"), false)

	changed := planned(t, cluster, release, driverImage, "--set=csi.provisioner.topology=true,csi.snapshotter.enabled=true,priorityClassName=all")
	controller, node = driverPods(t, changed.Objects)
	same(t, "topology", topologyFlags(t, changed), [2]string{})
	same(t, "priorities", []string{controller.PriorityClassName, node.PriorityClassName}, []string{"all", "all"})
	same(t, "containers", len(controller.Containers), 5)
}

// TestUpgrade_DriverSettingsKeptBy090 starts from the record of 0.9.0, which has upstream's --with-topology as an extra argument.
func TestUpgrade_DriverSettingsKeptBy090(t *testing.T) {
	skipIfShort(t)
	cluster := helm.Start(t, helm.V4)
	const priority = "csi: {plugin: {controllerPlugin: {priorityClassName: storage}}}"
	release := installed(t, cluster, driverRelease(priority), "settings")
	defer cluster.Uninstall(t, release)
	release.Values = priority
	apply(t, cluster, asReleased(t, release, releases.V090), driverImage)
	const off = "--set=csi.provisioner.topology=false"
	upgrade := planned(t, cluster, release, driverImage, off)
	_, node := driverPods(t, upgrade.Objects)
	same(t, "topology", topologyFlags(t, upgrade), [2]string{"false", "false"})
	same(t, "priority of the nodes", node.PriorityClassName, "system-node-critical")

	// With --reuse-values, the default of 0.9.0 must not replace a value that it kept.
	record := []byte(`{"metadata": {"annotations": {"underlay/kept-values": "{\"csi\": {\"provisioner\": {\"topology\": false}}}"}}}`)
	if _, err := cluster.Client.AppsV1().Deployments("settings").Patch(t.Context(), driverController, types.MergePatchType, record, metav1.PatchOptions{}); err != nil {
		t.Fatal(err)
	}
	same(t, "reused topology", topologyFlags(t, planned(t, cluster, release, "--reuse-values")), [2]string{"false", "false"})
}

// TestTopology_NodesKeepZoneLabel checks that new nodes still fit a volume that was created with topology.
func TestTopology_NodesKeepZoneLabel(t *testing.T) {
	cluster, release := helm.Start(t, helm.V4), driverRelease("csi: {provisioner: {topology: false}}")
	apply(t, cluster, asReleased(t, release, releases.V090), driverImage)
	defer cluster.Uninstall(t, release)
	zone := v1.NodeSelectorRequirement{Key: "topology.cinder.csi.openstack.org/zone", Operator: v1.NodeSelectorOpIn, Values: []string{"nova"}}
	volumes := cluster.Client.CoreV1().PersistentVolumes()
	kubetest.Create(t, volumes, &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "zonal"}, Spec: v1.PersistentVolumeSpec{
		Capacity:               v1.ResourceList{v1.ResourceStorage: resource.MustParse("1Gi")},
		AccessModes:            []v1.PersistentVolumeAccessMode{v1.ReadWriteOnce},
		PersistentVolumeSource: v1.PersistentVolumeSource{CSI: &v1.CSIPersistentVolumeSource{Driver: "cinder.csi.openstack.org", VolumeHandle: "1"}},
		NodeAffinity:           &v1.VolumeNodeAffinity{Required: &v1.NodeSelector{NodeSelectorTerms: []v1.NodeSelectorTerm{{MatchExpressions: []v1.NodeSelectorRequirement{zone}}}}},
	}})
	defer func() {
		// No controller runs that would remove the finalizer.
		if _, err := volumes.Patch(t.Context(), "zonal", types.MergePatchType, []byte(`{"metadata": {"finalizers": null}}`), metav1.PatchOptions{}); err != nil {
			t.Error(err)
		}
		if err := volumes.Delete(t.Context(), "zonal", metav1.DeleteOptions{}); err != nil {
			t.Error(err)
		}
	}()
	upgrade := planned(t, cluster, release, driverImage)
	same(t, "topology", topologyFlags(t, upgrade), [2]string{"false", ""})
	hasTexts(t, "the upgrade", upgrade, "the PersistentVolume zonal requires the node label")
	hasTexts(t, "a rendering without a cluster", helm.Render(t, release), "new nodes do not get the label")
}

func TestDriverChart_NoPriorityClass(t *testing.T) {
	values := `{priorityClassName: all, csi: {plugin: {nodePlugin: {priorityClassName: ""}}}}`
	controller, node := driverPods(t, helm.Render(t, driverRelease(values)).Objects)
	same(t, "priorities", []string{controller.PriorityClassName, node.PriorityClassName}, []string{"all", ""})
}

func TestDirectAttach_ValuesAreRefused(t *testing.T) {
	for values, want := range map[string]string{
		"{extraArgs: [--attach-mode=direct]}":                                             "csi.plugin.nodePlugin",
		"{controllerPlugin: {extraArgs: \"- --attach-mode\\n- direct\"}}":                 "csi.plugin.controllerPlugin",
		"{extraArgs: ['--attach-mode=$(MODE)'], extraEnv: [{name: MODE, value: direct}]}": "--attach-mode=direct",
	} {
		_, err := helm.Template(t, driverRelease("csi: {plugin: "+values+"}"))
		refused(t, err, want, "underlay migrate --only ccm")
	}
	hasTexts(t, "the default mode", helm.Render(t, driverRelease("csi: {plugin: {extraArgs: [--attach-mode=nova]}}")), "--attach-mode=nova")
}

func TestDirectAttach_UpgradeIsRefused(t *testing.T) {
	skipIfShort(t)
	cluster := helm.Start(t, helm.V4)
	release := installed(t, cluster, driverRelease("csi: {osbrickSidecar: {enabled: true}}"), "direct")
	defer cluster.Uninstall(t, release)
	// With extra arguments in the values, those of the installed pods are not kept.
	_, err := cluster.Try(t, release, "upgrade", driverImage, "--set=csi.plugin.extraArgs={--user-agent=a}")
	refused(t, err, driverNode+" uses with --attach-mode=direct", "underlay migrate --only ccm")

	apply(t, cluster, asReleased(t, release, releases.V090), driverImage)
	_, err = cluster.Try(t, release, "upgrade", driverImage)
	refused(t, err, "kept arguments of csi.plugin.nodePlugin")
}

// TestSecurityContext_MergedIntoDefaults checks that a partial value keeps the restrictions that it does not name.
func TestSecurityContext_MergedIntoDefaults(t *testing.T) {
	all, profile := []v1.Capability{"ALL"}, &v1.SeccompProfile{Type: v1.SeccompProfileTypeRuntimeDefault}
	for values, want := range map[string]v1.SecurityContext{
		"securityContext: {readOnlyRootFilesystem: false, allowPrivilegeEscalation: null, capabilities: {add: [NET_BIND_SERVICE]}}": {
			ReadOnlyRootFilesystem: new(false), Capabilities: &v1.Capabilities{Drop: all, Add: []v1.Capability{"NET_BIND_SERVICE"}},
		},
		"podSecurityContext: {runAsUser: 1001}": {
			ReadOnlyRootFilesystem: new(true), AllowPrivilegeEscalation: new(false), Capabilities: &v1.Capabilities{Drop: all},
			SeccompProfile: profile, RunAsNonRoot: new(true),
		},
		"securityContext: {runAsUser: 0, runAsNonRoot: false}": {
			ReadOnlyRootFilesystem: new(true), AllowPrivilegeEscalation: new(false), RunAsUser: new(int64(0)), RunAsNonRoot: new(false),
			Capabilities: &v1.Capabilities{Drop: all, Add: []v1.Capability{"DAC_OVERRIDE"}},
		},
		"securityContext: {privileged: true}": {Privileged: new(true)},
	} {
		pod := helm.Find[*appsv1.DaemonSet](t, helm.Render(t, controllerRelease(values)).Objects, controllerName).Spec.Template.Spec
		same(t, values, pod.Containers[0].SecurityContext, &want)
	}
	controller, _ := driverPods(t, helm.Render(t, driverRelease("csi: {plugin: {controllerPlugin: {securityContext: {readOnlyRootFilesystem: true}}}}")).Objects)
	same(t, "the driver, which reads a file of the host", controller.Containers[0].SecurityContext.Capabilities, &v1.Capabilities{Drop: all, Add: []v1.Capability{"DAC_OVERRIDE"}})
	same(t, "a sidecar", controller.Containers[1].SecurityContext.Capabilities, &v1.Capabilities{Drop: all})
}

// TestUpgrade_DNSPolicyAndOpenMetrics upgrades from a release with the defaults of upstream's 2.37.1, and a ServiceMonitor.
func TestUpgrade_DNSPolicyAndOpenMetrics(t *testing.T) {
	const link, tokenFile = "docs/how-to/troubleshoot-the-installation.md#dial-tcp-lookup-keystone-no-such-host", "bearerTokenFile"
	cluster := helm.Start(t, helm.V4)
	release := installed(t, cluster, controllerRelease("dnsPolicy: ClusterFirstWithHostNet\nserviceMonitor: {enabled: true}"), "monitored")
	defer cluster.Uninstall(t, release)
	isOpen := func(rendered helm.Rendered) bool {
		args := helm.Find[*appsv1.DaemonSet](t, rendered.Objects, controllerName).Spec.Template.Spec.Containers[0].Args
		return slices.ContainsFunc(args, func(arg string) bool { return strings.HasSuffix(arg, "/metrics") })
	}
	for _, flag := range []string{"--reuse-values", "--set=controllerExtraArgs={--kube-api-qps=5}"} {
		upgrade := planned(t, cluster, release, controllerImage, flag)
		same(t, flag+": names the risk", strings.Contains(upgrade.Notes, link), true)
		same(t, flag+": metrics are open", isOpen(upgrade), true)
		same(t, flag+": has a token file", strings.Contains(upgrade.Manifest, tokenFile), false)
	}
	changed := planned(t, cluster, release, controllerImage, "--set=dnsPolicy=ClusterFirst,serviceMonitor.anonymous=false")
	same(t, "names the risk", strings.Contains(changed.Notes, link), false)
	same(t, "metrics are open", isOpen(changed), false)
	hasTexts(t, "the upgrade", changed, tokenFile, "The ServiceMonitor uses a token file")

	apply(t, cluster, asReleased(t, release, releases.V090), controllerImage)
	later := planned(t, cluster, release, controllerImage)
	same(t, "after 0.9.0: names the risk", strings.Contains(later.Notes, link), true)
	same(t, "after 0.9.0: has a token file", strings.Contains(later.Manifest, tokenFile), false)
}
