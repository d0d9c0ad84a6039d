package app

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

// restrict gives the cloud.conf the credential that docs/how-to/deploy.md advises for
// the controller manager: it may not read volumes.
func (w *tenant) restrict() {
	w.t.Helper()
	text, err := os.ReadFile("../../../manifests/examples/access-rules.json")
	if err != nil {
		w.t.Fatal(err)
	}
	var rules []simulator.AccessRule
	if err := json.Unmarshal(text, &rules); err != nil {
		w.t.Fatal(err)
	}
	conf, err := os.ReadFile(w.conf)
	if err != nil {
		w.t.Fatal(err)
	}
	credential := w.cloud.AddApplicationCredential(simulator.ApplicationCredentialSpec{AccessRules: rules})
	w.conf = w.write("cloud.conf", fmt.Sprintf("[Global]\nauth-url=%s\nregion=%s\napplication-credential-id=%s\napplication-credential-secret=%s\n",
		setting(string(conf), "auth-url"), setting(string(conf), "region"), credential.ID, credential.Secret))
}

// Without the right to read volumes all else is cleaned up, and it is said that
// nobody looked for them.
func TestCleanup_VolumesForbidden(t *testing.T) {
	w := newTenant(t, simulator.Options{})
	w.service(w.stack("blue", "192.168.11.0/24", "10.244", 0), blue, "web")
	w.volume("pvc-1", "prod")
	w.restrict()
	if code, out := w.cleanup(); code != exitRemaining || !strings.Contains(out, blue.UID) || !strings.Contains(out, "could not be listed") {
		t.Errorf("the clusters: got exit code %d and\n%s", code, out)
	}
	if code, out := w.cleanup("--volume-cluster", "prod", "--delete-volumes", "--yes"); code != 1 || !strings.Contains(out, "list volumes") {
		t.Errorf("with --delete-volumes: got exit code %d and\n%s", code, out)
	}
	if code, out := w.cleanup("--cluster-id", blue.UID, "--yes"); code != 0 || !strings.Contains(out, "could not be listed") || len(w.balancerNames()) != 0 {
		t.Errorf("got exit code %d, load balancers %v and\n%s", code, w.balancerNames(), out)
	}
	if code, out := w.cleanup("--cluster-id", blue.UID, "--volume-cluster", "prod"); code != 1 || strings.Contains(out, "Nothing is left") {
		t.Errorf("with --volume-cluster: got exit code %d and\n%s", code, out)
	}
}

// The same of status: Services and nodes are shown, and volumes as far as
// Kubernetes knows them.
func TestStatus_VolumesForbidden(t *testing.T) {
	w := newLiving(t)
	pv := &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "pvc-1"}, Spec: v1.PersistentVolumeSpec{PersistentVolumeSource: v1.PersistentVolumeSource{
		CSI: &v1.CSIPersistentVolumeSource{Driver: block.DriverName, VolumeHandle: w.volume("pvc-1", "prod")},
	}}}
	if _, err := w.kube.CoreV1().PersistentVolumes().Create(t.Context(), pv, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	w.restrict()
	for _, output := range []string{"text", "json"} {
		o := w.options()
		o.output = output
		var out bytes.Buffer
		err := o.status(withoutLogs(t.Context()), &out)
		if codeOf(err) != 1 || !strings.Contains(out.String(), "shop/web") || !strings.Contains(out.String(), "blue-0") || !strings.Contains(out.String(), "pvc-1") {
			t.Errorf("got %v and\n%s", err, out.String())
		}
	}
}
