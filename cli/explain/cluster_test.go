package explain_test

import (
	"bytes"
	gocmp "cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/google/go-cmp/cmp"
	coordination "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/klog/v2"

	"underlay/cli/explain"
	"underlay/cli/migration"
	"underlay/internal/neutron"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/endpoints"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/session"
	"underlay/pkg/openstack/storage"
	simulator "underlay/sandbox/openstack"
)

var update = flag.Bool("update", false, "rewrite the golden files")

var clusterCIDRs = []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("fd00:244::/48")}

const (
	clusterUID = "0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11"
	nodeCIDR   = "192.168.8.0/21"
	podCIDR    = "10.244.%d.0/24"
)

// cluster is a healthy one on a simulated cloud: nodes with routes, and the Service shop/web with its load balancer,
// as the controller makes it.
type cluster struct {
	t       *testing.T
	cloud   *cloudtest.Cloud
	kube    *fake.Clientset
	conf    *config.Config
	client  *openstack.Client
	servers []simulator.Server
	// group is the security group of the nodes.
	group string
	// credentials are lines of [Global] for the reader.
	credentials []string
	// routesDropped is Reader.RoutesDropped.
	routesDropped string
	// names is what DNS says, dial how a load balancer is reached.
	names map[string]string
	dial  func(ctx context.Context, network, address string) (net.Conn, error)
}

// newCluster has the rules of the deployment guide, and a controller manager that runs.
func newCluster(t *testing.T, nodes int, subnets ...string) *cluster {
	t.Helper()
	w := &cluster{t: t, cloud: cloudtest.New(simulator.Options{}, append([]string{nodeCIDR}, subnets...)...), kube: kubetest.NewAPI(), names: map[string]string{}}
	w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{})
	w.cloud.SetVolumePace(simulator.VolumePace{})
	for _, resource := range []string{"floatingip", "security_group", "security_group_rule", "port"} {
		w.cloud.SetQuota(w.cloud.ProjectID(), resource, -1)
	}
	var routes []simulator.RouteState
	for i := range nodes {
		server := w.cloud.Boot(fmt.Sprintf("worker-%d", i))
		w.servers = append(w.servers, server)
		var pairs []simulator.AddressPairState
		cidrs := []string{fmt.Sprintf(podCIDR, i), fmt.Sprintf("fd00:244:0:%x::/64", i)}[:len(server.Addresses)]
		for family, cidr := range cidrs {
			routes, pairs = append(routes, simulator.RouteState{Destination: cidr, NextHop: server.Addresses[family]}), append(pairs, simulator.AddressPairState{IPAddress: cidr})
		}
		w.cloud.SetAddressPairs(server.PortIDs[0], pairs...)
		w.create(node(server, cidrs...))
	}
	w.cloud.SetRoutes(w.cloud.RouterID, routes)
	w.create(&v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "kube-system", UID: clusterUID}})
	w.create(&coordination.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "cloud-controller-manager"}, Spec: coordination.LeaseSpec{HolderIdentity: new("control-0_1")}})
	w.configure("create-monitor=true", "manage-security-groups=true")
	w.group = w.cloud.Port(w.servers[0].PortIDs[0]).SecurityGroups[0]
	w.allow(neutron.RuleMatch{RemotePrefix: "10.244.0.0/16"})
	if len(subnets) > 0 {
		w.allow(neutron.RuleMatch{EtherType: "IPv6", RemotePrefix: "fd00:244::/48"})
	}
	return w
}

// allow adds a rule to the nodes' group; by default one for what comes in by IPv4.
func (cl *cluster) allow(rule neutron.RuleMatch) {
	cl.t.Helper()
	rule.Direction, rule.EtherType = gocmp.Or(rule.Direction, "ingress"), gocmp.Or(rule.EtherType, "IPv4")
	cl.must(cl.client.CreateRules(cl.t.Context(), cl.group, "", []neutron.RuleMatch{rule}))
}

// revoke deletes the rules that fit, in any group.
func (cl *cluster) revoke(fits func(simulator.SecurityRuleState) bool) {
	cl.t.Helper()
	for _, g := range cl.cloud.SecurityGroups() {
		for _, rule := range g.Rules {
			if g.ProjectID == cl.cloud.ProjectID() && fits(rule) {
				cl.must(cl.client.DeleteRule(cl.t.Context(), rule.ID))
			}
		}
	}
}

// edit changes an attribute of an object of Neutron.
func (cl *cluster) edit(kind, id, attribute string, value any) {
	cl.t.Helper()
	cl.must(cl.client.Session().Send(cl.t.Context(), session.Request{
		Op: session.Operation{Name: "edit", Method: http.MethodPut}, Service: session.Service{Kind: "network", Version: "v2.0"},
		Path: []string{strings.ReplaceAll(kind, "_", "-") + "s", id}, Body: map[string]any{kind: map[string]any{attribute: value}},
	}))
}

func (cl *cluster) disable(kind, id string) { cl.edit(kind, id, "admin_state_up", false) }

// stopController releases the lease.
func (cl *cluster) stopController() {
	kubetest.Update(cl.t, cl.kube.CoordinationV1().Leases("kube-system"), "cloud-controller-manager", func(l *coordination.Lease) { l.Spec.HolderIdentity = nil })
}

// workload is one with names that no manifest of this project has.
func workload(program migration.Program, kind, name string) *migration.Workload {
	return &migration.Workload{
		Program: program, Kind: kind, Meta: metav1.ObjectMeta{Namespace: "cloud", Name: name}, Wanted: 1, Ready: 1, Containers: []int{0},
		Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"run": name}}, Pod: v1.PodSpec{Containers: []v1.Container{{Name: "main"}}},
	}
}

func node(server simulator.Server, cidrs ...string) *v1.Node {
	node := kubetest.Node(server, cidrs...)
	node.Labels = map[string]string{"topology.cinder.csi.openstack.org/zone": "nova"}
	node.Status.NodeInfo.SystemUUID = "" // a Node without provider ID is known by its name alone
	node.Status.Conditions = append(node.Status.Conditions, v1.NodeCondition{Type: v1.NodeNetworkUnavailable, Status: v1.ConditionFalse, Reason: "RouteCreated"})
	return node
}

// configure makes the client, with lines of [LoadBalancer].
func (cl *cluster) configure(lines ...string) {
	cl.t.Helper()
	cl.conf = cloudtest.Config(cl.t, cl.cloud, append([]string{"[Route]", "router-id=" + cl.cloud.RouterID, "[LoadBalancer]"}, lines...)...)
	cl.client = cloudtest.Client(cl.t, cl.cloud, openstack.New, openstack.Options{})
}

// create adds objects to the cluster.
func (cl *cluster) create(objects ...runtime.Object) {
	cl.t.Helper()
	for _, o := range objects {
		if err := cl.kube.Tracker().Add(o); err != nil {
			cl.t.Fatal(err)
		}
	}
}

// reader is the product's own, whose names and connections stay in the test.
func (cl *cluster) reader() *explain.Reader {
	// A client of its own has no list from before.
	client := cloudtest.Client(cl.t, cl.cloud, openstack.New, openstack.Options{MaxAttempts: 1}, cl.credentials...)
	return &explain.Reader{
		Kubernetes: cl.kube, Cloud: client, Volumes: storage.New(client.Session(), storage.Options{}), Config: cl.conf, ClusterName: "blue",
		RoutesDropped: cl.routesDropped,
		Workloads: []*migration.Workload{
			workload(migration.ControllerManager, migration.Deployment, "ccm"), workload(migration.Driver, migration.Deployment, "csi"), workload(migration.Driver, migration.DaemonSet, "csi-node"),
		},
		Resolve: func(_ context.Context, host string) ([]netip.Addr, error) {
			if address, known := cl.names[host]; known {
				return []netip.Addr{netip.MustParseAddr(address)}, nil
			}
			return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
		},
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if cl.dial == nil {
				return nil, errors.New("nothing is reached from a test")
			}
			return cl.dial(ctx, network, address)
		},
	}
}

// service creates the Service, with a ready pod on each node, and its load balancer.
func (cl *cluster) service(change ...func(*v1.Service)) *v1.Service {
	cl.t.Helper()
	s := newService("web")
	for _, c := range change {
		c(s)
	}
	cl.create(s)
	cl.create(cl.pods("web", len(cl.servers)))
	for i := range cl.servers {
		cl.create(cl.pod("web", i))
	}
	cl.serve(s)
	return s
}

func newService(name string) *v1.Service {
	return &v1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, UID: types.UID("5d8c5c1e-8f1e-4a39-9a56-000000000001"), CreationTimestamp: metav1.NewTime(time.Now().Add(-time.Hour))},
		Spec: v1.ServiceSpec{
			Type: v1.ServiceTypeLoadBalancer, SessionAffinity: v1.ServiceAffinityNone, IPFamilies: []v1.IPFamily{v1.IPv4Protocol},
			ExternalTrafficPolicy: v1.ServiceExternalTrafficPolicyCluster, Selector: map[string]string{"app": name},
			Ports: []v1.ServicePort{
				{Name: "http", Protocol: v1.ProtocolTCP, Port: 80, NodePort: 30080, TargetPort: intstr.FromInt32(8080)},
				{Name: "https", Protocol: v1.ProtocolTCP, Port: 443, NodePort: 30443, TargetPort: intstr.FromInt32(8443)},
			},
		},
	}
}

// pods are a ready pod of a Service on each of the first nodes.
func (cl *cluster) pods(service string, nodes int) *discovery.EndpointSlice {
	ready := true
	slice := &discovery.EndpointSlice{
		ObjectMeta:  metav1.ObjectMeta{Namespace: "shop", Name: service + "-1", Labels: map[string]string{discovery.LabelServiceName: service}},
		AddressType: discovery.AddressTypeIPv4,
		Ports:       []discovery.EndpointPort{{Name: new("http"), Port: new(int32(8080))}, {Name: new("https"), Port: new(int32(8443))}},
	}
	for i := range nodes {
		slice.Endpoints = append(slice.Endpoints, discovery.Endpoint{
			Addresses: []string{fmt.Sprintf("10.244.%d.5", i)}, Conditions: discovery.EndpointConditions{Ready: &ready},
			NodeName: &cl.servers[i].Name, TargetRef: &v1.ObjectReference{Kind: "Pod", Name: fmt.Sprintf("%s-%d", service, i)},
		})
	}
	return slice
}

// pod is the one of a Service on a node.
func (cl *cluster) pod(service string, node int) *v1.Pod {
	return &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: fmt.Sprintf("%s-%d", service, node), Labels: map[string]string{"app": service}},
		Spec:       v1.PodSpec{NodeName: cl.servers[node].Name, Containers: []v1.Container{{Name: "web", Ports: []v1.ContainerPort{{Name: "http", ContainerPort: 8080}, {ContainerPort: 8443}}}}},
		Status:     v1.PodStatus{PodIP: fmt.Sprintf("10.244.%d.5", node), Conditions: []v1.PodCondition{{Type: v1.PodReady, Status: v1.ConditionTrue}}},
	}
}

func (cl *cluster) deletePods() {
	for i := range cl.servers {
		cl.must(cl.kube.Tracker().Delete(v1.SchemeGroupVersion.WithResource("pods"), "shop", fmt.Sprintf("web-%d", i)))
	}
}

// serve does what the controller manager does for a Service.
func (cl *cluster) serve(s *v1.Service) {
	cl.t.Helper()
	cl.must(cl.ensure(s))
}

// ensure is serve for a Service that may fail.
func (cl *cluster) ensure(s *v1.Service) error {
	cl.t.Helper()
	var nodes []*v1.Node
	found, err := cl.kube.CoreV1().Nodes().List(cl.t.Context(), metav1.ListOptions{})
	if err != nil {
		cl.t.Fatal(err)
	}
	for i := range found.Items {
		nodes = append(nodes, &found.Items[i])
	}
	list := func(ctx context.Context, s *v1.Service) ([]*discovery.EndpointSlice, error) {
		return endpoints.List(ctx, cl.kube, s)
	}
	controller := loadbalancer.New(cl.client, cl.kube,
		func(context.Context) (string, error) { return clusterUID, nil },
		func() []*v1.Node { return nodes }, func() []*v1.Service { return []*v1.Service{s} },
		loadbalancer.Options{Config: cl.conf.LoadBalancer, ClusterName: "blue", Endpoints: list, LocalEndpoints: list})
	status, err := controller.EnsureLoadBalancer(klog.NewContext(cl.t.Context(), logr.Discard()), "blue", s, nodes)
	if err == nil {
		cl.change(s.Name, func(s *v1.Service) { s.Status.LoadBalancer = *status })
	}
	return err
}

// change edits a Service.
func (cl *cluster) change(name string, change func(*v1.Service)) {
	cl.t.Helper()
	kubetest.Update(cl.t, cl.kube.CoreV1().Services("shop"), name, change)
}

// changeNode registers the first node again, so that any field may change.
func (cl *cluster) changeNode(change func(*v1.Node)) {
	cl.t.Helper()
	kubetest.Recreate(cl.t, cl.kube.CoreV1().Nodes(), "worker-0", change)
}

// warn adds a warning event about an object.
func (cl *cluster) warn(namespace, kind, name, reason, message string) {
	cl.create(&v1.Event{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: strings.ToLower(name + "." + reason)}, Type: v1.EventTypeWarning,
		InvolvedObject: v1.ObjectReference{Kind: kind, Namespace: namespace, Name: name}, Reason: reason, Message: message, LastTimestamp: metav1.Now(),
	})
}

func (cl *cluster) balancer() simulator.LoadBalancerState { return cl.cloud.LoadBalancers()[0] }

// want is the hop that has to be named, with parts of its cause and fix. Without a hop, cause is a part of any text.
type want struct{ hop, cause, fix string }

// check compares the hop to repair.
func (cl *cluster) check(chain *explain.Chain, err error, want want) {
	cl.t.Helper()
	if err != nil {
		cl.t.Fatal(err)
	}
	text := show(chain)
	if chain.Broken != want.hop {
		cl.t.Fatalf("got %q, want %q broken in\n%s", chain.Broken, want.hop, text)
	}
	if want.hop == "" {
		if !strings.Contains(text, want.cause) {
			cl.t.Errorf("no %q in\n%s", want.cause, text)
		}
		return
	}
	at := chain.BrokenHop()
	for _, text := range at.Fix { // zsh takes comments for commands: they have to be harmless
		if placeholder.MatchString(text) {
			cl.t.Errorf("%q has a placeholder", text)
		}
		if strings.HasPrefix(text, "#") && strings.ContainsAny(text, "'\"`$;|&<>()") || strings.Contains(text, "  #") {
			cl.t.Errorf("not every shell takes %q", text)
		}
	}
	if !strings.Contains(at.Cause, want.cause) || !strings.Contains(strings.Join(at.Fix, "\n"), want.fix) || at.Cause == "" || len(at.Fix) == 0 {
		cl.t.Errorf("no cause with %q and fix with %q in\n%s", want.cause, want.fix, text)
	}
}

func show(chain *explain.Chain) string {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(chain)
	return text.String()
}

var placeholder = regexp.MustCompile(` (ROUTER|SUBNET|PORT|GROUP|CLASS|NETWORK)( |$)|%!`)

var uuids = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}`)

// golden compares a chain with a file, with the IDs taken out.
func golden(t *testing.T, name string, chain *explain.Chain, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	got := uuids.ReplaceAllString(show(chain), "ID")
	path := filepath.Join("testdata", name+".json")
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", path, diff)
	}
}

// readOnly fails the test if something was written since the calls were reset.
func (cl *cluster) readOnly() {
	cl.t.Helper()
	for _, call := range cl.cloud.Calls() {
		if call.Method != http.MethodGet && call.Service != "identity" {
			cl.t.Errorf("it wrote: %s %s", call.Method, call.Path)
		}
	}
	for _, action := range cl.kube.Actions() {
		if verb := action.GetVerb(); verb != "list" && verb != "get" {
			cl.t.Errorf("it wrote: %s %s", verb, action.GetResource().Resource)
		}
	}
}
