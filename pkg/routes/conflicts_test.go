package routes_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/routes"
	simulator "underlay/sandbox/openstack"
)

const neighborProject = "5b84709850d341658b874b15763ae99c"

// neighbor is a server outside the cluster, with its route.
type neighbor struct {
	simulator.Server
	route simulator.RouteState
}

// addNeighbor gives a new server on a network the route and the address pair for a CIDR.
func (c *cluster) addNeighbor(networkID, cidr string) neighbor {
	s := c.cloud.AddServer(simulator.ServerSpec{Name: "neighbor", Networks: []simulator.NIC{{NetworkID: networkID}}})
	c.servers[s.Name] = s
	n := neighbor{s, route(cidr, c.addressOf(s.Name, strings.Contains(cidr, ":")))}
	c.cloud.SetAddressPairs(s.PortIDs[0], simulator.AddressPairState{IPAddress: cidr})
	c.appendRoutes(n.route)
	return n
}

// attachNetwork adds a network with the subnet 10.5.0.0/24 to the router.
func (c *cluster) attachNetwork(spec simulator.NetworkSpec) string {
	spec.Name, spec.Subnets = "added", []string{"10.5.0.0/24"}
	added := c.cloud.AddNetwork(spec)
	c.cloud.AttachSubnet(c.cloud.RouterID, added.SubnetIDs[0])
	return added.ID
}

// wantWithheld checks that a node is unavailable because of a route, which is kept, and that it has no route or pair.
func (c *cluster) wantWithheld(i int, other simulator.RouteState) {
	c.t.Helper()
	c.wantNetworkOf(i, v1.ConditionTrue)
	message := condition(c.node(nodeName(i), nil), v1.NodeNetworkUnavailable).Message
	if !strings.Contains(message, other.Destination+" to "+other.NextHop) || !strings.Contains(message, "cluster CIDR") {
		c.t.Errorf("got the message %q, want the route %v and the fix", message, other)
	}
	kept := false
	for _, r := range c.cloud.Router(c.cloud.RouterID).Routes {
		kept = kept || r == other
		if r.NextHop == c.addressOf(nodeName(i), strings.Contains(other.NextHop, ":")) {
			c.t.Errorf("the router has %v beside %v", r, other)
		}
	}
	if !kept {
		c.t.Errorf("the route %v was removed", other)
	}
	if pairs := c.pairsOf(nodeName(i)); len(pairs) >= len(c.podCIDRs(i)) {
		c.t.Errorf("the waiting node has the pairs %v", pairs)
	}
}

func TestConflict_ByPrefix(t *testing.T) {
	for cidr, conflicts := range map[string]bool{
		"10.244.1.0/24": true, "10.244.0.0/22": true, "10.244.1.128/26": true, "fd00:244:0:2::/64": true, "fd00:244::/56": true,
		"10.244.2.0/24": false, clusterCIDR4: false, "10.0.0.0/8": false, "0.0.0.0/0": false, "::/0": false,
	} {
		t.Run(cidr, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, dualStack)
				other := w.addNeighbor(w.cloud.Nodes.ID, cidr)
				w.join(1, 2)
				p := w.start()
				defer p.end()
				pass(time.Minute)
				if !conflicts {
					w.wantRoutes(other.route)
					w.wantNetwork(v1.ConditionFalse)
					return
				}
				w.wantWithheld(1, other.route)
				if got := eventsWith(p, "Warning ForeignNextHop"); len(got) != 1 || !strings.Contains(got[0], "already routes "+cidr) {
					t.Errorf("got the events %q, want one that names the route", got)
				}
			})
		})
	}
}

// The controller has cached the router, its subnets and the ports before the other route appears.
func TestConflict_AppearsJustBeforeNode(t *testing.T) {
	const cidr = "10.244.1.0/24"
	ofOtherProject := func(w *cluster, networkID, address string) simulator.RouteState {
		id := w.cloud.AddPort(simulator.PortSpec{NetworkID: networkID, FixedIPs: []string{address}, ProjectID: neighborProject})
		w.cloud.SetAddressPairs(id, simulator.AddressPairState{IPAddress: cidr})
		w.appendRoutes(route(cidr, address))
		return route(cidr, address)
	}
	for name, arrange := range map[string]func(*cluster) simulator.RouteState{
		"on the same subnet": func(w *cluster) simulator.RouteState { return w.addNeighbor(w.cloud.Nodes.ID, cidr).route },
		"on a new subnet": func(w *cluster) simulator.RouteState {
			return w.addNeighbor(w.attachNetwork(simulator.NetworkSpec{}), cidr).route
		},
		"without port security": func(w *cluster) simulator.RouteState {
			other := w.addNeighbor(w.cloud.Nodes.ID, cidr)
			w.cloud.SetAddressPairs(other.PortIDs[0])
			w.cloud.SetPortSecurity(other.PortIDs[0], false)
			return other.route
		},
		"of another project": func(w *cluster) simulator.RouteState { return ofOtherProject(w, w.cloud.Nodes.ID, "10.0.7.7") },
		"on a shared network": func(w *cluster) simulator.RouteState {
			return ofOtherProject(w, w.attachNetwork(simulator.NetworkSpec{ProjectID: neighborProject, Shared: true}), "10.5.0.7")
		},
		"on a hidden network": func(w *cluster) simulator.RouteState {
			return ofOtherProject(w, w.attachNetwork(simulator.NetworkSpec{ProjectID: neighborProject}), "10.5.0.7")
		},
	} {
		t.Run(name, func(t *testing.T) {
			onBoth(t, func(t *testing.T, neutron clusterOption) {
				w := newCluster(t, neutron)
				w.join(0, 1)
				p := w.start()
				pass(42 * time.Second)
				other := arrange(w)
				w.join(1, 2)
				pass(time.Minute)
				w.wantWithheld(1, other)
				p.end()
				w.forgetLedger()
				defer w.start().end()
				pass(time.Minute)
				w.wantWithheld(1, other)
				w.wantNetworkOf(0, v1.ConditionFalse)
			})
		})
	}
}

// The port list already has the node's server, so only the router has to be read.
func TestConflict_AppearsBeforeListedNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t)
		w.join(0, 1)
		node := w.server(1)
		defer w.start().end()
		pass(42 * time.Second)
		other := w.addNeighbor(w.cloud.Nodes.ID, node.Spec.PodCIDR)
		w.register(node)
		pass(time.Minute)
		w.wantWithheld(1, other.route)
	})
}

// waitingCluster runs a cluster whose node 0 waits because of a neighbor.
func waitingCluster(t *testing.T, test func(w *cluster, other neighbor)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t)
		other := w.addNeighbor(w.cloud.Nodes.ID, w.podCIDRs(0)[0])
		w.join(0, 1)
		defer w.start().end()
		pass(62 * time.Second)
		w.wantWithheld(0, other.route)
		test(w, other)
	})
}

func TestConflict_Ends(t *testing.T) {
	for name, tc := range map[string]struct {
		end    func(*cluster, neighbor)
		within time.Duration
	}{
		"the other cluster removes its node": {func(w *cluster, other neighbor) {
			w.cloud.SetRoutes(w.cloud.RouterID, nil)
			w.cloud.SetAddressPairs(other.PortIDs[0])
		}, 10 * time.Second},
		"the server is deleted": {func(w *cluster, other neighbor) { w.cloud.DeleteServer(other.ID) }, 40 * time.Second},
		"the route is removed":  {func(w *cluster, _ neighbor) { w.cloud.SetRoutes(w.cloud.RouterID, nil) }, 50 * time.Second},
		"the server becomes a node": {func(w *cluster, other neighbor) {
			node := w.serverWithPods(5, "10.244.5.0/24")
			node.Name, node.Spec.ProviderID, node.Status.NodeInfo.SystemUUID = other.Name, "openstack:///"+other.ID, other.ID
			node.Status.Addresses = []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: other.route.NextHop}}
			w.register(node)
		}, 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			waitingCluster(t, func(w *cluster, other neighbor) {
				tc.end(w, other)
				pass(tc.within)
				w.wantNetwork(v1.ConditionFalse)
				w.wantRoutes()
				w.wantPairs()
			})
		})
	}
}

// The other cluster restores what a provisioner has removed, and must not find its CIDR taken.
func TestConflict_OutlastsRepairs(t *testing.T) {
	waitingCluster(t, func(w *cluster, other neighbor) {
		w.cloud.SetRoutes(w.cloud.RouterID, nil)
		pass(35 * time.Second)
		w.appendRoutes(other.route)
		pass(reconcile)
		w.wantWithheld(0, other.route)
		w.cloud.SetAddressPairs(other.PortIDs[0])
		pass(2 * time.Minute)
		w.wantWithheld(0, other.route)
	})
}

// refusedLookups is a Neutron that answers with a status to queries by address.
type refusedLookups struct {
	next   http.RoundTripper
	status int
}

func (r refusedLookups) RoundTrip(request *http.Request) (*http.Response, error) {
	if !strings.HasPrefix(request.URL.Query().Get("fixed_ips"), "ip_address=") {
		return r.next.RoundTrip(request)
	}
	answer := httptest.NewRecorder()
	answer.WriteHeader(r.status)
	return answer.Result(), nil
}

// A lookup that fails changes nothing. One that is forbidden leaves the decision to the project's ports.
func TestConflict_LookupFails(t *testing.T) {
	for status, want := range map[int]int{http.StatusServiceUnavailable: 0, http.StatusForbidden: 2} {
		synctest.Test(t, func(t *testing.T) {
			w := newCluster(t)
			w.through = func(next http.RoundTripper) http.RoundTripper { return refusedLookups{next, status} }
			w.appendRoutes(route(w.podCIDRs(0)[0], "10.0.7.7"))
			w.join(0, 1)
			defer w.start().end()
			pass(time.Minute)
			if got := w.routerWrites(); got != want {
				t.Errorf("status %d: got %d router writes, want %d", status, got, want)
			}
		})
	}
}

// An earlier release has added a second next hop, from a subnet that is new to this process.
func TestConflict_WorkingNodeStaysOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t)
		w.join(0, 1)
		p := w.start()
		defer p.end()
		pass(time.Minute)
		other := w.addNeighbor(w.attachNetwork(simulator.NetworkSpec{}), w.podCIDRs(0)[0])
		pass(40 * time.Second)
		w.wantRoutes(other.route)
		w.wantNetwork(v1.ConditionFalse)
		if got := eventsWith(p, "Warning ForeignNextHop"); len(got) != 1 || !strings.Contains(got[0], "is sent there instead") {
			t.Errorf("got the events %q, want one about the second next hop", got)
		}
		w.cloud.DeleteServer(other.ID)
		pass(time.Minute)
		w.wantRoutes()
	})
}

// A lost route is restored within or around the route of another server, but never beside it.
func TestConflict_LostRoute(t *testing.T) {
	for cidr, restored := range map[string]bool{"10.244.0.0/17": true, "10.244.0.9/32": true, "10.244.0.0/24": false} {
		synctest.Test(t, func(t *testing.T) {
			w := newCluster(t)
			w.join(0, 1)
			defer w.start().end()
			pass(time.Minute + time.Second)
			w.cloud.SetRoutes(w.cloud.RouterID, nil)
			other := w.addNeighbor(w.cloud.Nodes.ID, cidr)
			pass(time.Minute)
			if !restored {
				w.wantWithheld(0, other.route)
				return
			}
			w.wantRoutes(other.route)
			w.wantNetwork(v1.ConditionFalse)
		})
	}
}

func TestConflict_OwnStaleRouteReplaced(t *testing.T) {
	for name, arrange := range map[string]func(*cluster){
		"the node was deleted after the migration": func(w *cluster) {
			p := w.start()
			pass(time.Minute)
			p.end()
			w.leave(0, 1, false)
		},
		"the node and its server were deleted before": func(w *cluster) { w.leave(0, 1, true) },
		"the node has registered with another CIDR": func(w *cluster) {
			node := w.node(nodeName(0), nil)
			w.leave(0, 1, false)
			node.ResourceVersion, node.UID, node.Status.Conditions = "", "again", nil
			node.Spec.PodCIDR, node.Spec.PodCIDRs = w.podCIDRs(9)[0], w.podCIDRs(9)
			w.register(node)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t)
				w.inherit(w.server(0))
				arrange(w)
				w.register(w.serverWithPods(1, w.podCIDRs(0)[0]))
				p := w.start()
				defer p.end()
				pass(5 * time.Second)
				w.wantRoutes()
				w.wantPairs()
				w.wantNetwork(v1.ConditionFalse)
				if got := p.warnings(); len(got) > 0 {
					t.Errorf("got the warnings %q", got)
				}
			})
		})
	}
}

func TestConflict_InPreview(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t)
		other := w.addNeighbor(w.cloud.Nodes.ID, w.podCIDRs(0)[0])
		preview, err := w.alone(w.server(0)).Preview(t.Context())
		if err != nil || len(preview.Steps) > 0 || len(preview.Problems) != 1 {
			t.Fatalf("got %+v (%v), want one problem and no step", preview, err)
		}
		if got := preview.Problems[0].Err.Error(); !strings.Contains(got, other.PortIDs[0]) {
			t.Errorf("got %q, want the other port", got)
		}
	})
}

func TestConditionMessage_FollowsPodCIDR(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, maxRoutes(1))
		w.join(0, 1)
		node := w.server(1)
		node.Spec.PodCIDR, node.Spec.PodCIDRs = "", nil
		w.register(node)
		if err := routes.NewGate(w.kube).Close(t.Context(), w.node(node.Name, nil)); err != nil {
			t.Fatal(err)
		}
		before := condition(w.node(node.Name, nil), v1.NodeNetworkUnavailable)
		if !strings.Contains(before.Message, "no pod CIDR") {
			t.Errorf("got %q, want the missing pod CIDR", before.Message)
		}
		defer w.start().end()
		pass(time.Minute)
		w.node(node.Name, func(n *v1.Node) { n.Spec.PodCIDR, n.Spec.PodCIDRs = w.podCIDRs(1)[0], w.podCIDRs(1) })
		pass(time.Minute)
		after := condition(w.node(node.Name, nil), v1.NodeNetworkUnavailable)
		if strings.Contains(after.Message, "no pod CIDR") || !after.LastTransitionTime.Equal(&before.LastTransitionTime) {
			t.Errorf("got %+v, want another message in the same condition", after)
		}
		if got := condition(w.node(nodeName(0), nil), v1.NodeNetworkUnavailable).Message; got != "RouteController created a route" {
			t.Errorf("the available node has the message %q", got)
		}
	})
}
