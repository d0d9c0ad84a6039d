package charts_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"underlay/pkg/config"
	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/helm"
)

// TestClusterAPIExample builds examples/cluster-api as its guide does, with and without the optional lines.
func TestClusterAPIExample(t *testing.T) {
	for name, native := range map[string]bool{"overlay": false, "no overlay": true} {
		t.Run(name, func(t *testing.T) {
			type object = map[string]any
			objects := buildClusterAPIExample(t, native)
			field := func(kind, path string) any {
				for _, o := range objects {
					if u, ok := o.(*unstructured.Unstructured); ok && u.GetKind() == kind {
						if value, found, _ := unstructured.NestedFieldNoCopy(u.Object, strings.Split(path, ".")...); found {
							return value
						}
					}
				}
				t.Fatalf("no %s has %s", kind, path)
				return nil
			}
			secret := helm.Find[*v1.Secret](t, objects, "blue-underlay")
			same(t, "type", string(secret.Type), "addons.cluster.x-k8s.io/resource-set")
			same(t, "label for upgrades", secret.Labels["app.kubernetes.io/name"], "underlay")
			same(t, "resources", field("ClusterResourceSet", "spec.resources"), []any{object{"kind": "Secret", "name": secret.Name}})
			same(t, "selector", field("ClusterResourceSet", "spec.clusterSelector.matchLabels"), field("Cluster", "metadata.labels"))
			same(t, "kubelet", field("KubeadmConfigTemplate", "spec.template.spec.joinConfiguration.nodeRegistration.kubeletExtraArgs"),
				[]any{object{"name": "cloud-provider", "value": "external"}})
			rules := field("OpenStackCluster", "spec.managedSecurityGroups.clusterNodesSecurityGroupRules").([]any)
			pods := field("Cluster", "spec.clusterNetwork.pods.cidrBlocks").([]any)[0].(string)
			same(t, "pod rule", rules[len(rules)-1].(object)["remoteIPPrefix"] == pods, native)

			installed := helm.Objects(t, string(secret.Data["underlay.yaml"]))
			for _, o := range installed { // a ClusterResourceSet has no default namespace
				if kind := o.GetObjectKind().GroupVersionKind().Kind; !strings.HasPrefix(kind, "Cluster") {
					same(t, "namespace of "+kind, o.(metav1.Object).GetNamespace(), metav1.NamespaceSystem)
				}
			}
			args := helm.Find[*appsv1.DaemonSet](t, installed, controllerName).Spec.Template.Spec.Containers[0].Args
			same(t, "cluster CIDR", slices.Contains(args, "--cluster-cidr="+pods), native)
			file := helm.Find[*v1.Secret](t, installed, "cloud-config").Data["cloud.conf"]
			conf, report := config.Read(strings.NewReader(string(file)), "cloud.conf", config.Env{})
			if len(report.Problems) > 0 || !conf.LoadBalancer.CreateMonitor || !conf.LoadBalancer.ManageSecurityGroups || conf.Route.AddressPairsOnly != native {
				t.Errorf("cloud.conf lacks a setting of the guide, or has problems: %v\n%s", report.Problems, file)
			}
		})
	}
}

// buildClusterAPIExample returns the objects that kubectl would apply to the management cluster.
func buildClusterAPIExample(t *testing.T, uncomment bool) []runtime.Object {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, optional := t.TempDir(), regexp.MustCompile(`(?m)^( *)#(\S)`)
	files, err := filepath.Glob("../../../examples/cluster-api/*")
	check(err)
	for _, file := range append(files, "testdata/cluster-api/cluster.yaml") {
		content, err := os.ReadFile(file)
		check(err)
		if uncomment {
			content = optional.ReplaceAll(content, []byte("$1$2"))
		}
		check(os.WriteFile(filepath.Join(dir, filepath.Base(file)), content, 0o600))
	}
	manifest, err := helm.Template(t, controllerRelease("", filepath.Join(dir, "values.yaml")), "--set-file=cloudConfigContents="+filepath.Join(dir, "cloud.conf"))
	check(err)
	check(os.WriteFile(filepath.Join(dir, "underlay.yaml"), []byte(manifest), 0o600))
	binaries, err := kube.Build(t.Context(), kube.LogProgress(os.Stderr), kube.Kubectl)
	check(err)
	kustomize := exec.CommandContext(t.Context(), binaries[kube.Kubectl], "kustomize", dir)
	kustomize.Stderr = t.Output()
	out, err := kustomize.Output()
	check(err)
	return helm.Objects(t, string(out))
}

// The guide tells users to copy the example, and to write their credential into it.
func TestClusterAPIExample_IgnoresCredentials(t *testing.T) {
	ignored, err := os.ReadFile("../../../examples/cluster-api/.gitignore")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{"/cloud.conf", "/cluster.yaml", "/underlay.yaml", "/kubeconfig"} {
		if !slices.Contains(strings.Split(string(ignored), "\n"), file) {
			t.Errorf(".gitignore lacks %s", file)
		}
	}
}
