package manifests_test

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/yaml"

	"underlay/internal/testing/skip"
	kube "underlay/sandbox/kubernetes"
)

var update = flag.Bool("update", false, "write the list of feature gates")

// TestFeatureGates_Known compares the feature gates that the controller manager takes with
// those of the Kubernetes that the tests run. Gates of former releases stay in the list.
func TestFeatureGates_Known(t *testing.T) {
	skip.Lab(t)
	const list = "../../../cmd/openstack-cloud-controller-manager/app/gates.txt"
	content, err := os.ReadFile(list)
	if err != nil {
		t.Fatal(err)
	}
	var module struct{ Dir string }
	if err := json.Unmarshal(run(t.Context(), t, "go", "mod", "download", "-json", "k8s.io/kubernetes@"+kube.KubernetesVersion), &module); err != nil {
		t.Fatal(err)
	}
	file, err := os.ReadFile(filepath.Join(module.Dir, "test/compatibility_lifecycle/reference/versioned_feature_list.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	var gates []struct{ Name string }
	if err := yaml.Unmarshal(file, &gates); err != nil {
		t.Fatal(err)
	}
	if len(gates) < 100 {
		t.Fatalf("Kubernetes has only %d feature gates", len(gates))
	}
	known := sets.New(strings.Fields(string(content))...)
	var missing []string
	for _, gate := range gates {
		if !known.Has(gate.Name) {
			missing = append(missing, gate.Name)
		}
	}
	if len(missing) == 0 {
		return
	}
	if !*update {
		t.Fatalf("cmd/openstack-cloud-controller-manager/app/gates.txt lacks %v: run this test with -update", missing)
	}
	all := append(known.UnsortedList(), missing...)
	slices.Sort(all)
	if err := os.WriteFile(list, []byte(strings.Join(all, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
}
