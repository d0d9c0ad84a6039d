package rights

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/yaml"
)

// read returns the roles and bindings of files, without ServiceAccounts.
func read(t *testing.T, files ...string) []runtime.Object {
	t.Helper()
	var objects []runtime.Object
	for _, file := range files {
		content, err := os.ReadFile(filepath.Join("../../manifests", file))
		if err != nil {
			t.Fatal(err)
		}
		decoder := yaml.NewYAMLOrJSONDecoder(bytes.NewReader(content), 4096)
		for {
			var raw runtime.RawExtension
			if err := decoder.Decode(&raw); errors.Is(err, io.EOF) {
				break
			} else if err != nil {
				t.Fatalf("%s: %v", file, err)
			}
			var kind struct{ Kind string }
			if err := yaml.Unmarshal(raw.Raw, &kind); err != nil {
				t.Fatal(err)
			}
			object := map[string]runtime.Object{
				"ClusterRole": &rbacv1.ClusterRole{}, "ClusterRoleBinding": &rbacv1.ClusterRoleBinding{},
				"Role": &rbacv1.Role{}, "RoleBinding": &rbacv1.RoleBinding{},
			}[kind.Kind]
			if err := yaml.UnmarshalStrict(raw.Raw, object); err != nil {
				t.Fatalf("%s: %v", file, err)
			}
			objects = append(objects, object)
		}
	}
	return objects
}

func TestManifests_ControllerManager(t *testing.T) {
	want := Objects(CloudControllerManager, ServiceAccount("kube-system", "cloud-controller-manager"))
	if diff := cmp.Diff(want, read(t, "rbac/cluster-role.yaml", "rbac/role.yaml")); diff != "" {
		t.Errorf("manifests/rbac (-want +got):\n%s", diff)
	}
}

// The roles of manifests/csi have names of their own.
func TestManifests_Driver(t *testing.T) {
	rules := func(objects []runtime.Object) [][]rbacv1.PolicyRule {
		var all [][]rbacv1.PolicyRule
		for _, object := range objects {
			switch role := object.(type) {
			case *rbacv1.ClusterRole:
				all = append(all, role.Rules)
			case *rbacv1.Role:
				all = append(all, role.Rules)
			}
		}
		return all
	}
	want := rules(Objects(CinderCSI, ServiceAccount("kube-system", "csi-cinder-controller-sa")))
	if diff := cmp.Diff(want, rules(read(t, "csi/cluster-role.yaml", "csi/role.yaml"))); diff != "" {
		t.Errorf("manifests/csi (-want +got):\n%s", diff)
	}
}
