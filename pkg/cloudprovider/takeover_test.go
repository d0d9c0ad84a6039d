package cloudprovider

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/apimachinery/pkg/watch"

	"underlay/internal/nodestate"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/routes"
	simulator "underlay/sandbox/openstack"
)

// A working, untidy cluster is taken over, and restarted while its cloud grows. No version of a working Node is closed
// or lacks an address, routes and pairs stay, and each new node is served.
func TestTakeover_UntidyCluster(t *testing.T) {
	// The framework's brake on errors is global, and keeps the real time.
	handlers := utilruntime.ErrorHandlers
	utilruntime.ErrorHandlers = handlers[:1]
	t.Cleanup(func() { utilruntime.ErrorHandlers = handlers })
	seeds := uint64(40)
	if testing.Short() {
		seeds = 10
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				u := newUntidyCluster(t, seed)
				for range 3 {
					u.runOnce()
					u.grow()
				}
			})
		})
	}
}

// untidyCluster is drawn from a seed.
type untidyCluster struct {
	*manager
	random          *rand.Rand
	dual, pairsOnly bool
	// further are the networks beside that of the nodes, subports those of all trunks.
	further  []simulator.Network
	subports []string
	servers  []simulator.Server
	// addresses are the IP addresses of the Nodes that work, by name.
	addresses map[string][]v1.NodeAddress
}

func (u *untidyCluster) oneIn(n int) bool { return u.random.IntN(n) == 0 }

func drawOne[T any](u *untidyCluster, all ...T) T { return all[u.random.IntN(len(all))] }

func newUntidyCluster(t *testing.T, seed uint64) *untidyCluster {
	t.Helper()
	u := &untidyCluster{manager: &manager{t: t}, addresses: map[string][]v1.NodeAddress{}}
	u.random = rand.New(rand.NewPCG(seed, 0)) //nolint:gosec // a test's input
	u.dual, u.pairsOnly = u.oneIn(2), u.oneIn(5)
	subnets := []string{"10.0.0.0/16"}
	if u.dual {
		subnets = append(subnets, "fd00:10::/64")
	}
	u.cloud = cloudtest.New(simulator.Options{AtomicRoutes: new(u.oneIn(2))}, subnets...)
	u.cloud.SetLatency(simulator.LatencyProfile{Read: 20 * time.Millisecond, Write: 50 * time.Millisecond})
	u.api = kubetest.NewAPI(&v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "kube-system"}})
	u.setup.config = drawOne(u, "", "", "router-id="+u.cloud.RouterID)
	if u.pairsOnly {
		u.setup.config = "address-pairs-only=true"
	}
	u.setup.config += "\n[Networking]\n" + drawOne(u, "", "public-network-name=gone", "address-sort-order=192.0.2.0/24")
	u.addNetwork()
	for range 2 + u.random.IntN(3) {
		u.inheritNode()
	}
	u.shuffleStatuses()
	return u
}

// addNetwork adds one without a router, on the nodes' router, or on a router of its own.
func (u *untidyCluster) addNetwork() {
	n := len(u.further)
	network := u.cloud.AddNetwork(simulator.NetworkSpec{Name: fmt.Sprint("further-", n), Subnets: []string{fmt.Sprintf("172.16.%d.0/24", n)}})
	u.further = append(u.further, network)
	switch u.random.IntN(3) {
	case 0:
		u.cloud.AttachSubnet(u.cloud.RouterID, network.SubnetIDs[0])
	case 1:
		u.cloud.AddRouter(simulator.RouterSpec{Name: network.Name, SubnetIDs: network.SubnetIDs})
	}
}

// boot adds a server with one or two ports on the nodes' network, and maybe others. It returns the Node as its kubelet
// registers it, and all ports with subports.
func (u *untidyCluster) boot() (*v1.Node, []simulator.PortState) {
	networks := []string{u.cloud.Nodes.ID}
	for range u.random.IntN(3) {
		networks = append(networks, drawOne(u, u.cloud.Nodes, drawOne(u, u.further...), drawOne(u, u.further...)).ID)
	}
	u.random.Shuffle(len(networks), func(i, j int) { networks[i], networks[j] = networks[j], networks[i] })
	var nics []simulator.NIC
	var subports []string
	for i, id := range networks {
		if i > 0 && u.oneIn(2) {
			subports = append(subports, u.cloud.AddPort(simulator.PortSpec{NetworkID: id}))
		} else {
			nics = append(nics, simulator.NIC{NetworkID: id})
		}
	}
	n := len(u.servers)
	server := u.cloud.AddServer(simulator.ServerSpec{Name: fmt.Sprint("node-", n), Networks: nics})
	if len(subports) > 0 {
		u.cloud.AddTrunk(server.Name, server.PortIDs[0], subports...)
	}
	u.servers, u.subports = append(u.servers, server), append(u.subports, subports...)

	cidrs := []string{fmt.Sprintf("10.244.%d.0/24", n)}
	if u.dual {
		cidrs = append(cidrs, fmt.Sprintf("fd00:244:0:%d::/64", n+1))
	}
	node := kubetest.NewNode(server.Name, cidrs...)
	node.Status.NodeInfo.SystemUUID = server.ID
	var ports []simulator.PortState
	for _, id := range slices.Concat(server.PortIDs, subports) {
		ports = append(ports, u.cloud.Port(id))
	}
	return node, ports
}

// inheritNode adds a node as another controller manager left it.
func (u *untidyCluster) inheritNode() {
	node, ports := u.boot()
	node.Spec.ProviderID, node.Spec.Taints = "openstack:///"+node.Status.NodeInfo.SystemUUID, nil
	node.Status.Conditions = append(node.Status.Conditions,
		v1.NodeCondition{Type: v1.NodeNetworkUnavailable, Status: v1.ConditionFalse, Reason: drawOne(u, "RouteCreated", "CiliumIsUp")})
	var shown []v1.NodeAddress
	for i := range ports {
		for _, ip := range ports[i].FixedIPs {
			shown = append(shown, v1.NodeAddress{Type: v1.NodeInternalIP, Address: ip.Address})
		}
	}
	u.random.Shuffle(len(shown), func(i, j int) { shown[i], shown[j] = shown[j], shown[i] })
	if ports[0].NetworkID == u.cloud.Nodes.ID && u.oneIn(2) {
		floating := u.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: u.cloud.External.ID, PortID: ports[0].ID})
		shown = append(shown, v1.NodeAddress{Type: v1.NodeExternalIP, Address: floating.Address})
	}
	node.Status.Addresses, u.addresses[node.Name] = shown, shown
	kubetest.Create(u.t, u.api.CoreV1().Nodes(), node)

	port := drawOne(u, slices.DeleteFunc(ports, func(p simulator.PortState) bool { return p.NetworkID != u.cloud.Nodes.ID })...)
	all := u.cloud.Router(u.cloud.RouterID).Routes
	var pairs []simulator.AddressPairState
	for family, cidr := range node.Spec.PodCIDRs {
		all = append(all, simulator.RouteState{Destination: cidr, NextHop: port.FixedIPs[family].Address})
		pairs = append(pairs, simulator.AddressPairState{IPAddress: cidr})
	}
	u.cloud.SetAddressPairs(port.ID, pairs...)
	if !u.pairsOnly {
		u.cloud.SetRoutes(u.cloud.RouterID, all)
	}
}

func (u *untidyCluster) shuffleStatuses() {
	ports := slices.Clone(u.subports)
	for _, server := range u.servers {
		u.cloud.SetServerStatus(server.ID, drawOne(u, "ACTIVE", "ACTIVE", "MIGRATING", "SHUTOFF", "ERROR"))
		ports = append(ports, server.PortIDs...)
	}
	for _, id := range ports {
		u.cloud.SetPortStatus(id, drawOne(u, "ACTIVE", "DOWN", "BUILD", "ERROR"))
	}
}

// grow changes the cloud while no controller manager runs.
func (u *untidyCluster) grow() {
	u.addNetwork()
	u.cloud.Boot(drawOne(u, u.servers...).Name)
	added := u.cloud.AddPort(simulator.PortSpec{
		NetworkID: drawOne(u, u.cloud.Nodes, u.further[len(u.further)-1]).ID, DeviceID: drawOne(u, u.servers...).ID, DeviceOwner: "compute:nova",
	})
	u.cloud.SetPortStatus(added, "ACTIVE")
	u.shuffleStatuses()
	if u.oneIn(3) {
		if err := u.api.CoreV1().ConfigMaps(routes.LedgerNamespace).Delete(u.t.Context(), routes.LedgerName, metav1.DeleteOptions{}); err != nil {
			u.t.Errorf("delete the ledger: %v", err)
		}
	}
}

// runOnce runs a controller manager with some --cluster-cidr, whose first reads may fail, and lets a node join.
func (u *untidyCluster) runOnce() {
	u.setup.flags = routesOn
	u.setup.flags.ClusterCIDR = drawOne(u, "10.244.0.0/16,fd00:244::/48", "10.244.0.0/16", "10.244.0.0/23", "192.168.0.0/16", "10.0.0.0/8,fd99::/48")
	before := u.podNetwork()
	stopWatching := u.watchWorkingNodes()
	if u.oneIn(2) {
		u.cloud.AddFault(simulator.Fault{
			Match:  drawOne(u, "GET /v2.0/ports", "GET /v2.0/routers/*", "GET /v2.0/subnets", "GET */servers/detail"),
			Status: drawOne(u, http.StatusForbidden, http.StatusServiceUnavailable),
		})
	}
	stop := u.start()
	time.Sleep(30 * time.Second)
	u.cloud.ClearFaults()
	time.Sleep(time.Minute)
	joining, _ := u.boot()
	kubetest.Create(u.t, u.api.CoreV1().Nodes(), joining)
	time.Sleep(time.Minute)
	stop()
	stopWatching()

	after := u.podNetwork()
	for _, entry := range before {
		if !slices.Contains(after, entry) {
			u.t.Errorf("--cluster-cidr=%s: lost the %s", u.setup.flags.ClusterCIDR, entry)
		}
	}
	u.wantServed(kubetest.Get(u.t, u.api.CoreV1().Nodes(), joining.Name), after)
}

// podNetwork describes the routes of the nodes' router, and all address pairs.
func (u *untidyCluster) podNetwork() []string {
	var all []string
	for _, route := range u.cloud.Router(u.cloud.RouterID).Routes {
		all = append(all, "route "+route.Destination+" via "+route.NextHop)
	}
	for _, port := range u.cloud.Ports() {
		for _, pair := range port.AllowedAddressPairs {
			all = append(all, "pair "+pair.IPAddress+" on "+port.ID)
		}
	}
	return all
}

// wantServed checks a new node, which counts as working from then on.
func (u *untidyCluster) wantServed(node *v1.Node, podNetwork []string) {
	if nodestate.Uninitialized(node) || !routes.HadRoute(node) {
		u.t.Fatalf("--cluster-cidr=%s: the new %s is not open: %v", u.setup.flags.ClusterCIDR, node.Name, node.Status.Conditions)
	}
	all := strings.Join(podNetwork, "\n")
	for _, cidr := range node.Spec.PodCIDRs {
		if !strings.Contains(all, "pair "+cidr) || strings.Contains(all, "route "+cidr) == u.pairsOnly {
			u.t.Errorf("%s of the new %s is not served:\n%s", cidr, node.Name, all)
		}
	}
	u.addresses[node.Name] = slices.DeleteFunc(node.Status.Addresses, func(a v1.NodeAddress) bool { return a.Type == v1.NodeHostName })
}

// watchWorkingNodes checks every version of the Nodes that work, until stop is called.
func (u *untidyCluster) watchWorkingNodes() (stop func()) {
	changes, err := u.api.CoreV1().Nodes().Watch(u.t.Context(), metav1.ListOptions{})
	if err != nil {
		u.t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for change := range changes.ResultChan() {
			node, ok := change.Object.(*v1.Node)
			if !ok || u.addresses[node.Name] == nil {
				continue
			}
			if change.Type == watch.Deleted || kubetest.Condition(node, v1.NodeNetworkUnavailable) != v1.ConditionFalse {
				u.t.Errorf("--cluster-cidr=%s: %s was closed or removed", u.setup.flags.ClusterCIDR, node.Name)
			}
			got, want := node.Status.Addresses, u.addresses[node.Name]
			kept := slices.DeleteFunc(slices.Clone(got), func(a v1.NodeAddress) bool { return !slices.Contains(want, a) })
			if !slices.Equal(kept, want) || got[0] != want[0] {
				u.t.Errorf("%s has the addresses %v, and had %v", node.Name, got, want)
			}
		}
	}()
	return func() {
		changes.Stop()
		<-done
	}
}
