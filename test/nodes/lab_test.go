//go:build linux

package nodes

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/sandbox/pace"
	"underlay/test/internal/lab"
	"underlay/test/internal/tenant"
)

// testLab is a lab within a test.
type testLab struct {
	*lab.Lab
	t     *testing.T
	began time.Time
}

// log says what has been reached, and when.
func (l *testLab) log(what string) {
	l.t.Helper()
	l.t.Logf("%5.1f s: %s", time.Since(l.began).Seconds(), what)
}

// newLab starts a lab without machines.
func newLab(t *testing.T, name string) *testLab {
	t.Helper()
	options := built
	options.Name = name
	return startLab(t, options)
}

func startLab(t *testing.T, options lab.Options) *testLab {
	t.Helper()
	began := time.Now()
	l, err := lab.Start(t.Context(), options)
	if err != nil {
		t.Fatal(err)
	}
	w := &testLab{Lab: l, t: t, began: began}
	t.Cleanup(w.close)
	w.log("control plane, cloud and router are up")
	return w
}

func (l *testLab) close() {
	if l.t.Failed() && !l.Interrupted() {
		l.explain()
	}
	if err := l.Close(l.t.Context()); err != nil {
		l.t.Error(err)
	}
}

// step is a part of a test that stands for itself.
func (l *testLab) step(name string, run func(w *testLab)) {
	if l.Interrupted() {
		l.t.Errorf("interrupted before %q", name)
		return
	}
	l.t.Run(name, func(t *testing.T) { run(&testLab{Lab: l.Lab, t: t, began: l.began}) })
}

// sideBySide runs chains of steps at the same time. They must not disturb each other.
func (l *testLab) sideBySide(chains ...func(w *testLab)) {
	var running sync.WaitGroup
	for _, chain := range chains {
		running.Go(func() { chain(l) })
	}
	running.Wait()
}

// explain logs what somebody wants to know of a test that failed.
func (l *testLab) explain() {
	for _, m := range l.Machines() {
		l.t.Logf("%s: running %v\n%s", m.Name, m.Running(), m.Log())
		for _, name := range []string{"containerd", "kubelet", "kube-proxy"} {
			l.t.Logf("%s on %s:\n%s", name, m.Name, tail(filepath.Join(m.Dir, "log", name+".log"), 25))
		}
	}
	logs, err := filepath.Glob(filepath.Join(l.Folder(), "log", "*.log")) // the router's, and those of amphorae
	if err != nil {
		l.t.Error(err)
	}
	for _, file := range logs {
		l.t.Logf("%s:\n%s", filepath.Base(file), tail(file, 25))
	}
	for _, args := range [][]string{
		{"get", "nodes,pods,services", "-A", "-o", "wide"}, {"get", "events", "-A"},
		{"logs", "-n", "kube-system", "-l", "component=cloud-controller-manager", "--tail=40"},
		{"logs", "-n", "kube-system", "-l", "k8s-app=openstack-cloud-controller-manager", "--tail=40"},
		{"logs", "-n", "kube-system", "-l", "app=kube-router", "--prefix", "--tail=20"},
		{"logs", "-n", "kube-system", "-l", "app=csi-cinder-controllerplugin", "--all-containers", "--prefix", "--tail=30"},
		{"logs", "-n", "kube-system", "-l", "app=csi-cinder-nodeplugin", "--prefix", "--tail=40"},
	} {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(l.t.Context()), 20*time.Second)
		out, err := l.Kubectl(ctx, args...)
		cancel()
		l.t.Logf("kubectl %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

func tail(file string, lines int) string {
	content, err := os.ReadFile(file)
	if err != nil {
		return err.Error()
	}
	all := strings.Split(strings.TrimSpace(string(content)), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

// kubectl runs the command that a user runs.
func (l *testLab) kubectl(args ...string) string {
	l.t.Helper()
	out, err := l.Kubectl(l.t.Context(), args...)
	if err != nil {
		l.t.Fatal(err)
	}
	return out
}

// until polls a condition. good returns "" or what is missing.
func (l *testLab) until(within time.Duration, good func(ctx context.Context) string) {
	l.t.Helper()
	ctx, stop := l.Interruptible(l.t.Context())
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	missing := ""
	for range pace.Polls(ctx) {
		now := good(ctx)
		if now == "" {
			return
		}
		if ctx.Err() == nil || missing == "" { // what ended with the time says nothing
			missing = now
		}
	}
	if l.Interrupted() {
		l.t.Fatalf("interrupted: %s", missing)
	}
	l.t.Fatalf("not so after %s: %s", within, missing)
}

// add boots machines one after the other; they join side by side.
func (l *testLab) add(specs ...lab.MachineSpec) {
	l.t.Helper()
	for _, spec := range specs {
		if _, err := l.Add(l.t.Context(), spec); err != nil {
			l.t.Fatal(err)
		}
	}
}

func (l *testLab) machine(name string) *lab.Machine {
	l.t.Helper()
	machines := l.Machines()
	at := slices.IndexFunc(machines, func(m *lab.Machine) bool { return m.Name == name })
	if at < 0 {
		l.t.Fatalf("no machine %s", name)
	}
	return machines[at]
}

// untilReady waits until nodes are what the product promises: initialized by the
// server's id, ready, and routed.
func (l *testLab) untilReady(names ...string) {
	l.t.Helper()
	l.until(3*time.Minute, func(ctx context.Context) string {
		routes, err := l.Cloud.Routes(ctx, l.Network.RouterID)
		if err != nil {
			return err.Error()
		}
		for _, name := range names {
			m := l.machine(name)
			if !m.Running() {
				l.t.Fatalf("machine %s has ended: %s", name, m.Log())
			}
			node, err := l.Client.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
			if err != nil {
				return err.Error()
			}
			if missing := nodeLacks(node, m, routes); missing != "" {
				return name + ": " + missing
			}
		}
		return ""
	})
	l.log("ready and routed: " + strings.Join(names, ", "))
}

func nodeLacks(node *corev1.Node, m *lab.Machine, routes []tenant.Route) string {
	switch {
	case len(node.Spec.Taints) > 0:
		return fmt.Sprintf("has taints %v", node.Spec.Taints)
	case !strings.HasSuffix(node.Spec.ProviderID, "/"+m.ID):
		return "provider ID " + node.Spec.ProviderID
	case !hasCondition(node, corev1.NodeReady, corev1.ConditionTrue):
		return "not ready"
	case !hasCondition(node, corev1.NodeNetworkUnavailable, corev1.ConditionFalse):
		return "its network is not available"
	case !slices.Contains(routes, tenant.Route{Destination: node.Spec.PodCIDR, NextHop: m.Address}):
		return "no route " + node.Spec.PodCIDR + " via " + m.Address
	}
	return ""
}

func hasCondition(node *corev1.Node, kind corev1.NodeConditionType, status corev1.ConditionStatus) bool {
	return slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool { return c.Type == kind && c.Status == status })
}
