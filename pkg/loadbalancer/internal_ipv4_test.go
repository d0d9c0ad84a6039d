package loadbalancer_test

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

const privateIPv4 = "10.0.0.0/8 172.16.0.0/12 192.168.0.0/16"

// checkNodePortClients checks the sources of the rules in managed groups for a NodePort.
func (f *fixture) checkNodePortClients(nodePort int, want string) {
	f.t.Helper()
	var got []string
	for _, group := range f.cloud.SecurityGroups() {
		for _, rule := range group.Rules {
			if strings.HasPrefix(group.Name, "lb-sg-") && rule.Direction == "ingress" && rule.PortMin == nodePort {
				got = append(got, rule.RemotePrefix)
			}
		}
	}
	if slices.Sort(got); strings.Join(got, " ") != want {
		f.t.Errorf("NodePort %d allows %v, want %s", nodePort, got, want)
	}
}

// newFixtureOnExternalNetwork returns a fixture whose only node is attached to an external network.
func newFixtureOnExternalNetwork(t *testing.T, conf ...string) *fixture {
	t.Helper()
	w := newFixture(t, 0, configured(conf...))
	w.cloud.Nodes = w.cloud.AddNetwork(simulator.NetworkSpec{Name: "direct", Subnets: []string{"198.51.100.0/24"}, External: true, Shared: true})
	server := w.cloud.AddServer(simulator.ServerSpec{Name: nodeName(0), Networks: []simulator.NIC{{NetworkID: w.cloud.Nodes.ID}}})
	kubetest.Create(t, w.kube.CoreV1().Nodes(), kubetest.Node(server))
	return w
}

func withPublicAddress(n *v1.Node) {
	n.Status.Addresses = append(n.Status.Addresses, v1.NodeAddress{Type: v1.NodeExternalIP, Address: "203.0.113.99"})
}

func TestInternalIPv4_NodePortRules(t *testing.T) {
	life(t, 1, ovnWithGroups, nil, func(_ *testing.T, w *fixture, p *process) {
		w.changeNode(0, withPublicAddress)
		w.cloud.AddNetwork(simulator.NetworkSpec{Name: "routed", Subnets: []string{"198.51.100.0/24"}})
		p.end()
		p = w.start()
		defer p.end()
		w.service("db", internal, tcp(1433))
		w.change("web", internal)
		pass(3 * time.Minute)
		w.checkNodePortClients(31433, privateIPv4+" 198.51.100.0/24")
		w.checkNodePortClients(30080, privateIPv4+" 198.51.100.0/24")
		p.noWarning()
	})
}

func TestInternalIPv4_DefaultSubnetOfInternalLB(t *testing.T) {
	life(t, 1, append([]string{"internal-lb=true"}, ovnWithGroups...), nil, func(_ *testing.T, w *fixture, _ *process) {
		w.checkNodePortClients(30080, "0.0.0.0/0")
	})
	inBubble(t, func(t *testing.T) {
		w := newFixtureOnExternalNetwork(t, "internal-lb=true")
		defer w.start().end()
		w.service("web", nil)
		w.settle(3 * time.Minute)
		w.checkAllowed(80, "0.0.0.0/0")
	})
}

func TestInternalIPv4_UsersOpenNodePortsOnlyWarn(t *testing.T) {
	for _, conf := range [][]string{ovnWithGroups, {"lb-provider=ovn"}} {
		for _, public := range []bool{true, false} {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 1, configured(conf...))
				w.openNodePorts("0.0.0.0/0")
				if public {
					w.changeNode(0, withPublicAddress)
				}
				p := w.start()
				defer p.end()
				w.service("web", internal)
				w.settle(3 * time.Minute)
				w.wantCondition("web", "True Served", "")
				if got := p.heard("NodePortsExposed"); got != public {
					t.Errorf("%v: got a warning: %t, want %t", conf, got, public)
				}
			})
		}
	}
}

func TestInternalIPv4_OpenRuleOfEarlierReleaseStays(t *testing.T) {
	life(t, 1, ovnWithGroups, func(s *v1.Service) { internal(s); withSourceRanges("0.0.0.0/0")(s) }, func(t *testing.T, w *fixture, p *process) {
		p.end()
		w.changeNode(0, withPublicAddress)
		w.change("web", func(s *v1.Service) {
			s.Spec.LoadBalancerSourceRanges = nil
			s.Annotations[spec.LoadBalancerSettings] = `{"clients-limited-by":"nodes, internal","manage-security-groups":"true"}`
		})
		w.cloud.ResetCalls()
		p = w.start()
		defer p.end()
		pass(3 * time.Minute)
		w.readOnly()
		if !p.heard("NodePortsExposed") {
			t.Error("no warning")
		}
		w.change("web", addPort(1433))
		w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
		pass(5 * time.Minute)
		w.checkNodePortClients(30080, "0.0.0.0/0")
		w.checkNodePortClients(31433, privateIPv4)
	})
}

func TestInternalIPv4_PublicVIP(t *testing.T) {
	const clients = privateIPv4 + " 198.51.100.0/24"
	for name, first := range map[string]func(*v1.Service){"new": internal, "newly internal": nil} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixtureOnExternalNetwork(t)
				p := w.start()
				defer p.end()
				w.service("web", first)
				w.settle(3 * time.Minute)
				w.change("web", internal)
				pass(time.Minute)
				w.checkAllowed(80, clients)
				w.wantCondition("web", "True Served", "")
				w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
				pass(5 * time.Minute)
				w.checkAllowed(80, clients)
				w.change("web", becomeExternal)
				pass(time.Minute)
				w.checkAllowed(80, "0.0.0.0/0")
			})
		})
	}
}

func TestInternalIPv4_MigratedPublicVIPStaysOpen(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixtureOnExternalNetwork(t)
		b := w.upstreamBalancerAtVIP(internal)
		defer w.start().end()
		pass(3 * time.Minute)
		w.checkAllowed(80, "0.0.0.0/0")
		w.wantCondition("web", "False OnExternalNetwork", "")
		w.change("web", addPort(1433))
		pass(3 * time.Minute)
		w.checkAllowed(1433, privateIPv4+" 198.51.100.0/24")
		w.cloud.DeleteLoadBalancer(b.ID)
		pass(5 * time.Minute)
		w.checkAllowed(80, "0.0.0.0/0")
		w.checkAllowed(1433, privateIPv4+" 198.51.100.0/24")
		w.change("web", becomeExternal)
		pass(time.Minute)
		w.checkAllowed(1433, "0.0.0.0/0") // the restriction was not taken for an operator's
	})
}

func TestInternalIPv4_RefusedAtOpenPublicVIP(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixtureOnExternalNetwork(t, ovnWithGroups...)
		w.openNodePorts("0.0.0.0/0")
		p := w.start()
		defer p.end()
		w.service("web", internal)
		pass(3 * time.Minute)
		p.refusedFor("cannot be enforced on external network")
	})
}

// upstreamBalancerAtVIP adds the Service web and a load balancer of cloud-provider-openstack without a floating IP.
func (f *fixture) upstreamBalancerAtVIP(change func(*v1.Service)) simulator.LoadBalancerState {
	name := "kube_service_" + clusterName + "_shop_web"
	member := map[string]any{"name": nodeName(0), "address": f.nodes()[0].Status.Addresses[0].Address, "protocol_port": 30080, "subnet_id": f.cloud.Nodes.SubnetIDs[0]}
	b := f.cloud.AddLoadBalancer(simulator.Attributes{
		"name": name, "provider": "amphora", "vip_subnet_id": f.cloud.Nodes.SubnetIDs[0], "tags": []string{name},
		"listeners": []any{map[string]any{
			"name": "listener_0_" + name, "protocol": "TCP", "protocol_port": 80, "tags": []string{name}, "allowed_cidrs": []string{"0.0.0.0/0"},
			"default_pool": map[string]any{"name": "pool_0_" + name, "protocol": "TCP", "lb_algorithm": "ROUND_ROBIN", "members": []any{member}},
		}},
	})
	f.service("web", func(s *v1.Service) {
		change(s)
		s.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: b.VIPAddress}}
	})
	return b
}

func TestInternalIPv4_OperatorsPrivateRangesAreKept(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixtureOnExternalNetwork(t)
		w.upstreamBalancerAtVIP(func(*v1.Service) {})
		defer w.start().end()
		pass(5 * time.Minute)
		w.restrictPort(80, strings.Fields(privateIPv4)...)
		pass(10 * time.Minute)
		w.checkAllowed(80, privateIPv4)
	})
}

var internalOVN = append([]string{"internal-lb=true"}, ovnWithGroups...)

func TestInternalIPv4_InternalLBFollowsPublicNode(t *testing.T) {
	life(t, 2, internalOVN, nil, func(t *testing.T, w *fixture, p *process) {
		w.changeNode(1, withPublicAddress)
		pass(time.Second) // nodes and Services have separate watches
		w.service("db", nil, tcp(1433))
		pass(3 * time.Minute)
		if !p.heard("NodePortsExposed") {
			t.Error("no warning about the Service that stays open")
		}
		w.change("web", addPort(443))
		pass(time.Minute)
		w.leave(1)
		p.end()
		defer w.start().end()
		w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
		pass(5 * time.Minute)
		w.checkNodePortClients(30080, "0.0.0.0/0")
		w.checkNodePortClients(30443, privateIPv4)
		w.checkNodePortClients(31433, privateIPv4)
		w.change("web", internal)
		pass(time.Minute)
		w.checkNodePortClients(30080, privateIPv4)
	})
}

func TestInternalIPv4_LimitIsReportedAndCanBeLifted(t *testing.T) {
	for _, conf := range [][]string{nil, ovnWithGroups} {
		inBubble(t, func(t *testing.T) {
			w := newFixtureOnExternalNetwork(t, conf...)
			p := w.start()
			defer p.end()
			w.service("web", internal)
			pass(10 * time.Minute)
			w.wantCondition("web", "True Served", "spec.loadBalancerSourceRanges")
			events := lists.Filter(p.said(), func(e string) bool { return strings.Contains(e, "spec.loadBalancerSourceRanges") })
			if len(events) != 1 || !strings.HasPrefix(events[0], "Normal ClientsLimited ") {
				t.Errorf("got %q, want one ClientsLimited event", events)
			}
			w.change("web", withSourceRanges("0.0.0.0/0"))
			pass(time.Minute)
			w.wantCondition("web", "True Served", "")
			if conf == nil {
				w.checkAllowed(80, "0.0.0.0/0")
			} else {
				w.checkNodePortClients(30080, "0.0.0.0/0")
			}
		})
	}
}

// leaveRoomForRules lowers the quota of security group rules.
func (f *fixture) leaveRoomForRules(room int) {
	for _, group := range f.cloud.SecurityGroups() {
		room += len(group.Rules)
	}
	f.cloud.SetQuota(f.cloud.ProjectID(), "security_group_rule", room)
}

func TestInternalIPv4_NearRuleQuota(t *testing.T) {
	for room, want := range map[int][2]string{
		0: {"10.0.0.0/8", "10.0.0.0/8"},
		1: {"10.0.0.0/8 172.16.0.0/12", "10.0.0.0/8"},
		2: {"10.0.0.0/8 172.16.0.0/12", "10.0.0.0/8 172.16.0.0/12"},
		4: {privateIPv4, privateIPv4},
	} {
		life(t, 2, ovnWithGroups, nil, func(t *testing.T, w *fixture, p *process) {
			p.end()
			if neighbor := netip.MustParsePrefix("10.0.7.7/32"); room > 0 {
				w.expectAlways(0, true, neutron.FlowTo("tcp", 30080, neighbor), neutron.FlowTo("tcp", 30443, neighbor))
			}
			defer w.start().end()
			w.leaveRoomForRules(room)
			w.change("web", internal)
			pass(time.Minute)
			w.checkNodePortClients(30080, want[0])
			w.checkNodePortClients(30443, want[1])
			if room < 4 {
				w.wantCondition("web", "False Failed", "192.168.0.0/16")
			}
			w.leaveRoomForRules(10)
			pass(6 * time.Minute)
			w.checkNodePortClients(30443, privateIPv4)
			w.wantCondition("web", "True Served", "")
		}, tcp(80), tcp(443))
	}
}

// Services that become internal together do not take the room that the others free, in stateless groups either.
func TestInternalIPv4_ManyServicesAtRuleQuota(t *testing.T) {
	for _, stateless := range []bool{false, true} {
		inBubble(t, func(t *testing.T) {
			w := newFixture(t, 1, configured(ovnWithGroups...))
			w.setOwnGroup(w.portOfNode(0), stateless)
			w.afterEachWrite(func(*http.Request) { time.Sleep(100 * time.Millisecond) })
			defer w.start().end()
			names := []string{"a", "b", "c", "d"}
			for i, name := range names {
				w.service(name, nil, tcp(int32(80+i)), tcp(int32(90+i)))
			}
			w.settle(3 * time.Minute)
			w.leaveRoomForRules(0)
			for _, name := range names {
				pass(250 * time.Millisecond)
				w.change(name, internal)
			}
			pass(10 * time.Minute)
			for i := range names {
				for _, nodePort := range []int{30080 + i, 30090 + i} {
					w.checkNodePortClients(nodePort, "10.0.0.0/8")
					if verdict, failed := w.nodeFilter(0).Check(neutron.FlowTo("tcp", nodePort, netip.MustParsePrefix("10.0.7.7/32"))); verdict != neutron.Admitted {
						t.Errorf("the node does not allow %s %s", failed.Direction, failed)
					}
				}
			}
		})
	}
}

func TestRanges_RefusalOffersPrivateHost(t *testing.T) {
	const bastion, office = "10.200.0.5/32", "192.0.2.0/24"
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1, configured(ovnWithGroups...))
		w.openNodePorts(bastion)
		p := w.start()
		defer p.end()
		w.service("web", withSourceRanges(office))
		pass(time.Minute)
		p.refusedFor("add " + bastion + " to spec.loadBalancerSourceRanges")
		w.change("web", withSourceRanges(office, bastion))
		w.settle(3 * time.Minute)
		w.wantCondition("web", "True Served", "")
	})
}
