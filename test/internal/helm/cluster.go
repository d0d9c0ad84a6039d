package helm

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"underlay/internal/testing/skip"
	kube "underlay/sandbox/kubernetes"
)

// Cluster is a real control plane without nodes, as one version of helm sees it.
// Releases on it share their names: a test uninstalls what it installed.
type Cluster struct {
	Client     kubernetes.Interface
	Config     *rest.Config
	Kubeconfig string

	version Version
	kubectl string
	// cache is the folder of kubectl's --cache-dir.
	cache string
}

// shared is the control plane of all tests of this process; Main ends it.
var shared struct {
	sync.Mutex
	dir     string
	plane   *kube.ControlPlane
	cluster Cluster
}

// Main runs the tests and ends the control plane that they had.
func Main(m *testing.M) int {
	code := m.Run()
	if shared.plane != nil {
		if err := shared.plane.Stop(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	if shared.dir != "" {
		if err := os.RemoveAll(shared.dir); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	return code
}

// Start returns the cluster, for one version of helm. The first call starts it, with
// the kinds of the Prometheus operator.
func Start(t testing.TB, v Version) Cluster {
	t.Helper()
	skip.Lab(t)
	shared.Lock()
	defer shared.Unlock()
	if shared.plane == nil {
		if err := start(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	cluster := shared.cluster
	cluster.version = v
	return cluster
}

func start(ctx context.Context) error {
	binaries, err := kube.Build(ctx, kube.LogProgress(os.Stderr))
	if err != nil {
		return err
	}
	if shared.dir, err = os.MkdirTemp("", "underlay-charts-"); err != nil {
		return err
	}
	plane, err := kube.Start(ctx, kube.Options{Dir: shared.dir, Binaries: binaries})
	if err != nil {
		return err
	}
	shared.plane = plane
	config, err := plane.RESTConfig()
	if err != nil {
		return err
	}
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	shared.cluster = Cluster{Client: client, Config: config, Kubeconfig: plane.Kubeconfig(), kubectl: binaries[kube.Kubectl], cache: plane.KubectlCache()}
	return shared.cluster.define(ctx)
}

// define adds the kinds of the Prometheus operator.
func (c Cluster) define(ctx context.Context) error {
	files, err := definitions(ctx)
	if err != nil {
		return err
	}
	if err := c.runKubectl(ctx, "create", "--filename="+strings.Join(files, ",")); err != nil {
		return err
	}
	return c.runKubectl(ctx, kube.AwaitDefinitions...)
}

// Install installs a release as `helm install --create-namespace` does.
func (c Cluster) Install(t testing.TB, r Release, flags ...string) Rendered {
	t.Helper()
	flags = append(flags, "--create-namespace")
	c.Validate(t, r, "install", flags...)
	return c.change(t, r, "install", flags...)
}

// Upgrade is `helm upgrade`.
func (c Cluster) Upgrade(t testing.TB, r Release, flags ...string) Rendered {
	t.Helper()
	c.Validate(t, r, "upgrade", flags...)
	return c.change(t, r, "upgrade", flags...)
}

// Try is what an install or an upgrade would do, or what helm or the chart have against it.
func (c Cluster) Try(t testing.TB, r Release, command string, flags ...string) (Rendered, error) {
	t.Helper()
	out, err := run(t, c.version, c.Kubeconfig, append(r.args(t, command), append(flags, "--dry-run=server", "--output=json")...)...)
	if err != nil {
		return Rendered{}, err
	}
	return read(t, out), nil
}

// Rollback goes back to a revision.
func (c Cluster) Rollback(t testing.TB, r Release, revision int) {
	t.Helper()
	c.Run(t, "rollback", r.Name, strconv.Itoa(revision), "--namespace", r.Namespace)
}

// Uninstall removes a release and waits until its objects are gone.
func (c Cluster) Uninstall(t testing.TB, r Release) {
	t.Helper()
	c.Run(t, "uninstall", r.Name, "--namespace", r.Namespace, "--wait", "--timeout=60s")
}

// Run runs any other command of helm and returns what it prints.
func (c Cluster) Run(t testing.TB, args ...string) string {
	t.Helper()
	out, err := run(t, c.version, c.Kubeconfig, args...)
	if err != nil {
		t.Fatal(err)
	}
	return string(out)
}

func (c Cluster) change(t testing.TB, r Release, command string, flags ...string) Rendered {
	t.Helper()
	return read(t, []byte(c.Run(t, append(r.args(t, command), append(flags, "--output=json")...)...)))
}

// Validate has the API server look at every object that an install or an upgrade would
// write, and changes nothing: unknown fields, wrong types and what admission refuses fail
// the test. helm by itself lets unknown fields pass.
func (c Cluster) Validate(t testing.TB, r Release, command string, flags ...string) {
	t.Helper()
	rendered, err := c.Try(t, r, command, flags...)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "manifest.yaml")
	if err := os.WriteFile(file, []byte(rendered.Manifest), 0o600); err != nil {
		t.Fatal(err)
	}
	// Its namespace may not be there yet.
	namespace := &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: r.Namespace}}
	if _, err := c.Client.CoreV1().Namespaces().Create(t.Context(), namespace, metav1.CreateOptions{}); err != nil && !apierrors.IsAlreadyExists(err) {
		t.Fatal(err)
	}
	// Objects may be in other namespaces, which kubectl's own flag would refuse.
	config, err := clientcmd.LoadFromFile(c.Kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	config.Contexts[config.CurrentContext].Namespace = r.Namespace
	inside := c
	inside.Kubeconfig = filepath.Join(t.TempDir(), "kubeconfig")
	if err := clientcmd.WriteToFile(*config, inside.Kubeconfig); err != nil {
		t.Fatal(err)
	}
	err = inside.runKubectl(t.Context(), "apply", "--server-side", "--force-conflicts", "--dry-run=server", "--validate=strict", "--filename="+file)
	if err != nil {
		t.Errorf("%v in\n%s", err, rendered.Manifest)
	}
}

func (c Cluster) runKubectl(ctx context.Context, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, c.kubectl, append(args, "--kubeconfig="+c.Kubeconfig, "--cache-dir="+c.cache)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("kubectl %s: %w: %s", args[0], err, out)
	}
	return nil
}
