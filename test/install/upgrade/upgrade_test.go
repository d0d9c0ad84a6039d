package upgrade_test

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/releases"
	sandbox "underlay/sandbox/cluster"
	simulator "underlay/sandbox/openstack"
	shared "underlay/test/internal/testcluster"
)

// TestUpgrade_Cluster checks that this build continues with what each release has created, without a write where nothing
// has changed. The latest release must do the same with what this build has created.
func TestUpgrade_Cluster(t *testing.T) {
	t.Parallel()
	eachRelease(t, func(t *testing.T, release releases.Release) {
		t.Parallel()
		old, current := builds(t, release, sandbox.ControllerName)
		t.Run("new Services", func(t *testing.T) { upgradeNewServices(t, old, current) })
		t.Run("edited Services", func(t *testing.T) { upgradeEditedServices(t, old, current) })
	})
}

// startRelease starts a cluster with two nodes, whose controller manager is of a release.
func startRelease(t *testing.T, old build) *cluster {
	t.Helper()
	w := open(t, old, "manage-security-groups=true")
	w.lead(old)
	w.JoinAll(1, 2)
	w.Settled(time.Minute)
	w.Untainted("node-1", "node-2")
	return w
}

func upgradeNewServices(t *testing.T, old, current build) {
	w := startRelease(t, old)
	if old.release != releases.V010 {
		w.serveSecret("secret")
	}
	kept := w.serveAll()

	w.unchanged("the release hands over", func() { w.takeOver(current) })
	w.UntilReady("web", metav1.ConditionTrue) // with the rights of the release
	isLatest := old.release == releases.Latest()
	if isLatest {
		w.compareCommands(old)
	}
	w.applyRBAC(current)
	w.change("node-3", "once", kept)
	if isLatest {
		w.unchanged("this build hands back", func() { w.takeOver(old) })
		w.applyRBAC(old)
		w.change("node-4", "last", kept)
	}
	w.deleteServices(kept["kept"], kept["once"])
}

func upgradeEditedServices(t *testing.T, old, current build) {
	w := startRelease(t, old)
	kept := []string{w.handOverLivedIn("old", current)}
	if old.release == releases.Latest() {
		kept = append(kept, w.handOverLivedIn("new", old))
	}
	w.deleteServices(kept...)
}

// compareCommands compares the exit codes and JSON keys of this build's CLI with those of a release.
func (w *cluster) compareCommands(old build) {
	w.t.Helper()
	// With this port of OVN, the remote group is known to block pods, so that status has the keys of an outage.
	network := w.Cloud.Port(w.Member("node-1").PortID).NetworkID
	defer w.Cloud.DeletePort(w.Cloud.AddPort(simulator.PortSpec{NetworkID: network, DeviceID: "ovnmeta-" + network, DeviceOwner: "network:distributed"}))
	for _, command := range []string{"status", "plan", "cleanup"} {
		args := []string{command, "--output=json", "--cloud-config", w.CloudConfPath()}
		if command != "cleanup" {
			args = append(args, "--kubeconfig", w.Kubeconfig())
		}
		sameAnswers(w.t, old, args...)
	}
}

// applyRBAC applies the roles and bindings of a build.
func (w *cluster) applyRBAC(b build) {
	w.t.Helper()
	w.Apply(filepath.Join(b.tree, "manifests", "rbac"))
}

// deleteServices deletes all Services, and checks that no load balancer is left, and no floating IP but the given ones.
func (w *cluster) deleteServices(mayStay ...string) {
	w.t.Helper()
	w.forgetAll()
	if left := w.Cloud.LoadBalancers(); len(left) > 0 {
		w.t.Errorf("left load balancers: %+v", left)
	}
	for _, ip := range w.Cloud.FloatingIPs() {
		if !slices.Contains(mayStay, ip.Address) {
			w.t.Errorf("left floating IP %+v", ip)
		}
	}
}

// serveAll makes a Service of each kind, and gives their addresses. That of once is kept without its Service.
func (w *cluster) serveAll() map[string]string {
	w.t.Helper()
	with := func(pairs ...string) map[string]string {
		all := map[string]string{}
		for i := 0; i < len(pairs); i += 2 {
			all[shared.Annotation+pairs[i]] = pairs[i+1]
		}
		return all
	}
	certificate := simulator.Endpoint + w.Cloud.AddSecret("web", []byte{0x30, 0x05, 0x02, 0x01, 0x03, 0x30, 0x00}) // as PKCS #12 begins
	w.Serve("web", nil, shared.TCP(80), shared.UDP(53))
	w.Serve("internal", map[string]string{internal: "true"}, shared.TCP(80))
	w.Serve("tls", with("default-tls-container-ref", certificate), shared.TCP(443))
	w.Serve("kept", with("keep-floatingip", "true"), shared.TCP(80))
	w.Serve("once", with("keep-floatingip", "true"), shared.TCP(80))
	w.Serve("proxy", with("proxy-protocol", "true", "enable-health-monitor", "true", "timeout-client-data", "70000"), shared.TCP(80))
	w.serveWith("ranges", nil, func(s *corev1.ServiceSpec) {
		s.LoadBalancerSourceRanges, s.SessionAffinity = []string{"198.51.100.0/24", "192.0.2.7/32"}, corev1.ServiceAffinityClientIP
	})
	w.serveWith("local", with("proxy-protocol", "v2"), func(s *corev1.ServiceSpec) { s.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal })
	addresses := map[string]string{}
	for _, name := range w.services() {
		addresses[name] = w.Address(name)
	}
	w.Serve("shared", with("load-balancer-id", w.Service("web").Annotations[shared.Annotation+"load-balancer-id"]), shared.TCP(8080))
	addresses["shared"] = w.Address("shared")
	w.Forget("once")
	return addresses
}

const internal = "service.beta.kubernetes.io/openstack-internal-load-balancer"

// serveWith creates a Service with the port 80 and more in its spec.
func (w *cluster) serveWith(name string, annotations map[string]string, change func(*corev1.ServiceSpec)) {
	w.t.Helper()
	s := &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Name: name, Annotations: annotations},
		Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Ports: []corev1.ServicePort{shared.TCP(80)}},
	}
	change(&s.Spec)
	kubetest.Create(w.t, w.Client.CoreV1().Services(metav1.NamespaceDefault), s)
}

// serveSecret creates a Service whose certificate is in a Secret, which the controller manager may read.
func (w *cluster) serveSecret(name string) {
	w.t.Helper()
	w.TLSSecret(name)
	meta := metav1.ObjectMeta{Name: name}
	kubetest.Create(w.t, w.Client.RbacV1().Roles(metav1.NamespaceDefault), &rbacv1.Role{ObjectMeta: meta, Rules: []rbacv1.PolicyRule{
		{APIGroups: []string{""}, Resources: []string{"secrets"}, ResourceNames: []string{name}, Verbs: []string{"get", "list", "watch"}},
	}})
	kubetest.Create(w.t, w.Client.RbacV1().RoleBindings(metav1.NamespaceDefault), &rbacv1.RoleBinding{
		ObjectMeta: meta, RoleRef: rbacv1.RoleRef{Kind: "Role", Name: name},
		Subjects: []rbacv1.Subject{{Kind: "ServiceAccount", Namespace: metav1.NamespaceSystem, Name: "cloud-controller-manager"}},
	})
	w.Serve(name, map[string]string{shared.Annotation + "tls-secrets": name}, shared.TCP(443))
}

// unchanged holds what a change of builds does to nothing.
func (w *cluster) unchanged(what string, change func()) {
	w.t.Helper()
	w.calm()
	before := w.look()
	change()
	if writes := w.writes(); len(writes) > 0 {
		w.t.Errorf("%s: it wrote %q", what, writes)
	}
	if diff := cmp.Diff(before, w.look()); diff != "" {
		w.t.Errorf("%s: it changed (-before +after):\n%s", what, diff)
	}
}

// change has the build that leads serve one more node and Service. A Service whose name had an address gets that.
func (w *cluster) change(node, service string, kept map[string]string) {
	w.t.Helper()
	if _, err := w.Join(w.t.Context(), node); err != nil {
		w.t.Fatal(err)
	}
	w.Serve(service, nil, shared.TCP(80))
	w.Settled(time.Minute)
	w.Address(service)
	for _, name := range w.services() {
		if want := kept[name]; want != "" && w.Address(name) != want {
			w.t.Errorf("%s has the address %s instead of %s", name, w.Address(name), want)
		}
	}
}
