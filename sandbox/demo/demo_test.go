package demo

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"underlay/cli/report"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	kube "underlay/sandbox/kubernetes"
)

// transcript is what a running demo has written so far.
type transcript struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (t *transcript) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.Write(p)
}

func (t *transcript) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.text.String()
}

// await waits until the demo has written something, at most for ten minutes: the demo may have to compile.
func (t *transcript) await(text string) bool {
	for deadline := time.Now().Add(10 * time.Minute); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		if strings.Contains(t.String(), text) {
			return true
		}
	}
	return false
}

// demonstrate starts a demo with changed defaults. The function waits for its end.
func demonstrate(ctx context.Context, in io.Reader, change func(*Options)) (*transcript, func() error) {
	o, out := Defaults(), &transcript{}
	change(&o)
	ended := make(chan error, 1)
	go func() { ended <- Run(ctx, o, in, out) }()
	return out, func() error { return <-ended }
}

func TestMain(m *testing.M) {
	kubetest.HideKubeconfig()
	os.Exit(m.Run())
}

func TestDemo_Once(t *testing.T) {
	skip.Lab(t)
	t.Parallel()
	out, ended := demonstrate(t.Context(), strings.NewReader(""), func(o *Options) { o.Once, o.Nodes = true, 2 })
	if err := ended(); err != nil {
		t.Fatalf("got %v, want success\n%s", err, out)
	}
	for _, want := range []string{
		"Kubernetes " + apiServerVersion(t) + ": etcd", "Add 2 nodes", "Add a node: node-3", "Delete the server of a node: node-2", "- | 10.244.", "router write",
		"Create a Service of type LoadBalancer: web", "web      + address", "Hello from node-", "web      − member removed", "deleted with its load balancer and floating IP",
		"in place of the CSI sidecars", "/dev/vdb on node-2", "data     − detached", "/dev/vdb on node-3",
		"leader lease released", "State directory           removed", "correct at every stage",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in the output", want)
		}
	}
	if t.Failed() {
		t.Log(out)
	}
}

// apiServerVersion returns the version that the demo's kube-apiserver prints, which can be that of KUBEBUILDER_ASSETS.
func apiServerVersion(t *testing.T) string {
	t.Helper()
	binaries, err := kube.BuildQuick(t.Context(), nil, kube.APIServer)
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), binaries[kube.APIServer], "--version").Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(strings.TrimPrefix(string(out), "Kubernetes "))
}

func TestDemo_OnceFailureKeepsLogs(t *testing.T) {
	skip.Large(t)
	t.Parallel()
	out, ended := demonstrate(t.Context(), strings.NewReader(""), func(o *Options) { o.Once, o.Nodes, o.StageTimeout = true, 1, 300*time.Millisecond })
	var exit *report.ExitError
	if err := ended(); !errors.As(err, &exit) || exit.Code != 1 {
		t.Errorf("got %v, want exit code 1", err)
	}
	for _, want := range []string{`stage "Add 1 node": the expected state was not reached`, "node-1: its network is not available", "Logs are in ", "leader lease released"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in the output\n%s", want, out)
		}
	}
	removeState(t, out)
}

// removeState removes the state folder that a failed demo has kept.
func removeState(t *testing.T, out *transcript) {
	t.Helper()
	if _, rest, kept := strings.Cut(out.String(), "Logs are in "); kept {
		logs, _, _ := strings.Cut(rest, "\n")
		if err := os.RemoveAll(filepath.Dir(logs)); err != nil {
			t.Error(err)
		}
	}
}

func TestDemo_UserCluster(t *testing.T) {
	skip.Large(t)
	t.Parallel()
	binaries, err := kube.Build(t.Context(), kube.LogProgress(os.Stderr))
	if err != nil {
		t.Fatal(err)
	}
	cluster, err := kube.Start(t.Context(), kube.Options{Dir: t.TempDir(), Binaries: binaries})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := cluster.Stop(); err != nil {
			t.Error(err)
		}
	})
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	read, keyboard := io.Pipe()
	out, ended := demonstrate(ctx, read, func(o *Options) { o.Nodes, o.Kubeconfig, o.BuildTool = 1, cluster.Kubeconfig(), true })
	if !out.await("Ctrl-C stops everything") {
		t.Fatal(out)
	}
	checkCallTotal(t, out.String())
	state := regexp.MustCompile(`source (\S+)/env`).FindStringSubmatch(out.String())[1]
	explain := exec.CommandContext(ctx, state+"/bin/underlay", "explain", "web", "--kubeconfig", cluster.Kubeconfig(), "--cloud-config", state+"/cloud.conf", "--cluster-cidr=10.244.0.0/16")
	if explained, _ := explain.CombinedOutput(); !bytes.Contains(explained, []byte("nothing is broken")) {
		t.Errorf("underlay explain web:\n%s", explained)
	}
	for _, step := range []struct{ shown, typed string }{
		{"Try it yourself", "+"}, {"node-3   + network available", "?"}, {"or - to remove one.", "-"}, {"node-3   − Node removed", ""},
	} {
		if !out.await(step.shown) {
			t.Fatalf("never shown: %q\n%s", step.shown, out)
		}
		if _, err := io.WriteString(keyboard, step.typed+"\n"); err != nil {
			t.Fatal(err)
		}
	}
	interrupt()
	if err := ended(); err != nil {
		t.Errorf("after Ctrl-C: got %v, want success\n%s", err, out)
	}
	config, err := cluster.RESTConfig()
	if err != nil {
		t.Fatal(err)
	}
	nodes, err := kubernetes.NewForConfigOrDie(config).CoreV1().Nodes().List(t.Context(), metav1.ListOptions{})
	if err != nil || len(nodes.Items) > 0 {
		t.Errorf("nodes left behind: %d (%v)", len(nodes.Items), err)
	}
	_, err = kubernetes.NewForConfigOrDie(config).DiscoveryV1().EndpointSlices(metav1.NamespaceDefault).Get(t.Context(), serviceName, metav1.GetOptions{})
	if !apierrors.IsNotFound(err) {
		t.Errorf("the endpoints of the Service: got %v, want them gone", err)
	}
}

// checkCallTotal checks that the live page counts the API calls of all stages, and each stage only its own.
func checkCallTotal(t *testing.T, transcript string) {
	t.Helper()
	sum := func(pattern, text string) int {
		total := 0
		for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
			n, _ := strconv.Atoi(match[1])
			total += n
		}
		return total
	}
	page, err := fetch(t.Context(), regexp.MustCompile(`Live page\s+(http://[\d.:]+)`).FindStringSubmatch(transcript)[1]+"/simulator/state")
	if err != nil {
		t.Fatal(err)
	}
	reads, total := sum(`calls:\s+(\d+)\s+read`, transcript), sum(`"(\d+) in total"`, page)
	if reads == 0 || total < reads {
		t.Errorf("the stages made %d reads, and the live page shows %d calls in total\n%s", reads, total, transcript)
	}
}

func TestDemo_Interrupted(t *testing.T) {
	skip.Large(t)
	t.Parallel()
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	out, ended := demonstrate(ctx, strings.NewReader(""), func(o *Options) { o.Once = true })
	if !out.await("live page") {
		t.Fatal(out)
	}
	interrupt()
	var exit *report.ExitError
	if err := ended(); !errors.As(err, &exit) || exit.Code != 1 || !strings.Contains(err.Error(), "interrupted") {
		t.Errorf("got %v, want exit code 1 and why", err)
	}
}

func TestDemo_BuildOnly(t *testing.T) {
	skip.Lab(t)
	t.Parallel()
	out, ended := demonstrate(t.Context(), strings.NewReader(""), func(o *Options) { o.BuildOnly = true })
	if err := ended(); err != nil {
		t.Fatal(err)
	}
	if got := out.String(); !strings.Contains(got, "✓ Kubernetes and etcd") || strings.Contains(got, "Control plane") {
		t.Errorf("got:\n%s", got)
	}
}

func TestDemo_CannotStart(t *testing.T) {
	skip.Lab(t)
	t.Parallel()
	for want, change := range map[string]func(*Options){
		"serve the simulated cloud": func(o *Options) { o.Listen = "256.0.0.1:0" },
		"no such file or directory": func(o *Options) { o.Kubeconfig, o.Once = "/nowhere", true },
	} {
		out, ended := demonstrate(t.Context(), strings.NewReader(""), change)
		err := ended()
		removeState(t, out)
		if report.ExitCode(err) != 1 || !strings.Contains(out.String(), want) {
			t.Errorf("got %v and %q, want %q", err, out, want)
		}
	}
}
