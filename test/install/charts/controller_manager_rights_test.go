package charts_test

import (
	"os"
	"path/filepath"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/yaml"

	own "underlay/internal/rights"
	"underlay/test/internal/helm"
)

// TestControllerChart_Rights: the chart gives those of internal/rights.
func TestControllerChart_Rights(t *testing.T) {
	file := filepath.Join(controllerChart, "files/rights.yaml")
	if *update {
		if err := os.WriteFile(file, []byte(rightsFile(t)), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if content, err := os.ReadFile(file); err != nil || string(content) != rightsFile(t) {
		t.Errorf("%s is old (%v): go test ./test/install/charts -run TestControllerChart_Rights -update", file, err)
	}
}

// rightsFile has the rules of internal/rights, by where they hold.
func rightsFile(t *testing.T) string {
	t.Helper()
	rules := map[string][]rbacv1.PolicyRule{}
	for _, right := range own.ControllerManager() {
		where := right.Namespace
		if where == "" {
			where = "cluster"
		}
		rules[where] = append(rules[where], right.Rule)
	}
	content, err := yaml.Marshal(rules)
	if err != nil {
		t.Fatal(err)
	}
	return "# Written from internal/rights by a test of test/install/charts.\n" + string(content)
}

// hasRights asks the API server for every right of the controller manager.
func hasRights(t *testing.T, cluster helm.Cluster, namespace string) {
	t.Helper()
	subject := own.ServiceAccount(namespace, "cloud-controller-manager")
	missing, err := own.Lacking(t.Context(), cluster.Client.AuthorizationV1().SubjectAccessReviews(), own.Of(own.CloudControllerManager), subject)
	if err != nil || len(missing) > 0 {
		t.Errorf("missing: %+v, %v", missing, err)
	}
}
