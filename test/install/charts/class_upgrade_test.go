package charts_test

import (
	"fmt"
	"testing"

	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/releases"
	"underlay/test/internal/helm"
)

const (
	deleteClass, retainClass = "csi-cinder-sc-delete", "csi-cinder-sc-retain"
	// encrypted are the values under storageClass that give both classes a type.
	encrypted = "delete: {parameters: {type: luks}}, retain: {parameters: {type: luks}}"
)

var luks = map[string]string{"type": "luks"}

// customClass returns the value storageClass.custom with one StorageClass, for a YAML flow mapping.
func customClass(name, fields string) string {
	return fmt.Sprintf(`custom: "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: %s}, provisioner: cinder.csi.openstack.org, %s}"`, name, fields)
}

// withClasses returns the release with these values under storageClass, and no others.
func withClasses(release helm.Release, values string) helm.Release {
	release.Values = "storageClass: {" + values + "}"
	return release
}

// liveClasses returns the type of each StorageClass of the cluster, and its UID.
func liveClasses(t *testing.T, cluster helm.Cluster) (volumeTypes, uids map[string]string) {
	t.Helper()
	list, err := cluster.Client.StorageV1().StorageClasses().List(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	volumeTypes, uids = map[string]string{}, map[string]string{}
	for _, class := range list.Items {
		volumeTypes[class.Name], uids[class.Name] = class.Parameters["type"], string(class.UID)
	}
	return volumeTypes, uids
}

// skipIfShort leaves the upgrade of a rare installation to the full run.
func skipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("run make test-install without SHORT=1")
	}
}

func removeClass(t *testing.T, cluster helm.Cluster, name string) {
	t.Helper()
	if err := cluster.Client.StorageV1().StorageClasses().Delete(t.Context(), name, metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
}

func TestClassParameters_Rendered(t *testing.T) {
	render := func(values string) map[string]*storagev1.StorageClass {
		text, err := helm.Template(t, withClasses(driverRelease(""), values))
		if err != nil {
			t.Fatal(err)
		}
		return classesOf(t, text)
	}
	classes := render("delete: {parameters: {type: luks, availability: 1, fsType: null}}")
	same(t, deleteClass, classes[deleteClass].Parameters, map[string]string{"type": "luks", "availability": "1"})
	same(t, retainClass, classes[retainClass].Parameters, map[string]string(nil))

	own := customClass(deleteClass, "parameters: {type: luks}")
	same(t, "a custom class of the same name", render(own)[deleteClass].Parameters, luks)
	_, err := helm.Template(t, withClasses(driverRelease(""), own+", delete: {parameters: {type: ssd}}"))
	refused(t, err, "other parameters than storageClass.delete.parameters")
}

func TestClassValues_UnknownIsRefused(t *testing.T) {
	for path, values := range map[string]string{"storageClass.parameters": "parameters: {type: luks}", "storageClass.retain.type": "retain: {type: luks}"} {
		release := withClasses(driverRelease(""), values)
		_, err := helm.Template(t, release, driverImage, "--is-upgrade")
		refused(t, err, path+" is not a value of this chart", "--set "+path+"=null")
		if _, err := helm.Template(t, release, "--set="+path+"=null"); err != nil {
			t.Error(err)
		}
	}
}

// TestClassUpgrade_KeepsParameters upgrades from upstream's chart with the same values, and with none.
func TestClassUpgrade_KeepsParameters(t *testing.T) {
	cluster := helm.Start(t, helm.V4)
	values := encrypted + ", " + customClass("fast", "parameters: {type: ssd}")
	release := installed(t, cluster, withClasses(driverRelease(""), values), "classes")
	defer cluster.Uninstall(t, release)
	_, before := liveClasses(t, cluster)
	for _, upgrade := range []helm.Rendered{
		planned(t, cluster, withClasses(release, values), driverImage),
		planned(t, cluster, release, driverImage, "--reuse-values"),
	} {
		classes := classesOf(t, upgrade.Manifest)
		same(t, "classes", len(classes), 3)
		same(t, deleteClass, helm.Find[*storagev1.StorageClass](t, upgrade.Objects, deleteClass).Parameters, luks)
	}

	apply(t, cluster, release, driverImage)
	_, after := liveClasses(t, cluster)
	same(t, "classes after an upgrade without values", after, before)

	// A new custom class does not replace the one that was kept.
	release = withClasses(release, customClass("slow", "parameters: {type: hdd}"))
	apply(t, cluster, release, driverImage)
	same(t, "classes of the next upgrade", len(classesOf(t, planned(t, cluster, release, driverImage).Manifest)), 4)
	volumeTypes, _ := liveClasses(t, cluster)
	same(t, "types", volumeTypes, map[string]string{deleteClass: "luks", retainClass: "luks", "fast": "ssd", "slow": "hdd"})
}

// TestClassUpgrade_AfterKeptValuesOf090 starts from the record of 0.9.0, which has enabled=false and both classes as custom ones.
func TestClassUpgrade_AfterKeptValuesOf090(t *testing.T) {
	cluster := helm.Start(t, helm.V4)
	release := installed(t, cluster, withClasses(driverRelease(""), encrypted), "classes")
	defer cluster.Uninstall(t, release)
	previous := asReleased(t, release, releases.V090)
	apply(t, cluster, previous, driverImage)

	fast := customClass("fast", "parameters: {type: ssd}")
	objects := planned(t, cluster, withClasses(release, "delete: {isDefault: true}, "+fast), driverImage).Objects
	class := helm.Find[*storagev1.StorageClass](t, objects, deleteClass)
	same(t, "parameters", class.Parameters, luks)
	same(t, "annotations", class.Annotations, map[string]string{"storageclass.kubernetes.io/is-default-class": "true"})
	same(t, "reused values", len(classesOf(t, planned(t, cluster, release, "--reuse-values").Manifest)), 2)

	// With these values 0.9.0 deletes both classes.
	apply(t, cluster, withClasses(previous, encrypted+", "+fast), driverImage)
	apply(t, cluster, withClasses(release, encrypted+", "+fast), driverImage)
	volumeTypes, _ := liveClasses(t, cluster)
	same(t, "types", volumeTypes, map[string]string{deleteClass: "luks", retainClass: "luks", "fast": "ssd"})
}

// TestClassUpgrade_ImmutableFields starts from 0.9.0, which installed the classes without their parameters.
func TestClassUpgrade_ImmutableFields(t *testing.T) {
	cluster := helm.Start(t, helm.V4)
	const fields = "volumeBindingMode: WaitForFirstConsumer, parameters: {type: ssd}"
	release := withClasses(driverRelease(""), "delete: {parameters: {type: luks}}, "+customClass("fast", fields))
	apply(t, cluster, asReleased(t, release, releases.V090), driverImage)
	defer cluster.Uninstall(t, release)
	_, err := cluster.Try(t, release, "upgrade", driverImage)
	refused(t, err, `parameters from {} to {"type":"luks"}`, "storageClass.delete", "kubectl delete storageclass "+deleteClass)

	_, err = cluster.Try(t, withClasses(release, customClass("fast", "reclaimPolicy: Retain")), "upgrade", driverImage)
	refused(t, err, "storageClass.custom", `parameters from {"type":"ssd"} to {}`, `"Delete" to "Retain"`, `"WaitForFirstConsumer" to "Immediate"`)
	planned(t, cluster, withClasses(release, customClass("fast", fields+", reclaimPolicy: Delete, mountOptions: [discard]")), driverImage)
	planned(t, cluster, withClasses(release, customClass("fast, annotations: {helm.sh/hook: post-upgrade}", "reclaimPolicy: Retain")), driverImage)

	removeClass(t, cluster, deleteClass)
	apply(t, cluster, release, driverImage)
	same(t, "parameters", liveClass(t, cluster, deleteClass).Parameters, luks)
}

func TestClassUpgrade_ImmutableAttributesClass(t *testing.T) {
	skipIfShort(t)
	cluster := helm.Start(t, helm.V4)
	const custom = `custom: "{apiVersion: storage.k8s.io/v1, kind: VolumeAttributesClass, metadata: {name: gold}, driverName: cinder.csi.openstack.org, parameters: {type: %s}}"`
	release := withClasses(driverRelease(""), fmt.Sprintf(custom, "ssd"))
	apply(t, cluster, release, driverImage)
	defer cluster.Uninstall(t, release)
	_, err := cluster.Try(t, withClasses(release, fmt.Sprintf(custom, "nvme")), "upgrade", driverImage)
	refused(t, err, "kubectl delete volumeattributesclass gold")
}

// TestClassUpgrade_ReplacedByHand checks classes that were recreated with fields that the values do not have.
func TestClassUpgrade_ReplacedByHand(t *testing.T) {
	skipIfShort(t)
	for _, version := range []helm.Version{helm.V3, helm.V4} {
		t.Run(string(version), func(t *testing.T) {
			cluster := helm.Start(t, version)
			release := installed(t, cluster, driverRelease(""), "classes")
			defer cluster.Uninstall(t, release)
			for _, name := range []string{deleteClass, retainClass} {
				class := liveClass(t, cluster, name)
				removeClass(t, cluster, name)
				class.ResourceVersion, class.ManagedFields = "", nil
				class.Parameters, class.VolumeBindingMode = luks, new(storagev1.VolumeBindingWaitForFirstConsumer)
				if name == retainClass {
					class.Labels, class.Annotations = nil, nil
				}
				if _, err := cluster.Client.StorageV1().StorageClasses().Create(t.Context(), class, metav1.CreateOptions{FieldManager: "kubectl-replace"}); err != nil {
					t.Fatal(err)
				}
			}
			_, before := liveClasses(t, cluster)
			apply(t, cluster, release, driverImage)
			cluster.Rollback(t, release, 1)
			_, after := liveClasses(t, cluster)
			same(t, "classes", after, before)
		})
	}
}

// TestClassUpgrade_ForeignClassesOf090 checks that enabled=false stays where 0.9.0 kept it for classes of another owner.
func TestClassUpgrade_ForeignClassesOf090(t *testing.T) {
	skipIfShort(t)
	cluster := helm.Start(t, helm.V4)
	release := installed(t, cluster, withClasses(driverRelease(""), "enabled: false"), "classes")
	defer cluster.Uninstall(t, release)
	kubetest.Create(t, cluster.Client.StorageV1().StorageClasses(), &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: deleteClass}, Provisioner: "own"})
	defer removeClass(t, cluster, deleteClass)
	apply(t, cluster, asReleased(t, release, releases.V090), driverImage)
	same(t, "classes", len(classesOf(t, planned(t, cluster, release, driverImage).Manifest)), 0)
}

// TestCinderClass_LeavesCustom checks that createCinder keeps a class that storageClass.custom no longer has.
func TestCinderClass_LeavesCustom(t *testing.T) {
	skipIfShort(t)
	cluster, release := helm.Start(t, helm.V4), driverRelease("")
	defer deleteCinderClasses(t, cluster)
	apply(t, cluster, withClasses(release, customClass("cinder", "parameters: {type: luks}")), driverImage)
	apply(t, cluster, release, driverImage, createCinder)
	cluster.Uninstall(t, release)
	same(t, "parameters", liveClass(t, cluster, "cinder").Parameters, luks)
}
