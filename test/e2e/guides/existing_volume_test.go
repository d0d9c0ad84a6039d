package guides

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/guide"
	"underlay/test/internal/manual"
	"underlay/test/internal/testcluster"
)

// Kubernetes binds the page's claims, to a volume written by hand and to a retained one. No driver takes part in that.
func TestUseAnExistingVolume(t *testing.T) {
	const page = "use-volumes.md"
	binaries := kubernetes(t)
	w := testcluster.Start(t, sandbox.Options{Binaries: binaries})
	shown := slices.DeleteFunc(manual.Manifests(t, guide.Root), func(m manual.Manifest) bool {
		volumeName, _, _ := unstructured.NestedString(m.Object, "spec", "volumeName")
		return !strings.Contains(m.Place, page) || m.GetKind() != "PersistentVolume" && volumeName == ""
	})
	if len(shown) != 3 {
		t.Fatalf("got %v, want a PersistentVolume and two claims", shown)
	}
	retainedClaim, importedVolume, importedClaim := shown[0], shown[1], shown[2]
	apply := func(m manual.Manifest) string {
		text, err := m.MarshalJSON()
		if err != nil {
			t.Fatal(err)
		}
		return "kubectl apply -f - <<'EOF'\n" + string(text) + "EOF"
	}
	reaches := func(object, phase string) string {
		return "kubectl wait " + object + " --for=jsonpath='{.status.phase}'=" + phase + " --timeout=2m"
	}
	// This volume stands for one that the driver has created for the claim data.
	provisioned := `kubectl create -f - <<EOF
{"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "$(kubectl get pvc data -o jsonpath='{.spec.volumeName}')"},
 "spec": {"storageClassName": "cinder-retain", "persistentVolumeReclaimPolicy": "Delete", "accessModes": ["ReadWriteOnce"],
  "capacity": {"storage": "1Gi"}, "csi": {"driver": "cinder.csi.openstack.org", "volumeHandle": "id"}}}
EOF`
	shell(t, strings.Join([]string{
		"export KUBECONFIG='" + w.Kubeconfig() + "' PATH='" + filepath.Dir(binaries[kube.Kubectl]) + "':$PATH",
		"kubectl apply -f manifests/csi/storage-classes.yaml",
		apply(importedVolume), apply(importedClaim), reaches("pvc/archive", "Bound"),
		apply(retainedClaim), provisioned, reaches("pvc/data", "Bound"),
		guide.Block(t, page, "Retain a volume", "Retain"),
		"kubectl delete pvc data", reaches("pv/$PV", "Released"),
		`test "$(kubectl get pv $PV -o jsonpath='{.spec.persistentVolumeReclaimPolicy}')" = Retain`,
		guide.Block(t, page, "Reuse a Released PersistentVolume", "claimRef"),
		apply(retainedClaim), reaches("pvc/data", "Bound"),
	}, "\n"))
}
