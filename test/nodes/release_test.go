//go:build linux

package nodes

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/registry"

	"underlay/internal/version"
	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/guide"
	"underlay/test/internal/helm"
	"underlay/test/internal/lab"
)

// buildRelease runs make release for this machine, into the lab's folder, and builds helm.
func buildRelease(ctx context.Context, options lab.Options) error {
	flags := "-platforms linux/" + runtime.GOARCH + " -out " + options.Dir
	if out, err := exec.CommandContext(ctx, "make", "-C", options.Root, "release", "RELEASE_FLAGS="+flags).CombinedOutput(); err != nil {
		return fmt.Errorf("make release: %w\n%s", err, out)
	}
	_, err := helm.Program(helm.V4)
	return err
}

// TestRelease_OnNodes installs the files of a release without a registry, and then with the commands of the README,
// which push the image to a registry. Each time, the release's underlay verify passes.
func TestRelease_OnNodes(t *testing.T) {
	needNodes(t)
	w := newLab(t, "release")
	images := w.startRegistry()
	names := []string{"node-1", "node-2", "node-3"}
	for _, name := range names {
		w.add(lab.MachineSpec{Name: name, Registry: images})
	}
	if err := w.Label(t.Context(), names[0], "node-role.kubernetes.io/control-plane="); err != nil {
		t.Fatal(err)
	}
	home := t.TempDir()
	if err := os.WriteFile(filepath.Join(home, "cloud.conf"), []byte(w.Account.CloudConf(w.Network.RouterID)), 0o600); err != nil {
		t.Fatal(err)
	}
	archive := "underlay-" + version.Release + "-linux-" + runtime.GOARCH
	w.shell(home, "tar -xzf "+filepath.Join(built.Dir, archive+".tar.gz")+" --strip-components=1")
	// The lab has no network plugin, and so needs pod routes.
	routes := " --set cluster.cidr=" + lab.ClusterCIDR.String()
	verify := func(w *testLab) {
		w.shell(home, "kubectl -n kube-system rollout status daemonset/openstack-cloud-controller-manager --timeout=3m")
		w.untilReady(names...)
		if out := w.shell(home, "kubectl underlay verify"); !strings.Contains(out, "All checks passed") {
			w.t.Error("underlay verify did not pass")
		}
	}

	w.step("the packaged chart, without a registry", func(w *testLab) {
		for _, name := range names {
			file := filepath.Join(built.Dir, "openstack-cloud-controller-manager-"+version.Release+"-image-linux-"+runtime.GOARCH+".tar")
			if err := w.Label(w.t.Context(), name, "images=imported"); err != nil { // containerd is up once the node has registered
				w.t.Fatal(err)
			}
			if _, err := w.machine(name).Exec(w.t.Context(), "ctr", "-n", "k8s.io", "images", "import", file); err != nil {
				w.t.Fatal(err)
			}
		}
		chart := filepath.Join(built.Dir, "openstack-cloud-controller-manager-"+strings.TrimPrefix(version.Release, "v")+".tgz")
		w.shell(home, "kubectl -n kube-system create secret generic cloud-config --from-file=cloud.conf")
		w.shell(home, "helm -n kube-system install openstack-ccm "+chart+" --set image.pullPolicy=Never"+routes)
		verify(w)
		w.shell(home, "helm -n kube-system uninstall openstack-ccm --wait --cascade foreground; kubectl -n kube-system delete secret cloud-config")
	})
	w.step("the commands of the README", func(w *testLab) {
		commands := guide.BlocksOf(w.t, filepath.Join(built.Root, "README.md"), "Install")[1]
		inLab := strings.NewReplacer(
			"make push", "make -C "+built.Root+" push IMAGE_FLAGS=-insecure",
			"ARCH=amd64", "ARCH="+runtime.GOARCH,
			"registry.example.com", images,
			" charts/", " "+built.Root+"/charts/",
		)
		w.shell(home, inLab.Replace(strings.Join(commands, "\n"))+routes)
		running := w.shell(home, "kubectl -n kube-system get daemonset/openstack-cloud-controller-manager -o jsonpath='{..image}'")
		if !strings.HasPrefix(running, images+"/") {
			w.t.Errorf("the chart runs %s, want an image of %s", running, images)
		}
		verify(w)
	})
}

// startRegistry starts one beside the API server, since a node has a loopback of its own, and returns its address.
func (l *testLab) startRegistry() string {
	host, _, _ := strings.Cut(l.Address(), ":")
	listener, err := net.Listen("tcp", host+":0")
	if err != nil {
		l.t.Fatal(err)
	}
	server := httptest.NewUnstartedServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	server.Listener = listener
	server.Start()
	l.t.Cleanup(server.Close)
	return listener.Addr().String()
}

// shell runs commands in a folder, as the cluster's administrator, who has kubectl, helm and that folder in PATH.
func (l *testLab) shell(dir, commands string) string {
	l.t.Helper()
	program, err := helm.Program(helm.V4)
	if err != nil {
		l.t.Fatal(err)
	}
	cmd := exec.CommandContext(l.t.Context(), "bash", "-ec", `helm() { "$HELM" "$@"; }; `+commands)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "HELM="+program, "HELM_CACHE_HOME="+dir, "HELM_CONFIG_HOME="+dir, "DOCKER_CONFIG="+dir,
		"KUBECACHEDIR="+dir, "KUBECONFIG="+l.Cluster.Kubeconfig(), "PATH="+dir+":"+filepath.Dir(built.Binaries[kube.Kubectl])+":"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	l.log("$ " + commands + "\n" + string(out))
	if err != nil {
		l.t.Fatal(err)
	}
	return string(out)
}
