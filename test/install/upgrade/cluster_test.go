package upgrade_test

import (
	"context"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/owner"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/releases"
	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
	kube "underlay/sandbox/kubernetes"
	simulator "underlay/sandbox/openstack"
	shared "underlay/test/internal/testcluster"
)

// flags shorten what the test would wait for; the last two are those that distributions give to every
// controller manager.
var flags = []string{
	"--route-reconciliation-period=2s", "--node-monitor-period=1s", "--node-status-update-frequency=3s",
	"--allocate-node-cidrs=true", "--configure-cloud-routes=true",
}

// cluster is one whose controller manager is now of one build and now of the other.
type cluster struct {
	*shared.World
	t       *testing.T
	link    string // to the program that starts next
	running *sandbox.Controller
}

// open starts a cluster with the rights that the manifests of a build give, and a line in [LoadBalancer].
func open(t *testing.T, b build, setting string) *cluster {
	t.Helper()
	return openOn(t, b, setting, sandbox.Options{})
}

// openOn is open on the networks of the options.
func openOn(t *testing.T, b build, setting string, networks sandbox.Options) *cluster {
	t.Helper()
	skip.Lab(t)
	binaries, err := kube.Build(t.Context(), kube.LogProgress(os.Stderr))
	if err != nil {
		t.Fatal(err)
	}
	w := &cluster{t: t, link: filepath.Join(t.TempDir(), sandbox.ControllerName)}
	w.World = shared.New(t, b.tree, sandbox.Options{
		Binaries: binaries, Controller: w.link, NodeGrace: 10 * time.Second, Heartbeat: time.Second,
		Subnets: networks.Subnets, ClusterCIDRs: networks.ClusterCIDRs, ExternalSubnet: networks.ExternalSubnet,
	})
	w.Cloud.SetQuota(w.Cloud.ProjectID(), "security_group", -1)
	w.Cloud.SetQuota(w.Cloud.ProjectID(), "security_group_rule", -1)
	conf := w.CloudConf()
	if b.release == releases.V010 { // it finds the router, even with the flags of a distribution
		conf = strings.Replace(conf, "router-id="+w.RouterID, "", 1)
	}
	if err := w.WriteCloudConf(conf + "\n[LoadBalancer]\n" + setting + "\n"); err != nil {
		t.Fatal(err)
	}
	return w
}

// lead replaces the controller manager by one of a build, and forgets the calls of the former.
func (w *cluster) lead(b build) {
	w.t.Helper()
	if w.running != nil {
		if err := w.running.Stop(sandbox.StopGrace); err != nil {
			w.t.Fatal(err)
		}
		if err := os.Remove(w.link); err != nil {
			w.t.Fatal(err)
		}
	}
	program, err := filepath.Abs(b.program(sandbox.ControllerName))
	if err == nil {
		err = os.Symlink(program, w.link)
	}
	if err != nil {
		w.t.Fatal(err)
	}
	w.Cloud.ResetCalls()
	w.running = w.Lead(flags...)
}

// takeOver has a build go on with all Services and nodes, until it has looked at each.
func (w *cluster) takeOver(b build) {
	w.t.Helper()
	ensured := map[string]int{}
	for _, name := range w.services() {
		ensured[name] = w.Ensured(name)
	}
	w.lead(b)
	for name, before := range ensured {
		w.UntilEnsured(name, before)
	}
	w.Until(time.Minute, "the router is read twice", func(context.Context) bool { return w.Cloud.Count("GET /v2.0/routers*") >= 2 })
	w.Settled(time.Minute)
}

// services are the names of those with a load balancer.
func (w *cluster) services() []string {
	w.t.Helper()
	all, err := w.Client.CoreV1().Services(metav1.NamespaceDefault).List(w.t.Context(), metav1.ListOptions{})
	if err != nil {
		w.t.Fatal(err)
	}
	var names []string
	for _, s := range all.Items {
		if s.Spec.Type == corev1.ServiceTypeLoadBalancer {
			names = append(names, s.Name)
		}
	}
	return names
}

// forgetAll deletes all Services, and waits until they and their load balancers are gone.
func (w *cluster) forgetAll() {
	w.t.Helper()
	for _, name := range w.services() {
		if err := w.Client.CoreV1().Services(metav1.NamespaceDefault).Delete(w.t.Context(), name, metav1.DeleteOptions{}); err != nil {
			w.t.Fatal(err)
		}
	}
	w.Until(3*time.Minute, "all Services are gone", func(context.Context) bool { return len(w.services()) == 0 })
}

// calm waits until every node serves every Service, and nothing is written any more.
func (w *cluster) calm() {
	w.t.Helper()
	w.Until(3*time.Minute, "every node is a member everywhere, and all is at rest", func(ctx context.Context) bool {
		nodes, err := w.Client.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		if err != nil {
			return false
		}
		for _, b := range w.Cloud.LoadBalancers() {
			lacks := func(p simulator.PoolState) bool { return len(p.Members) != len(nodes.Items) }
			if b.ProvisioningStatus != "ACTIVE" || slices.ContainsFunc(b.Pools, lacks) {
				return false
			}
		}
		groups := -1
		for _, port := range w.Cloud.Ports() {
			if !strings.HasPrefix(port.DeviceOwner, "compute:") {
				continue
			}
			if groups >= 0 && len(port.SecurityGroups) != groups {
				return false
			}
			groups = len(port.SecurityGroups)
		}
		calls := w.Cloud.Calls()
		return !slices.ContainsFunc(calls, func(call simulator.Call) bool { return changes(call) && time.Since(call.At) < rest })
	})
}

// rest is how long nothing has been written where all is done.
const rest = 3 * time.Second

// changes reports whether a call may have changed something in the cloud.
func changes(call simulator.Call) bool {
	return call.Method != http.MethodGet && call.Service != "identity"
}

// writes are the calls since the last change of builds that have changed something in the cloud. The first tag on the
// router is left out, because releases before 0.6.0 added none. So are deletions of security group rules, because releases
// up to 0.8.0 kept Neutron's default rules; look shows whether any other rule is gone. So is the first update
// of a floating IP that has a request to keep it, which those releases did not record.
func (w *cluster) writes() []string {
	var all []string
	tagged := false
	mayRecordRequest := map[string]bool{}
	for _, ip := range w.Cloud.FloatingIPs() {
		mayRecordRequest[ip.ID] = owner.HasKeepRequest(ip.Description)
	}
	for _, call := range w.Cloud.Calls() {
		if !tagged && call.Method == http.MethodPut && strings.Contains(call.Path, "/tags/underlay_routes_") {
			tagged = true
		} else if id := path.Base(call.Path); call.Method == http.MethodPut && mayRecordRequest[id] {
			mayRecordRequest[id] = false
		} else if changes(call) && !strings.Contains(call.Path, "/security-group-rules/") {
			all = append(all, call.Method+" "+call.Path)
		}
	}
	return all
}

// state is all that traffic depends on, in the cloud and in the cluster.
type state struct {
	Routes       []simulator.RouteState
	Ports        []simulator.PortState
	FloatingIPs  []simulator.FloatingIPState
	Groups       []simulator.SecurityGroupState
	Balancers    []simulator.LoadBalancerState
	Nodes        map[string]corev1.Node
	Services     map[string]corev1.Service
	LedgerRoutes string
}

// look takes the state without what changes by itself.
func (w *cluster) look() state {
	w.t.Helper()
	seen := state{
		Routes: w.Cloud.Router(w.RouterID).Routes, Ports: w.Cloud.Ports(), FloatingIPs: w.Cloud.FloatingIPs(),
		Groups: w.Cloud.SecurityGroups(), Balancers: w.Cloud.LoadBalancers(),
		Nodes: map[string]corev1.Node{}, Services: map[string]corev1.Service{},
	}
	for i := range seen.Ports {
		seen.Ports[i].Revision, seen.Ports[i].Updated = 0, time.Time{}
		slices.Sort(seen.Ports[i].SecurityGroups)
	}
	for i, group := range seen.Groups {
		seen.Groups[i].Rules = slices.DeleteFunc(group.Rules, func(r simulator.SecurityRuleState) bool {
			return strings.HasPrefix(group.Name, "lb-sg-") && r.Direction == "egress" && r.Description == ""
		})
	}
	for i := range seen.FloatingIPs {
		seen.FloatingIPs[i].Revision = 0
		if ip := &seen.FloatingIPs[i]; strings.HasPrefix(ip.Description, owner.FloatingIPPrefix) {
			// Recording the request also moves the cluster's mark, which 0.1.0 wrote at the end.
			ip.Description = owner.WithKeepRequest(ip.Description, true)
		}
	}
	for i := range seen.Balancers {
		seen.Balancers[i].Updated = time.Time{}
	}
	nodes, err := w.Client.CoreV1().Nodes().List(w.t.Context(), metav1.ListOptions{})
	if err != nil {
		w.t.Fatal(err)
	}
	for _, node := range nodes.Items {
		seen.Nodes[node.Name] = corev1.Node{
			ObjectMeta: metav1.ObjectMeta{UID: node.UID, Labels: node.Labels, Annotations: node.Annotations}, Spec: node.Spec,
			Status: corev1.NodeStatus{Addresses: node.Status.Addresses},
		}
	}
	for _, name := range w.services() {
		service := w.Service(name)
		service.ManagedFields, service.ResourceVersion = nil, ""
		service.Status.Conditions = nil                                         // no release writes one
		delete(service.Annotations, shared.Annotation+"load-balancer-settings") // the first release has none
		// Where TLS ends at the load balancer, the first release sent pods past it, to plain HTTP.
		if name == "tls" {
			for i := range service.Status.LoadBalancer.Ingress {
				service.Status.LoadBalancer.Ingress[i].IPMode = nil
			}
		}
		seen.Services[name] = *service
	}
	ledger := kubetest.Get(w.t, w.Client.CoreV1().ConfigMaps(metav1.NamespaceSystem), "underlay-routes")
	seen.LedgerRoutes = ledger.Data["routes"]
	return seen
}
