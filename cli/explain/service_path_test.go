package explain_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	networking "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"underlay/internal/neutron"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

func local(s *v1.Service) {
	s.Spec.ExternalTrafficPolicy, s.Spec.HealthCheckNodePort = v1.ServiceExternalTrafficPolicyLocal, 32000
}

func direct(s *v1.Service) {
	s.Spec.AllocateLoadBalancerNodePorts = new(false)
	for i := range s.Spec.Ports {
		s.Spec.Ports[i].NodePort = 0
	}
}

func private(s *v1.Service) {
	s.Annotations = map[string]string{"service.beta.kubernetes.io/openstack-internal-load-balancer": "true"}
}

func limited(s *v1.Service) { s.Spec.LoadBalancerSourceRanges = []string{"198.51.100.0/24"} }

// policy adds a NetworkPolicy for all pods of the namespace.
func (cl *cluster) policy(name string, rules ...networking.NetworkPolicyIngressRule) {
	cl.create(&networking.NetworkPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name}, Spec: networking.NetworkPolicySpec{Ingress: rules}})
}

func fromBlock(cidr string, except ...string) networking.NetworkPolicyIngressRule {
	return networking.NetworkPolicyIngressRule{From: []networking.NetworkPolicyPeer{{IPBlock: &networking.IPBlock{CIDR: cidr, Except: except}}}}
}

func toPorts(ports ...intstr.IntOrString) (rule networking.NetworkPolicyIngressRule) {
	for _, port := range ports {
		rule.Ports = append(rule.Ports, networking.NetworkPolicyPort{Port: &port})
	}
	return rule
}

func (cl *cluster) editMembers(attributes simulator.Attributes) {
	for _, pool := range cl.balancer().Pools {
		for _, m := range pool.Members {
			cl.cloud.EditLoadBalancer(m.ID, attributes)
		}
	}
}

func (cl *cluster) retarget(port int32) {
	cl.change("web", func(s *v1.Service) { s.Spec.Ports[0].TargetPort = intstr.FromInt32(port) })
	cl.setPods(func(slice *discovery.EndpointSlice) { slice.Ports[0].Port = &port })
}

func (cl *cluster) changePods(change func(*v1.Pod)) {
	cl.deletePods()
	for i := range cl.servers {
		pod := cl.pod("web", i)
		change(pod)
		cl.create(pod)
	}
}

// The path outside the load balancer's own parts, with each kind of Service.
func TestService_Path(t *testing.T) {
	const ovn, unmanaged = "lb-provider=ovn lb-method=SOURCE_IP_PORT manage-security-groups=true", "create-monitor=false"
	disableRouter := func(w *cluster) { w.disable("router", w.cloud.RouterID) }
	noRoutes := func(w *cluster) { w.routes() }
	nothing := func(*cluster) {}
	forNodePorts := func(cidr string) func(*cluster) {
		return func(w *cluster) {
			w.allow(neutron.RuleMatch{Protocol: "tcp", PortMin: 30000, PortMax: 32767, RemotePrefix: cidr})
		}
	}
	for name, tt := range map[string]struct {
		conf   string
		kind   func(*v1.Service)
		damage func(*cluster)
		want   want
	}{
		"the router is disabled":       {damage: disableRouter, want: want{"router", "was disabled", "router set --enable "}},
		"the network is disabled":      {damage: func(w *cluster) { w.disable("network", w.cloud.Nodes.ID) }, want: want{"router", "network was disabled", "network set --enable "}},
		"a default route leads inside": {damage: func(w *cluster) { w.route("0.0.0.0/0", "192.168.11.200") }, want: want{"router", "replies", "#the-router-does-not-connect"}},
		"a route shadows the VIP":      {damage: func(w *cluster) { w.route(w.balancer().VIPAddress+"/32", "192.168.11.200") }, want: want{"router", "own subnet", "#foreignnexthop"}},
		"the router has no gateway": {damage: func(w *cluster) {
			w.must(w.client.DeleteFloatingIP(w.t.Context(), w.cloud.FloatingIPs()[0].ID))
			w.change("web", func(s *v1.Service) { s.Status.LoadBalancer = v1.LoadBalancerStatus{} })
			w.edit("router", w.cloud.RouterID, "external_gateway_info", nil)
		}, want: want{"router", "not connected", "--external"}},
		"the VIP port of OVN is disabled": {conf: ovn, damage: func(w *cluster) { w.disable("port", w.balancer().VIPPortID) }, want: want{"VIP port", "was disabled", "port set --enable "}},
		"the groups of the VIP allow nobody": {damage: func(w *cluster) {
			g, err := w.client.CreateSecurityGroup(w.t.Context(), "vip", "", false)
			w.must(err)
			w.cloud.EditLoadBalancer(w.balancer().ID, simulator.Attributes{"vip_sg_ids": []any{g.ID}})
		}, want: want{"VIP port", "No security group of the VIP", "rule list"}},

		"a listener allows one address": {damage: func(w *cluster) {
			w.cloud.EditLoadBalancer(w.balancer().Listeners[0].ID, simulator.Attributes{"allowed_cidrs": []any{"10.9.9.9/32"}})
		}, want: want{"listeners", "blocks clients", "#allowed-cidrs-or-weights"}},
		"a listener allows others than the Service": {kind: limited, damage: func(w *cluster) {
			w.cloud.EditLoadBalancer(w.balancer().Listeners[0].ID, simulator.Attributes{"allowed_cidrs": []any{"10.9.9.9/32"}})
		}, want: want{"listeners", "blocks clients", "#allowed-cidrs-or-weights"}},
		"a listener allows more than the Service": {kind: limited, damage: func(w *cluster) {
			w.cloud.EditLoadBalancer(w.balancer().Listeners[0].ID, simulator.Attributes{"allowed_cidrs": []any{"0.0.0.0/0"}})
		}, want: want{"plan", "differ from", "underlay plan"}},
		"a listener has no limit": {damage: func(w *cluster) {
			w.cloud.EditLoadBalancer(w.balancer().Listeners[0].ID, simulator.Attributes{"allowed_cidrs": []any{}})
		}},
		"a connection limit": {damage: func(w *cluster) {
			w.change("web", func(s *v1.Service) { s.Annotations["loadbalancer.openstack.org/connection-limit"] = "7" })
		}, want: want{"plan", "differ from", "underlay plan"}},
		"an invalid annotation": {damage: func(w *cluster) {
			w.change("web", func(s *v1.Service) { s.Annotations["loadbalancer.openstack.org/connection-limit"] = "many" })
		}, want: want{"plan", "connection-limit", "manifest of the Service"}},
		"other tags": {damage: func(w *cluster) {
			w.cloud.EditLoadBalancer(w.balancer().ID, simulator.Attributes{"tags": []any{w.balancer().Name}})
		}},
		"a monitor is disabled": {damage: func(w *cluster) {
			w.cloud.EditLoadBalancer(w.balancer().Pools[0].Monitor.ID, simulator.Attributes{"admin_state_up": false})
		}, want: want{"pools", "monitor was disabled", "#traffic-goes-to-nodes"}},
		"all weights are 0": {damage: func(w *cluster) { w.editMembers(simulator.Attributes{"weight": 0}) }, want: want{"members", "weight 0", "#allowed-cidrs-or-weights"}},
		"a node is drained": {damage: func(w *cluster) {
			w.changeNode(func(n *v1.Node) {
				n.Spec.Taints = []v1.Taint{{Key: "ToBeDeletedByClusterAutoscaler", Effect: v1.TaintEffectNoSchedule}}
			})
			w.serve(kubetest.Get(w.t, w.kube.CoreV1().Services("shop"), "web"))
		}},
		"a member is no node": {damage: func(w *cluster) {
			w.cloud.AddMember(w.balancer().Pools[0].ID, simulator.Attributes{"address": "192.168.11.200", "protocol_port": 30080})
		}, want: want{cause: "192.168.11.200 will be removed"}},
		"a member is no node, and nothing checks it": {conf: "manage-security-groups=true", damage: func(w *cluster) {
			w.cloud.AddMember(w.balancer().Pools[0].ID, simulator.Attributes{"address": "192.168.11.200", "protocol_port": 30080})
		}, want: want{"members", "out of date", "logs"}},
		"a server is shut off": {damage: func(w *cluster) { w.cloud.SetServerStatus(w.servers[1].ID, "SHUTOFF") }, want: want{"nodes", "not running", "server start"}},
		"a port is disabled":   {damage: func(w *cluster) { w.disable("port", w.servers[1].PortIDs[0]) }, want: want{"nodes", "was disabled", "port set --enable"}},

		"no rule for NodePorts":         {conf: unmanaged, damage: nothing, want: want{"security groups", "allows traffic from the load balancer", "--dst-port 30080 --remote-ip " + nodeCIDR}},
		"a rule for NodePorts":          {conf: unmanaged, damage: forNodePorts(nodeCIDR)},
		"a rule for half of the subnet": {conf: unmanaged, damage: forNodePorts("192.168.8.0/22"), want: want{cause: "source address in that subnet is not visible"}},
		"OVN and only the subnet":       {conf: "lb-provider=ovn lb-method=SOURCE_IP_PORT create-monitor=true", damage: forNodePorts(nodeCIDR), want: want{"security groups", "preserves their source addresses", "--remote-ip 0.0.0.0/0"}},
		"OVN and some clients":          {conf: "lb-provider=ovn lb-method=SOURCE_IP_PORT", damage: forNodePorts("198.51.100.0/24"), want: want{cause: "only some clients"}},
		"OVN, internal, without a rule": {conf: "lb-provider=ovn lb-method=SOURCE_IP_PORT", kind: private, damage: nothing, want: want{"security groups", "allows traffic from", "--remote-ip " + nodeCIDR}},
		"OVN with source ranges":        {conf: ovn, kind: limited, damage: nothing},
		"OVN, ranges and open nodes":    {conf: ovn, kind: limited, damage: forNodePorts("0.0.0.0/0"), want: want{"security groups", "allows 0.0.0.0/0 to reach TCP/30080", "#the-service-allows-too-many"}},
		"OVN, ranges and the subnet":    {conf: ovn, kind: limited, damage: forNodePorts(nodeCIDR)},
		"stateless groups": {conf: unmanaged, damage: func(w *cluster) {
			g, err := w.client.CreateSecurityGroup(w.t.Context(), "stateless", "", true)
			w.must(err)
			w.group = g.ID
			w.setGroups(0, g.ID)
			w.setGroups(1, g.ID)
			w.allow(neutron.RuleMatch{})
			w.revoke(isEgress)
		}, want: want{"security groups", "allows traffic from the load balancer", "--egress --ethertype IPv4 --protocol tcp --dst-port 32768:60999"}},

		"no routes":                   {damage: noRoutes, want: want{"node to pod", "no route", "destination=10.244.1.0/24,"}},
		"no routes, Local":            {kind: local, damage: noRoutes},
		"no routes, direct":           {kind: direct, damage: noRoutes, want: want{"node to pod", "no route", "add route"}},
		"no routes, an overlay":       {damage: func(w *cluster) { w.conf.Route.Present = false; w.routes() }, want: want{cause: "if the network plugin works"}},
		"a route shadows a pod":       {damage: func(w *cluster) { w.route("10.244.0.0/25", "192.168.11.200") }, want: want{"node to pod", "longer prefix", "#foreignnexthop"}},
		"a route shadows no pod":      {damage: func(w *cluster) { w.route("10.244.0.128/25", "192.168.11.200") }},
		"no address pair":             {damage: func(w *cluster) { w.cloud.SetAddressPairs(w.servers[1].PortIDs[0]) }, want: want{"node to pod", "address pair", "--allowed-address"}},
		"nodes do not allow nodes":    {damage: func(w *cluster) { w.revoke(byGroup) }, want: want{"node to pod", "allows traffic from the other nodes", "--protocol any --remote-ip " + nodeCIDR}},
		"nodes send nothing":          {damage: func(w *cluster) { w.revoke(isEgress) }, want: want{"node to pod", "allows egress traffic", "--egress"}},
		"an overlay without a rule":   {damage: func(w *cluster) { w.conf.Route.Present = false; w.revoke(byGroup) }, want: want{"node to pod", "allows traffic from the other nodes", "--remote-ip"}},
		"direct":                      {kind: direct, damage: nothing},
		"direct, a pod is no member":  {kind: direct, damage: func(w *cluster) { w.cloud.DeleteLoadBalancerPart(w.balancer().Pools[0].Members[0].ID) }, want: want{cause: "web-0 will be added"}},
		"direct, the pods are silent": {kind: direct, damage: func(w *cluster) { w.members("ERROR") }, want: want{"members", "do not respond", "underlay verify"}},
		"direct with OVN":             {conf: ovn, kind: direct, damage: nothing, want: want{"members", "cannot reach pods", "describe"}},
		"Local, and the pods are on excluded nodes": {kind: local, damage: func(w *cluster) {
			w.changeNode(func(n *v1.Node) { n.Labels[v1.LabelNodeExcludeBalancers] = "" })
			w.setPods(func(slice *discovery.EndpointSlice) { slice.Endpoints = slice.Endpoints[:1] })
			w.serve(kubetest.Get(w.t, w.kube.CoreV1().Services("shop"), "web"))
		}, want: want{"members", "not members", "exclude-from"}},

		"a targetPort that no pod has": {damage: func(w *cluster) { w.retarget(9999) }, want: want{"pods", "targetPort", "#a-protocol-timeout-or-targetport"}},
		"a targetPort that a probe uses": {damage: func(w *cluster) {
			w.retarget(9999)
			w.changePods(func(p *v1.Pod) {
				p.Spec.Containers[0].ReadinessProbe = &v1.Probe{ProbeHandler: v1.ProbeHandler{TCPSocket: &v1.TCPSocketAction{Port: intstr.FromInt32(9999)}}}
			})
		}},
		"pods that declare no port": {damage: func(w *cluster) { w.changePods(func(p *v1.Pod) { p.Spec.Containers[0].Ports = nil }) }, want: want{cause: "was not verified"}},
		"a port for metrics is not offered": {damage: func(w *cluster) {
			w.retarget(9999)
			w.changePods(func(p *v1.Pod) { p.Spec.Containers[0].Ports[0].Name = "metrics" })
		}, want: want{"pods", "targetPort", "custom-columns"}},

		"a policy allows nothing": {damage: func(w *cluster) { w.policy("deny") }, want: want{"NetworkPolicy", "isolates", "describe networkpolicy deny"}},
		"another allows the ports": {damage: func(w *cluster) {
			w.policy("deny")
			w.policy("web", toPorts(intstr.FromString("http"), intstr.FromInt32(8443)))
		}},
		"it allows the Service's": {damage: func(w *cluster) { w.policy("web", toPorts(intstr.FromInt32(80), intstr.FromInt32(443))) }, want: want{"NetworkPolicy", "no rule allows", "TCP/8080"}},
		"it allows the nodes":     {damage: func(w *cluster) { w.policy("web", fromBlock(nodeCIDR)) }},
		"it allows all but nodes": {damage: func(w *cluster) { w.policy("web", fromBlock("0.0.0.0/0", "192.168.0.0/16")) }, want: want{"NetworkPolicy", "allows some sources", "ipBlock " + nodeCIDR}},
		"it allows clients, OVN":  {conf: ovn, kind: local, damage: func(w *cluster) { w.policy("web", fromBlock("198.51.100.0/24")) }},
		"it is only for what leaves": {damage: func(w *cluster) {
			w.create(&networking.NetworkPolicy{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "out"}, Spec: networking.NetworkPolicySpec{PolicyTypes: []networking.PolicyType{networking.PolicyTypeEgress}}})
		}},

		"the controller manager is stopped":   {damage: (*cluster).stopController, want: want{"controller manager", "is not running", "-l run=ccm"}},
		"it is stopped, and nodes are silent": {damage: func(w *cluster) { w.stopController(); w.members("ERROR") }, want: want{"NodePorts", "no response", "underlay verify"}},
		"it is stopped, and the Service deleted": {damage: func(w *cluster) {
			w.stopController()
			w.change("web", func(s *v1.Service) {
				s.Finalizers, s.DeletionTimestamp = []string{"example.org/hold"}, new(metav1.Now())
			})
		}, want: want{"load balancer", "is not running", "-l run=ccm"}},
		"the deletion does not end": {damage: func(w *cluster) {
			w.change("web", func(s *v1.Service) {
				s.Finalizers, s.DeletionTimestamp = []string{"example.org/hold"}, new(metav1.Now())
			})
			time.Sleep(time.Hour)
		}, want: want{"load balancer", "has deleted", "logs"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 2)
				if tt.conf != "" {
					w.configure(strings.Fields(tt.conf)...)
				}
				w.service(func(s *v1.Service) {
					if tt.kind != nil {
						tt.kind(s)
					}
				})
				tt.damage(w)
				chain, err := w.reader().Service(t.Context(), "shop", "web")
				w.check(chain, err, tt.want)
				if tt.want == (want{}) && !chain.Healthy() {
					t.Errorf("not healthy:\n%s", show(chain))
				}
			})
		})
	}
}

// Each family has its own routes and rules.
func TestService_DualStack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2, "fd00:1::/64")
		s := newService("web")
		s.Spec.IPFamilies = []v1.IPFamily{v1.IPv6Protocol, v1.IPv4Protocol}
		slice := w.pods("web", 2)
		slice.AddressType, slice.Endpoints[0].Addresses, slice.Endpoints[1].Addresses = discovery.AddressTypeIPv6, []string{"fd00:244::5"}, []string{"fd00:244:0:1::5"}
		w.create(s, slice)
		w.serve(s)
		if overview, err := w.reader().Cluster(t.Context()); err != nil || len(overview.Findings) > 0 {
			t.Fatalf("a healthy cluster: got %+v and %v", overview, err)
		}
		w.revoke(func(r simulator.SecurityRuleState) bool { return r.EtherType == "IPv6" && byGroup(r) })
		chain, err := w.reader().Service(t.Context(), "shop", "web")
		w.check(chain, err, want{"node to pod", "allows traffic from the other nodes", "--ethertype IPv6 --protocol any --remote-ip fd00:1::/64"})
		w.route("fd00:244::/80", w.servers[1].Addresses[1])
		chain, err = w.reader().Node(t.Context(), "worker-0")
		w.check(chain, err, want{"route", "longer prefix", "#foreignnexthop"})
	})
}

// No fix makes reachable what the Service does not publish.
func TestService_FixesPublishNothing(t *testing.T) {
	for name, tt := range map[string]struct {
		damage func(*cluster)
		never  string
	}{
		"a Service of type ClusterIP": {func(w *cluster) { w.change("web", func(s *v1.Service) { s.Spec.Type = v1.ServiceTypeClusterIP }) }, "patch"},
		"a Service that has become internal": {func(w *cluster) {
			_, err := w.client.UpdateFloatingIP(w.t.Context(), w.cloud.FloatingIPs()[0].ID, &tree.VIP{}, nil)
			w.must(err)
			w.change("web", func(s *v1.Service) {
				s.Annotations["service.beta.kubernetes.io/openstack-internal-load-balancer"] = "true"
			})
		}, "floating ip set"},
		"a group that a database has, too": {func(w *cluster) { w.cloud.Boot("database") }, "GROUP"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 2)
				w.configure("lb-provider=ovn", "lb-method=SOURCE_IP_PORT")
				w.service()
				tt.damage(w)
				chain, err := w.reader().Service(t.Context(), "shop", "web")
				w.must(err)
				if never := strings.Replace(tt.never, "GROUP", w.group, 1); strings.Contains(show(chain), never) {
					t.Errorf("got %q in\n%s", never, show(chain))
				}
			})
		})
	}
}

func TestService_InternalAtGlobalAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2, "2001:db8:1::/64")
		s := newService("web")
		private(s)
		s.Spec.IPFamilies = []v1.IPFamily{v1.IPv4Protocol, v1.IPv6Protocol}
		w.create(s, w.pods("web", 2))
		w.serve(s)
		chain, err := w.reader().Service(t.Context(), "shop", "web")
		w.check(chain, err, want{})

		w.cloud.EditLoadBalancer(w.balancer().Listeners[0].ID, simulator.Attributes{"allowed_cidrs": []any{"0.0.0.0/0", "::/0"}})
		chain, err = w.reader().Service(t.Context(), "shop", "web")
		w.check(chain, err, want{"plan", "differ from what the Service", "underlay plan"})
	})
}

func TestService_NotedAllowedCIDRs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2)
		w.service()
		l := w.balancer().Listeners[0]
		w.cloud.EditLoadBalancer(l.ID, simulator.Attributes{"allowed_cidrs": []any{"198.51.100.0/24"}})
		w.change("web", func(s *v1.Service) {
			record := fmt.Sprintf(`{"noted":"shop/web","manual.source-ranges@TCP/%d":"198.51.100.0/24"}`, l.Port)
			s.Annotations["loadbalancer.openstack.org/load-balancer-settings"] = record
		})
		chain, err := w.reader().Service(t.Context(), "shop", "web")
		w.check(chain, err, want{"listeners", "They still apply", "loadBalancerSourceRanges"})
	})
}
