//go:build linux

package nodes

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/verify"
	"underlay/test/internal/lab"
)

var verifiedNodes = []string{"node-1", "node-2", "node-3"}

// ofVerify selects the namespaces and pods of `underlay verify`.
const ofVerify = "app.kubernetes.io/managed-by=underlay-verify"

// startVerified starts three nodes with the controller manager's DaemonSet on the first, and a server outside. There
// is no registry, so all have the images.
func startVerified(t *testing.T, options lab.Options, moreImages ...string) *testLab {
	t.Helper()
	w := startLab(t, options)
	for _, name := range verifiedNodes {
		w.add(lab.MachineSpec{Name: name, Images: append([]string{built.ControllerImage}, moreImages...)})
	}
	w.must(w.Label(t.Context(), verifiedNodes[0], "node-role.kubernetes.io/control-plane="))
	w.deployDaemonSet(w.CloudConf())
	w.untilReady(verifiedNodes...)
	w.untilRouterFollows()
	stop, err := w.ServeOutside(t.Context())
	w.must(err)
	t.Cleanup(stop)
	w.untilOutsideAnswers(true)
	return w
}

func (l *testLab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *testLab) outside() string { return fmt.Sprintf("%s:%d", l.OutsideAddress().Addr(), pagePort) }

// untilOutsideAnswers asks from this process, which is a server in the nodes' subnet.
func (l *testLab) untilOutsideAnswers(want bool) {
	l.t.Helper()
	l.until(3*time.Minute, func(ctx context.Context) string {
		out, err := exec.CommandContext(ctx, built.Probe(), "get", "http://"+l.outside()+"/").CombinedOutput()
		if (err == nil) != want || ctx.Err() != nil {
			return fmt.Sprintf("got %q (%v) from the outside, want an answer: %t", out, err, want)
		}
		return ""
	})
}

// untilRouterFollows waits until the router has the routes of the nodes, and no others.
func (l *testLab) untilRouterFollows() {
	l.t.Helper()
	var want []string
	for _, m := range l.Machines() {
		want = append(want, l.podCIDR(m.Name)+" via "+m.Address)
	}
	slices.Sort(want)
	l.until(4*time.Minute, func(ctx context.Context) string {
		if got, err := l.PodRoutes(ctx); !slices.Equal(got, want) {
			return fmt.Sprintf("the router has %v (%v), want %v", got, err, want)
		}
		return ""
	})
}

// setPodMTU edits the configuration that containerd has made of its template, and reads again by itself.
func (l *testLab) setPodMTU(mtu int, nodes ...string) {
	l.t.Helper()
	for _, name := range nodes {
		_, err := l.machine(name).Exec(l.t.Context(), "sh", "-c",
			fmt.Sprintf(`sed -i 's/"ipMasq": false,.*/"ipMasq": false, "mtu": %d,/' /etc/cni/net.d/*.conflist`, mtu))
		l.must(err)
	}
}

// toolRun is a run of the operator's tool.
type toolRun struct {
	*exec.Cmd
	stdout, stderr bytes.Buffer
}

// startTool gives the tool a kubeconfig and nothing else.
func (l *testLab) startTool(args ...string) *toolRun {
	l.t.Helper()
	r := &toolRun{Cmd: exec.CommandContext(l.t.Context(), built.Tool(), args...)}
	r.Env = []string{"HOME=" + l.t.TempDir(), "KUBECONFIG=" + l.Cluster.Kubeconfig()}
	r.Stdout, r.Stderr = &r.stdout, &r.stderr
	l.must(r.Start())
	return r
}

// waitTool returns the exit code, and logs the output.
func (l *testLab) waitTool(r *toolRun) int {
	l.t.Helper()
	if err := r.Wait(); !errors.As(err, new(*exec.ExitError)) {
		l.must(err)
	}
	l.log(fmt.Sprintf("underlay %s: exit code %d\n%s%s", strings.Join(r.Args[1:], " "), r.ProcessState.ExitCode(), &r.stderr, &r.stdout))
	return r.ProcessState.ExitCode()
}

// endVerify waits for a run, which must leave nothing, whatever its result.
func (l *testLab) endVerify(r *toolRun, wantCode int) {
	l.t.Helper()
	if got := l.waitTool(r); got != wantCode {
		l.t.Errorf("got exit code %d, want %d", got, wantCode)
	}
	if left := l.kubectl("get", "namespaces,pods,storageclasses", "-A", "-l", ofVerify, "-o", "name"); left != "" {
		l.t.Errorf("left: %s", left)
	}
}

// showVerify runs the command with its output for people.
func (l *testLab) showVerify(wantCode int, args ...string) {
	l.t.Helper()
	r := l.startTool(append([]string{"verify"}, args...)...)
	l.endVerify(r, wantCode)
	for line := range strings.Lines(r.stdout.String()) {
		if len(line) > 81 {
			l.t.Errorf("wider than 80 columns: %s", line)
		}
	}
}

func (l *testLab) startVerify(args ...string) *toolRun {
	l.t.Helper()
	return l.startTool(append([]string{"verify", "-o", "json"}, args...)...)
}

func (l *testLab) readReport(r *toolRun, wantCode int) (report verify.Report) {
	l.t.Helper()
	l.endVerify(r, wantCode)
	l.must(json.Unmarshal(r.stdout.Bytes(), &report))
	return report
}

func (l *testLab) report(r *toolRun, wantCode int, want verify.State) verify.Report {
	l.t.Helper()
	report := l.readReport(r, wantCode)
	isOther := func(note string) bool { return !strings.Contains(note, "tunnel") }
	if report.Result != want || slices.ContainsFunc(report.Notes, isOther) {
		l.t.Errorf("got the result %s and the notes %q, want %s and only the note about the tunnel", report.Result, report.Notes, want)
	}
	return report
}

func (l *testLab) wantPassed(args ...string) {
	l.t.Helper()
	for _, check := range l.report(l.startVerify(args...), 0, verify.Passed).Checks {
		needsDNS := check.Name == verify.CheckDNS || check.Name == verify.CheckKeystone // TestDNS_L3Agent has these
		if check.State != verify.Passed && (!needsDNS || check.State != verify.Skipped) {
			l.t.Errorf("got %+v", check)
		}
	}
}

// wantCause returns the only finding of a run that fails.
func (l *testLab) wantCause(reason verify.Reason, nodes []string, args ...string) verify.Finding {
	l.t.Helper()
	found := l.report(l.startVerify(args...), 2, verify.Failed).Findings
	if len(found) != 1 || found[0].Reason != reason || !slices.Equal(found[0].Nodes, nodes) {
		l.t.Errorf("got %+v, want only %s on %v", found, reason, nodes)
	}
	if len(found) == 0 {
		l.t.FailNow()
	}
	return found[0]
}

// wantNoAllClear: during an outage that no API shows, explain says what it cannot know.
func (l *testLab) wantNoAllClear(node string) {
	l.t.Helper()
	for _, args := range [][]string{{"explain", "--timeout=1m"}, {"explain", "--timeout=1m", "node", node}} {
		r := l.startTool(args...)
		code := l.waitTool(r)
		if out := strings.Join(strings.Fields(r.stdout.String()), " "); code != 0 || strings.Contains(r.stdout.String(), "nothing is broken\n") ||
			!strings.Contains(out, "underlay verify") && !strings.Contains(out, "Cause:") {
			l.t.Errorf("%v: got exit code %d and the output above, want a cause or the advice to verify", args, code)
		}
	}
}

// wantPodRules: `underlay config check --cloud` judges the security groups as the packets do.
func (l *testLab) wantPodRules(state string) {
	l.t.Helper()
	conf := filepath.Join(l.Folder(), "checked.conf")
	l.must(os.WriteFile(conf, []byte(l.CloudConf()), 0o600))
	r := l.startTool("config", "check", "--cloud", "--cluster-cidr", lab.ClusterCIDR.String(), conf)
	if l.waitTool(r); !strings.Contains(r.stdout.String(), fmt.Sprintf("\n%-8spod rules", state)) {
		l.t.Errorf("want the state %s of the pod rules", state)
	}
}

// fixLines returns the lines of a fix that have one of the prefixes.
func (l *testLab) fixLines(f verify.Finding, prefixes ...string) string {
	l.t.Helper()
	var script strings.Builder
	for _, line := range f.Fix {
		if slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(string(line), prefix) }) {
			script.WriteString(string(line) + "\n")
		}
	}
	if script.Len() == 0 {
		l.t.Fatalf("the fix %q has no line that begins with one of %q", f.Fix, prefixes)
	}
	return script.String()
}

// runFix runs lines of a fix as they are printed, as a member of the project.
func (l *testLab) runFix(f verify.Finding, prefixes ...string) {
	l.t.Helper()
	l.shellAs(l.Account.Username, l.Account.Project, l.fixLines(f, prefixes...))
}

// runFixAs runs them as a user of the test bed whose project has the same name.
func (l *testLab) runFixAs(user string, f verify.Finding, prefixes ...string) string {
	l.t.Helper()
	return l.shellAs(user, user, l.fixLines(f, prefixes...))
}

func (l *testLab) shellAs(user, project, script string) string {
	l.t.Helper()
	cmd := exec.CommandContext(l.t.Context(), "sh", "-ec", script)
	cmd.Env = append(os.Environ(), "OS_USERNAME="+user, "OS_PROJECT_NAME="+project)
	out, err := cmd.CombinedOutput()
	l.log(script + string(out))
	l.must(err)
	return string(out)
}

// interrupt sends SIGINT as soon as a probe of a role exists.
func (l *testLab) interrupt(role string, args ...string) {
	l.t.Helper()
	events, err := l.Client.CoreV1().Pods("").Watch(l.t.Context(), metav1.ListOptions{LabelSelector: ofVerify + ",app.kubernetes.io/component=" + role})
	l.must(err)
	defer events.Stop()
	r := l.startVerify(args...)
	select {
	case <-events.ResultChan():
	case <-time.After(3 * time.Minute):
		l.t.Errorf("no %s has appeared", role)
	}
	l.must(r.Process.Signal(os.Interrupt))
	l.report(r, 1, verify.Incomplete)
	l.until(time.Minute, func(ctx context.Context) string {
		for _, m := range l.Machines() {
			if out, err := m.Exec(ctx, "sh", "-c", "grep -sl -e '--verify-prob[e]' /proc/[0-9]*/cmdline || true"); err != nil || out != "" {
				return fmt.Sprintf("probes run on %s: %s (%v)", m.Name, out, err)
			}
		}
		return ""
	})
}

// wantOnlyNodes: the cloud has nothing of a Service or of a claim.
func (l *testLab) wantOnlyNodes() {
	l.t.Helper()
	balancers, errBalancers := l.Cloud.Balancers(l.t.Context(), l.Network.ID)
	addresses, errAddresses := l.Cloud.FloatingIPs(l.t.Context(), l.Network.RouterID)
	groups, errGroups := l.Cloud.Groups(l.t.Context())
	volumes, errVolumes := l.Volumes(l.t.Context())
	l.must(errors.Join(errBalancers, errAddresses, errGroups, errVolumes))
	if len(balancers)+len(addresses)+len(volumes) > 0 || strings.Contains(fmt.Sprint(groups), "lb-sg-") {
		l.t.Errorf("left: %+v, %+v, %+v, %+v", balancers, addresses, groups, volumes)
	}
}

// watchProbes returns a function that returns the last state of each probe since the call.
func (l *testLab) watchProbes() func() map[string]*corev1.Pod {
	l.t.Helper()
	events, err := l.Client.CoreV1().Pods("").Watch(l.t.Context(), metav1.ListOptions{LabelSelector: ofVerify})
	l.must(err)
	pods, done := map[string]*corev1.Pod{}, make(chan struct{})
	go func() {
		defer close(done)
		for event := range events.ResultChan() {
			if pod, ok := event.Object.(*corev1.Pod); ok {
				pods[pod.Name] = pod
			}
		}
	}()
	return func() map[string]*corev1.Pod {
		events.Stop()
		<-done
		return pods
	}
}

// wantProbesOfManager: each node had a server, a sender and a host sender, of the controller manager's image. That the
// first two need no privileges is enforced by their namespace.
func (l *testLab) wantProbesOfManager(probes map[string]*corev1.Pod) {
	l.t.Helper()
	image := l.kubectl("-n", "kube-system", "get", "daemonset/openstack-cloud-controller-manager", "-o", "jsonpath={.spec.template.spec.containers[0].image}")
	var got, want []string
	for _, pod := range probes {
		got = append(got, pod.Spec.NodeName+" "+pod.Spec.Containers[0].Image)
	}
	for _, name := range verifiedNodes {
		want = append(want, name+" "+image, name+" "+image, name+" "+image)
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		l.t.Errorf("got the probes %q, want %q", got, want)
	}
}
