package loadbalancer_test

import (
	"net/http"
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	cloudproviderapi "k8s.io/cloud-provider/api"

	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
)

func (f *fixture) setCordon(cordoned bool, nodes ...int) {
	for _, i := range nodes {
		f.changeNode(i, func(n *v1.Node) { n.Spec.Unschedulable = cordoned })
	}
}

// wantServingNodes checks which nodes get the new connections of all ports of the Service web.
func (f *fixture) wantServingNodes(when string, want ...int) {
	f.t.Helper()
	for _, pool := range f.inUse("web").Pools {
		if got := f.nodesInPool(pool); !slices.Equal(got, want) {
			f.t.Errorf("%s: the nodes %v get connections, want %v", when, got, want)
		}
	}
}

func withCondition(kind v1.NodeConditionType, status v1.ConditionStatus) func(*v1.Node) {
	return func(n *v1.Node) {
		n.Status.Conditions = []v1.NodeCondition{{Type: kind, Status: status, LastTransitionTime: metav1.Now()}}
	}
}

func TestNodeStatus_StartingNodeWaits(t *testing.T) {
	for name, starting := range map[string]func(*v1.Node){
		"uninitialized":   addTaint(cloudproviderapi.TaintExternalCloudProvider, v1.TaintEffectNoSchedule),
		"NotReady":        withCondition(v1.NodeReady, v1.ConditionFalse),
		"without network": withCondition(v1.NodeNetworkUnavailable, v1.ConditionTrue),
		"cordoned":        func(n *v1.Node) { n.Spec.Unschedulable = true },
	} {
		t.Run(name, func(t *testing.T) {
			forEachProvider(t, func(t *testing.T, provider string) {
				life(t, 3, []string{provider, "manage-security-groups=true"}, nil, func(t *testing.T, w *fixture, p *process) {
					node := w.node(3)
					starting(node)
					kubetest.Create(t, w.kube.CoreV1().Nodes(), node)
					pass(2 * time.Minute)
					w.wantWrites("the node's port gets the security group", 1)
					w.changeNode(3, func(n *v1.Node) {
						n.Spec.Taints, n.Spec.Unschedulable = nil, false
						withCondition(v1.NodeReady, v1.ConditionTrue)(n)
					})
					pass(5 * time.Second)
					w.wantServingNodes("the node has started", 0, 1, 2, 3)
					if said := p.said(); len(said) > 0 {
						t.Errorf("got the events %q, want none", said)
					}
				})
			})
		})
	}
}

func TestNodeStatus_ClusterWithoutNetworkPlugin(t *testing.T) {
	forEachProvider(t, func(t *testing.T, provider string) {
		inBubble(t, func(t *testing.T) {
			w := newFixture(t, 3, configured(provider))
			w.setReadiness(v1.ConditionFalse, 0, 1, 2)
			defer w.start().end()
			w.service("web", nil)
			w.settle(time.Minute)
			pass(5 * time.Minute)
			w.wantServingNodes("no node is Ready", 0, 1, 2)
			w.setReadiness(v1.ConditionTrue, 1)
			pass(15 * time.Second)
			w.wantServingNodes("one node is Ready", 1)
		})
	})
}

func TestNodeStatus_FailedNodeLeavesSmallPool(t *testing.T) {
	for name, fail := range map[string]func(*fixture){
		"unreachable":     func(w *fixture) { w.setReadiness(v1.ConditionUnknown, 1) },
		"NotReady":        func(w *fixture) { w.setReadiness(v1.ConditionFalse, 1) },
		"without network": func(w *fixture) { w.changeNode(1, withCondition(v1.NodeNetworkUnavailable, v1.ConditionTrue)) },
	} {
		t.Run(name, func(t *testing.T) {
			forEachProvider(t, func(t *testing.T, provider string) {
				life(t, 4, []string{provider}, nil, func(t *testing.T, w *fixture, p *process) {
					fail(w)
					pass(29 * time.Second)
					w.wantServingNodes("after 29 seconds", 0, 1, 2, 3)
					pass(4 * time.Second)
					w.wantServingNodes("after 33 seconds", 0, 2, 3)
					pass(10 * time.Minute)
					w.setReadiness(v1.ConditionTrue, 1)
					pass(35 * time.Second)
					w.wantServingNodes("it has recovered", 0, 1, 2, 3)
					if said := p.said(); len(said) > 0 {
						t.Errorf("got the events %q, want none", said)
					}
				})
			})
		})
	}
}

func TestNodeStatus_RebootOfCordonedNode(t *testing.T) {
	forEachProvider(t, func(t *testing.T, provider string) {
		life(t, 3, []string{provider, "manage-security-groups=true"}, nil, func(t *testing.T, w *fixture, _ *process) {
			w.setCordon(true, 0)
			pass(3 * time.Second)
			w.wantServingNodes("a node is cordoned", 1, 2)
			w.setReadiness(v1.ConditionUnknown, 0)
			pass(2 * time.Minute)
			w.setReadiness(v1.ConditionTrue, 0)
			w.setCordon(false, 0)
			pass(3 * time.Second)
			w.wantServingNodes("it is uncordoned", 0, 1, 2)
			w.wantWrites("in total", 2)
		})
	})
}

func TestNodeStatus_AllWorkersCordoned(t *testing.T) {
	forEachProvider(t, func(t *testing.T, provider string) {
		life(t, 13, []string{provider}, nil, func(t *testing.T, w *fixture, _ *process) {
			w.setCordon(true, w.otherNodes([]int{0})...)
			pass(2 * time.Minute)
			members := w.wantMemberCount("one node is schedulable", 4)
			w.setCordon(true, 0)
			pass(2 * time.Minute)
			if w.wantServingNodes("no node is schedulable", members...); members[0] != 0 {
				t.Errorf("got the members %v, want the schedulable node among them", members)
			}
		})
	})
}

func TestNodeStatus_LocalPolicyIgnoresIt(t *testing.T) {
	life(t, 3, nil, local, func(_ *testing.T, w *fixture, _ *process) {
		w.setCordon(true, 0)
		w.setReadiness(v1.ConditionUnknown, 1)
		pass(10 * time.Minute)
		w.wantWrites("one node is cordoned, and another unreachable", 0)
	})
}

func TestNodeStatus_FlappingNode(t *testing.T) {
	for _, tt := range []struct {
		down, up time.Duration
		writes   int
	}{{20 * time.Second, 20 * time.Second, 0}, {time.Minute, 20 * time.Second, 1}, {time.Minute, 3 * time.Minute, 3}} {
		forEachProvider(t, func(t *testing.T, provider string) {
			life(t, 3, []string{provider}, nil, func(_ *testing.T, w *fixture, _ *process) {
				for range 15 {
					w.setReadiness(v1.ConditionUnknown, 0)
					pass(tt.down)
					w.setReadiness(v1.ConditionTrue, 0)
					pass(tt.up)
				}
				w.wantWrites("the node is Ready for "+tt.up.String()+" at a time", tt.writes)
				pass(5 * time.Minute)
				w.wantServingNodes("it has stopped flapping", 0, 1, 2)
			})
		})
	}
}

func TestNodeStatus_ControlPlaneOutage(t *testing.T) {
	forEachProvider(t, func(t *testing.T, provider string) {
		life(t, 6, []string{provider}, nil, func(_ *testing.T, w *fixture, _ *process) {
			for i := range 3 {
				w.changeNode(i, func(n *v1.Node) { n.Labels = map[string]string{"node-role.kubernetes.io/control-plane": ""} })
			}
			for _, status := range []v1.ConditionStatus{v1.ConditionUnknown, v1.ConditionTrue} {
				for i := 3; i < 6; i++ {
					w.setReadiness(status, i)
					pass(10 * time.Second)
				}
				pass(10 * time.Minute)
			}
			w.wantWrites("the workers were unreachable", 0)
		})
	})
}

// A new member is ONLINE until it has failed several checks, so it must not displace the only reachable node at once.
func TestNodeStatus_OnlyHealthyMemberStays(t *testing.T) {
	forEachProvider(t, func(t *testing.T, provider string) {
		life(t, 3, []string{provider, "create-monitor=true"}, nil, func(t *testing.T, w *fixture, _ *process) {
			w.placePods("web", readyOn(0))
			w.setAnswers(false, 0, 1, 2)
			pass(2 * time.Minute)
			w.setCordon(true, 0)
			pass(2 * time.Minute)
			w.wantServingNodes("the only reachable node is cordoned", 0, 1, 2)
			w.join(3)
			pass(10 * time.Second)
			w.change("web", annotate("hostname", "web.example.com"))
			pass(10 * time.Second)
			w.wantServingNodes("a node has just joined", 0, 1, 2, 3)
			pass(2 * time.Minute)
			w.wantServingNodes("it passes its checks", 1, 2, 3)
		})
	})
}

func TestNodeStatus_SwapOfNodeGroups(t *testing.T) {
	forEachProvider(t, func(t *testing.T, provider string) {
		life(t, 30, []string{provider}, nil, func(t *testing.T, w *fixture, _ *process) {
			old := w.otherNodes(nil)
			for i := range 30 {
				w.join(30 + i)
			}
			pass(2 * time.Minute)
			w.setCordon(true, old...)
			pass(2 * time.Minute)
			if members := w.wantMemberCount("the old group is cordoned", 25); members[0] < 30 {
				t.Errorf("got the members %v, want only the new group", members)
			}
		})
	})
}

func TestNodeStatus_ZoneAddedLater(t *testing.T) {
	life(t, 30, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		other := w.otherNodes(w.wantMemberCount("a new Service", 25))[0]
		w.changeNode(other, func(n *v1.Node) { n.Labels = map[string]string{v1.LabelTopologyZone: "b"} })
		pass(5 * time.Second)
		if members := w.wantMemberCount("a zone is added", 26); !slices.Contains(members, other) {
			t.Errorf("got the members %v, want the node of the new zone among them", members)
		}
	})
}

// The controller lists the ports for the first node. The second one registers before that list is five seconds old.
func TestNodeStatus_NewPortGetsGroupFirst(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2, managedGroups)
		w.afterEachWrite(func(r *http.Request) {
			if len(w.servers) == 4 && w.poolsThatUse(3) > 0 && !slices.Contains(w.nodesWithGroup(), 3) {
				t.Errorf("after %s %s: the node is a member without the security group", r.Method, r.URL.Path)
			}
		})
		defer w.start().end()
		w.service("web", nil)
		w.settle(time.Minute)
		pass(time.Minute)
		w.join(2)
		pass(3 * time.Second)
		w.join(3)
		pass(10 * time.Second)
		w.wantServingNodes("both have joined", 0, 1, 2, 3)
	})
}

func TestNodeStatus_NewGroupFailsItsChecks(t *testing.T) {
	forEachProvider(t, func(t *testing.T, provider string) {
		life(t, 3, []string{provider, "create-monitor=true"}, nil, func(t *testing.T, w *fixture, p *process) {
			w.placePods("web", readyOn(0))
			for i := 3; i < 6; i++ {
				w.join(i)
				w.setAnswers(false, 0, i)
			}
			pass(10 * time.Second)
			w.setCordon(true, 0, 1, 2)
			pass(5 * time.Minute)
			w.wantServingNodes("the new group fails its checks", 0, 1, 2, 3, 4, 5)
			w.cloud.ResetCalls()
			w.cloud.AddFault(simulator.Fault{Match: "GET /v2/lbaas/loadbalancers/*/status*", Status: http.StatusServiceUnavailable})
			pass(5 * time.Minute)
			w.wantWrites("the statuses cannot be read", 0)
			w.cloud.ClearFaults()
			w.setAnswers(true, 0, 3, 4, 5)
			pass(3 * time.Minute)
			if w.wantServingNodes("it passes them", 3, 4, 5); p.heard("LoadBalancerRepaired") {
				t.Error("the changes were reported as a repair")
			}
		})
	})
}

func TestNodeStatus_GracefulShutdownDoesNotBlockFailover(t *testing.T) {
	life(t, 3, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		w.changeNode(0, func(n *v1.Node) {
			withCondition(v1.NodeReady, v1.ConditionFalse)(n)
			n.Status.Conditions[0].Message = "node is shutting down"
		})
		pass(5 * time.Second)
		id := w.stopAmphora()
		pass(3 * time.Minute)
		if status := w.cloud.LoadBalancer(id).ProvisioningStatus; status != "ACTIVE" {
			t.Errorf("three minutes after the amphora stopped, it is %s, after %q", status, w.writes())
		}
	})
}

func TestNodeStatus_CordonReplacesNoFailedBalancer(t *testing.T) {
	forEachProvider(t, func(t *testing.T, provider string) {
		life(t, 5, []string{provider, limitOfThree}, nil, func(t *testing.T, w *fixture, _ *process) {
			id, members := w.inUse("web").ID, w.wantMemberCount("a new Service", 3)
			w.cloud.SetLoadBalancerStatus(id, "ERROR")
			pass(2 * time.Minute)
			w.setCordon(true, members[0])
			w.changeNode(w.otherNodes(members)[0], func(n *v1.Node) { n.Labels = map[string]string{v1.LabelTopologyZone: "b"} })
			if pass(10 * time.Minute); w.inUse("web").ID != id {
				t.Error("a load balancer that still serves was replaced")
			}
		})
	})
}

func TestNodeStatus_InvalidLimitKeepsSize(t *testing.T) {
	life(t, 12, []string{"lb-provider=ovn"}, nil, func(_ *testing.T, w *fixture, _ *process) {
		w.change("web", annotate("max-member-nodes", "all"))
		for _, cordoned := range []bool{true, false} {
			w.setCordon(cordoned, w.otherNodes(nil)...)
			pass(3 * time.Minute)
		}
		w.wantMemberCount("after a cordon of all nodes", 12)
	})
}

func TestNodeStatus_SwapWaitsForSecurityGroup(t *testing.T) {
	const updatePort = "PUT /v2.0/ports/*"
	for name, trouble := range map[string]func(*fixture){
		"Neutron is slow": func(w *fixture) {
			w.cloud.SetLatency(simulator.LatencyProfile{Calls: map[string]time.Duration{updatePort: 12 * time.Second}})
		},
		"it is unavailable": func(w *fixture) {
			w.cloud.AddFault(simulator.Fault{Match: updatePort, Status: http.StatusServiceUnavailable})
		},
	} {
		t.Run(name, func(t *testing.T) {
			forEachProvider(t, func(t *testing.T, provider string) {
				life(t, 8, []string{provider, "max-member-nodes=2", "manage-security-groups=true"}, nil, func(t *testing.T, w *fixture, p *process) {
					old := w.wantMemberCount("a new Service", 2)
					trouble(w)
					w.setCordon(true, old...)
					for second := range 300 {
						if pass(time.Second); second == 120 {
							w.cloud.ClearFaults()
						}
						for _, i := range w.nodesInPool(w.inUse("web").Pools[0]) {
							if !slices.Contains(w.nodesWithGroup(), i) {
								t.Fatalf("after %d seconds, %s is a member without the security group", second, nodeName(i))
							}
						}
					}
					if members := w.wantMemberCount("after the cordon", 2); slices.Contains(members, old[0]) {
						t.Errorf("got the members %v, want others than %v", members, old)
					}
					for _, i := range old {
						w.cloud.DeleteServer(w.servers[nodeName(i)].ID)
					}
					if pass(3 * time.Minute); p.heard("NodesShutOut") {
						t.Error("got a warning about the deleted servers of drained nodes")
					}
				})
			})
		})
	}
}
