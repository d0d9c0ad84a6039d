package loadbalancer_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"underlay/internal/neutron"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

// Regression tests for known defects of openstack-cloud-controller-manager, one test each.

// life runs a fixture with one Service that is served, and ends it.
func life(t *testing.T, nodes int, conf []string, change func(*v1.Service), test func(t *testing.T, w *fixture, p *process), ports ...v1.ServicePort) {
	t.Helper()
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, nodes, configured(conf...))
		p := w.start()
		w.service("web", change, ports...)
		w.settle(3 * time.Minute)
		w.cloud.ResetCalls()
		p.said()
		test(t, w, p)
		p.end()
	})
}

func annotate(pairs ...string) func(*v1.Service) {
	return func(s *v1.Service) {
		for i := 0; i < len(pairs); i += 2 {
			s.Annotations[prefix+pairs[i]] = pairs[i+1]
		}
	}
}

func local(s *v1.Service) {
	s.Spec.ExternalTrafficPolicy, s.Spec.HealthCheckNodePort = v1.ServiceExternalTrafficPolicyLocal, 32000
}

func internal(s *v1.Service) {
	s.Annotations["service.beta.kubernetes.io/openstack-internal-load-balancer"] = "true"
}

func touch(s *v1.Service) { s.Annotations["touched"] += "." }

// Guards against: on ovn with a monitor and externalTrafficPolicy=Local every reconcile replaced all members.
func TestOVNMembers_CompareEqual(t *testing.T) {
	life(t, 2, []string{"lb-provider=ovn", "create-monitor=true"}, local, func(t *testing.T, w *fixture, p *process) {
		w.change("web", touch)
		pass(20 * time.Minute)
		w.readOnly()
		if b := w.balancer("web"); b.Provider != "ovn" || b.Pools[0].Algorithm != "SOURCE_IP_PORT" {
			t.Errorf("got provider %s and algorithm %s", b.Provider, b.Pools[0].Algorithm)
		}
	})
}

// Guards against: a change of sessionAffinity had no effect.
func TestSessionAffinity_Applied(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		for _, affinity := range []v1.ServiceAffinity{v1.ServiceAffinityClientIP, v1.ServiceAffinityNone} {
			w.change("web", func(s *v1.Service) { s.Spec.SessionAffinity = affinity })
			pass(30 * time.Second)
			want := map[v1.ServiceAffinity]string{v1.ServiceAffinityClientIP: "SOURCE_IP"}[affinity]
			if got := w.balancer("web").Pools[0].Persistence; got != want {
				t.Errorf("%s: got persistence %q, want %q", affinity, got, want)
			}
		}
	})
}

// Guards against: PROXY was put on pools of UDP.
func TestProxyProtocol_NotForUDP(t *testing.T) {
	life(t, 2, nil, annotate("proxy-protocol", "true"), func(t *testing.T, w *fixture, p *process) {
		protocols := map[string]bool{}
		for _, pool := range w.balancer("web").Pools {
			protocols[pool.Protocol] = true
		}
		if diff := cmp.Diff(map[string]bool{"PROXY": true, "UDP": true}, protocols); diff != "" {
			t.Error(diff)
		}
	}, tcp(80), udp(53))
}

// Guards against: a load balancer deleted out of band was an error forever, and its
// floating IP and group were left when the Service went.
func TestDeletedOutOfBand(t *testing.T) {
	conf := []string{"manage-security-groups=true"}
	t.Run("recreated at the next look", func(t *testing.T) {
		life(t, 2, conf, nil, func(t *testing.T, w *fixture, p *process) {
			old, address := w.balancer("web").ID, w.get("web").Status.LoadBalancer.Ingress[0].IP
			w.cloud.DeleteLoadBalancer(old)
			w.change("web", touch)
			pass(time.Minute)
			if wrong := w.flaw("web") + w.groupFlaw("web"); wrong != "" {
				t.Error(wrong)
			}
			if got := w.get("web").Status.LoadBalancer.Ingress[0].IP; got != address {
				t.Errorf("got address %s, want %s as before", got, address)
			}
			if !p.heard("LoadBalancerGone") {
				t.Error("nobody was told")
			}
		})
	})
	t.Run("recreated by the resync", func(t *testing.T) {
		life(t, 2, conf, nil, func(t *testing.T, w *fixture, p *process) {
			w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
			pass(8 * time.Minute)
			if wrong := w.flaw("web") + w.groupFlaw("web"); wrong != "" {
				t.Error(wrong)
			}
		})
	})
	t.Run("with the internal address that it had", func(t *testing.T) {
		life(t, 2, conf, internal, func(t *testing.T, w *fixture, p *process) {
			address := w.get("web").Status.LoadBalancer.Ingress[0].IP
			w.cloud.DeleteServer(w.servers[nodeName(0)].ID) // a lower address is free
			w.leave(0)
			w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
			pass(8 * time.Minute)
			if got := w.get("web").Status.LoadBalancer.Ingress[0].IP; got != address || w.balancer("web").VIPAddress != address {
				t.Errorf("got %s in the status and %s in the cloud, want %s as before", got, w.balancer("web").VIPAddress, address)
			}
		})
	})
	t.Run("with another internal address where somebody has it", func(t *testing.T) {
		life(t, 2, conf, internal, func(t *testing.T, w *fixture, p *process) {
			address := w.get("web").Status.LoadBalancer.Ingress[0].IP
			w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
			w.cloud.AddPort(simulator.PortSpec{Name: "thief", NetworkID: w.cloud.Nodes.ID, FixedIPs: []string{address}})
			pass(8 * time.Minute)
			if got := w.get("web").Status.LoadBalancer.Ingress[0].IP; got == address || got != w.balancer("web").VIPAddress {
				t.Errorf("got %s in the status and %s in the cloud, want another than %s", got, w.balancer("web").VIPAddress, address)
			}
		})
	})
	t.Run("with the address that a host name stands for", func(t *testing.T) {
		life(t, 2, conf, func(s *v1.Service) { internal(s); annotate("hostname", "web.example.org")(s) }, func(t *testing.T, w *fixture, p *process) {
			address := w.balancer("web").VIPAddress
			w.cloud.DeleteServer(w.servers[nodeName(0)].ID) // a lower address is free
			w.leave(0)
			w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
			pass(8 * time.Minute)
			if got := w.balancer("web").VIPAddress; got != address {
				t.Errorf("got %s, want %s as before", got, address)
			}
		})
	})
	t.Run("then the Service goes", func(t *testing.T) {
		life(t, 2, conf, nil, func(t *testing.T, w *fixture, p *process) {
			w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
			w.delete("web")
			w.settle(time.Minute)
			if wrong := w.flaw("web") + w.groupFlaw("web"); wrong != "" {
				t.Error(wrong)
			}
		})
	})
}

// Guards against: a load balancer that went to ERROR stayed there.
func TestErrorStatus_Repaired(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		old := w.balancer("web")
		address := w.get("web").Status.LoadBalancer.Ingress[0].IP
		w.takeDown(old.ID)
		pass(8 * time.Minute)
		if wrong := w.flaw("web"); wrong != "" {
			t.Error(wrong)
		}
		now := w.balancer("web")
		if now.VIPAddress != old.VIPAddress || w.get("web").Status.LoadBalancer.Ingress[0].IP != address {
			t.Errorf("got VIP %s and %+v, want %s and %s as before", now.VIPAddress, w.get("web").Status, old.VIPAddress, address)
		}
		if !p.heard("LoadBalancerFailed") {
			t.Error("nobody was told")
		}
	})
}

// A load balancer that can never be created is not asked for in a loop.
func TestErrorStatus_BacksOff(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		w.cloud.FailLoadBalancerCreates(1000)
		p := w.start()
		w.service("web", nil)
		pass(time.Hour)
		if got := w.cloud.Count("POST /v2/lbaas/loadbalancers"); got < 2 || got > 15 {
			t.Errorf("asked %d times in an hour", got)
		}
		w.cloud.FailLoadBalancerCreates(0)
		pass(3 * time.Hour)
		if wrong := w.flaw("web"); wrong != "" {
			t.Error(wrong)
		}
		p.end()
	})
}

// Guards against: a node that is excluded kept the group on its port.
func TestSecurityGroup_ExcludedNode(t *testing.T) {
	life(t, 3, []string{"manage-security-groups=true"}, nil, func(t *testing.T, w *fixture, p *process) {
		port := w.servers[nodeName(1)].PortIDs[0]
		before := len(w.cloud.Port(port).SecurityGroups)
		w.changeNode(1, func(n *v1.Node) { n.Labels = map[string]string{v1.LabelNodeExcludeBalancers: ""} })
		pass(time.Minute)
		if got := len(w.cloud.Port(port).SecurityGroups); got != before-1 {
			t.Errorf("got %d groups on the port, want %d", got, before-1)
		}
		if got := len(w.balancer("web").Pools[0].Members); got != 2 {
			t.Errorf("got %d members, want 2", got)
		}
	})
}

// share makes a second Service on the load balancer of the first.
func (f *fixture) share(name string, change func(*v1.Service), ports ...v1.ServicePort) {
	f.t.Helper()
	id := f.balancer("web").ID
	f.service(name, func(s *v1.Service) {
		s.Annotations[idKey] = id
		if change != nil {
			change(s)
		}
	}, ports...)
}

// Guards against: the second Service on a load balancer took over the HTTP listener of the first.
func TestSharing_ListenerNotTakenOver(t *testing.T) {
	life(t, 2, nil, annotate("x-forwarded-for", "true"), func(t *testing.T, w *fixture, p *process) {
		before := w.balancer("web").Listeners[0]
		w.share("api", nil, tcp(80))
		pass(time.Minute)
		if diff := cmp.Diff(before, w.balancer("web").Listeners[0]); diff != "" {
			t.Errorf("the listener of the first Service changed:\n%s", diff)
		}
		if len(w.get("api").Status.LoadBalancer.Ingress) > 0 {
			t.Error("the second Service got an address")
		}
		w.change("api", func(s *v1.Service) { s.Spec.Ports = []v1.ServicePort{tcp(81)} })
		pass(10 * time.Minute)
		b := w.balancer("web")
		if len(b.Listeners) != 2 || len(w.get("api").Status.LoadBalancer.Ingress) != 1 {
			t.Errorf("got %d listeners and %+v", len(b.Listeners), w.get("api").Status)
		}
		w.delete("api")
		pass(time.Minute)
		if b := w.balancer("web"); len(b.Listeners) != 1 || len(b.Pools) != 1 || slices.ContainsFunc(b.Tags, func(tag string) bool { return strings.HasSuffix(tag, "_api") }) {
			t.Errorf("the second Service left something: %+v", b)
		}
	})
}

// second is another cluster in the same project.
func (f *fixture) second(uid string) *fixture {
	other := *f
	other.cloud = new(*f.cloud) // its nodes may be on another network
	other.kube, other.uid = kubetest.NewAPI(), uidOf(uid)
	other.servers = map[string]simulator.Server{}
	return &other
}

// Guards against: of two clusters with one --cluster-name the second took the load
// balancer of the first. It renamed it, too.
func TestTwoClustersOfOneName(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		first := w.balancer("web")
		w2 := w.second("99999999-5f0a-4f0b-9f52-3f4a6f6f2f11")
		w2.join(5)
		p2 := w2.start()
		w2.service("web", func(s *v1.Service) { s.UID = "77777777-8f1e-4a39-9a56-000000000001" })
		w2.settle(2 * time.Minute)
		pass(10 * time.Minute)
		if diff := cmp.Diff(first, w.cloud.LoadBalancer(first.ID)); diff != "" {
			t.Errorf("the load balancer of the first cluster changed:\n%s", diff)
		}
		if got := w2.get("web").Annotations[idKey]; got == first.ID || got == "" {
			t.Errorf("the second cluster has load balancer %q", got)
		}
		if !p2.heard("LoadBalancerNameTaken") {
			t.Error("nobody was told")
		}
		w2.delete("web")
		w2.settle(time.Minute)
		if got := w.cloud.LoadBalancer(first.ID); got.ID == "" {
			t.Error("the load balancer of the first cluster is gone")
		}
		p2.end()
	})
}

// Guards against: a class without a subnet and managed groups crashed the process when a node joined.
func TestClass_WithoutSubnet(t *testing.T) {
	conf := []string{"manage-security-groups=true", `[LoadBalancerClass "plain"]`, "floating-subnet=public-0"}
	life(t, 2, conf, annotate("class", "plain"), func(t *testing.T, w *fixture, p *process) {
		w.join(2)
		pass(time.Minute)
		if wrong := w.flaw("web") + w.groupFlaw("web"); wrong != "" {
			t.Error(wrong)
		}
	})
}

// Guards against: adding a node took half an hour for a Service of many ports on slow amphorae.
func TestManyPortsOnSlowAmphorae(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 75 * time.Second, Update: 12 * time.Second, Delete: 10 * time.Second})
		w.join(2)
		pass(6 * time.Minute)
		if wrong := w.flaw("web"); wrong != "" {
			t.Errorf("20 ports, 12 seconds each, are not done after 6 minutes: %s", wrong)
		}
	}, ports(20)...)
}

// Guards against: what somebody changed in the cloud stayed changed.
func TestDrift_Repaired(t *testing.T) {
	conf := []string{"manage-security-groups=true", "create-monitor=true"}
	for name, spoil := range map[string]func(w *fixture, client cloudapi.Cloud, b simulator.LoadBalancerState) error{
		"a member is gone": func(w *fixture, client cloudapi.Cloud, b simulator.LoadBalancerState) error {
			w.cloud.DeleteLoadBalancerPart(b.Pools[0].Members[0].ID)
			return nil
		},
		"a member's weight": func(w *fixture, client cloudapi.Cloud, b simulator.LoadBalancerState) error {
			ctx := context.Background()
			members, err := client.Members(ctx, b.Pools[0].ID)
			if err != nil {
				return err
			}
			members[0].Weight = new(7)
			return client.SetMembers(ctx, b.Pools[0].ID, members)
		},
		"a strange member": func(w *fixture, client cloudapi.Cloud, b simulator.LoadBalancerState) error {
			w.cloud.AddMember(b.Pools[0].ID, simulator.Attributes{"address": "10.0.77.77", "protocol_port": 30080})
			return nil
		},
		"a listener is gone": func(w *fixture, client cloudapi.Cloud, b simulator.LoadBalancerState) error {
			w.cloud.DeleteLoadBalancerPart(b.Listeners[0].ID)
			return nil
		},
		"a listener is changed": func(w *fixture, client cloudapi.Cloud, b simulator.LoadBalancerState) error {
			w.cloud.EditLoadBalancer(b.Listeners[0].ID, simulator.Attributes{"connection_limit": 7})
			return nil
		},
		"the monitor is gone": func(w *fixture, client cloudapi.Cloud, b simulator.LoadBalancerState) error {
			w.cloud.DeleteLoadBalancerPart(b.Pools[0].Monitor.ID)
			return nil
		},
		"the tags are gone": func(w *fixture, client cloudapi.Cloud, b simulator.LoadBalancerState) error {
			w.cloud.EditLoadBalancer(b.ID, simulator.Attributes{"tags": []string{}})
			return nil
		},
		"the floating IP is gone": func(w *fixture, client cloudapi.Cloud, b simulator.LoadBalancerState) error {
			return client.DeleteFloatingIP(context.Background(), w.cloud.FloatingIPs()[0].ID)
		},
		"the floating IP is off": func(w *fixture, client cloudapi.Cloud, b simulator.LoadBalancerState) error {
			_, err := client.UpdateFloatingIP(context.Background(), w.cloud.FloatingIPs()[0].ID, new(tree.VIP), nil)
			return err
		},
		"a rule is gone": func(w *fixture, client cloudapi.Cloud, b simulator.LoadBalancerState) error {
			for _, g := range w.cloud.SecurityGroups() {
				if strings.HasPrefix(g.Name, "lb-sg-") {
					for _, rule := range g.Rules {
						if rule.PortMin == 30080 {
							return client.DeleteRule(context.Background(), rule.ID)
						}
					}
				}
			}
			return nil
		},
		"the group is off a port": func(w *fixture, client cloudapi.Cloud, b simulator.LoadBalancerState) error {
			port := w.cloud.Port(w.servers[nodeName(0)].PortIDs[0])
			return client.SetPortGroups(context.Background(), port.ID, port.Revision, port.SecurityGroups[:1])
		},
	} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, conf, nil, func(t *testing.T, w *fixture, p *process) {
				pass(6 * time.Minute)
				before := w.picture()
				client, _ := w.client()
				if err := spoil(w, client, w.balancer("web")); err != nil {
					t.Fatal(err)
				}
				pass(5 * time.Second)
				if cmp.Equal(before, w.picture()) {
					t.Fatal("nothing was spoilt")
				}
				pass(85 * time.Second)
				if diff := cmp.Diff(before, w.picture()); diff != "" {
					t.Errorf("-before +after:\n%s", diff)
				}
				if !p.heard("LoadBalancerRepaired") {
					t.Error("nobody was told")
				}
			})
		})
	}
}

// picture is all that a Service has, without ids.
func (f *fixture) picture() map[string]any {
	b := f.balancer("web")
	picture := map[string]any{"tags": strings.Join(b.Tags, " "), "address": len(f.cloud.FloatingIPs())}
	for _, l := range b.Listeners {
		picture["listener "+l.Name] = []any{l.Protocol, l.Port, l.ConnectionLimit, l.DefaultPoolID != ""}
	}
	for _, pool := range b.Pools {
		for _, m := range pool.Members {
			picture["member "+pool.Name+" "+m.Address] = []any{m.Port, m.Weight, m.Name}
		}
		picture["monitor "+pool.Name] = pool.Monitor != nil
	}
	for _, ip := range f.cloud.FloatingIPs() {
		picture["floating"] = ip.PortID == b.VIPPortID
	}
	for _, g := range f.cloud.SecurityGroups() {
		if strings.HasPrefix(g.Name, "lb-sg-") {
			picture["rules"] = len(g.Rules)
			for _, s := range f.servers {
				picture["port of "+s.Name] = slices.Contains(f.cloud.Port(s.PortIDs[0]).SecurityGroups, g.ID)
			}
		}
	}
	return picture
}

// Guards against: with externalTrafficPolicy=Local and no monitor traffic was lost silently.
func TestLocalPolicy_Monitored(t *testing.T) {
	life(t, 2, []string{"create-monitor=false"}, local, func(t *testing.T, w *fixture, p *process) {
		monitor := w.balancer("web").Pools[0].Monitor
		if monitor == nil || monitor.Type != "HTTP" || monitor.Path != "/healthz" || w.balancer("web").Pools[0].Members[0].MonitorPort != 32000 {
			t.Errorf("got monitor %+v", monitor)
		}
	})
}

// Guards against: a change of loadBalancerIP had no effect.
func TestAnotherFloatingIP(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		want := w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: w.cloud.External.ID, Description: "mine"})
		w.change("web", func(s *v1.Service) { s.Spec.LoadBalancerIP = want.Address })
		pass(time.Minute)
		if got := w.get("web").Status.LoadBalancer.Ingress[0].IP; got != want.Address {
			t.Errorf("got %s, want %s", got, want.Address)
		}
		if got := w.cloud.FloatingIPs(); len(got) != 1 {
			t.Errorf("the old one was not given back: %+v", got)
		}
		w.delete("web")
		w.settle(time.Minute)
		if got := w.cloud.FloatingIPs(); len(got) != 1 || got[0].PortID != "" {
			t.Errorf("the user's floating IP: %+v", got)
		}
	})
}

// Guards against: after a change of type and back, load-balancer-id named one that was gone.
func TestType_ChangesAndBack(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		w.change("web", func(s *v1.Service) { s.Spec.Type = v1.ServiceTypeClusterIP })
		w.settle(time.Minute)
		if s := w.get("web"); s.Annotations[idKey] != "" || len(w.cloud.LoadBalancers())+len(w.cloud.FloatingIPs()) > 0 {
			t.Errorf("got annotations %v, %d load balancers", s.Annotations, len(w.cloud.LoadBalancers()))
		}
		w.change("web", func(s *v1.Service) { s.Spec.Type = v1.ServiceTypeLoadBalancer })
		pass(time.Minute)
		if wrong := w.flaw("web"); wrong != "" {
			t.Error(wrong)
		}
	})
}

// Guards against: rules that users put into the group were wiped.
func TestRulesOfOthersStay(t *testing.T) {
	life(t, 2, []string{"manage-security-groups=true"}, nil, func(t *testing.T, w *fixture, p *process) {
		client, _ := w.client()
		var group string
		for _, g := range w.cloud.SecurityGroups() {
			if strings.HasPrefix(g.Name, "lb-sg-") {
				group = g.ID
			}
		}
		rule := neutron.RuleMatch{Direction: "ingress", EtherType: "IPv4", Protocol: "tcp", PortMin: 9100, PortMax: 9200, RemotePrefix: "192.0.2.0/24"}
		if err := client.CreateRules(t.Context(), group, "metrics", []neutron.RuleMatch{rule}); err != nil {
			t.Fatal(err)
		}
		w.change("web", func(s *v1.Service) { s.Spec.Ports = []v1.ServicePort{tcp(8080)} })
		pass(8 * time.Minute)
		found, old := false, false
		for _, g := range w.cloud.SecurityGroups() {
			for _, r := range g.Rules {
				found = found || r.Description == "metrics"
				old = old || r.PortMin == 30080
			}
		}
		if !found || old {
			t.Errorf("the user's rule is there: %v; the old NodePort's: %v", found, old)
		}
	})
}

// Guards against: internal load balancers could not be shared.
func TestSharing_Internal(t *testing.T) {
	life(t, 2, nil, internal, func(t *testing.T, w *fixture, p *process) {
		w.share("api", internal, tcp(81))
		w.settle(time.Minute)
		b := w.balancer("web")
		if len(b.Listeners) != 2 || w.get("api").Status.LoadBalancer.Ingress[0].IP != b.VIPAddress || len(w.cloud.FloatingIPs()) > 0 {
			t.Errorf("got %+v and %+v", b.Listeners, w.get("api").Status)
		}
		// The owner goes first: the other stays served.
		w.delete("web")
		pass(time.Minute)
		if b := w.cloud.LoadBalancer(b.ID); len(b.Listeners) != 1 || b.Listeners[0].Port != 81 {
			t.Errorf("after the owner left: %+v", b)
		}
		w.delete("api")
		w.settle(time.Minute)
		if got := w.cloud.LoadBalancers(); len(got) > 0 {
			t.Errorf("left over: %+v", got)
		}
	})
}

// Guards against: TLS and X-Forwarded-For applied to all ports.
func TestTLS_OnePort(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		ref := simulator.Endpoint + w.cloud.AddSecret("web", []byte{0x30, 0x05, 0x02, 0x01, 0x03, 0x30, 0x00}) // as PKCS #12 begins
		p := w.start()
		w.service("web", annotate("port.443.protocol", "terminated-https", "port.443.default-tls-container-ref", ref), tcp(80), tcp(443))
		w.settle(time.Minute)
		got := map[int]string{}
		for _, l := range w.balancer("web").Listeners {
			got[l.Port] = l.Protocol
		}
		if diff := cmp.Diff(map[int]string{80: "TCP", 443: "TERMINATED_HTTPS"}, got); diff != "" {
			t.Error(diff)
		}
		p.end()
	})
}

// Guards against: the provider was one for all Services.
func TestProvider_PerService(t *testing.T) {
	life(t, 2, nil, annotate("lb-provider", "ovn"), func(t *testing.T, w *fixture, p *process) {
		if got := w.balancer("web").Provider; got != "ovn" {
			t.Errorf("got provider %s", got)
		}
	})
}

// Guards against: members got an address or a subnet of another network.
func TestMembers_NodeSubnet(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 0)
		storage := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "storage", Subnets: []string{"192.168.7.0/24"}})
		s := w.cloud.AddServer(simulator.ServerSpec{Name: nodeName(0), Networks: []simulator.NIC{{NetworkID: storage.ID}, {NetworkID: w.cloud.Nodes.ID}}})
		w.servers[nodeName(0)] = s
		node := &v1.Node{}
		node.Name, node.UID, node.Spec.ProviderID = nodeName(0), types.UID("uid"), "openstack:///"+s.ID
		address := w.cloud.Port(s.PortIDs[1]).FixedIPs[0]
		node.Status.Addresses = []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: address.Address}}
		if err := w.kube.Tracker().Add(node); err != nil {
			t.Fatal(err)
		}
		p := w.start()
		w.service("web", nil)
		w.settle(time.Minute)
		b := w.balancer("web")
		if m := b.Pools[0].Members[0]; m.Address != address.Address || m.SubnetID != address.SubnetID || b.VIPSubnetID != address.SubnetID {
			t.Errorf("got member %s in subnet %s and VIP in %s, want %+v", m.Address, m.SubnetID, b.VIPSubnetID, address)
		}
		p.end()
	})
}

// Guards against: no hostname or tags of a Service, and none without NodePorts.
func TestAnnotations_HostnameTagsNoNodePorts(t *testing.T) {
	life(t, 2, nil, func(s *v1.Service) {
		annotate("hostname", "web.example.org", "tags", "team-a")(s)
		s.Spec.AllocateLoadBalancerNodePorts = new(bool)
		s.Spec.Ports[0].NodePort = 0
	}, func(t *testing.T, w *fixture, p *process) {
		b := w.balancer("web")
		if got := w.get("web").Status.LoadBalancer.Ingress[0].Hostname; got != "web.example.org" || !slices.Contains(b.Tags, "team-a") || len(b.Pools[0].Members) > 0 {
			t.Errorf("got hostname %q, tags %v, members %+v", got, b.Tags, b.Pools[0].Members)
		}
		if got, want := w.get("web").Annotations[addressKey], w.cloud.FloatingIPs()[0].Address; got != want {
			t.Errorf("the annotation shows address %q, want %s", got, want)
		}
	})
}

// Guards against: a value that could not be read silently became the default.
func TestAnnotations_InvalidValues(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		p := w.start()
		w.service("web", annotate("connection-limit", "many", "keep-floatingip", "perhaps"))
		pass(time.Minute)
		if wrong := w.flaw("web"); wrong != "" {
			t.Error(wrong)
		}
		if got := strings.Join(p.said(), "\n"); !strings.Contains(got, "connection-limit") || !strings.Contains(got, "keep-floatingip") {
			t.Errorf("got %s, want both named", got)
		}
		p.end()
	})
}

// Guards against: the floating IP went before the load balancer's deletion was accepted.
func TestDeletion_AddressLast(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		w.cloud.AddFault(simulator.Fault{Match: "DELETE /v2/lbaas/loadbalancers/*", Status: 403})
		w.delete("web")
		pass(10 * time.Minute)
		if got := w.cloud.FloatingIPs(); len(got) != 1 || got[0].PortID == "" {
			t.Errorf("got floating IPs %+v while the load balancer stays", got)
		}
		w.cloud.ClearFaults()
		w.settle(10 * time.Minute)
		if wrong := w.flaw("web"); wrong != "" {
			t.Error(wrong)
		}
	})
}

// The framework syncs nodes beside everything else: what waited for the lock of a
// Service while it was deleted must not recreate its load balancer.
func TestDeletion_NodeSyncDoesNotRecreate(t *testing.T) {
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, p *process) {
		before := w.get("web")
		w.delete("web")
		w.settle(time.Minute)
		if err := p.controller.UpdateLoadBalancer(t.Context(), clusterName, before, nil); err != nil {
			t.Error(err)
		}
		if got := w.cloud.LoadBalancers(); len(got) > 0 {
			t.Errorf("got %+v", got)
		}
	})
}
