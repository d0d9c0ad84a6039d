//go:build linux

package hosted_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/guide"
	"underlay/test/internal/helm"
	"underlay/test/internal/testcluster"
)

// prerequisites creates the files that the page expects. The charts in the source tree have no published image.
const prerequisites = `
echo '{image: {check: false}, cluster: {name: blue, cidr: 10.244.0.0/16}}' > values.yaml
echo '{csi: {plugin: {image: {check: false}}}, clusterID: blue}' > csi-values.yaml
eval "$(openstack application credential create underlay -f shell --prefix old_ -c id -c secret)"
cat > cloud.conf <<EOF
[Global]
$(grep ^auth-url "$LAB_CLOUD_CONF")
application-credential-id=$old_id
application-credential-secret=$old_secret
EOF
`

// standardInstallation is the state of a cluster before the migration.
const standardInstallation = `
kubectl --context blue -n kube-system create secret generic cloud-config --from-file=cloud.conf
helm --kube-context blue -n kube-system install openstack-ccm charts/openstack-cloud-controller-manager -f values.yaml
helm --kube-context blue -n kube-system install cinder-csi charts/openstack-cinder-csi -f csi-values.yaml --set secret.enabled=true
`

// TestGuide configures both clusters with only the page's commands. The controllers start after the last command, so
// they fail if the page revokes the credential that they use.
func TestGuide(t *testing.T) {
	skip.Lab(t)
	skip.Program(t, "openstackclient", "python3-openstackclient", "openstack")
	binaries, err := kube.Build(t.Context(), kube.LogProgress(os.Stderr), kube.Etcd, kube.APIServer, kube.ControllerManager, kube.Kubectl)
	must(t, err)
	programs := build(t)
	install := commands(t, "1. Prepare the values files", "2. Create a new credential", "3. Create the Secrets",
		"4. Install the controllers", "5. Configure the workload cluster")
	const revoked = `test "$(openstack application credential list -f value -c Name | grep -cx underlay)" = 0`
	for name, script := range map[string]string{
		"new cluster": install,
		"migration":   standardInstallation + install + commands(t, "6. Revoke the old credential") + revoked,
	} {
		t.Run(name, func(t *testing.T) {
			workload := testcluster.Start(t, sandbox.Options{Binaries: binaries})
			management := startManagement(t, binaries, programs)
			shell(t, prerequisites+script,
				"PATH="+filepath.Dir(binaries[kube.Kubectl])+":"+os.Getenv("PATH"),
				"KUBECONFIG="+mergeKubeconfigs(t, map[string]string{tenant: workload.Kubeconfig(), "management": management.Plane.Kubeconfig()}),
				"OS_CLIENT_CONFIG_FILE="+workload.CloudsYAMLPath(), "OS_CLOUD="+workload.CloudName(), "LAB_CLOUD_CONF="+workload.CloudConfPath())
			for _, c := range charts {
				deployment := kubetest.Get[*appsv1.Deployment](t, management.Client.AppsV1().Deployments(tenant), c.deployment)
				management.Start(t, tenant, deployment.Spec.Template.Spec)
			}

			member, err := workload.Join(t.Context(), "node-1")
			must(t, err)
			workload.Settled(patience)
			serveService(t, workload)
			attachVolume(t, workload, member, "cinder")
			expectApart(t, workload, management.Client)
		})
	}
}

// commands returns the code under the page's headings.
func commands(t *testing.T, headings ...string) string {
	t.Helper()
	var blocks [][]string
	for _, heading := range headings {
		blocks = append(blocks, guide.Blocks(t, "run-in-a-management-cluster.md", heading)...)
	}
	return strings.Join(slices.Concat(blocks...), "\n") + "\n"
}

// mergeKubeconfigs writes a kubeconfig with a context for each file. None is current, so each command must choose one.
func mergeKubeconfigs(t *testing.T, files map[string]string) string {
	t.Helper()
	merged := clientcmdapi.NewConfig()
	for name, file := range files {
		config, err := clientcmd.LoadFromFile(file)
		must(t, err)
		current := config.Contexts[config.CurrentContext]
		merged.Clusters[name], merged.AuthInfos[name] = config.Clusters[current.Cluster], config.AuthInfos[current.AuthInfo]
		merged.Contexts[name] = &clientcmdapi.Context{Cluster: name, AuthInfo: name}
	}
	path := filepath.Join(t.TempDir(), "kubeconfig")
	must(t, clientcmd.WriteToFile(*merged, path))
	return path
}

// shell runs a script in a directory with the charts and manifests. It does not inherit the user's environment.
func shell(t *testing.T, script string, env ...string) {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{"charts", "manifests"} {
		must(t, os.CopyFS(filepath.Join(dir, name), os.DirFS(filepath.Join(guide.Root, name))))
	}
	program, err := helm.Program(helm.V4)
	must(t, err)
	cmd := exec.CommandContext(t.Context(), "bash", "-euxo", "pipefail", "-c", `helm() { "$HELM" "$@"; }; `+script)
	cmd.Dir, cmd.Env = dir, slices.Concat(env, []string{"HOME=" + dir, "HELM=" + program})
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
