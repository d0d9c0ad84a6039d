package cloudprovider

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

// crowded has enough of others for the lists of ports and servers to be narrowed.
var crowded = setup{crowd: cloudtest.Crowd{Ports: 500, Servers: 250, Balancers: 3, FloatingIPs: 3}, config: "[LoadBalancer]\nmanage-security-groups=true"}

// Each limit is less than half of what whole lists of that kind would cost.
func TestCrowdedProject_BytesAtRest(t *testing.T) {
	skip.Slow(t)
	s := crowded
	s.crowd.Balancers = 210
	s.run(t, 3, 5, func(m *manager) {
		elsewhere := kubetest.Node(simulator.Server{Name: "elsewhere", Addresses: []string{"10.0.9.9"}})
		elsewhere.Spec.ProviderID = "other://elsewhere" // no list will ever have its port
		kubetest.Create(m.t, m.api.CoreV1().Nodes(), elsewhere)
		time.Sleep(5 * time.Minute)

		const minutes = 30
		m.cloud.ResetCalls()
		time.Sleep(minutes * time.Minute)
		for path, most := range map[string]int{"/ports": 20_000, "/servers": 10_000, "/lbaas/": 50_000, "/": 100_000} {
			got := 0
			for _, call := range m.cloud.Calls() {
				if strings.Contains(call.Path, path) {
					got += call.Bytes
				}
			}
			if got /= minutes; got > most || got == 0 {
				m.t.Errorf("%s: got %d bytes a minute, want some, and at most %d", path, got, most)
			}
		}
	})
}

func (m *manager) server(name string) simulator.ServerState {
	all := m.cloud.Servers()
	return all[slices.IndexFunc(all, func(s simulator.ServerState) bool { return s.Name == name })]
}

func (m *manager) portOf(name string) simulator.PortState {
	id, all := m.server(name).ID, m.cloud.Ports()
	return all[slices.IndexFunc(all, func(p simulator.PortState) bool { return p.DeviceID == id })]
}

func (m *manager) node(name string) *v1.Node {
	m.t.Helper()
	node, err := m.api.CoreV1().Nodes().Get(m.t.Context(), name, metav1.GetOptions{})
	if err != nil {
		m.t.Fatal(err)
	}
	return node
}

func TestCrowdedProject_NodeJoinsAndLeaves(t *testing.T) {
	crowded.run(t, 2, 1, func(m *manager) {
		m.join(2)
		time.Sleep(time.Minute)
		if port := m.portOf("node-2"); len(port.AllowedAddressPairs) != 1 || len(port.SecurityGroups) != 2 {
			m.t.Errorf("got %+v, want the pod CIDR and the Service's group", port)
		}
		m.cloud.SetAddressPairs(m.portOf("node-0").ID)
		if err := m.api.CoreV1().Nodes().Delete(m.t.Context(), "node-2", metav1.DeleteOptions{}); err != nil {
			m.t.Fatal(err)
		}
		time.Sleep(2 * time.Minute)
		if port := m.portOf("node-2"); len(port.AllowedAddressPairs) != 0 || len(port.SecurityGroups) != 1 {
			m.t.Errorf("got %+v, want nothing of the cluster at the server that has left", port)
		}
		if port := m.portOf("node-0"); len(port.AllowedAddressPairs) != 1 {
			m.t.Errorf("got %+v, want the address pair restored", port)
		}
	})
}

// The second Node is matched by its name only, while the list for the first one is still cached.
func TestCrowdedProject_SubportOfANewNode(t *testing.T) {
	crowded.run(t, 1, 0, func(m *manager) {
		server := m.cloud.Boot("trunked")
		m.cloud.AddTrunk("trunk", server.PortIDs[0], m.cloud.AddPort(simulator.PortSpec{NetworkID: m.cloud.Nodes.ID, FixedIPs: []string{"10.0.9.9"}}))
		m.join(1)
		time.Sleep(5 * time.Second)
		kubetest.Create(m.t, m.api.CoreV1().Nodes(), kubetest.NewNode("trunked", "10.244.9.0/24"))
		time.Sleep(5 * time.Second)
		if got := m.node("trunked").Status.Addresses; !slices.Contains(got, v1.NodeAddress{Type: v1.NodeInternalIP, Address: "10.0.9.9"}) {
			m.t.Errorf("got %v, want the subport's address too", got)
		}
	})
}

func TestCrowdedProject_ContestedRouteStays(t *testing.T) {
	crowded.run(t, 1, 0, func(m *manager) {
		m.cloud.AddPort(simulator.PortSpec{NetworkID: m.cloud.Nodes.ID, FixedIPs: []string{"10.0.9.9"}})
		foreign := simulator.RouteState{Destination: "10.244.0.0/24", NextHop: "10.0.9.9"}
		m.cloud.SetRoutes(m.cloud.RouterID, append(m.cloud.Router(m.cloud.RouterID).Routes, foreign))
		time.Sleep(5 * time.Minute)
		if got := m.cloud.Router(m.cloud.RouterID).Routes; !slices.Contains(got, foreign) {
			m.t.Errorf("got %v, want the route to a port of somebody else kept", got)
		}
	})
}

func TestCrowdedProject_UsersPort(t *testing.T) {
	crowded.run(t, 1, 0, func(m *manager) {
		port := m.cloud.AddPort(simulator.PortSpec{NetworkID: m.cloud.Nodes.ID})
		time.Sleep(time.Minute)
		s := service2Ports(0)
		s.Annotations = map[string]string{spec.PortID: strings.ToUpper(port)}
		kubetest.Create(m.t, m.api.CoreV1().Services("shop"), s)
		time.Sleep(2 * time.Minute)
		if !slices.ContainsFunc(m.cloud.LoadBalancers(), func(b simulator.LoadBalancerState) bool { return b.VIPPortID == port }) {
			m.t.Errorf("got no load balancer on port %s", port)
		}
	})
}

// Requests by filter would wait for the writes of address pairs, and no node is initialized before the last of them.
func TestLargeCluster_ListsAllPorts(t *testing.T) {
	for _, others := range []int{0, 650} {
		synctest.Test(t, func(t *testing.T) {
			w := newProcess(t, "", RouteFlags{})
			w.cloud.SetQuota(w.cloud.ProjectID(), "port", -1)
			cloudtest.Crowd{Ports: others}.Add(w.cloud.Cloud)
			network := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "large", Subnets: []string{"10.8.0.0/16"}})
			for i := range 700 {
				server := w.cloud.AddServer(simulator.ServerSpec{Name: fmt.Sprint("server-", i), Networks: []simulator.NIC{{NetworkID: network.ID}}})
				node := kubetest.NewNode(server.Name)
				node.Status.NodeInfo.SystemUUID = server.ID
				kubetest.Create(t, w.cluster.CoreV1().Nodes(), node)
			}
			w.lead(t)
			defer func() { _ = w.provider.Stop(context.Background()) }()
			for range 2 {
				if _, err := w.provider.client.ClusterPorts(t.Context(), 0); err != nil {
					t.Fatal(err)
				}
			}
			if slices.ContainsFunc(w.cloud.Calls(), func(c simulator.Call) bool { return c.Path == "/v2.0/ports" && c.Query.Has("device_id") }) {
				t.Errorf("with %d ports of others, the cluster's ports were read by filter", others)
			}
		})
	}
}
