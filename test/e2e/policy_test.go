package e2e

import (
	"context"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/kubernetes"
	typed "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/clientcmd"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec"
	sandbox "underlay/sandbox/cluster"
	shared "underlay/test/internal/testcluster"
)

// team returns the Services of a namespace as a user who may do everything in that namespace, and nothing elsewhere.
func (c *cluster) team(namespace string) typed.ServiceInterface {
	c.t.Helper()
	meta := metav1.ObjectMeta{Name: "team"}
	all := []string{"*"}
	kubetest.Create(c.t, c.Client.RbacV1().Roles(namespace), &rbacv1.Role{ObjectMeta: meta, Rules: []rbacv1.PolicyRule{{APIGroups: all, Resources: all, Verbs: all}}})
	kubetest.Create(c.t, c.Client.RbacV1().RoleBindings(namespace), &rbacv1.RoleBinding{
		ObjectMeta: meta, RoleRef: rbacv1.RoleRef{Kind: "Role", Name: meta.Name}, Subjects: []rbacv1.Subject{{Kind: "User", Name: "team"}},
	})
	config, err := clientcmd.BuildConfigFromFlags("", c.Kubeconfig())
	if err != nil {
		c.t.Fatal(err)
	}
	config.Impersonate.UserName, config.QPS = "team", -1
	return kubernetes.NewForConfigOrDie(config).CoreV1().Services(namespace)
}

// typos returns the texts that differ from text by one deletion, insertion, substitution or swap.
func typos(text string) (all []string) {
	for i := range len(text) {
		all = append(all, text[:i]+text[i+1:], text[:i]+"x"+text[i:], text[:i]+"x"+text[i+1:])
		if i > 0 {
			all = append(all, text[:i-1]+text[i:i+1]+text[i-1:i]+text[i+1:])
		}
	}
	return all
}

// spellingsOfKeep returns keys that may mean keep-floatingip, with typos in their names and prefixes.
func spellingsOfKeep() (keys []string) {
	for _, name := range []string{"keep-floatingip", "keep-floating-ip", "keepFloatingIP", "KEEP_FIP", "ip.retain", "lb-keep-ip", "openstack-keep-address"} {
		for _, prefix := range []string{"", spec.Prefix, "OpenStack.org/", "open-stack.org/", "service.beta.kubernetes.io/"} {
			keys = append(keys, prefix+name)
		}
	}
	for _, name := range []string{"keep-floatingip", "retain-address", "preserve-floating", "keepfloating-ip"} {
		for _, typo := range typos(name) {
			keys = append(keys, spec.Prefix+typo)
		}
	}
	for i, typo := range typos("keep-floatingip") {
		second := typos(typo)
		keys = append(keys, second[i*7%len(second)], second[i*11%len(second)])
	}
	for _, prefix := range append(typos("openstack"), typos("service.kubernetes")...) {
		keys = append(keys, prefix+".io/keep-floatingip")
	}
	return keys
}

// TestAdmissionPolicy: a team cannot write what the shipped policy refuses, while the controller manager and Services
// from before the policy go on.
func TestAdmissionPolicy(t *testing.T) {
	skip.Slow(t)
	w := newCluster(t, sandbox.Options{})
	team, exempt := w.team(metav1.NamespaceDefault), w.team(metav1.NamespaceSystem)
	try := func(services typed.ServiceInterface, key, value string) error {
		_, err := services.Create(t.Context(), &corev1.Service{
			ObjectMeta: metav1.ObjectMeta{Name: "try", Annotations: map[string]string{key: value}}, Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{shared.TCP(80)}},
		}, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		return err
	}
	refused := func(err error, by string) bool {
		return apierrors.IsForbidden(err) && strings.Contains(err.Error(), "denied request: "+by+": ")
	}
	w.Serve("before", map[string]string{spec.Prefix + "floating-subnet": "*"}, shared.TCP(80))
	w.Apply("../../manifests/admission-policy")
	w.Until(time.Minute, "the policy applies", func(context.Context) bool {
		return refused(try(team, spec.LoadBalancerID, "x"), "sharing") && try(exempt, spec.LoadBalancerID, "x") == nil
	})

	others := map[string]string{spec.LoadBalancerID: "sharing", spec.LoadBalancerAddress: "addresses"}
	for _, a := range setting.Annotations {
		if a.FullKey {
			continue // Kubernetes validates one of these itself
		}
		keys, by := []string{a.Key()}, string(a.Restriction())+others[a.Key()]
		if a.PerPort {
			keys = append(keys, spec.Prefix+"port.80."+a.Name)
		}
		for _, key := range keys {
			if err := try(team, key, "x"); by == "" && err != nil || by != "" && !refused(err, by) {
				t.Errorf("%s: got %v, want the restriction %q", key, err, by)
			}
		}
	}
	if err := try(team, spec.Prefix+"subnet-id", " "); err != nil {
		t.Errorf("an empty value: %v", err)
	}
	for _, entry := range []string{"default-tls-container-ref", "sni-container-refs", `sni-cont\u0061iner-refs`} {
		if err := try(team, spec.LoadBalancerSettings, `{"manual.`+entry+`@TCP/80":"x"}`); !refused(err, "certificates") {
			t.Errorf("a stored %s: got %v", entry, err)
		}
	}
	if err := try(team, spec.LoadBalancerSettings, `{"port-description":"a \u0026 b","tls-secrets":"web"}`); err != nil {
		t.Errorf("settings in an exported manifest: %v", err)
	}
	w.Apply("../../manifests/admission-policy/keep-floatingip")
	w.Until(time.Minute, "the policy for kept floating IPs applies", func(context.Context) bool {
		return refused(try(team, spec.Prefix+"keep-floatingip", "true"), "keep-floatingip") && try(team, spec.Prefix+"keep-floatingip", "false") == nil
	})
	for _, key := range spellingsOfKeep() {
		service := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{key: "yes"}}}
		if len(validation.IsQualifiedName(strings.ToLower(key))) == 0 && spec.AsksToKeep(service) && !refused(try(team, key, "yes"), "keep-floatingip") {
			t.Errorf("%s keeps the floating IP, but is allowed", key)
		}
	}
	harmless := []string{
		spec.Prefix + "preserve-client-ip", spec.Prefix + "delete-floatingip", spec.Prefix + "keepalive", "example.org/keep-floatingip", "keep-ip",
		"service.beta.kubernetes.io/aws-load-balancer-ip-address-type", "external-dns.alpha.kubernetes.io/hostname",
	}
	for _, a := range setting.Annotations {
		if a.Name != "keep-floatingip" {
			harmless = append(harmless, a.Key())
		}
	}
	for _, key := range harmless {
		if err := try(team, key, "yes"); refused(err, "keep-floatingip") {
			t.Errorf("%s: %v", key, err)
		}
	}

	w.Lead(quick...)
	w.JoinAll(1, 1)
	w.Serve("after", nil, shared.TCP(80))
	patch := func(name, annotations string, subresources ...string) error {
		_, err := team.Patch(t.Context(), name, types.MergePatchType, []byte(`{"metadata":{"annotations":{`+annotations+`}}}`), metav1.PatchOptions{}, subresources...)
		return err
	}
	for _, name := range []string{"before", "after"} {
		w.Address(name)
		w.Until(time.Minute, "the controller manager annotates "+name, func(context.Context) bool { return w.Service(name).Annotations[spec.LoadBalancerID] != "" })
		if err := patch(name, `"owner":"team"`); err != nil {
			t.Errorf("another change of %s: %v", name, err)
		}
	}
	if err := patch("before", `"`+spec.Prefix+`floating-subnet":"other"`); !refused(err, "cloud-ids") {
		t.Errorf("a changed value: got %v", err)
	}
	if err := patch("after", `"`+spec.LoadBalancerID+`":"other"`, "status"); !refused(err, "sharing") {
		t.Errorf("a write through the status: got %v", err)
	}
	w.Forget("before")
	policy := kubetest.Get(t, w.Client.AdmissionregistrationV1().ValidatingAdmissionPolicies(), "underlay-services")
	if checked := policy.Status.TypeChecking; checked != nil && len(checked.ExpressionWarnings) > 0 {
		t.Errorf("the policy has type errors: %v", checked.ExpressionWarnings)
	}
}
