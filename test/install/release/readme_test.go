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
	"slices"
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
	"underlay/test/internal/barepod"
	"underlay/test/internal/guide"
	"underlay/test/internal/helm"
	"underlay/test/internal/testcluster"
)

var readme = filepath.Join(guide.Root, "README.md")

// TestReadme_Install runs the README's commands on a workstation without apt-get, kubectl or a container engine, and
// then the program of the pushed image with the installed pod's arguments, Secret and permissions.
func TestReadme_Install(t *testing.T) {
	skip.Lab(t)
	binaries, err := kube.Build(t.Context(), kube.LogProgress(os.Stderr), kube.Etcd, kube.APIServer, kube.ControllerManager)
	must(t, err)
	commands := guide.BlocksOf(t, readme, "Install")[1]
	if len(commands) != 3 {
		t.Fatalf("got %q, want three commands", commands)
	}
	for _, major := range []helm.Version{helm.V3, helm.V4} {
		t.Run(string(major), func(t *testing.T) {
			w := testcluster.Start(t, sandbox.Options{Binaries: binaries})
			user := newWorkstation(t, major, w.Kubeconfig())
			user.write("cloud.conf", cloudConf(t, w))
			user.run(loginCommand(t) + " --plain-http --username me --password right")
			user.run(commands...)

			pod := installedPod(t, w)
			host := barepod.Host{Plane: w.ControlPlane(), Client: w.Client, Programs: map[string]string{sandbox.ControllerName: pullProgram(t, pod.Containers[0])}}
			host.Start(t, metav1.NamespaceSystem, pod)
			_, err := w.Join(t.Context(), "node-1")
			must(t, err)
			w.Untainted("node-1")
			w.Serve("web", nil, testcluster.TCP(80))
			w.Address("web")

			// An upgrade keeps the values and applies cloud.conf. The command of the guide leaves the Secret as it is.
			changed := cloudConf(t, w) + "create-monitor=true\n"
			user.write("cloud.conf", changed)
			user.run("echo 'logVerbosityLevel: 4' >> values.yaml", commands[2], guide.Block(t, "deploy.md", "Install with Helm", "helm "))
			upgraded := installedPod(t, w).Containers[0]
			if upgraded.Image != pod.Containers[0].Image || !slices.Contains(upgraded.Args, "--v=4") {
				t.Errorf("after the upgrade: got %s %q", upgraded.Image, upgraded.Args)
			}
			secret := kubetest.Get[*v1.Secret](t, w.Client.CoreV1().Secrets(metav1.NamespaceSystem), "cloud-config")
			if got := string(secret.Data["cloud.conf"]); got != changed {
				t.Errorf("after the upgrade, the Secret has\n%s", got)
			}
			if out, err := user.try(strings.Replace(commands[2], "-f values.yaml", "", 1)); err == nil || !strings.Contains(out, "image.repository") {
				t.Errorf("an upgrade without the values: got %v and %s", err, out)
			}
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
func cloudConf(t *testing.T, w *testcluster.World) string {
	t.Helper()
	credential := w.Cloud.AddApplicationCredential(simulator.ApplicationCredentialSpec{})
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

func newWorkstation(t *testing.T, major helm.Version, kubeconfig string) workstation {
	t.Helper()
	w, path := workstation{t: t, dir: t.TempDir(), registry: startRegistry(t, "")}, t.TempDir()
	// The commands write files, so they run in a copy. Only make runs in the source tree, for its compiled packages.
	must(t, os.CopyFS(filepath.Join(w.dir, "charts"), os.DirFS(filepath.Join(guide.Root, "charts"))))
	root, err := filepath.Abs(guide.Root)
	must(t, err)
	for _, program := range []string{"go", "make", "sed", "uname", "find"} {
		found, err := exec.LookPath(program)
		must(t, err)
		must(t, os.Symlink(found, filepath.Join(path, program)))
	}
	program, err := helm.Program(major)
	must(t, err)
	must(t, os.Symlink(program, filepath.Join(path, "helm")))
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

func (w workstation) run(commands ...string) {
	w.t.Helper()
	out, err := w.try(commands...)
	if err != nil || strings.Contains(out, "Warning") {
		w.t.Fatalf("%q: %v\n%s", commands, err, out)
	}
}
