package loadbalancer_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	kubetesting "k8s.io/client-go/testing"

	"underlay/internal/lists"
	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
)

func readyOn(node int) discovery.Endpoint {
	return discovery.Endpoint{Addresses: []string{fmt.Sprintf("10.244.%d.2", node)}, NodeName: new(nodeName(node))}
}

func terminatingOn(node int) discovery.Endpoint {
	e := readyOn(node)
	e.Conditions = discovery.EndpointConditions{Ready: new(false), Serving: new(true), Terminating: new(true)}
	return e
}

func startingOn(node int) discovery.Endpoint {
	e := readyOn(node)
	e.Conditions.Ready = new(false)
	return e
}

// placePods sets the endpoints of a Service, for all ports that these tests use.
func (f *fixture) placePods(service string, pods ...discovery.Endpoint) {
	f.t.Helper()
	client := f.kube.DiscoveryV1().EndpointSlices("shop")
	if _, err := client.Get(f.t.Context(), service, metav1.GetOptions{}); err == nil {
		kubetest.Update(f.t, client, service, func(s *discovery.EndpointSlice) { s.Endpoints = pods })
		return
	}
	kubetest.Create(f.t, client, &discovery.EndpointSlice{
		ObjectMeta:  metav1.ObjectMeta{Namespace: "shop", Name: service, Labels: map[string]string{discovery.LabelServiceName: service}},
		AddressType: discovery.AddressTypeIPv4, Endpoints: pods,
		Ports: lists.Map([]string{"tcp-80", "tcp-81", "tcp-443", "udp-53"}, func(name string) discovery.EndpointPort {
			return discovery.EndpointPort{Name: &name, Port: new(int32(8000))}
		}),
	})
}

// wantMemberNodes checks the members of each pool of a Service, on the load balancer of the Service web.
func (f *fixture) wantMemberNodes(when, service string, nodes ...int) {
	f.t.Helper()
	pools := lists.Filter(f.balancer("web").Pools, func(p simulator.PoolState) bool { return strings.HasSuffix(p.Name, "_"+service) })
	if len(pools) != len(f.get(service).Spec.Ports) {
		f.t.Errorf("%s: got %d pools, want one for each port", when, len(pools))
	}
	for _, pool := range pools {
		got := slices.Sorted(slices.Values(lists.Map(pool.Members, func(m simulator.MemberState) string { return m.Name })))
		if want := lists.Map(nodes, nodeName); !slices.Equal(got, want) {
			f.t.Errorf("%s: %s pool of %s: got the members %v, want %v", when, pool.Protocol, service, got, want)
		}
	}
}

// newOVNFixture has three nodes, and a pod of the Service web on the second.
func newOVNFixture(t *testing.T, conf ...string) *fixture {
	t.Helper()
	w := newFixture(t, 3, configured(append(conf, "lb-provider=ovn")...))
	w.cloud.SetLoadBalancerPace(ovnPace)
	w.placePods("web", readyOn(1))
	return w
}

// withLocalService runs a test on a new Service web with a TCP and a UDP port.
func withLocalService(t *testing.T, test func(t *testing.T, w *fixture, p *process), conf ...string) {
	t.Helper()
	inBubble(t, func(t *testing.T) {
		w := newOVNFixture(t, conf...)
		p := w.start()
		w.service("web", local, tcp(80), udp(53))
		w.settle(time.Minute)
		w.wantMemberNodes("a new Service", "web", 1)
		test(t, w, p)
		p.end()
	})
}

func withoutAnnotations(s *v1.Service) { s.Annotations = nil }

// upstreamLocalService makes the Service web as cloud-provider-openstack leaves it with the provider ovn. With tagged, its
// pools are those of Underlay 0.8.0.
func (f *fixture) upstreamLocalService(tagged bool, change func(*v1.Service)) {
	name := "kube_service_" + clusterName + "_shop_web"
	pool := map[string]any{
		"name": "pool_0_" + name, "protocol": "TCP", "lb_algorithm": "SOURCE_IP_PORT",
		"members": lists.Map(f.nodes(), func(n v1.Node) any {
			return map[string]any{"name": n.Name, "address": n.Status.Addresses[0].Address, "protocol_port": 30080, "subnet_id": f.cloud.Nodes.SubnetIDs[0]}
		}),
	}
	if tagged {
		pool["tags"] = []string{name}
	}
	description := "Kubernetes external service shop/web from cluster " + clusterName
	b := f.cloud.AddLoadBalancer(simulator.Attributes{
		"name": name, "description": description, "provider": "ovn", "vip_subnet_id": f.cloud.Nodes.SubnetIDs[0], "tags": []string{name},
		"listeners": []any{map[string]any{"name": "listener_0_" + name, "protocol": "TCP", "protocol_port": 80, "tags": []string{name}, "default_pool": pool}},
	})
	ip := f.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: f.cloud.External.ID, PortID: b.VIPPortID, Description: "Floating IP for " + description})
	f.service("web", func(s *v1.Service) {
		s.Finalizers = []string{"service.kubernetes.io/load-balancer-cleanup"}
		s.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: ip.Address, IPMode: new(v1.LoadBalancerIPModeVIP)}}
		s.Annotations[idKey], s.Annotations[addressKey] = b.ID, ip.Address
		change(s)
	})
}

func TestLocalMembers_FollowPodsWithoutWarnings(t *testing.T) {
	withLocalService(t, func(t *testing.T, w *fixture, p *process) {
		for _, step := range []struct {
			what string
			pods []discovery.Endpoint
			want []int
		}{
			{"another pod starts", []discovery.Endpoint{readyOn(1), startingOn(2)}, []int{1}},
			{"it is ready", []discovery.Endpoint{readyOn(1), readyOn(2)}, []int{1, 2}},
			{"the first terminates", []discovery.Endpoint{terminatingOn(1), readyOn(2)}, []int{1, 2}},
			{"it is gone", []discovery.Endpoint{readyOn(2)}, []int{2}},
			{"the only pod terminates", []discovery.Endpoint{terminatingOn(2), startingOn(0)}, []int{2}},
			{"it is gone before the next is ready", []discovery.Endpoint{startingOn(0)}, []int{0}},
			{"no pod is left", nil, []int{0}},
			{"a pod is back", []discovery.Endpoint{readyOn(1)}, []int{1}},
		} {
			w.placePods("web", step.pods...)
			pass(12 * time.Second)
			w.wantMemberNodes(step.what, "web", step.want...)
		}
		w.wantNotServing("web")
		if previews, err := p.controller.Plan(t.Context()); err != nil || len(previews[0].Steps)+len(previews[0].Notices) > 0 {
			t.Errorf("got the plan %+v (%v), want no step and no warning", previews, err)
		}
		for _, event := range p.said() {
			if strings.HasPrefix(event, v1.EventTypeWarning) || strings.Contains(event, "Repaired") {
				t.Errorf("got the event %s", event)
			}
		}
	})
}

func TestLocalMembers_AddedBeforeOthersAreRemoved(t *testing.T) {
	withLocalService(t, func(t *testing.T, w *fixture, _ *process) {
		w.join(3)
		for _, move := range [][2][]int{{{1}, {2}}, {{0, 1, 2}, {0, 1, 3}}} {
			w.placePods("web", lists.Map(move[0], readyOn)...)
			pass(time.Minute)
			w.placePods("web", lists.Map(move[1], readyOn)...)
			for range 300 {
				pass(100 * time.Millisecond)
				for _, pool := range w.balancer("web").Pools {
					if len(pool.Members) < len(move[0]) {
						t.Fatalf("from the nodes %v to %v: got only %d members", move[0], move[1], len(pool.Members))
					}
				}
			}
			w.wantMemberNodes("after the move", "web", move[1]...)
		}
	})
}

func TestLocalMembers_SecurityGroupComesFirst(t *testing.T) {
	withLocalService(t, func(t *testing.T, w *fixture, _ *process) {
		if wrong := w.groupFlaw("web"); wrong != "" {
			t.Errorf("a pod can start on any node, but %s", wrong)
		}
		w.join(3)
		w.placePods("web", readyOn(3))
		timeUntil(t, func() bool { return w.poolsThatUse(3) > 0 })
		if wrong := w.groupFlaw("web"); wrong != "" {
			t.Errorf("the new node is a member, but %s", wrong)
		}
	}, "manage-security-groups=true")
}

func TestLocalMembers_KeepFollowing(t *testing.T) {
	for name, accident := range map[string]func(*fixture){
		"a restart":                   func(*fixture) {},
		"the annotations are removed": func(w *fixture) { w.change("web", withoutAnnotations) },
		"the load balancer is lost":   func(w *fixture) { w.cloud.DeleteLoadBalancer(w.balancer("web").ID) },
		"a replacement":               func(w *fixture) { w.change("web", annotate("replace", "1")) },
		"other ports":                 func(w *fixture) { w.change("web", func(s *v1.Service) { s.Spec.Ports = []v1.ServicePort{tcp(443)} }) },
	} {
		t.Run(name, func(t *testing.T) {
			withLocalService(t, func(_ *testing.T, w *fixture, p *process) {
				p.end()
				accident(w)
				defer w.start().end()
				pass(10 * time.Minute)
				w.wantMemberNodes("afterwards", "web", 1)
				w.placePods("web", readyOn(2))
				pass(12 * time.Second)
				w.wantMemberNodes("the pod has moved", "web", 2)
			})
		})
	}
}

func TestLocalMembers_AddressOfAnotherControllerIsNoProof(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newOVNFixture(t)
		w.service("web", func(s *v1.Service) {
			local(s)
			s.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: "198.51.100.7"}}
		})
		defer w.start().end()
		pass(5 * time.Minute)
		w.wantMemberNodes("after MetalLB", "web", 1)
	})
}

func TestLocalMembers_ExistingServiceKeepsAllNodes(t *testing.T) {
	for creator, tagged := range map[string]bool{"upstream": false, "0.8.0": true} {
		t.Run(creator, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newOVNFixture(t)
				w.upstreamLocalService(tagged, local)
				for _, step := range []struct {
					what string
					do   func()
				}{
					{"the upgrade", func() {}},
					{"the annotations are removed", func() { w.change("web", withoutAnnotations) }},
					{"a new port", func() { w.change("web", func(s *v1.Service) { s.Spec.Ports = append(s.Spec.Ports, udp(53)) }) }},
					{"the load balancer is lost", func() { w.cloud.DeleteLoadBalancer(w.balancer("web").ID) }},
					{"a replacement", func() { w.change("web", annotate("replace", "1")) }},
					{"both are lost", func() {
						w.change("web", withoutAnnotations)
						w.cloud.DeleteLoadBalancer(w.balancer("web").ID)
					}},
				} {
					step.do()
					p := w.start()
					pass(10 * time.Minute)
					w.wantMemberNodes(step.what, "web", 0, 1, 2)
					if !p.heard("UnwatchedTraffic") {
						t.Errorf("%s: got no warning", step.what)
					}
					p.end()
				}
			})
		})
	}
}

func TestLocalMembers_PolicyChangedLater(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newOVNFixture(t)
		w.upstreamLocalService(false, func(*v1.Service) {})
		p := w.start()
		pass(5 * time.Minute)
		w.wantMemberNodes("with Cluster", "web", 0, 1, 2)
		w.change("web", local)
		pass(time.Minute)
		w.wantMemberNodes("with Local", "web", 1)
		p.end()

		w.change("web", withoutAnnotations)
		defer w.start().end()
		pass(5 * time.Minute)
		w.wantMemberNodes("without annotations", "web", 1)
		w.change("web", func(s *v1.Service) {
			s.Spec.ExternalTrafficPolicy, s.Spec.HealthCheckNodePort = v1.ServiceExternalTrafficPolicyCluster, 0
		})
		pass(time.Minute)
		w.wantMemberNodes("with Cluster again", "web", 0, 1, 2)
	})
}

func TestLocalMembers_SharedLoadBalancer(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newOVNFixture(t)
		w.upstreamLocalService(true, local)
		defer w.start().end()
		pass(5 * time.Minute)
		w.placePods("guest", readyOn(0))
		w.share("guest", func(s *v1.Service) { local(s); s.Spec.HealthCheckNodePort++ }, tcp(81))
		w.settle(time.Minute)
		w.wantMemberNodes("a new guest", "guest", 0)
		w.placePods("guest", readyOn(2))
		pass(5 * time.Minute)
		w.wantMemberNodes("its pod has moved", "guest", 2)
		w.wantMemberNodes("the existing owner", "web", 0, 1, 2)
	})
}

// failEndpointLists makes each list of EndpointSlices fail with err while the result is true.
func (f *fixture) failEndpointLists(err error) *atomic.Bool {
	failing := &atomic.Bool{}
	failing.Store(true)
	f.kube.PrependReactor("list", "endpointslices", func(kubetesting.Action) (bool, runtime.Object, error) { return failing.Load(), nil, err })
	return failing
}

func TestLocalMembers_AllNodesWithoutPermission(t *testing.T) {
	withLocalService(t, func(t *testing.T, w *fixture, p *process) {
		p.end()
		forbidden := w.failEndpointLists(apierrors.NewForbidden(discovery.Resource("endpointslices"), "", errors.New("no rule")))
		w.placePods("guest", readyOn(0))
		w.share("guest", func(s *v1.Service) { local(s); s.Spec.HealthCheckNodePort++ }, tcp(81))
		p = w.start()
		defer p.end()
		w.settle(time.Minute)
		pass(3 * time.Minute)
		w.wantMemberNodes("a serving Service", "web", 0, 1, 2)
		w.wantMemberNodes("a new Service", "guest", 0, 1, 2)
		if events := containing(p.said(), "UnwatchedTraffic"); len(events) == 0 || !strings.Contains(events[0], "forbidden") {
			t.Errorf("got %q, want a warning with the cause", events)
		}
		forbidden.Store(false)
		pass(3 * time.Minute)
		w.wantMemberNodes("with the permission", "web", 1)
		w.wantMemberNodes("with the permission", "guest", 0)
	})
}

func TestLocalMembers_KeptWhileAPIServerFails(t *testing.T) {
	withLocalService(t, func(_ *testing.T, w *fixture, p *process) {
		p.end()
		w.failEndpointLists(apierrors.NewServiceUnavailable("etcd is down"))
		defer w.start().end()
		pass(5 * time.Minute)
		w.wantMemberNodes("after a restart", "web", 1)
	})
}

func TestLocalMembers_OtherServicesReadNoEndpointSlices(t *testing.T) {
	life(t, 3, nil, local, func(t *testing.T, w *fixture, _ *process) {
		w.service("cluster", annotate("lb-provider", "ovn"), tcp(81))
		w.settle(time.Minute)
		if slices.ContainsFunc(w.kube.Actions(), func(a kubetesting.Action) bool { return a.GetResource().Resource == "endpointslices" }) {
			t.Error("EndpointSlices were read for an amphora, or for the policy Cluster")
		}
	})
}

func TestLocalMembers_OperatorTagsAPool(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newOVNFixture(t)
		w.upstreamLocalService(false, local)
		defer w.start().end()
		pass(5 * time.Minute)
		w.cloud.EditLoadBalancer(w.balancer("web").Pools[0].ID, simulator.Attributes{"tags": []string{"underlay_follows_pods"}})
		pass(5 * time.Minute)
		w.wantMemberNodes("with the tag", "web", 1)
	})
}
