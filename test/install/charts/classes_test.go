package charts_test

import (
	"os"
	"path/filepath"
	"testing"

	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/releases"
	"underlay/test/internal/helm"
)

const createCinder = "--set=storageClass.createCinder=true"

// classesOf returns the StorageClasses of a manifest by name.
func classesOf(t *testing.T, manifest string) map[string]*storagev1.StorageClass {
	t.Helper()
	classes := map[string]*storagev1.StorageClass{}
	for _, object := range helm.Objects(t, manifest) {
		if class, isClass := object.(*storagev1.StorageClass); isClass {
			if classes[class.Name] != nil {
				t.Errorf("the class %s is rendered twice", class.Name)
			}
			classes[class.Name] = class
		}
	}
	return classes
}

// apply installs or upgrades a release, and ignores its Files. It saves the dry runs of Cluster.Install and Upgrade.
func apply(t *testing.T, cluster helm.Cluster, r helm.Release, flags ...string) {
	t.Helper()
	if r.Values != "" {
		file := filepath.Join(t.TempDir(), "values.yaml")
		if err := os.WriteFile(file, []byte(r.Values), 0o600); err != nil {
			t.Fatal(err)
		}
		flags = append(flags, "--values", file)
	}
	cluster.Run(t, append([]string{"upgrade", "--install", r.Name, r.Chart, "--namespace", r.Namespace}, flags...)...)
}

func liveClass(t *testing.T, cluster helm.Cluster, name string) *storagev1.StorageClass {
	t.Helper()
	return kubetest.Get[*storagev1.StorageClass](t, cluster.Client.StorageV1().StorageClasses(), name)
}

func deleteCinderClasses(t *testing.T, cluster helm.Cluster) {
	t.Helper()
	for _, name := range []string{"cinder", "cinder-retain"} {
		if err := cluster.Client.StorageV1().StorageClasses().Delete(t.Context(), name, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
			t.Error(err)
		}
	}
}

// createOwnClass creates a class cinder whose immutable fields differ from the chart's.
func createOwnClass(t *testing.T, cluster helm.Cluster) *storagev1.StorageClass {
	t.Helper()
	kubetest.Create(t, cluster.Client.StorageV1().StorageClasses(), &storagev1.StorageClass{
		ObjectMeta: metav1.ObjectMeta{Name: "cinder"}, Provisioner: "cinder.csi.openstack.org", Parameters: map[string]string{"type": "ssd"},
	})
	return liveClass(t, cluster, "cinder")
}

// TestCinderClass_WithoutCluster: Argo CD gets the classes of the manifests, only on request, and never deletes them.
func TestCinderClass_WithoutCluster(t *testing.T) {
	render := func(values string, flags ...string) map[string]*storagev1.StorageClass {
		text, err := helm.Template(t, driverRelease(values), append(flags, driverImage, "--api-versions=apps/v1/DaemonSet")...)
		if err != nil {
			t.Fatal(err)
		}
		return classesOf(t, text)
	}
	if classes := render("", "--is-upgrade"); len(classes) != 2 || classes["cinder"] != nil {
		t.Errorf("by default: got %v", classes)
	}
	if classes := render("hosted: {cluster: management, kubeconfigSecret: a}", createCinder); len(classes) != 0 {
		t.Errorf("in a management cluster: got %v", classes)
	}
	classes := render("storageClass: {enabled: false}", createCinder)
	for i := range 2 {
		want := manifest[storagev1.StorageClass](t, "storage-classes.yaml", i)
		want.Annotations = map[string]string{"argocd.argoproj.io/sync-options": "Prune=false,Delete=false"}
		same(t, want.Name, classes[want.Name], &want)
	}
	const own = "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: cinder}, provisioner: own}"
	classes = render("storageClass: {custom: \"# mine\\n---\\n"+own+"\\n---\\n\"}", createCinder)
	if classes["cinder"].Provisioner != "own" || classes["cinder-retain"] == nil {
		t.Errorf("with a custom class: got %v", classes)
	}
}

// TestCinderClass_CreatedOnce: Helm leaves the class alone afterwards, also if the user replaces it.
func TestCinderClass_CreatedOnce(t *testing.T) {
	for _, version := range []helm.Version{helm.V3, helm.V4} {
		t.Run(string(version), func(t *testing.T) {
			cluster, release := helm.Start(t, version), driverRelease("")
			defer deleteCinderClasses(t, cluster)
			apply(t, cluster, release, driverImage, createCinder)
			retain := liveClass(t, cluster, "cinder-retain")
			same(t, "binding", *liveClass(t, cluster, "cinder").VolumeBindingMode, storagev1.VolumeBindingWaitForFirstConsumer)
			if err := cluster.Client.StorageV1().StorageClasses().Delete(t.Context(), "cinder", metav1.DeleteOptions{}); err != nil {
				t.Fatal(err)
			}
			own := createOwnClass(t, cluster)

			apply(t, cluster, release, "--reuse-values")
			apply(t, cluster, release, driverImage)
			cluster.Rollback(t, release, 1)
			cluster.Uninstall(t, release)
			apply(t, cluster, release, driverImage, createCinder)
			cluster.Uninstall(t, release)
			same(t, "the user's class", liveClass(t, cluster, "cinder"), own)
			same(t, "the chart's class", liveClass(t, cluster, "cinder-retain"), retain)
		})
	}
}

// TestCinderClass_ExistsBeforeUpgrade: the guide of 0.5.0 created the class with kubectl.
func TestCinderClass_ExistsBeforeUpgrade(t *testing.T) {
	for _, version := range []helm.Version{helm.V3, helm.V4} {
		t.Run(string(version), func(t *testing.T) {
			cluster, release := helm.Start(t, version), driverRelease("")
			defer deleteCinderClasses(t, cluster)
			apply(t, cluster, asReleased(t, release, releases.V050), driverImage)
			own := createOwnClass(t, cluster)

			apply(t, cluster, release, "--reuse-values")
			if _, err := cluster.Client.StorageV1().StorageClasses().Get(t.Context(), "cinder-retain", metav1.GetOptions{}); !apierrors.IsNotFound(err) {
				t.Errorf("a class was created without the value: %v", err)
			}
			apply(t, cluster, release, "--reuse-values", createCinder)
			cluster.Rollback(t, release, 1)
			cluster.Uninstall(t, release)
			same(t, "the user's class", liveClass(t, cluster, "cinder"), own)
			liveClass(t, cluster, "cinder-retain")
		})
	}
}

// TestCinderClass_InCustomList: the release itself creates the class, so the chart must not.
func TestCinderClass_InCustomList(t *testing.T) {
	cluster, release := helm.Start(t, helm.V4), driverRelease(`
storageClass:
  createCinder: true
  custom: |
    apiVersion: v1
    kind: List
    items:
      - {apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: cinder}, provisioner: own}`)
	defer deleteCinderClasses(t, cluster)
	cluster.Install(t, release, driverImage)
	defer cluster.Uninstall(t, release)
	same(t, "provisioner", liveClass(t, cluster, "cinder").Provisioner, "own")
}
