package tooltest

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"sync"
	"syscall"
	"testing"
	"time"

	coordination "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/kubernetes/fake"

	"underlay/cli/explain"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/storage"
	simulator "underlay/sandbox/openstack"
)

// Size is that of a Large cluster.
type Size struct{ Services, Nodes int }

func (s Size) String() string { return fmt.Sprintf("services=%d,nodes=%d", s.Services, s.Nodes) }

// Large is the healthy cluster Blue with pod routes. Each Service has two ports, and a pod on each node.
type Large struct {
	Cloud    *simulator.Cloud
	Kube     *fake.Clientset
	RouterID string

	t                 testing.TB
	network, external simulator.Network
	servers           []simulator.Server
}

var largePods = netip.MustParsePrefix("10.64.0.0/12")

// NewLarge puts the objects into the cloud directly, which takes far less time than a controller.
func NewLarge(t testing.TB, size Size) *Large {
	t.Helper()
	w := &Large{t: t, Cloud: simulator.New(simulator.Options{MaxRoutes: size.Nodes + 1}), Kube: kubetest.NewAPI()}
	w.Cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{})
	for _, resource := range []string{"floatingip", "port"} {
		w.Cloud.SetQuota(w.Cloud.ProjectID(), resource, -1)
	}
	w.network = w.Cloud.AddNetwork(simulator.NetworkSpec{Name: "nodes", Subnets: []string{"192.168.0.0/18"}})
	w.external = w.Cloud.AddNetwork(simulator.NetworkSpec{Name: "public", Subnets: []string{"198.18.0.0/20"}, External: true})
	w.RouterID = w.Cloud.AddRouter(simulator.RouterSpec{Name: "router", SubnetIDs: w.network.SubnetIDs, ExternalNetworkID: w.external.ID})
	w.add(&v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "kube-system", UID: types.UID(Blue.UID)}})
	w.add(&coordination.Lease{
		ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "cloud-controller-manager"},
		Spec:       coordination.LeaseSpec{HolderIdentity: new("control-0")},
	})
	w.addNodes(size.Nodes)
	for i := range size.Services {
		w.addService(i)
	}
	return w
}

func (w *Large) add(object runtime.Object) {
	if err := w.Kube.Tracker().Add(object); err != nil {
		w.t.Fatal(err)
	}
}

// podAddress returns an address in the pod CIDR of a node.
func podAddress(node, host int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, byte(64 + node/128), byte(node%128*2 + host/256), byte(host)})
}

func (w *Large) addNodes(count int) {
	var routes []simulator.RouteState
	for i := range count {
		server := w.Cloud.AddServer(simulator.ServerSpec{Name: fmt.Sprint("worker-", i), Networks: []simulator.NIC{{NetworkID: w.network.ID}}})
		cidr := netip.PrefixFrom(podAddress(i, 0), 23).String()
		w.servers = append(w.servers, server)
		routes = append(routes, simulator.RouteState{Destination: cidr, NextHop: server.Addresses[0]})
		w.Cloud.SetAddressPairs(server.PortIDs[0], simulator.AddressPairState{IPAddress: cidr})
		w.add(kubetest.Node(server, cidr))
	}
	w.Cloud.SetRoutes(w.RouterID, routes)
	rules := []neutron.RuleMatch{
		{Direction: "ingress", EtherType: "IPv4", RemotePrefix: largePods.String()},
		{Direction: "ingress", EtherType: "IPv4", RemotePrefix: "192.168.0.0/18", Protocol: "tcp", PortMin: 30000, PortMax: 32767},
	}
	group := w.Cloud.Port(w.servers[0].PortIDs[0]).SecurityGroups[0]
	if err := cloudtest.Client(w.t, w.Cloud, openstack.New, openstack.Options{}).CreateRules(w.t.Context(), group, "", rules); err != nil {
		w.t.Fatal(err)
	}
}

func (w *Large) addService(number int) {
	who := owner.Service{Namespace: "shop", Name: fmt.Sprint("web-", number), UID: fmt.Sprintf("5d8c5c1e-8f1e-4a39-9a56-%012d", number)}
	service := &v1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: who.Namespace, Name: who.Name, UID: types.UID(who.UID)},
		Spec: v1.ServiceSpec{
			Type: v1.ServiceTypeLoadBalancer, SessionAffinity: v1.ServiceAffinityNone, IPFamilies: []v1.IPFamily{v1.IPv4Protocol},
			ExternalTrafficPolicy: v1.ServiceExternalTrafficPolicyCluster, Selector: map[string]string{"app": who.Name},
			Ports: []v1.ServicePort{
				{Name: "http", Protocol: v1.ProtocolTCP, Port: 80, NodePort: int32(30000 + 2*number), TargetPort: intstr.FromInt32(8080)},
				{Name: "https", Protocol: v1.ProtocolTCP, Port: 443, NodePort: int32(30001 + 2*number), TargetPort: intstr.FromInt32(8443)},
			},
		},
	}
	balancer := w.addBalancer(who, service.Spec.Ports)
	ip := w.Cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.external.ID, PortID: balancer.VIPPortID, Description: Blue.FloatingIPDescription(who)})
	service.Annotations = map[string]string{spec.LoadBalancerID: balancer.ID, spec.LoadBalancerAddress: ip.Address}
	service.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: ip.Address}}
	w.add(service)
	w.addPods(service, 2+number%500)
}

func (w *Large) addBalancer(who owner.Service, ports []v1.ServicePort) simulator.LoadBalancerState {
	name := Blue.BalancerName(who)
	var listeners []simulator.Attributes
	for i, port := range ports {
		members := lists.Map(w.servers, func(server simulator.Server) simulator.Attributes {
			return simulator.Attributes{"name": server.Name, "address": server.Addresses[0], "protocol_port": port.NodePort, "subnet_id": w.network.SubnetIDs[0]}
		})
		listeners = append(listeners, simulator.Attributes{
			"name": owner.PartName("listener", i, name), "protocol": "TCP", "protocol_port": port.Port, "tags": []string{name},
			"default_pool": simulator.Attributes{
				"name": owner.PartName("pool", i, name), "protocol": "TCP", "lb_algorithm": "ROUND_ROBIN", "tags": []string{name}, "members": members,
			},
		})
	}
	return w.Cloud.AddLoadBalancer(simulator.Attributes{
		"name": name, "description": Blue.BalancerDescription(who), "tags": []string{name, Blue.Tag()}, "vip_subnet_id": w.network.SubnetIDs[0], "listeners": listeners,
	})
}

// addPods gives a Service a pod on each node. host is their number in the pod CIDRs.
func (w *Large) addPods(service *v1.Service, host int) {
	slice := &discovery.EndpointSlice{
		ObjectMeta:  metav1.ObjectMeta{Namespace: service.Namespace, Name: service.Name, Labels: map[string]string{discovery.LabelServiceName: service.Name}},
		AddressType: discovery.AddressTypeIPv4,
		Ports:       []discovery.EndpointPort{{Name: new("http"), Port: new(int32(8080))}, {Name: new("https"), Port: new(int32(8443))}},
	}
	for i, server := range w.servers {
		address := podAddress(i, host).String()
		pod := &v1.Pod{
			ObjectMeta: metav1.ObjectMeta{Namespace: service.Namespace, Name: fmt.Sprint(service.Name, "-", i), Labels: service.Spec.Selector},
			Spec:       v1.PodSpec{NodeName: server.Name, Containers: []v1.Container{{Name: "web", Ports: []v1.ContainerPort{{ContainerPort: 8080}, {ContainerPort: 8443}}}}},
			Status: v1.PodStatus{
				Phase: v1.PodRunning, PodIPs: []v1.PodIP{{IP: address}}, Conditions: []v1.PodCondition{{Type: v1.PodReady, Status: v1.ConditionTrue}},
			},
		}
		w.add(pod)
		slice.Endpoints = append(slice.Endpoints, discovery.Endpoint{
			Addresses: []string{address}, NodeName: &pod.Spec.NodeName, TargetRef: &v1.ObjectReference{Kind: "Pod", Name: pod.Name},
		})
	}
	w.add(slice)
}

// Refuse removes the routes, and all rules of security groups.
func (w *Large) Refuse() {
	w.Cloud.SetRoutes(w.RouterID, nil)
	client := cloudtest.Client(w.t, w.Cloud, openstack.New, openstack.Options{})
	groups, err := client.SecurityGroups(w.t.Context(), "")
	for _, group := range lists.Pointers(groups) {
		for _, rule := range lists.Pointers(group.Rules) {
			err = errors.Join(err, client.DeleteRule(w.t.Context(), rule.ID))
		}
	}
	if err != nil {
		w.t.Fatal(err)
	}
}

// Reader returns one with a new client, which has no list from before.
func (w *Large) Reader(options openstack.Options) *explain.Reader {
	client := cloudtest.Client(w.t, w.Cloud, openstack.New, options)
	return &explain.Reader{
		Kubernetes: w.Kube, Cloud: client, Volumes: storage.New(client.Session(), storage.Options{}),
		Config: cloudtest.Config(w.t, w.Cloud, "[Route]"), ClusterName: Blue.Name, ClusterCIDRs: []netip.Prefix{largePods},
	}
}

// Replaying returns options for clients without a rate limit that share the cloud's first answer to each request. So a
// second run spends no processor time in the simulator.
func (w *Large) Replaying() openstack.Options {
	return openstack.Options{Transport: &replay{next: w.Cloud.Transport(), answers: map[string][]byte{}}, RequestsPerSecond: 1e9}
}

type replay struct {
	next    http.RoundTripper
	mu      sync.Mutex
	answers map[string][]byte
}

// RoundTrip implements http.RoundTripper.
func (r *replay) RoundTrip(request *http.Request) (*http.Response, error) {
	key := request.Method + " " + request.URL.String()
	r.mu.Lock()
	answer, known := r.answers[key]
	r.mu.Unlock()
	if !known {
		response, err := r.next.RoundTrip(request)
		if err != nil {
			return nil, err
		}
		answer, err = httputil.DumpResponse(response, true)
		if err = errors.Join(err, response.Body.Close()); err != nil {
			return nil, err
		}
		r.mu.Lock()
		r.answers[key] = answer
		r.mu.Unlock()
	}
	return http.ReadResponse(bufio.NewReader(bytes.NewReader(answer)), request)
}

// ProcessorTime is that of this process. Neither virtual time nor other processes change it.
func ProcessorTime() time.Duration {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used) // it fails only for a wrong argument
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
