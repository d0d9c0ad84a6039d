package e2e

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	admission "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/verify"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/probetest"
	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
)

// gated is a cluster of two nodes whose namespaces have quotas and policies. A stand-in runs the probes.
type gated struct {
	*cluster
	// path has the tool.
	path string
}

func (g *gated) in(t *testing.T) *gated { return &gated{&cluster{g.In(t), t}, g.path} }

// verify runs a line of a shell that calls `underlay verify`, and returns the report and the standard error.
func (g *gated) verify(line string) (report verify.Report, stderr string) {
	g.t.Helper()
	var problems strings.Builder
	command := exec.CommandContext(g.t.Context(), "sh", "-c", line+" -o json")
	command.Env = []string{"PATH=" + g.path + ":" + os.Getenv("PATH"), "HOME=" + g.path, "KUBECONFIG=" + g.Kubeconfig()}
	command.Stderr = &problems
	out, _ := command.Output() // the report has the result
	g.t.Logf("%s\n%s", line, out)
	if len(out) > 0 {
		if err := json.Unmarshal(out, &report); err != nil {
			g.t.Fatal(err)
		}
	}
	return report, problems.String()
}

// refused runs a line, wants one cause with this text, and returns its fix.
func (g *gated) refused(line string, reason verify.Reason, cause string) (fix []string) {
	g.t.Helper()
	report, stderr := g.verify(line)
	if len(report.Findings) != 1 || report.Findings[0].Reason != reason || !strings.Contains(report.Findings[0].Cause, cause) {
		g.t.Fatalf("want %s with %q\n%s", reason, cause, stderr)
	}
	for _, command := range report.Findings[0].Fix {
		fix = append(fix, string(command))
	}
	return fix
}

func (g *gated) passes(line string) {
	g.t.Helper()
	if report, stderr := g.verify(line); report.Result != verify.Passed {
		g.t.Fatalf("it has not passed\n%s", stderr)
	}
}

// wantNodeToPod runs a line that must pass, and checks the state of the check that needs the host network.
func (g *gated) wantNodeToPod(line string, want verify.State) {
	g.t.Helper()
	report, stderr := g.verify(line)
	hasState := func(c verify.Check) bool { return c.Name == verify.CheckNodeToPod && c.State == want }
	if report.Result != verify.Passed || !slices.ContainsFunc(report.Checks, hasState) {
		g.t.Fatalf("want a run that passes, and the state %s for node to pod\n%s", want, stderr)
	}
}

// suggested returns the first line of a fix that calls the tool.
func (g *gated) suggested(fix []string) string {
	g.t.Helper()
	at := slices.IndexFunc(fix, func(line string) bool { return strings.HasPrefix(line, "underlay verify") })
	if at < 0 {
		g.t.Fatalf("no command in %q", fix)
	}
	return fix[at]
}

// namespace creates one, and returns the line that verifies in it. At the end of the test it must have nothing of a run.
func (g *gated) namespace(name string, labels map[string]string) string {
	kubetest.Create(g.t, g.Client.CoreV1().Namespaces(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels}})
	g.t.Cleanup(func() {
		ctx, ofRuns := context.Background(), metav1.ListOptions{LabelSelector: "app.kubernetes.io/managed-by=underlay-verify"}
		pods, errPods := g.Client.CoreV1().Pods(name).List(ctx, ofRuns)
		accounts, errAccounts := g.Client.CoreV1().ServiceAccounts(name).List(ctx, ofRuns)
		if errPods != nil || errAccounts != nil || len(pods.Items)+len(accounts.Items) > 0 {
			g.t.Errorf("left: %v (%v), %v (%v)", pods, errPods, accounts, errAccounts)
		}
	})
	return verifyLine + " --namespace " + name
}

const verifyLine = "underlay verify --image example.org/underlay"

func amounts(pairs string) corev1.ResourceList {
	all := corev1.ResourceList{}
	for pair := range strings.FieldsSeq(pairs) {
		name, amount, _ := strings.Cut(pair, "=")
		all[corev1.ResourceName(name)] = resource.MustParse(amount)
	}
	return all
}

// quota creates one, and waits until Kubernetes has counted what the namespace uses.
func (g *gated) quota(namespace, hard string) {
	quotas := g.Client.CoreV1().ResourceQuotas(namespace)
	kubetest.Create(g.t, quotas, &corev1.ResourceQuota{ObjectMeta: metav1.ObjectMeta{Name: "budget"}, Spec: corev1.ResourceQuotaSpec{Hard: amounts(hard)}})
	g.Until(2*time.Minute, "the quota is counted", func(context.Context) bool {
		return len(kubetest.Get(g.t, quotas, "budget").Status.Used) == len(amounts(hard))
	})
}

// settledQuota waits until the quota no longer counts the probes of an earlier run.
func (g *gated) settledQuota(namespace string) {
	g.Until(2*time.Minute, "the quota is free", func(context.Context) bool {
		for _, used := range kubetest.Get(g.t, g.Client.CoreV1().ResourceQuotas(namespace), "budget").Status.Used {
			if !used.IsZero() {
				return false
			}
		}
		return true
	})
}

// policy binds a rule for created objects of a resource in the namespaces with the selected labels, and waits until
// it refuses what try creates.
func (g *gated) policy(name, resource string, selector map[string]string, rule admission.Validation, try func(context.Context) error) {
	api := g.Client.AdmissionregistrationV1()
	kubetest.Create(g.t, api.ValidatingAdmissionPolicies(), &admission.ValidatingAdmissionPolicy{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: admission.ValidatingAdmissionPolicySpec{Validations: []admission.Validation{rule}, MatchConstraints: &admission.MatchResources{
			NamespaceSelector: &metav1.LabelSelector{MatchLabels: selector},
			ResourceRules: []admission.NamedRuleWithOperations{{RuleWithOperations: admission.RuleWithOperations{
				Operations: []admission.OperationType{admission.Create},
				Rule:       admission.Rule{APIGroups: []string{""}, APIVersions: []string{"v1"}, Resources: []string{resource}},
			}}},
		}},
	})
	kubetest.Create(g.t, api.ValidatingAdmissionPolicyBindings(), &admission.ValidatingAdmissionPolicyBinding{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec:       admission.ValidatingAdmissionPolicyBindingSpec{PolicyName: name, ValidationActions: []admission.ValidationAction{admission.Deny}},
	})
	g.Until(2*time.Minute, "the policy applies", func(ctx context.Context) bool {
		err := try(ctx)
		return err != nil && strings.Contains(err.Error(), "'"+name+"'")
	})
}

var dryRun = metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}}

// podPolicy returns the line that verifies in a new namespace whose pods must meet a rule.
func (g *gated) podPolicy(name string, rule admission.Validation) string {
	selector := map[string]string{"policy": name}
	line := g.namespace(name, selector)
	g.policy(name, "pods", selector, rule, func(ctx context.Context) error {
		_, err := g.Client.CoreV1().Pods(name).Create(ctx, &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: "try"},
			Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "try", Image: "try"}}, Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}}},
		}, dryRun)
		return err
	})
	return line
}

func wantLine(t *testing.T, fix []string, part string) {
	t.Helper()
	if !slices.ContainsFunc(fix, func(line string) bool { return strings.Contains(line, part) }) {
		t.Errorf("no %q in %q", part, fix)
	}
}

// Each gate of the real API server is named, and the fix gets through it as printed.
func TestVerify_Admission(t *testing.T) {
	skip.Large(t)
	c := newCluster(t, sandbox.Options{NodeGrace: 10 * time.Minute, Heartbeat: 10 * time.Second})
	tool, err := sandbox.BuildCommand(t.Context(), t.TempDir(), "underlay")
	if err != nil {
		t.Fatal(err)
	}
	c.JoinAll(1, 2)
	c.Until(2*time.Minute, "the nodes are Ready", func(context.Context) bool { return isReady(c.node("node-1")) && isReady(c.node("node-2")) })
	probetest.Run(t, c.Client, probetest.Lossless)
	all := &gated{c, filepath.Dir(tool)}
	run := func(name string, test func(*testing.T, *gated)) {
		t.Run(name, func(t *testing.T) { test(t, all.in(t)) })
	}

	run("quota on limits", func(_ *testing.T, g *gated) {
		line := g.namespace("limits", nil)
		g.quota("limits", "limits.cpu=1 limits.memory=400Mi requests.cpu=1")
		g.passes(g.suggested(g.refused(line, verify.RefusedByQuota, "ResourceQuota budget")))
	})
	run("LimitRange and quota", func(t *testing.T, g *gated) {
		line := g.namespace("sizes", nil)
		g.quota("sizes", "requests.memory=100Mi limits.cpu=1")
		kubetest.Create(t, g.Client.CoreV1().LimitRanges("sizes"), &corev1.LimitRange{
			ObjectMeta: metav1.ObjectMeta{Name: "small"},
			Spec: corev1.LimitRangeSpec{Limits: []corev1.LimitRangeItem{
				{Type: corev1.LimitTypeContainer, Min: amounts("cpu=100m"), Max: amounts("memory=120Mi"), MaxLimitRequestRatio: amounts("memory=4")},
			}},
		})
		g.passes(g.suggested(g.refused(line, verify.RefusedByQuota, "LimitRange small")))
	})
	run("quota with room for one sender", func(_ *testing.T, g *gated) {
		line := g.namespace("turns", nil)
		g.quota("turns", "pods=3")
		g.passes(line)
	})
	run("quota with room for one node", func(t *testing.T, g *gated) {
		line := g.namespace("tight", nil)
		g.quota("tight", "pods=2")
		fix := g.refused(line, verify.RefusedByQuota, "ResourceQuota budget")
		wantLine(t, fix, "--selector")
		g.settledQuota("tight")
		g.passes(g.suggested(fix))
	})
	run("quota without load balancers", func(_ *testing.T, g *gated) {
		line := g.namespace("private", nil)
		g.quota("private", "services.loadbalancers=0")
		g.refused(line+" --load-balancer", verify.RefusedByQuota, "ResourceQuota budget refuses the Service")
	})
	run("Pod Security", func(t *testing.T, g *gated) {
		// The check from nodes to pods needs the addresses that a controller manager would set.
		for name, address := range map[string]string{"node-1": "192.168.11.2", "node-2": "192.168.11.3"} {
			patch := `{"status":{"addresses":[{"type":"InternalIP","address":"` + address + `"}]}}`
			if _, err := g.Client.CoreV1().Nodes().PatchStatus(t.Context(), name, []byte(patch)); err != nil {
				t.Fatal(err)
			}
		}
		line := g.namespace("restricted", map[string]string{"pod-security.kubernetes.io/enforce": "restricted"})
		g.wantNodeToPod(line, verify.Skipped)
		g.wantNodeToPod(verifyLine, verify.Passed)
		g.wantNodeToPod(verifyLine+" --label pod-security.kubernetes.io/enforce=restricted", verify.Skipped)
		g.refused(line+` --overrides '{"spec":{"hostPID":true}}'`, verify.RefusedByPolicy, "Pod Security (restricted:latest)")
	})
	run("policy for labels", func(t *testing.T, g *gated) {
		line := g.podPolicy("teams", admission.Validation{
			Expression: `has(object.metadata.labels) && 'team' in object.metadata.labels`, Message: "every pod needs the label team",
		})
		wantLine(t, g.refused(line, verify.RefusedByPolicy, "ValidatingAdmissionPolicy teams"), "--label KEY=VALUE")
		g.passes(line + " --label team=network")
	})
	run("policy without a message", func(_ *testing.T, g *gated) {
		line := g.podPolicy("bounded", admission.Validation{Expression: `object.spec.tolerations.all(t, has(t.key)) && ` +
			`object.spec.containers.all(c, has(c.resources.limits) && 'cpu' in c.resources.limits)`})
		g.passes(g.suggested(g.refused(line, verify.RefusedByPolicy, "ValidatingAdmissionPolicy bounded")))
	})
	run("rights in one namespace", func(t *testing.T, g *gated) {
		line := g.namespace("own", nil)
		kubeconfig := g.editorOf("own")
		if _, stderr := g.verify(verifyLine + " --kubeconfig " + kubeconfig); !strings.Contains(stderr, "--namespace NAME") {
			t.Errorf("got %s", stderr)
		}
		g.passes(line + " --kubeconfig " + kubeconfig)
	})
	run("policy for namespaces", func(t *testing.T, g *gated) {
		rule := admission.Validation{Expression: `has(object.metadata.annotations) && 'owner' in object.metadata.annotations`, Message: "name an owner"}
		g.policy("owners", "namespaces", nil, rule, func(ctx context.Context) error {
			_, err := g.Client.CoreV1().Namespaces().Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "try"}}, dryRun)
			return err
		})
		if _, stderr := g.verify(verifyLine); !strings.Contains(stderr, "'owners'") || !strings.Contains(stderr, "--annotation KEY=VALUE") {
			t.Errorf("got %s", stderr)
		}
		g.passes(verifyLine + " --annotation owner=network")
	})
}

func isReady(node *corev1.Node) bool {
	return slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
}

// editorOf returns the kubeconfig of a user who has the role edit in one namespace, and may list nodes.
func (g *gated) editorOf(namespace string) string {
	rbac, meta := g.Client.RbacV1(), metav1.ObjectMeta{Name: "editor"}
	subjects := []rbacv1.Subject{{Kind: "User", Name: meta.Name}}
	kubetest.Create(g.t, rbac.ClusterRoles(), &rbacv1.ClusterRole{
		ObjectMeta: meta, Rules: []rbacv1.PolicyRule{{APIGroups: []string{""}, Resources: []string{"nodes"}, Verbs: []string{"list"}}},
	})
	kubetest.Create(g.t, rbac.ClusterRoleBindings(), &rbacv1.ClusterRoleBinding{ObjectMeta: meta, Subjects: subjects, RoleRef: rbacv1.RoleRef{Kind: "ClusterRole", Name: meta.Name}})
	kubetest.Create(g.t, rbac.RoleBindings(namespace), &rbacv1.RoleBinding{ObjectMeta: meta, Subjects: subjects, RoleRef: rbacv1.RoleRef{Kind: "ClusterRole", Name: "edit"}})
	kubeconfig, err := g.ControlPlane().KubeconfigFor(meta.Name)
	if err != nil {
		g.t.Fatal(err)
	}
	return kubeconfig
}
