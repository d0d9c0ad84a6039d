package manifests_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/rights"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	"underlay/pkg/loadbalancer/readiness"
	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/testcluster"
)

// ownAccount is whom manifests/rbac gives its rights.
const ownAccount = "system:serviceaccount:kube-system:cloud-controller-manager"

// TestRights_FeaturesDegrade runs every feature on a real API server: with the
// rights of manifests/rbac, and with those that distributions grant. The first case makes calls
// of every kind that the controller manager makes, and its rights are those calls and no more.
func TestRights_FeaturesDegrade(t *testing.T) {
	skip.Lab(t)
	binaries, err := kube.Build(t.Context(), kube.LogProgress(os.Stderr))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	binary, err := sandbox.BuildController(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	audit := filepath.Join(dir, "audit.log")
	w := testcluster.New(t, "../../..", sandbox.Options{
		Binaries: binaries, Controller: binary, NodeGrace: 8 * time.Second, Heartbeat: 2 * time.Second, Audit: audit,
	})
	w.ExpectRefusals()
	for i, c := range []struct{ name, applied, account, args string }{
		{name: "all rights", account: ownAccount},
		{name: "those of most distributions", applied: "rights-of-distributions.yaml", account: "system:serviceaccount:cloud:cloud-controller-manager"},
		{
			name: "the accounts of controllers", applied: "rights-to-read.yaml", account: "system:serviceaccount:example:ccm",
			args: "--use-service-account-credentials=true --leader-elect-resource-namespace=example",
		},
		{name: "the own account for all controllers", account: ownAccount, args: "--use-service-account-credentials=true"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := w.In(t)
			if c.applied != "" {
				run(t.Context(), t, kubectl(t), "--kubeconfig", w.Kubeconfig(), "apply", "--validate=strict", "-f", filepath.Join("testdata", c.applied))
			}
			namespace := strings.Split(c.account, ":")[2]
			kubeconfig, err := w.ControlPlane().KubeconfigFor(c.account, "system:serviceaccounts", "system:serviceaccounts:"+namespace)
			if err != nil {
				t.Fatal(err)
			}
			controller, err := w.StartController(t.Context(), sandbox.ControllerSpec{
				Name: fmt.Sprintf("rights-%d", i), Kubeconfig: kubeconfig, Args: strings.Fields(c.args),
			})
			if err != nil {
				t.Fatal(err)
			}
			defer func() {
				if t.Failed() {
					t.Log(controller.LogTail(60))
				}
			}()
			everyFeature(t, w, fmt.Sprintf("n%d", i), c.account == ownAccount)
			if err := controller.Stop(sandbox.StopGrace); err != nil {
				t.Error(err)
			}
			refusals(t, controller.LogTail(100_000), c.account)
		})
	}
	t.Run("no right is missing or in vain", func(t *testing.T) { compareCalls(t, audit) })
}

// everyFeature has a node join, gives it a route, serves by it and by pods, and has it leave. gates:
// the account may open the readiness gates of pods.
func everyFeature(t *testing.T, w *testcluster.World, node string, gates bool) {
	t.Helper()
	if _, err := w.Join(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	w.Settled(deadline)
	w.Untainted(node)
	w.Serve(node, nil, testcluster.TCP(80))
	w.Address(node)
	if got := w.Service(node).Annotations[testcluster.Annotation+"load-balancer-id"]; got == "" {
		t.Error("the Service does not name its load balancer")
	}
	toPods := &v1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: node + "-pods"},
		Spec: v1.ServiceSpec{Type: v1.ServiceTypeLoadBalancer, AllocateLoadBalancerNodePorts: new(false),
			Selector: map[string]string{"app": node}, Ports: []v1.ServicePort{testcluster.TCP(80)}},
	}
	if _, err := w.Client.CoreV1().Services(metav1.NamespaceDefault).Create(t.Context(), toPods, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	var command string
	w.Until(deadline, "the Service of pods has an address, or an event that says how to allow it", func(ctx context.Context) bool {
		events, err := w.Client.CoreV1().Events(metav1.NamespaceDefault).List(ctx, metav1.ListOptions{FieldSelector: "involvedObject.name=" + toPods.Name})
		if err != nil {
			return false
		}
		for _, event := range events.Items {
			if _, after, ok := strings.Cut(event.Message, "Allow it with: "); ok {
				command = after
			}
		}
		return command != "" || len(w.Service(toPods.Name).Status.LoadBalancer.Ingress) > 0
	})
	if command != "" { // the right comes while the process runs
		t.Setenv("KUBECONFIG", w.Kubeconfig())
		t.Setenv("PATH", filepath.Dir(kubectl(t))+":"+os.Getenv("PATH"))
		run(t.Context(), t, "sh", "-c", command)
		w.Address(toPods.Name)
	}
	if gates {
		opensGate(t, w, node)
	}
	w.Forget(toPods.Name)
	w.Forget(node)
	if left := len(w.Cloud.LoadBalancers()) + len(w.Cloud.FloatingIPs()); left > 0 {
		t.Errorf("%d load balancers and floating IPs are left", left)
	}
	w.Remove(node)
	w.Settled(deadline)
}

// opensGate has a pod become a member of the Service of pods, and so ready. No kubelet runs it.
func opensGate(t *testing.T, w *testcluster.World, name string) {
	t.Helper()
	pods := w.Client.CoreV1().Pods(metav1.NamespaceDefault)
	pod := &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"app": name}},
		Spec: v1.PodSpec{
			NodeName: name, ReadinessGates: []v1.PodReadinessGate{{ConditionType: readiness.Gate}},
			Containers: []v1.Container{{Name: "web", Image: "example.com/web"}}, AutomountServiceAccountToken: new(false),
		},
	}
	pod.Status = v1.PodStatus{Phase: v1.PodRunning, PodIP: "10.244.0.7", PodIPs: []v1.PodIP{{IP: "10.244.0.7"}}, Conditions: []v1.PodCondition{
		{Type: v1.ContainersReady, Status: v1.ConditionTrue, LastTransitionTime: metav1.Now()},
		{Type: v1.PodReady, Status: v1.ConditionFalse, Reason: "ReadinessGatesNotReady", LastTransitionTime: metav1.Now()},
	}}
	kubetest.Create(t, pods, pod)
	w.Until(deadline, "the readiness gate of a pod is open", func(ctx context.Context) bool {
		pod, err := pods.Get(ctx, name, metav1.GetOptions{})
		return err == nil && slices.ContainsFunc(pod.Status.Conditions, func(c v1.PodCondition) bool {
			return c.Type == readiness.Gate && c.Status == v1.ConditionTrue && c.Reason == "Member"
		})
	})
	if err := pods.Delete(t.Context(), name, metav1.DeleteOptions{GracePeriodSeconds: new(int64)}); err != nil {
		t.Fatal(err)
	}
}

// refusals checks that each is explained to the account that runs, and none is repeated all the time.
func refusals(t *testing.T, log, account string) {
	t.Helper()
	subject := rights.User(account)
	said := map[string]int{}
	for line := range strings.SplitSeq(log, "\n") {
		if !strings.Contains(line, "forbid") {
			continue
		}
		if account == ownAccount && !strings.Contains(line, "--use-service-account-credentials") {
			t.Errorf("forbidden: %s", line)
		}
		if strings.Contains(line, "kubectl create") && !strings.Contains(line, subject.Namespace+":"+subject.Name) {
			t.Errorf("the command is for another account: %s", line)
		}
		said[regexp.MustCompile(`^\S+ \S+ +\d+ `).ReplaceAllString(line, "")]++
	}
	for line, times := range said {
		if times > 3 {
			t.Errorf("%d times: %s", times, line)
		}
	}
}

// rare are rights for what happens seldom: a write that another one overtook, a first start, and
// readers of metrics, whom TestRights_Sufficient has.
var rare = map[string]bool{
	"get nodes": true, "update events": true, "patch events": true, "create tokenreviews": true, "create subjectaccessreviews": true,
}

// compareCalls compares the calls that were made as the own account, without any other account's
// help, with the rights of the controller manager.
func compareCalls(t *testing.T, audit string) {
	file, err := os.Open(audit)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	used, all := map[string]bool{}, rights.ControllerManager()
	lines := bufio.NewScanner(file)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		var call struct {
			Verb      string
			User      struct{ Username string }
			ObjectRef *struct{ APIGroup, Resource, Subresource, Name string }
		}
		if err := json.Unmarshal(lines.Bytes(), &call); err != nil {
			t.Fatal(err)
		}
		o := call.ObjectRef
		if call.User.Username != ownAccount || o == nil || o.Resource == "serviceaccounts" {
			continue
		}
		resource := o.Resource
		if o.Subresource != "" {
			resource += "/" + o.Subresource
		}
		allowed := slices.ContainsFunc(all, func(r rights.Right) bool {
			return slices.Contains(r.Rule.APIGroups, o.APIGroup) && slices.Contains(r.Rule.Resources, resource) && slices.Contains(r.Rule.Verbs, call.Verb) &&
				(len(r.Rule.ResourceNames) == 0 || slices.Contains(r.Rule.ResourceNames, o.Name))
		})
		if key := call.Verb + " " + resource; !used[key] {
			used[key] = true
			if !allowed {
				t.Errorf("no right allows to %s %s/%s", call.Verb, resource, o.Name)
			}
		}
	}
	if err := lines.Err(); err != nil {
		t.Fatal(err)
	}
	for _, right := range all {
		for _, verb := range right.Rule.Verbs {
			for _, resource := range right.Rule.Resources {
				// An API server of before 1.34 is asked for a list before a watch.
				listed := verb == "list" && used["watch "+resource]
				if key := verb + " " + resource; !used[key] && !rare[key] && !listed {
					t.Errorf("nothing needs the right to %s (%s)", key, right.Name)
				}
			}
		}
	}
}
