package charts_test

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"underlay/internal/version"
	"underlay/test/internal/helm"
)

// installed installs the other chart in a namespace of its own, and returns the release with this chart and no values.
func installed(t *testing.T, cluster helm.Cluster, before helm.Release, namespace string) helm.Release {
	t.Helper()
	after := helm.Release{Name: before.Name, Namespace: namespace, Chart: before.Chart}
	before.Namespace = namespace
	before.Chart = map[string]string{controllerChart: controllerData + "/before", driverChart: driverBefore}[after.Chart]
	cluster.Install(t, before)
	return after
}

// planned is what an upgrade would write.
func planned(t *testing.T, cluster helm.Cluster, release helm.Release, flags ...string) helm.Rendered {
	t.Helper()
	rendered, err := cluster.Try(t, release, "upgrade", flags...)
	if err != nil {
		t.Fatal(err)
	}
	return rendered
}

// TestUpgrade_KeepsControllerManagersPods: what an early chart gave its pods without any value stays, in later upgrades too.
func TestUpgrade_KeepsControllerManagersPods(t *testing.T) {
	cluster := helm.Start(t, helm.V4)
	release := installed(t, cluster, controllerRelease(`
nodeSelector: null
tolerations: [{key: dedicated, operator: Exists}]
serviceAccountName: openstack-cloud-controller-manager
clusterRoleName: system:openstack-cloud-controller-manager
dnsPolicy: ClusterFirstWithHostNet
cluster: {name: 20240100}
secret: {name: early, create: false}`), "early")
	defer cluster.Uninstall(t, release)
	old := liveController(t, cluster, "early").Spec.Template.Spec

	release.Values = "cluster: {name: 20240100}\npodLabels: {for: now}"
	cluster.Upgrade(t, release, controllerImage)
	release.Values = ""
	objects := cluster.Upgrade(t, release, controllerImage).Objects
	template := liveController(t, cluster, "early").Spec.Template
	pod := template.Spec
	same(t, "nodes", []any{pod.Affinity, pod.NodeSelector}, []any{old.Affinity, old.NodeSelector})
	same(t, "account", pod.ServiceAccountName, old.ServiceAccountName)
	same(t, "volumes", pod.Volumes, old.Volumes)
	same(t, "mounts", pod.Containers[0].VolumeMounts, old.Containers[0].VolumeMounts)
	same(t, "user", pod.SecurityContext, old.SecurityContext)
	same(t, "DNS", pod.DNSPolicy, old.DNSPolicy)
	same(t, "name", variable(pod.Containers[0], "CLUSTER_NAME"), variable(old.Containers[0], "CLUSTER_NAME"))
	same(t, "a value that was set and removed", template.Labels["for"], "")
	if !slices.Contains(pod.Tolerations, old.Tolerations[0]) {
		t.Errorf("got %v, want %v too", pod.Tolerations, old.Tolerations)
	}
	if rules := rights(helm.Find[*rbacv1.ClusterRole](t, objects, "system:openstack-cloud-controller-manager").Rules); !slices.Contains(rules, "/secrets get") {
		t.Errorf("the role lost a rule: %q", rules)
	}

	pod = helm.Find[*appsv1.DaemonSet](t, planned(t, cluster, release, controllerImage, "--set=keepInstalled=false").Objects, controllerName).Spec.Template.Spec
	if pod.Affinity == nil || len(pod.Volumes) != 1 || pod.ServiceAccountName != "cloud-controller-manager" {
		t.Errorf("without what was kept: %+v", pod)
	}

	// The first releases of this chart recorded nothing.
	unmark := []byte(`{"metadata": {"annotations": {"underlay/kept-values": null}}}`)
	if _, err := cluster.Client.AppsV1().DaemonSets("early").Patch(t.Context(), controllerName, types.MergePatchType, unmark, metav1.PatchOptions{}); err != nil {
		t.Fatal(err)
	}
	pod = helm.Find[*appsv1.DaemonSet](t, planned(t, cluster, release, controllerImage).Objects, controllerName).Spec.Template.Spec
	if pod.Affinity != nil || len(pod.Volumes) != 3 || pod.ServiceAccountName != old.ServiceAccountName {
		t.Errorf("after a release without a record: %+v", pod)
	}
}

// TestUpgrade_Refused: it stops before it changes anything, and names the value to set.
func TestUpgrade_Refused(t *testing.T) {
	cluster := helm.Start(t, helm.V4)
	const quoted = `cloudConfig: {global: {password: '"a#b"', user-id: 83}}`
	release := installed(t, cluster, controllerRelease("image: {repository: mirror.example.com/ccm, tag: stable}\ncluster: {name: ''}\n"+quoted), "refused")
	defer cluster.Uninstall(t, release)
	const image = "image: {repository: registry.example.com/ccm}\n"
	for values, want := range map[string]string{
		"logVerbosityLevel: 2":                                      "--set image.repository=",
		"image: {repository: mirror.example.com/ccm}":               "--set image.repository=",
		"image: {repository: mirror.example.com/ccm, tag: stable}":  "--set image.repository=",
		"image: {repository: mirror.example.com/ccm, tag: v1.30.0}": "--set image.repository=",
		image + "cluster: {name: blue}":                             "Set cluster.name=kubernetes",
		image + "secret: {enabled: false}":                          "Set secret.enabled=true",
	} {
		release.Values = values
		_, err := cluster.Try(t, release, "upgrade")
		refused(t, err, want)
	}

	release.Values = image + quoted
	secret := helm.Find[*v1.Secret](t, planned(t, cluster, release).Objects, "cloud-config")
	same(t, "values that work as they are", string(secret.Data["cloud.conf"]), "[Global]\npassword = \"a#b\"\nuser-id = \"83\"\n")
}

// TestUpgrade_DefaultTag checks that values without a tag select the version of the chart, whichever tag the pods run.
func TestUpgrade_DefaultTag(t *testing.T) {
	cluster := helm.Start(t, helm.V4)
	const image = "image: {repository: registry.example.com/program}"
	for path, release := range map[string]helm.Release{"image": controllerRelease(image), "csi.plugin.image": driverRelease("csi: {plugin: {" + image + "}}")} {
		release.Namespace = "latest"
		cluster.Install(t, release, "--set="+path+".tag=latest")
		same(t, path+" follows the chart", strings.Contains(planned(t, cluster, release).Manifest, "/program:"+version.Release), true)
		cluster.Uninstall(t, release)
	}
}

// TestUpgrade_KeepsSecret: what was written into the Secret by hand is neither deleted nor overwritten.
func TestUpgrade_KeepsSecret(t *testing.T) {
	const text = "[Global]\npassword=by hand\n[BlockStorage]\nnode-volume-attach-limit=7\n"
	for _, c := range []struct {
		name                string
		version             helm.Version
		before              helm.Release
		image, otherContent string
		// recreated is for a Secret that loses the marks of Helm.
		recreated bool
	}{
		{"edited", helm.V4, controllerRelease(""), controllerImage, "cloudConfig: {global: {password: other}}", false},
		{"recreated", helm.V3, controllerRelease(""), controllerImage, "cloudConfigContents: password=other", true},
		{
			"driver", helm.V4, driverRelease("secret: {enabled: true, create: true, name: cloud-config, data: {cloud.conf: none}}"), driverImage,
			"secret: {enabled: true, create: true, data: {cloud.conf: none}}", false,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			cluster := helm.Start(t, c.version)
			release := installed(t, cluster, c.before, c.name)
			secrets := cluster.Client.CoreV1().Secrets(c.name)
			byHand := func() {
				var err error
				secret := &v1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "cloud-config"}, Data: map[string][]byte{"cloud.conf": []byte(text), "ca.crt": []byte("certificate")}}
				if !c.recreated {
					_, err = secrets.Patch(t.Context(), secret.Name, types.MergePatchType, []byte(`{"stringData": {"ca.crt": "certificate", "cloud.conf": "`+strings.ReplaceAll(text, "\n", `\n`)+`"}}`), metav1.PatchOptions{})
				} else if err = secrets.Delete(t.Context(), secret.Name, metav1.DeleteOptions{}); err == nil {
					_, err = secrets.Create(t.Context(), secret, metav1.CreateOptions{})
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			stays := func(when string) {
				t.Helper()
				secret, err := secrets.Get(t.Context(), "cloud-config", metav1.GetOptions{})
				if err != nil {
					t.Fatalf("%s: %v", when, err)
				}
				same(t, when, secret.Data, map[string][]byte{"cloud.conf": []byte(text), "ca.crt": []byte("certificate")})
			}
			byHand()
			other := release
			other.Values = c.otherContent
			_, err := cluster.Try(t, other, "upgrade", c.image)
			refused(t, err, "secret.create=false")

			cluster.Upgrade(t, release, c.image)
			stays("after the upgrade")
			byHand()
			cluster.Upgrade(t, release, c.image, "--set=secret.create=false")
			stays("after the next one")
			cluster.Rollback(t, release, 2)
			stays("after a rollback")
			cluster.Uninstall(t, release)
			stays("after the end")
		})
	}
}

// TestUpgrade_KeepsDriversPods: the file on the hosts, the kubelet's folder, a mirror and the classes stay.
func TestUpgrade_KeepsDriversPods(t *testing.T) {
	cluster := helm.Start(t, helm.V4)
	release := installed(t, cluster, driverRelease(`
nameOverride: cinder
clusterID: blue
secret: {filename: cloud-config}
storageClass:
  custom: "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: fast}, provisioner: cinder.csi.openstack.org, parameters: {type: ssd}}"
csi:
  snapshotController: {enabled: true}
  attacher: {image: {repository: mirror.example.com/csi-attacher}}
  plugin: {nodePlugin: {kubeletDir: /var/lib/k0s/kubelet}}`), "first-driver")
	defer cluster.Uninstall(t, release)
	budget := &policyv1.PodDisruptionBudget{ObjectMeta: metav1.ObjectMeta{Name: "own"}}
	budget.Spec.Selector = &metav1.LabelSelector{MatchLabels: map[string]string{"component": "controllerplugin"}}
	if _, err := cluster.Client.PolicyV1().PodDisruptionBudgets(release.Namespace).Create(t.Context(), budget, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	const tag, noController = "--set=csi.attacher.image.tag=v4.10.0", "--set=csi.snapshotController.enabled=false"
	_, err := cluster.Try(t, release, "upgrade", driverImage, tag)
	refused(t, err, "csi.snapshotController.enabled=false")
	_, err = cluster.Try(t, release, "upgrade", driverImage, noController, "--set=csi.attacher.image.tag=v2.2.0")
	refused(t, err, "set csi.attacher.image.tag")

	cluster.Upgrade(t, release, driverImage, tag, noController)
	objects := planned(t, cluster, release, driverImage, tag, "--set=csi.plugin.nodePlugin.sharedCloudConfig=true").Objects
	controller := helm.Find[*appsv1.Deployment](t, objects, "cinder-controllerplugin").Spec.Template.Spec
	node := helm.Find[*appsv1.DaemonSet](t, objects, "cinder-nodeplugin").Spec.Template.Spec
	for _, pod := range []v1.PodSpec{controller, node} {
		runs(t, pod)
		same(t, "folder", volume(pod, "cloud-config").HostPath, &v1.HostPathVolumeSource{Path: "/etc/kubernetes"})
		if args := arguments(pod.Containers[0], nil); !slices.Contains(args, "--cloud-config=/etc/config/cloud-config") {
			t.Errorf("got %q, want the file of before", args)
		}
	}
	same(t, "cluster", variable(controller.Containers[0], "CLUSTER_NAME"), "blue")
	same(t, "attacher", controller.Containers[2].Image, "mirror.example.com/csi-attacher:v4.10.0")
	same(t, "kubelet", volume(node, "kubelet-dir").HostPath.Path, "/var/lib/k0s/kubelet")
	same(t, "class", helm.Find[*storagev1.StorageClass](t, objects, "fast").Parameters, map[string]string{"type": "ssd"})
	if rules := rights(helm.Find[*rbacv1.ClusterRole](t, objects, "csi-attacher-role").Rules); !slices.Contains(rules, "coordination.k8s.io/leases delete") {
		t.Errorf("the role lost a rule: %q", rules)
	}
	if slices.ContainsFunc(objects, func(o runtime.Object) bool { _, ok := o.(*policyv1.PodDisruptionBudget); return ok }) {
		t.Error("a second budget keeps the pods from being evicted")
	}
}
