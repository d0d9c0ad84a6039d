package migrate

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"underlay/pkg/volumes/block"
)

func TestMigrate_ListsRefusedStorageClasses(t *testing.T) {
	w := newLiving(t)
	if _, err := w.Kube.AppsV1().Deployments("cloud").Create(t.Context(), &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Namespace: "cloud", Name: "csi"},
		Spec: appsv1.DeploymentSpec{Selector: &metav1.LabelSelector{}, Template: v1.PodTemplateSpec{Spec: v1.PodSpec{Containers: []v1.Container{{
			Name: "driver", Image: "registry.k8s.io/provider-os/cinder-csi-plugin:v1.36.0", Args: []string{"/bin/cinder-csi-plugin", "--endpoint=unix://csi/csi.sock"},
		}}}}},
	}, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	classes := map[string]struct {
		provisioner, parameter, value string
		listed                        bool
	}{
		"misspelled": {block.DriverName, "volumeType", "luks", true},
		"in-tree":    {inTreeProvisioner, "volume_type", "luks", true},
		"encrypted":  {block.DriverName, "encrypted", "true", true},
		"harmless":   {block.DriverName, "fs_type", "xfs", false},
		"other":      {"ebs.csi.aws.com", "kmsKeyId", "key-1", false},
	}
	for name, c := range classes {
		class := &storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: name}, Provisioner: c.provisioner, Parameters: map[string]string{c.parameter: c.value}}
		if _, err := w.Kube.StorageV1().StorageClasses().Create(t.Context(), class, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	_, out := w.migrate(func(o *Options) { o.Only, o.DriverImage = []string{"csi"}, "registry.test/csi:v1" })
	for name, c := range classes {
		if got := strings.Contains(out, "StorageClass "+name+" would be refused"); got != c.listed {
			t.Errorf("%s: got listed %t in\n%s", name, got, out)
		}
	}
	if !strings.Contains(out, "Some classes may be refused afterwards") {
		t.Errorf("the move needs no --force:\n%s", out)
	}
}

func TestExamineClasses_SnapshotClasses(t *testing.T) {
	const list = `{"items": [
		{"metadata": {"name": "nightly"}, "driver": "cinder.csi.openstack.org", "parameters": {"tpye": "backup"}},
		{"metadata": {"name": "hourly"}, "driver": "cinder.csi.openstack.org", "parameters": {"forceCreate": "true"}},
		{"metadata": {"name": "other"}, "driver": "driver.longhorn.io", "parameters": {"type": "bak"}}]}`
	for code, want := range map[int]struct{ refused, unchecked int }{http.StatusOK: {1, 1}, http.StatusNotFound: {0, 0}, http.StatusForbidden: {0, 1}} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			if !strings.HasSuffix(r.URL.Path, "/volumesnapshotclasses") {
				_, _ = io.WriteString(w, `{"kind": "StorageClassList", "apiVersion": "storage.k8s.io/v1"}`)
				return
			}
			w.WriteHeader(code)
			_, _ = io.WriteString(w, list)
		}))
		t.Cleanup(server.Close)
		var p programMove
		p.examineClasses(t.Context(), kubernetes.NewForConfigOrDie(&rest.Config{Host: server.URL}))
		if len(p.refusedClasses) != want.refused || len(p.unchecked) != want.unchecked || want.refused > 0 && !strings.Contains(p.refusedClasses[0], "nightly") {
			t.Errorf("after status %d: got the refusals %q and not checked %q", code, p.refusedClasses, p.unchecked)
		}
	}
}
