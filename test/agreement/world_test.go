package agreement

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	coordination "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes/fake"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/session"
	simulator "underlay/sandbox/openstack"
)

const (
	clusterName = "blue"
	clusterUID  = "0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11"
	clusterCIDR = "10.244.0.0/16"
	nodeCIDR    = "192.168.8.0/21"
	// client is on the internet.
	client = "198.51.100.7"
	// The Service shop/web has one port, and a pod on every node.
	servicePort, nodePort, targetPort = 80, 30080, 8000
	hostname                          = "shop.example.com"
)

var clusterCIDRs = []netip.Prefix{netip.MustParsePrefix(clusterCIDR)}

// setUp is what differs between healthy clusters.
type setUp struct {
	nodes int
	// ovn: Neutron's backend is OVN, and not its own agents.
	ovn                                      bool
	provider                                 string
	managed, monitored, stateless, namedOnly bool
}

// world is a cluster whose controller manager has done its work, and then does nothing.
type world struct {
	setUp
	t      *testing.T
	ctx    context.Context
	random *rand.Rand
	cloud  *cloudtest.Cloud
	kube   *fake.Clientset
	conf   *config.Config
	// client changes the cloud.
	client  *openstack.Client
	servers []simulator.Server
	// group is the nodes' security group, and address the Service's floating IP.
	group, address string
	// disabled are the IDs of the router and the ports that are disabled, which the model of packets does not read.
	disabled map[string]bool
	history  []string
}

func pick[T any](w *world, all ...T) T { return all[w.random.IntN(len(all))] }

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func podCIDR(node int) string { return fmt.Sprintf("10.244.%d.0/24", node) }

// podAddress returns an address in the pod CIDR of a node.
func podAddress(node, host int) string { return fmt.Sprintf("10.244.%d.%d", node, host) }

func (w *world) nodeAddress(node int) string { return w.servers[node].Addresses[0] }
func (w *world) portID(node int) string      { return w.servers[node].PortIDs[0] }

func newWorld(ctx context.Context, t *testing.T, seed uint64) *world {
	t.Helper()
	w := &world{
		t: t, ctx: ctx, random: rand.New(rand.NewPCG(seed, 0)), disabled: map[string]bool{},
		cloud: cloudtest.New(simulator.Options{}, nodeCIDR), kube: kubetest.NewAPI(),
	}
	w.setUp = setUp{
		nodes: pick(w, 2, 3, 3, 4, 5), ovn: pick(w, true, false), provider: "amphora",
		managed: pick(w, true, false), monitored: pick(w, true, false), stateless: pick(w, true, false, false), namedOnly: pick(w, true, false, false),
	}
	if w.ovn {
		w.provider = pick(w, "amphora", "ovn")
	}
	w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{})
	w.conf = cloudtest.Config(t, w.cloud, "[Route]", "router-id="+w.cloud.RouterID, "[LoadBalancer]", "lb-provider="+w.provider,
		fmt.Sprint("manage-security-groups=", w.managed), fmt.Sprint("create-monitor=", w.monitored))
	w.client = w.newClient()
	w.addBackend()
	w.addGroup()
	w.addNodes()
	w.addService()
	return w
}

// newClient returns one that has no list from before.
func (w *world) newClient() *openstack.Client {
	return cloudtest.Client(w.t, w.cloud, openstack.New, openstack.Options{MaxAttempts: 1})
}

func (w *world) create(objects ...runtime.Object) {
	for _, object := range objects {
		w.must(w.kube.Tracker().Add(object))
	}
}

// addBackend adds the port by which a project tells OVN from Neutron's agents.
func (w *world) addBackend() {
	port := simulator.PortSpec{NetworkID: w.cloud.Nodes.ID, DeviceID: "dhcp1-" + w.cloud.Nodes.ID, DeviceOwner: "network:dhcp"}
	if w.ovn {
		port.DeviceID, port.DeviceOwner = "ovnmeta-"+w.cloud.Nodes.ID, "network:distributed"
	}
	w.cloud.AddPort(port)
}

func (w *world) addGroup() {
	group, err := w.client.CreateSecurityGroup(w.ctx, "nodes", "", w.stateless)
	w.must(err)
	w.group = group.ID
	w.allow(neutron.RuleMatch{RemotePrefix: nodeCIDR}, neutron.RuleMatch{RemotePrefix: clusterCIDR})
	if w.provider == "ovn" && !w.managed {
		w.allow(neutron.RuleMatch{Protocol: "tcp", PortMin: 30000, PortMax: 32767})
	}
}

// allow adds rules for IPv4 to the nodes' group, by default for what comes in. A rule that exists is no error.
func (w *world) allow(rules ...neutron.RuleMatch) {
	for _, rule := range rules {
		rule.Direction, rule.EtherType = cmp.Or(rule.Direction, "ingress"), "IPv4"
		if err := w.client.CreateRules(w.ctx, w.group, "", []neutron.RuleMatch{rule}); err != nil && !strings.Contains(err.Error(), "SecurityGroupRuleExists") {
			w.t.Fatal(err)
		}
	}
}

// edit changes an attribute of a router or a port.
func (w *world) edit(kind, id, attribute string, value any) {
	w.must(w.client.Session().Send(w.ctx, session.Request{
		Op: session.Operation{Name: "edit", Method: http.MethodPut}, Service: session.Service{Kind: "network", Version: "v2.0"},
		Path: []string{kind + "s", id}, Body: map[string]any{kind: map[string]any{attribute: value}},
	}))
}

func (w *world) addNodes() {
	var routes []simulator.RouteState
	for i := range w.nodes {
		w.servers = append(w.servers, w.cloud.Boot(fmt.Sprint("node-", i)))
		w.edit("port", w.portID(i), "security_groups", []string{w.group})
		w.cloud.SetAddressPairs(w.portID(i), simulator.AddressPairState{IPAddress: podCIDR(i)})
		routes = append(routes, simulator.RouteState{Destination: podCIDR(i), NextHop: w.nodeAddress(i)})
		node := kubetest.Node(w.servers[i], podCIDR(i))
		node.Status.Conditions = append(node.Status.Conditions, v1.NodeCondition{Type: v1.NodeNetworkUnavailable, Status: v1.ConditionFalse, Reason: "RouteCreated"})
		w.create(node)
	}
	w.cloud.SetRoutes(w.cloud.RouterID, routes)
	w.create(&v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "kube-system", UID: clusterUID}}, &coordination.Lease{
		ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "cloud-controller-manager"}, Spec: coordination.LeaseSpec{HolderIdentity: new("control-0_1")},
	})
}

// webHost is the last byte of the addresses of the Service's pods.
const webHost = 5

func (w *world) addPods(selector map[string]string) {
	slice := &discovery.EndpointSlice{
		ObjectMeta:  metav1.ObjectMeta{Namespace: "shop", Name: "web-1", Labels: map[string]string{discovery.LabelServiceName: "web"}},
		AddressType: discovery.AddressTypeIPv4, Ports: []discovery.EndpointPort{{Name: new(""), Port: new(int32(targetPort))}},
	}
	for i, server := range w.servers {
		pod := &v1.Pod{
			ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: fmt.Sprint("web-", i), Labels: selector},
			Spec:       v1.PodSpec{NodeName: server.Name, Containers: []v1.Container{{Name: "web", Ports: []v1.ContainerPort{{ContainerPort: targetPort}}}}},
			Status:     v1.PodStatus{PodIP: podAddress(i, webHost), Conditions: []v1.PodCondition{{Type: v1.PodReady, Status: v1.ConditionTrue}}},
		}
		slice.Endpoints = append(slice.Endpoints, discovery.Endpoint{
			Addresses: []string{pod.Status.PodIP}, Conditions: discovery.EndpointConditions{Ready: new(true)},
			NodeName: &pod.Spec.NodeName, TargetRef: &v1.ObjectReference{Kind: "Pod", Name: pod.Name},
		})
		w.create(pod)
	}
	w.create(slice)
}

// addService creates the Service, and lets the real controller serve it.
func (w *world) addService() {
	service := &v1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web", UID: "5d8c5c1e-8f1e-4a39-9a56-000000000001", CreationTimestamp: metav1.NewTime(time.Now().Add(-time.Hour))},
		Spec: v1.ServiceSpec{
			Type: v1.ServiceTypeLoadBalancer, SessionAffinity: v1.ServiceAffinityNone, IPFamilies: []v1.IPFamily{v1.IPv4Protocol},
			ExternalTrafficPolicy: v1.ServiceExternalTrafficPolicyCluster, Selector: map[string]string{"app": "web"},
			Ports: []v1.ServicePort{{Protocol: v1.ProtocolTCP, Port: servicePort, NodePort: nodePort, TargetPort: intstr.FromInt32(targetPort)}},
		},
	}
	if w.namedOnly {
		service.Annotations = map[string]string{spec.Prefix + "hostname": hostname}
	}
	w.create(service)
	w.addPods(service.Spec.Selector)
	nodes := lists.Pointers(w.cluster().Nodes)
	controller := loadbalancer.New(w.client, w.kube, func(context.Context) (string, error) { return clusterUID, nil },
		func() []*v1.Node { return nodes }, func() []*v1.Service { return []*v1.Service{service} },
		loadbalancer.Options{Config: w.conf.LoadBalancer, ClusterName: clusterName})
	status, err := controller.EnsureLoadBalancer(w.ctx, clusterName, service, nodes)
	w.must(err)
	kubetest.Update(w.t, w.kube.CoreV1().Services("shop"), "web", func(s *v1.Service) { s.Status.LoadBalancer = *status })
	w.address = w.cloud.FloatingIPs()[0].Address
}
