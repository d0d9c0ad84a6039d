//go:build linux

package release_test

import (
	"archive/tar"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	simulator "underlay/sandbox/openstack"
	"underlay/test/internal/guide"
	"underlay/test/internal/helm"
	"underlay/test/internal/testcluster"
)

var readme = filepath.Join(guide.Root, "README.md")

// TestReadme_Install runs the README's commands on a workstation without apt-get or a container engine, and then the
// program of the pushed image with the installed pod's arguments, Secret and permissions. It follows the guides from
// there to the uninstallation, also for a release that was installed with --set-file.
func TestReadme_Install(t *testing.T) {
	skip.Lab(t)
	binaries, err := kube.Build(t.Context(), kube.LogProgress(os.Stderr), kube.Etcd, kube.APIServer, kube.ControllerManager, kube.Kubectl)
	must(t, err)
	commands := guide.BlocksOf(t, readme, "Install")[1]
	if len(commands) != 4 {
		t.Fatalf("got %q, want four commands", commands)
	}
	push, createSecret, writeValues, install := commands[0], commands[1], commands[2], commands[3]
	for _, major := range []helm.Version{helm.V3, helm.V4} {
		t.Run(string(major), func(t *testing.T) {
			w := testcluster.Start(t, sandbox.Options{Binaries: binaries})
			user := &operator{workstation: newWorkstation(t, major, binaries[kube.Kubectl], w.Kubeconfig()), world: w, upgrade: install}
			user.run(loginCommand(t)+" --plain-http --username me --password right", push)

			user.scenario("kubectl", func(o *operator) {
				o.install(createSecret, writeValues, install)
				o.rotateWhileServing()
				o.initializeExistingNode()
				o.useExistingLoadBalancer()
				o.maintainWithKubectl()
				o.usePullSecret()
				if out, err := o.try(strings.Replace(install, "-f values.yaml", "--set logVerbosityLevel=4", 1)); err == nil || !strings.Contains(out, "image.repository") {
					o.t.Errorf("an upgrade without the values: got %v and %s", err, out)
				}
				o.uninstall()
			})
			user.scenario("set-file", func(o *operator) {
				o.install(writeValues, install+setFile)
				o.maintainWithHelm()
				o.switchToKubectl()
				o.uninstall()
			})
			user.scenario("set-file, then kubectl", func(o *operator) {
				o.install(writeValues, install+setFile)
				o.mixHelmAndKubectl()
				o.switchToKubectl()
				o.maintainWithKubectl()
				o.uninstall()
			})
		})
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// loginCommand returns the README's command for those who have only Helm.
func loginCommand(t *testing.T) string {
	t.Helper()
	const begin = "helm registry login "
	_, rest, found := strings.Cut(read(t, readme), "`"+begin)
	if !found {
		t.Fatal("the README does not say how to log in")
	}
	rest, _, _ = strings.Cut(rest, "`")
	return begin + rest
}

// cloudConf returns that of the README, with the values of the simulated cloud.
func cloudConf(t *testing.T, w *testcluster.World, credential simulator.ApplicationCredential) string {
	t.Helper()
	values := map[string]string{
		"auth-url": simulator.IdentityURL(w.URL), "application-credential-id": credential.ID, "application-credential-secret": credential.Secret,
	}
	var text strings.Builder
	for line := range strings.Lines(guide.Code(t, readme, "Install", "ini")[0]) {
		if key, _, _ := strings.Cut(line, "="); values[key] != "" {
			line = fmt.Sprintf("%s=%q\n", key, values[key])
		}
		text.WriteString(line)
	}
	return text.String()
}

func installedPod(t *testing.T, w *testcluster.World) v1.PodSpec {
	t.Helper()
	return kubetest.Get[*appsv1.DaemonSet](t, w.Client.AppsV1().DaemonSets(metav1.NamespaceSystem), sandbox.ControllerName).Spec.Template.Spec
}

// pullProgram returns a file with the container's command, from its image.
func pullProgram(t *testing.T, container v1.Container) string {
	t.Helper()
	tag, err := name.NewTag(container.Image)
	must(t, err)
	if !strings.HasPrefix(tag.RegistryStr(), "127.0.0.1:") {
		t.Fatalf("the pod runs %s, which is not in the test's registry", tag)
	}
	image, err := remote.Image(tag, remote.WithAuth(&authn.Basic{Username: "me", Password: "right"}))
	must(t, err)
	layers := mutate.Extract(image)
	defer layers.Close()
	for files := tar.NewReader(layers); ; {
		header, err := files.Next()
		must(t, err)
		if "/"+header.Name == container.Command[0] {
			content, err := io.ReadAll(files)
			must(t, err)
			file := filepath.Join(t.TempDir(), "program")
			must(t, os.WriteFile(file, content, 0o700))
			return file
		}
	}
}

// workstation is a user's shell in a clone, with a registry to which the user has not logged in.
type workstation struct {
	t        *testing.T
	dir      string
	env      []string
	registry string
}

func newWorkstation(t *testing.T, major helm.Version, kubectl, kubeconfig string) workstation {
	t.Helper()
	w, path := workstation{t: t, dir: t.TempDir(), registry: startRegistry(t, "")}, t.TempDir()
	// The commands write files, so they run in a copy. Only make runs in the source tree, for its compiled packages.
	must(t, os.CopyFS(filepath.Join(w.dir, "charts"), os.DirFS(filepath.Join(guide.Root, "charts"))))
	root, err := filepath.Abs(guide.Root)
	must(t, err)
	for _, program := range []string{"go", "make", "sed", "uname", "find", "grep"} {
		found, err := exec.LookPath(program)
		must(t, err)
		must(t, os.Symlink(found, filepath.Join(path, program)))
	}
	program, err := helm.Program(major)
	must(t, err)
	must(t, os.Symlink(program, filepath.Join(path, "helm")))
	must(t, os.Symlink(kubectl, filepath.Join(path, "kubectl")))
	config, err := os.UserConfigDir()
	must(t, err)
	w.env = []string{"PATH=" + path, "HOME=" + w.dir, "KUBECONFIG=" + kubeconfig, "ROOT=" + root, "XDG_CONFIG_HOME=" + config, "HELM_CONFIG_HOME=" + w.dir}
	for _, variable := range []string{"GOCACHE", "GOMODCACHE", "GOPROXY", "GOFLAGS"} {
		w.env = append(w.env, variable+"="+strings.TrimSpace(run(t, root, "go", "env", variable)))
	}
	return w
}

func (w workstation) write(name, content string) {
	must(w.t, os.WriteFile(filepath.Join(w.dir, name), []byte(content), 0o600))
}

func (w workstation) try(commands ...string) (string, error) {
	local := strings.NewReplacer("registry.example.com", w.registry, "ARCH=amd64", "ARCH="+runtime.GOARCH)
	script := `make() { command make -C "$ROOT" "$@"; }; ` + local.Replace(strings.Join(commands, "\n"))
	cmd := exec.CommandContext(w.t.Context(), "bash", "-ec", script)
	cmd.Dir, cmd.Env = w.dir, w.env
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// run returns the output of commands that must succeed without a warning, apart from the one that the guide mentions.
func (w workstation) run(commands ...string) string {
	w.t.Helper()
	const firstApply = "Warning: resource secrets/cloud-config is missing the kubectl.kubernetes.io/last-applied-configuration"
	const canceledWatch = "Warning: watch ended with error" // client-go sometimes logs this when Helm 4 stops waiting
	out, err := w.try(commands...)
	if err != nil || strings.Contains(strings.NewReplacer(firstApply, "", canceledWatch, "").Replace(out), "Warning") {
		w.t.Fatalf("%q: %v\n%s", commands, err, out)
	}
	return out
}
