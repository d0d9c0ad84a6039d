package release_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"underlay/internal/testing/skip"
	kube "underlay/sandbox/kubernetes"
)

// TestManifests_GitURL: kubectl takes them from a tag, and what an overlay changes counts.
func TestManifests_GitURL(t *testing.T) {
	skip.Lab(t)
	binaries, err := kube.Build(t.Context(), kube.LogProgress(os.Stderr), kube.Kubectl)
	if err != nil {
		t.Fatal(err)
	}
	clone, overlay := filepath.Join(t.TempDir(), "underlay"), t.TempDir()
	if err := os.CopyFS(filepath.Join(clone, "manifests"), os.DirFS("../../../manifests")); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"init", "--quiet"}, {"add", "."},
		{"-c", "user.name=nobody", "-c", "user.email=nobody@example.org", "commit", "--quiet", "--no-verify", "--message", "Manifests"},
		{"tag", version},
	} {
		run(t, clone, "git", args...)
	}
	for _, folder := range []string{"daemonset", "csi", "static-pod", "static-pod/rbac", "rbac"} {
		url := "file://" + clone + "//manifests/" + folder + "?ref=" + version
		if output := run(t, overlay, binaries[kube.Kubectl], "kustomize", url); !strings.Contains(output, "\nkind: ") {
			t.Errorf("%s: got %s", url, output)
		}
	}
	text := "resources: [\"file://" + clone + "//manifests/daemonset?ref=" + version + `"]
images: [{name: registry.example.org/underlay/openstack-cloud-controller-manager, newName: registry.test/team/ccm, newTag: v1}]
configMapGenerator:
  - {name: openstack-cloud-controller-manager, namespace: kube-system, behavior: merge, literals: [CLUSTER_NAME=blue]}
`
	if err := os.WriteFile(filepath.Join(overlay, "kustomization.yaml"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	output := run(t, overlay, binaries[kube.Kubectl], "kustomize", ".")
	for _, want := range []string{"image: registry.test/team/ccm:v1\n", "CLUSTER_NAME: blue\n", "CLUSTER_CIDR: 10.244.0.0/16\n"} {
		if !strings.Contains(output, want) {
			t.Errorf("no %q in %s", want, output)
		}
	}
}
