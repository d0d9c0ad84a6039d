package commands_test

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	coordination "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/klog/v2"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/tooltest"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/openstack"
	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

func TestMain(m *testing.M) {
	kubetest.HideKubeconfig()
	klog.SetLogger(logr.Discard())
	utilruntime.ErrorHandlers = nil // it sleeps by a clock that the bubbles do not share
	os.Exit(m.Run())
}

// size is the size of the cluster Blue. Each Service has two ports and one pod.
type size struct {
	nodes, services, claims int
	// moreNodes is how many more nodes the cluster Green has.
	moreNodes int
}

// world is the cluster Blue on a slow cloud. Each API serves four requests at a time. A read takes 80 ms and a write
// 350 ms. A change of a load balancer takes 4 seconds, and a deletion 30.
type world struct {
	size
	t       *testing.T
	cloud   *cloudtest.Cloud
	kube    *fake.Clientset
	servers []simulator.Server
	// conf is the path of cloud.conf, and lines are its settings other than the credentials.
	conf  string
	lines []string
}

var podCIDR = netip.MustParsePrefix("10.64.0.0/12")

func withWorld(t *testing.T, s size, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(10 * time.Minute)
		test(newWorld(t, s))
	})
}

func newWorld(t *testing.T, s size) *world {
	c := &cloudtest.Cloud{Cloud: simulator.New(simulator.Options{MaxRoutes: 10000})}
	c.Nodes = c.AddNetwork(simulator.NetworkSpec{Name: "nodes", Subnets: []string{"192.168.0.0/18"}})
	c.External = c.AddNetwork(simulator.NetworkSpec{Name: "public", Subnets: []string{"198.18.0.0/20"}, External: true})
	c.RouterID = c.AddRouter(simulator.RouterSpec{Name: "router", SubnetIDs: c.Nodes.SubnetIDs, ExternalNetworkID: c.External.ID})
	c.SetLoadBalancerPace(simulator.LoadBalancerPace{})
	for _, name := range []string{"floatingip", "port", "security_group", "security_group_rule"} {
		c.SetQuota(c.ProjectID(), name, -1)
	}
	for _, name := range []string{"volumes", "gigabytes", "snapshots"} {
		c.SetVolumeQuota(c.ProjectID(), name, -1)
	}
	w := &world{size: s, t: t, cloud: c, conf: filepath.Join(t.TempDir(), "cloud.conf")}
	w.configure()
	w.kube, w.servers = w.newCluster(tooltest.Blue, 0, s.nodes)
	if err := cloudtest.Client(t, c, openstack.New, openstack.Options{}).CreateRules(t.Context(), c.Port(w.servers[0].PortIDs[0]).SecurityGroups[0], "", []neutron.RuleMatch{
		{Direction: "ingress", EtherType: "IPv4", RemotePrefix: podCIDR.String()},
		{Direction: "ingress", EtherType: "IPv4", RemotePrefix: "192.168.0.0/18", Protocol: "tcp", PortMin: 30000, PortMax: 32767},
	}); err != nil {
		t.Fatal(err)
	}
	for i := range s.services {
		w.addService(i)
	}
	for i := range s.claims {
		w.addClaim(i)
	}
	c.SetLatency(simulator.LatencyProfile{
		Read: 80 * time.Millisecond, Write: 350 * time.Millisecond, Workers: 4,
		Calls: map[string]time.Duration{"POST /v3/auth/tokens": 250 * time.Millisecond, "GET /servers/detail": 400 * time.Millisecond},
	})
	c.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 30 * time.Second, Update: 4 * time.Second, Delete: 30 * time.Second})
	c.SetVolumePace(simulator.VolumePace{Delete: 30 * time.Second, Snapshot: 30 * time.Second})
	return w
}

func (w *world) add(kube *fake.Clientset, objects ...runtime.Object) {
	for _, object := range objects {
		if err := kube.Tracker().Add(object); err != nil {
			w.t.Fatal(err)
		}
	}
}

func (w *world) newCluster(c owner.Cluster, first, nodes int) (kube *fake.Clientset, servers []simulator.Server) {
	kube = kubetest.NewAPI(&v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "kube-system", UID: types.UID(c.UID)}}, &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop"}},
		&coordination.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "cloud-controller-manager"}, Spec: coordination.LeaseSpec{HolderIdentity: new("control-0")}})
	routes := w.cloud.Router(w.cloud.RouterID).Routes
	for i := first; i < first+nodes; i++ {
		server, cidr := w.cloud.Boot(fmt.Sprint("worker-", i)), fmt.Sprintf("10.%d.%d.0/24", 64+i/256, i%256)
		servers, routes = append(servers, server), append(routes, simulator.RouteState{Destination: cidr, NextHop: server.Addresses[0]})
		w.cloud.SetAddressPairs(server.PortIDs[0], simulator.AddressPairState{IPAddress: cidr})
		w.add(kube, kubetest.Node(server, cidr))
	}
	w.cloud.SetRoutes(w.cloud.RouterID, routes)
	return kube, servers
}

func (w *world) configure(lines ...string) {
	w.lines = append([]string{"[Route]", "router-id=" + w.cloud.RouterID}, lines...)
	if err := os.WriteFile(w.conf, []byte(w.cloud.CloudConf(simulator.Endpoint)+strings.Join(w.lines, "\n")+"\n"), 0o600); err != nil {
		w.t.Fatal(err)
	}
}

// service returns a Service with two ports, and adds its pod.
func (w *world) service(kube *fake.Clientset, number, firstNode int) *v1.Service {
	name, node := fmt.Sprint("web-", number), firstNode+number%w.nodes
	address, nodeName := fmt.Sprintf("10.%d.%d.%d", 64+node/256, node%256, 2+number/w.nodes), fmt.Sprint("worker-", node)
	w.add(kube, &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, Labels: map[string]string{"app": name}},
		Spec:       v1.PodSpec{NodeName: nodeName, Containers: []v1.Container{{Name: "web", Ports: []v1.ContainerPort{{ContainerPort: 8080}, {ContainerPort: 8443}}}}},
		Status:     v1.PodStatus{Phase: v1.PodRunning, PodIPs: []v1.PodIP{{IP: address}}, Conditions: []v1.PodCondition{{Type: v1.PodReady, Status: v1.ConditionTrue}}},
	}, &discovery.EndpointSlice{
		ObjectMeta:  metav1.ObjectMeta{Namespace: "shop", Name: name, Labels: map[string]string{discovery.LabelServiceName: name}},
		AddressType: discovery.AddressTypeIPv4,
		Ports:       []discovery.EndpointPort{{Name: new("http"), Port: new(int32(8080))}, {Name: new("https"), Port: new(int32(8443))}},
		Endpoints:   []discovery.Endpoint{{Addresses: []string{address}, NodeName: &nodeName, TargetRef: &v1.ObjectReference{Kind: "Pod", Name: name}}},
	})
	return &v1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, UID: types.UID(fmt.Sprintf("5d8c5c1e-8f1e-4a39-%04d-%012d", firstNode, number))},
		Spec: v1.ServiceSpec{
			Type: v1.ServiceTypeLoadBalancer, SessionAffinity: v1.ServiceAffinityNone, IPFamilies: []v1.IPFamily{v1.IPv4Protocol},
			ExternalTrafficPolicy: v1.ServiceExternalTrafficPolicyCluster, Selector: map[string]string{"app": name},
			Ports: []v1.ServicePort{
				{Name: "http", Protocol: v1.ProtocolTCP, Port: 80, NodePort: int32(30000 + 2*number), TargetPort: intstr.FromInt32(8080)},
				{Name: "https", Protocol: v1.ProtocolTCP, Port: 443, NodePort: int32(30001 + 2*number), TargetPort: intstr.FromInt32(8443)},
			},
		},
	}
}

func (w *world) addService(number int) {
	s, blue := w.service(w.kube, number, 0), tooltest.Blue
	who := spec.ServiceOf(s)
	name, subnet := blue.BalancerName(who), w.cloud.Nodes.SubnetIDs[0]
	var listeners []simulator.Attributes
	for i, port := range s.Spec.Ports {
		members := lists.Map(w.servers, func(server simulator.Server) simulator.Attributes {
			return simulator.Attributes{"name": server.Name, "address": server.Addresses[0], "protocol_port": port.NodePort, "subnet_id": subnet}
		})
		listeners = append(listeners, simulator.Attributes{
			"name": owner.PartName("listener", i, name), "protocol": "TCP", "protocol_port": port.Port, "tags": []string{name},
			"default_pool": simulator.Attributes{"name": owner.PartName("pool", i, name), "protocol": "TCP", "lb_algorithm": "ROUND_ROBIN", "tags": []string{name}, "members": members},
		})
	}
	b := w.cloud.AddLoadBalancer(simulator.Attributes{"name": name, "description": blue.BalancerDescription(who), "tags": []string{name, blue.Tag()}, "vip_subnet_id": subnet, "listeners": listeners})
	ip := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, PortID: b.VIPPortID, Description: blue.FloatingIPDescription(who)})
	s.Annotations = map[string]string{spec.LoadBalancerID: b.ID, spec.LoadBalancerAddress: ip.Address}
	s.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: ip.Address}}
	w.add(w.kube, s)
}

func (w *world) addClaim(i int) {
	name, pv := fmt.Sprint("data-", i), fmt.Sprint("pvc-", i)
	id := w.cloud.AddVolume(simulator.VolumeSpec{Name: pv, Metadata: map[string]string{
		block.MetadataCluster: "blue", block.MetadataClusterID: tooltest.Blue.UID, block.MetadataAccessModes: "ReadWriteOnce",
		"csi.storage.k8s.io/pvc/namespace": "shop", "csi.storage.k8s.io/pvc/name": name,
	}})
	size, modes := v1.ResourceList{v1.ResourceStorage: resource.MustParse("1Gi")}, []v1.PersistentVolumeAccessMode{v1.ReadWriteOnce}
	w.add(w.kube, &v1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: pv, UID: types.UID(pv)}, Status: v1.PersistentVolumeStatus{Phase: v1.VolumeBound}, Spec: v1.PersistentVolumeSpec{
		ClaimRef: &v1.ObjectReference{Namespace: "shop", Name: name, UID: types.UID(name)}, Capacity: size, AccessModes: modes, PersistentVolumeReclaimPolicy: v1.PersistentVolumeReclaimRetain,
		PersistentVolumeSource: v1.PersistentVolumeSource{CSI: &v1.CSIPersistentVolumeSource{Driver: block.DriverName, VolumeHandle: id}},
	}}, &v1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, UID: types.UID(name)}, Status: v1.PersistentVolumeClaimStatus{Phase: v1.ClaimBound, Capacity: size},
		Spec: v1.PersistentVolumeClaimSpec{VolumeName: pv, AccessModes: modes, Resources: v1.VolumeResourceRequirements{Requests: size}},
	})
}
