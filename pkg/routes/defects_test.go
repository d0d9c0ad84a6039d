package routes_test

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	cloudproviderapi "k8s.io/cloud-provider/api"

	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
)

// The names of these tests point to what users of kubernetes/cloud-provider-openstack
// met: issues of that repository by number, or defects seen when it was run.

// Two concurrent CreateRoutes of one node must not overwrite each other's pair.
func TestPairs_DualStack(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron, dualStack)
		w.join(0, 20)
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		w.wantPairs()
		atMost(t, "port writes", w.portWrites(), 20)
	})
}

// A pair that is lost while its route stays is put back, whoever lost it.
func TestPairs_Repaired(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron, dualStack)
		w.join(0, 2)
		port := w.servers[nodeName(0)].PortIDs[0]
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		w.cloud.SetAddressPairs(port, simulator.AddressPairState{IPAddress: w.podCIDRs(0)[1]},
			simulator.AddressPairState{IPAddress: "10.0.99.99", MACAddress: "fa:16:3e:11:22:33"})
		pass(time.Minute)
		want := []string{"10.0.99.99", w.podCIDRs(0)[0], w.podCIDRs(0)[1]}
		slices.Sort(want)
		if diff := cmp.Diff(want, w.pairsOf(nodeName(0))); diff != "" {
			t.Errorf("pairs (-want +got):\n%s", diff)
		}
	})
}

// Routes of others on a shared router survive, outside
// the cluster CIDR and inside it.
func TestRoutesOfOthers_Survive(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		foreign := []simulator.RouteState{
			route("192.168.50.0/24", "10.0.0.77"),
			route("10.250.7.0/24", "10.0.0.78"),      // in the cluster CIDR, of no node of ours
			route("FD12:0000:1::/64", "10.0.200.11"), // a non-canonical spelling
			route("0.0.0.0/1", "10.0.0.79"),
		}
		w.cloud.SetRoutes(w.cloud.RouterID, foreign)
		w.join(0, 5)
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		w.wantRoutes(foreign...)
		w.leave(0, 5, true)
		pass(time.Minute)
		w.wantRoutes(foreign...)
	})
}

// Many writers of one router are one write.
func TestBatch_ParallelWriters(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		w.join(0, 100)
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		w.wantRoutes()
		atMost(t, "router writes", w.routerWrites(), 3)
		atMost(t, "calls in all", w.cloud.Count("*"), 100+20)
	})
}

// If ports are not filtered, or do not support address pairs, the route is kept and nothing is written to ports.
func TestPairs_NotNeeded(t *testing.T) {
	t.Run("no extension", func(t *testing.T) {
		onBoth(t, func(t *testing.T, neutron clusterOption) {
			w := newCluster(t, neutron, func(_ *cluster, o *simulator.Options) { o.AddressPairs = new(bool) })
			w.join(0, 3)
			p := w.start()
			defer p.end()
			w.settle(time.Minute)
			w.wantRoutes()
			atMost(t, "port writes", w.portWrites(), 0)
		})
	})
	t.Run("port security off", func(t *testing.T) {
		onBoth(t, func(t *testing.T, neutron clusterOption) {
			w := newCluster(t, neutron)
			w.join(0, 3)
			w.cloud.SetPortSecurity(w.servers[nodeName(1)].PortIDs[0], false)
			p := w.start()
			defer p.end()
			w.settle(time.Minute)
			w.wantRoutes()
			atMost(t, "port writes", w.portWrites(), 2)
			pass(5 * time.Minute)
			atMost(t, "port writes later", w.portWrites(), 2)
		})
	})
	t.Run("port security turned off behind our back", func(t *testing.T) {
		onBoth(t, func(t *testing.T, neutron clusterOption) {
			w := newCluster(t, neutron)
			w.join(0, 2)
			p := w.start()
			defer p.end()
			w.settle(time.Minute)
			w.cloud.SetPortSecurity(w.servers[nodeName(1)].PortIDs[0], false)
			pass(5 * time.Minute)
			w.wantRoutes()
			w.wantNetwork(v1.ConditionFalse)
			atMost(t, "port writes", w.portWrites(), 2)
		})
	})
}

// A route whose node and instance are gone is removed, also when both were deleted while no controller was running.
func TestRoutes_OrphanRemoved(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		w.join(0, 3)
		p := w.start()
		w.settle(time.Minute)
		p.end()
		w.leave(1, 2, true)
		p = w.start()
		defer p.end()
		pass(time.Minute)
		w.wantRoutes()
		if got := w.ledger(); len(got) != 2 {
			t.Errorf("the ledger has %q, want the two routes that are left", got)
		}
	})
}

// A pod CIDR given to another node must not keep the old next hop beside the new one.
func TestRoutes_ReusedPodCIDR(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		w.join(0, 2)
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		w.leave(0, 1, true)
		heir := w.server(7)
		heir.Spec.PodCIDRs, heir.Spec.PodCIDR = w.podCIDRs(0), w.podCIDRs(0)[0]
		w.register(heir)
		w.settle(time.Minute)
		pass(20 * time.Second)
		w.wantRoutes()
		w.wantPairs()
	})
}

// openstack-cloud-controller-manager wrote these routes and pairs; we come later, and the node goes after that.
func TestRoutes_Adopted(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		w.join(0, 3)
		p := w.start()
		w.settle(time.Minute)
		p.end()
		w.forgetLedger()
		w.cloud.ResetCalls()
		p = w.start()
		pass(30 * time.Second)
		atMost(t, "writes to take over what is right", w.cloud.Count("PUT *"), 0)
		p.end()
		w.leave(0, 1, true)
		p = w.start()
		defer p.end()
		pass(30 * time.Second)
		w.wantRoutes()
	})
}

func TestRoutes_NodeAddressChanged(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		w.join(0, 3)
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		w.cloud.SetPortFixedIPs(w.servers[nodeName(1)].PortIDs[0], "10.0.9.9")
		w.node(nodeName(1), func(n *v1.Node) {
			n.Status.Addresses = []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: "10.0.9.9"}}
		})
		pass(25 * time.Second)
		w.wantRoutes()
		w.wantPairs()
	})
}

// The Node need not say so: the port does.
func TestRoutes_PortAddressChanged(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		w.join(0, 3)
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		w.cloud.SetPortFixedIPs(w.servers[nodeName(1)].PortIDs[0], "10.0.9.9")
		pass(90 * time.Second)
		w.wantRoutes()
	})
}

// A foreign port as a second next hop of a node's pod CIDR is reported, not removed.
func TestRoutes_ContestedPodCIDR(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		w.join(0, 2)
		w.cloud.AddPort(simulator.PortSpec{Name: "somebody", NetworkID: w.cloud.Nodes.ID, FixedIPs: []string{"10.0.7.7"}})
		foreign := route(w.podCIDRs(1)[0], "10.0.7.7")
		w.cloud.SetRoutes(w.cloud.RouterID, []simulator.RouteState{foreign})
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		pass(5 * time.Minute)
		w.wantRoutes(foreign)
		events := slices.DeleteFunc(p.recordedEvents(), func(e string) bool { return !strings.Contains(e, "ForeignNextHop") })
		if len(events) != 1 || !strings.Contains(events[0], "10.0.7.7") {
			t.Errorf("got events %q, want one that names 10.0.7.7", events)
		}
	})
}

// A route for one of our pod CIDRs whose next hop no longer exists has no other owner, and is removed.
func TestRoutes_StaleNextHop(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		w.join(0, 2)
		w.cloud.SetRoutes(w.cloud.RouterID, []simulator.RouteState{route(w.podCIDRs(1)[0], "10.0.7.7")})
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		w.wantRoutes()
	})
}

// Pod CIDRs are compared by string: the node's own spelling must come back.
func TestRoutes_NonCanonicalCIDR(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron, dualStack)
		node := w.server(0)
		node.Spec.PodCIDRs = []string{"10.244.0.7/24", "FD00:244:0:0001:0::/64"}
		node.Spec.PodCIDR = node.Spec.PodCIDRs[0]
		w.register(node)
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		w.cloud.ResetCalls()
		pass(5 * time.Minute)
		atMost(t, "writes", w.cloud.Count("PUT *"), 0)
		want := []simulator.RouteState{
			route("10.244.0.0/24", w.addressOf(node.Name, false)), route("fd00:244:0:1::/64", w.addressOf(node.Name, true)),
		}
		if diff := cmp.Diff(want, sortRoutesByNodePriority(w.cloud.Router(w.cloud.RouterID).Routes)); diff != "" {
			t.Errorf("routes (-want +got):\n%s", diff)
		}
	})
}

// ledger is what the ConfigMap has.
func (c *cluster) ledger() []string {
	c.t.Helper()
	found := kubetest.Get(c.t, c.kube.CoreV1().ConfigMaps("kube-system"), "underlay-routes")
	return strings.Split(strings.TrimSpace(found.Data["routes"]), "\n")
}

func (c *cluster) forgetLedger() {
	c.t.Helper()
	if err := c.kube.CoreV1().ConfigMaps("kube-system").Delete(c.t.Context(), "underlay-routes", metav1.DeleteOptions{}); err != nil {
		c.t.Fatal(err)
	}
}

// A node whose server is gone, while its Node is still there, stops
// nothing for the others. Its own route is kept.
func TestRoutes_NodeWithoutPorts(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		w.join(0, 3)
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		orphan := route(w.podCIDRs(1)[0], w.addressOf(nodeName(1), false))
		w.cloud.DeleteServer(w.servers[nodeName(1)].ID)
		pass(2 * time.Minute) // until a list of ports shows it
		w.join(3, 4)
		w.cloud.SetRoutes(w.cloud.RouterID, []simulator.RouteState{orphan})
		pass(time.Minute)
		want := []simulator.RouteState{orphan}
		for _, i := range []int{0, 2, 3} {
			want = append(want, route(w.podCIDRs(i)[0], w.addressOf(nodeName(i), false)))
		}
		if diff := cmp.Diff(sortRoutesByNodePriority(want), sortRoutesByNodePriority(w.cloud.Router(w.cloud.RouterID).Routes)); diff != "" {
			t.Errorf("routes of the router (-want +got):\n%s", diff)
		}
	})
}

// Credentials for another project show no port at all. Nothing may follow from that.
func TestEmptyPortList_RemovesNothing(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		w.join(0, 5)
		p := w.start()
		w.settle(time.Minute)
		p.end()
		w.through = func(next http.RoundTripper) http.RoundTripper { return noPorts{next} }
		w.cloud.ResetCalls()
		p = w.start()
		defer p.end()
		pass(10 * time.Minute)
		w.wantRoutes()
		w.wantPairs()
		w.wantNetwork(v1.ConditionFalse)
		wantError(t, p, "none is visible", "project")
		atMost(t, "writes", w.cloud.Count("PUT *"), 0)
	})
}

// An uninitialized node is no evidence about the port list: it does not make an empty list trusted.
func TestEmptyPortList_NewNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t)
		w.join(0, 3)
		p := w.start()
		w.settle(time.Minute)
		p.end()
		w.through = func(next http.RoundTripper) http.RoundTripper { return noPorts{next} }
		w.register(&v1.Node{
			ObjectMeta: metav1.ObjectMeta{Name: "new"},
			Spec:       v1.NodeSpec{Taints: []v1.Taint{{Key: cloudproviderapi.TaintExternalCloudProvider, Effect: v1.TaintEffectNoSchedule}}},
			Status:     v1.NodeStatus{Conditions: []v1.NodeCondition{{Type: v1.NodeNetworkUnavailable, Status: v1.ConditionFalse}}},
		})
		p = w.start()
		defer p.end()
		pass(time.Minute)
		w.wantNetwork(v1.ConditionFalse)
		wantError(t, p, "none is visible", "project")
	})
}

// noPorts is a Neutron that lists no ports of servers.
type noPorts struct{ next http.RoundTripper }

func (n noPorts) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.Method != http.MethodGet || !strings.HasSuffix(request.URL.Path, "/ports") || request.URL.Query().Has("device_id") {
		return n.next.RoundTrip(request)
	}
	empty := httptest.NewRecorder()
	empty.Header().Set("Content-Type", "application/json")
	_, err := empty.WriteString(`{"ports":[]}`)
	return empty.Result(), err
}

// Another client creates a port and routes a pod CIDR of ours to it at once, before any list of ports shows it.
func TestRoutes_NewPortKept(t *testing.T) {
	onBoth(t, func(t *testing.T, neutron clusterOption) {
		w := newCluster(t, neutron)
		w.join(0, 2)
		p := w.start()
		defer p.end()
		w.settle(time.Minute)
		w.cloud.AddPort(simulator.PortSpec{Name: "new", NetworkID: w.cloud.Nodes.ID, FixedIPs: []string{"10.0.7.7"}})
		foreign := route(w.podCIDRs(1)[0], "10.0.7.7")
		w.cloud.SetRoutes(w.cloud.RouterID, append(w.cloud.Router(w.cloud.RouterID).Routes, foreign))
		pass(30 * time.Second)
		w.wantRoutes(foreign)
	})
}
