// Package testcluster is a sandbox cluster within a test: the product's real binary, with
// the rights that manifests/rbac gives and no others, between a real Kubernetes
// and an OpenStack. What ends a step badly ends the test. Tests of one package need
// no processes: see packages cloudtest and kubetest.
package testcluster

import (
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/cli-runtime/pkg/resource"

	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	"underlay/sandbox/pace"
)

// serviceAccount is whom manifests/rbac gives the rights that the product needs.
const serviceAccount = "system:serviceaccount:kube-system:cloud-controller-manager"

// World is a running world. It ends with its test.
type World struct {
	*sandbox.Cluster
	t     *testing.T
	state *state
}

// state is what all views of one world share.
type state struct {
	kubectl    string
	kubeconfig string // of the product
	started    int
	lacks      bool
}

// In is the same world within a subtest, which what ends badly then ends.
func (w *World) In(t *testing.T) *World {
	return &World{Cluster: w.Cluster, t: t, state: w.state}
}

// ExpectRefusals says that a controller may lack rights for a while.
func (w *World) ExpectRefusals() { w.state.lacks = true }

// New starts a cloud, unless the options bring one, and a cluster with the rights
// that the product needs; no controller yet. opts needs Binaries and Controller.
// root is the top of the source tree.
func New(t *testing.T, root string, opts sandbox.Options) *World {
	t.Helper()
	w := Start(t, opts)
	w.Apply(filepath.Join(root, "manifests", "rbac"))
	var err error
	w.state.kubeconfig, err = w.ControlPlane().KubeconfigFor(serviceAccount, "system:serviceaccounts", "system:serviceaccounts:kube-system", "system:authenticated")
	if err != nil {
		t.Fatal(err)
	}
	return w
}

// Start is New without the rights: controllers are the administrator.
func Start(t *testing.T, opts sandbox.Options) *World {
	t.Helper()
	opts.Dir = t.TempDir()
	p, err := sandbox.OpenCloud(t.Context(), opts)
	if err != nil {
		t.Fatal(err)
	}
	w := &World{Cluster: p, t: t, state: &state{kubectl: opts.Binaries[kube.Kubectl]}}
	t.Cleanup(w.end)
	if err := p.StartCluster(t.Context()); err != nil {
		t.Fatal(err)
	}
	return w
}

// end closes the world and looks at what the controllers have said.
func (w *World) end() {
	if err := w.Close(w.t.Context()); err != nil {
		w.t.Error(err)
	}
	for _, c := range w.Controllers() {
		log := c.LogTail(100_000)
		for _, word := range []string{"panic:", "Observed a panic"} {
			if strings.Contains(log, word) {
				w.t.Errorf("the log of %s has %q", c.Spec.Name, word)
			}
		}
		for _, race := range Races(log) {
			w.t.Errorf("%s has a data race:\n%s", c.Spec.Name, race)
		}
		if !w.state.lacks && strings.Contains(log, "is forbidden:") {
			w.t.Errorf("%s lacks rights that manifests/rbac does not give", c.Spec.Name)
		}
		if w.t.Failed() {
			w.t.Logf("%s:\n%s", c.Spec.Name, c.LogTail(60))
		}
	}
}

// Apply installs a folder of manifests, by the command that a user uses. A world without kubectl can only create objects.
func (w *World) Apply(manifests string) {
	w.t.Helper()
	if w.state.kubectl == "" {
		w.create(manifests)
		return
	}
	apply := exec.CommandContext(w.t.Context(), w.state.kubectl, "--kubeconfig", w.Kubeconfig(), "--cache-dir", w.ControlPlane().KubectlCache(), "apply", "-k", manifests)
	if out, err := apply.CombinedOutput(); err != nil {
		w.t.Fatalf("apply %s: %v\n%s", manifests, err, out)
	}
}

// create does what kubectl create -k does, with kubectl's library.
func (w *World) create(manifests string) {
	w.t.Helper()
	flags := genericclioptions.NewConfigFlags(true)
	flags.KubeConfig, flags.CacheDir = new(w.Kubeconfig()), new(w.ControlPlane().KubectlCache())
	objects, err := resource.NewBuilder(flags).Unstructured().FilenameParam(false, &resource.FilenameOptions{Kustomize: manifests}).Do().Infos()
	if err != nil {
		w.t.Fatalf("read %s: %v", manifests, err)
	}
	for _, o := range objects {
		if _, err := resource.NewHelper(o.Client, o.Mapping).WithFieldValidation("Strict").Create(o.Namespace, false, o.Object); err != nil {
			w.t.Fatalf("create %s: %v", o.ObjectName(), err)
		}
	}
}

// Start runs a controller and waits for nothing.
func (w *World) Start(args ...string) *sandbox.Controller {
	w.t.Helper()
	return w.StartWithout(nil, args...)
}

// StartWithout is Start without some flags that a controller gets otherwise.
func (w *World) StartWithout(without []string, args ...string) *sandbox.Controller {
	w.t.Helper()
	w.state.started++
	c, err := w.StartController(w.t.Context(), sandbox.ControllerSpec{
		Name: fmt.Sprintf("ccm-%d", w.state.started), Kubeconfig: w.state.kubeconfig, Args: args, Without: without,
	})
	if err != nil {
		w.t.Fatal(err)
	}
	return c
}

// Lead runs a controller and waits until somebody leads.
func (w *World) Lead(args ...string) *sandbox.Controller {
	w.t.Helper()
	c := w.Start(args...)
	w.LedBy(c, "", 2*time.Minute)
	return c
}

// LedBy waits until another than this identity leads, and gives the leader.
func (w *World) LedBy(c *sandbox.Controller, other string, within time.Duration) string {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), within)
	defer cancel()
	leader, err := w.AwaitLeader(ctx, c, other)
	if err != nil {
		w.t.Fatal(err)
	}
	return leader
}

// Holder is the identity that leads now.
func (w *World) Holder() string {
	w.t.Helper()
	leader, err := w.Leader(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	return leader
}

// JoinAll has nodes join: node-1, node-2, …
func (w *World) JoinAll(from, to int) {
	w.t.Helper()
	for n := from; n <= to; n++ {
		if _, err := w.Join(w.t.Context(), fmt.Sprintf("node-%d", n)); err != nil {
			w.t.Fatal(err)
		}
	}
}

// Remove has a node leave.
func (w *World) Remove(name string) {
	w.t.Helper()
	if err := w.Leave(w.t.Context(), name); err != nil {
		w.t.Fatal(err)
	}
}

// Foreign writes a route of somebody else.
func (w *World) Foreign(destination, nexthop string) {
	w.t.Helper()
	if err := w.AddForeignRoute(w.t.Context(), destination, nexthop); err != nil {
		w.t.Fatal(err)
	}
}

// Settled waits until everything is right.
func (w *World) Settled(within time.Duration) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), within)
	defer cancel()
	if err := w.Settle(ctx, nil); err != nil {
		w.t.Fatal(err)
	}
}

// Until polls a condition.
func (w *World) Until(within time.Duration, what string, good func(ctx context.Context) bool) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), within)
	defer cancel()
	for range pace.Polls(ctx) {
		if good(ctx) {
			return
		}
	}
	w.t.Fatalf("not so after %s: %s", within, what)
}

// UntilLogged waits for a word in a controller's log.
func (w *World) UntilLogged(c *sandbox.Controller, within time.Duration, word string) {
	w.t.Helper()
	w.Until(within, "logged: "+word, func(context.Context) bool { return strings.Contains(c.LogTail(100_000), word) })
}

// Alive checks that the process runs and that its liveness probe says so.
func (w *World) Alive(c *sandbox.Controller) {
	w.t.Helper()
	if !c.Running() {
		w.t.Fatalf("%s has ended: %v", c.Spec.Name, c.Err())
	}
	status, body, err := c.Get(w.t.Context(), "/healthz")
	if err != nil || status != http.StatusOK {
		w.t.Errorf("GET /healthz: got %d %q (%v), want 200", status, body, err)
	}
}
