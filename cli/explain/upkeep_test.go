package explain_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	coordination "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	"underlay/cli/explain"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
)

// wantVerdict checks whether status would list something as not serving, and whether explain would exit with 2.
func (cl *cluster) wantVerdict(outage, fault bool) {
	cl.t.Helper()
	survey, err := cl.reader().Survey(cl.t.Context(), "")
	cl.must(err)
	overview, err := cl.reader().Cluster(cl.t.Context())
	cl.must(err)
	if gotOutage, gotFault := len(survey.Outages) > 0, overview.Has(explain.Broken, explain.Degraded); gotOutage != outage || gotFault != fault {
		cl.t.Errorf("got an outage: %t, and a fault: %t; want %t and %t: %+v", gotOutage, gotFault, outage, fault, overview.Findings)
	}
}

func (cl *cluster) setReady(name string, status v1.ConditionStatus) {
	kubetest.Recreate(cl.t, cl.kube.CoreV1().Nodes(), name, func(n *v1.Node) {
		*lists.First(n.Status.Conditions, func(c v1.NodeCondition) bool { return c.Type == v1.NodeReady }) =
			v1.NodeCondition{Type: v1.NodeReady, Status: status, LastTransitionTime: metav1.Now()}
	})
}

// A kubelet without --node-ip registers with only a host name. Such a node cannot be a member.
func TestUpkeep_NodeThatJoins(t *testing.T) {
	inCluster(t, "until it is overdue", func(_ *testing.T, w *cluster) {
		server := w.cloud.Boot("joining")
		w.create(&v1.Node{
			ObjectMeta: metav1.ObjectMeta{Name: server.Name, CreationTimestamp: metav1.Now()},
			Spec: v1.NodeSpec{PodCIDR: "10.244.9.0/24", Taints: []v1.Taint{
				{Key: "node.cloudprovider.kubernetes.io/uninitialized", Value: "true", Effect: v1.TaintEffectNoSchedule},
			}},
			Status: v1.NodeStatus{
				Addresses:  []v1.NodeAddress{{Type: v1.NodeHostName, Address: server.Name}},
				Conditions: []v1.NodeCondition{{Type: v1.NodeReady, Status: v1.ConditionTrue}},
			},
		})
		w.service()
		w.wantVerdict(false, false)
		time.Sleep(10 * time.Minute)
		chain, err := w.reader().Service(w.t.Context(), "shop", "web")
		w.check(chain, err, want{})
		chain, err = w.reader().Node(w.t.Context(), server.Name)
		w.check(chain, err, want{hop: "kubelet"})
	})
}

func TestUpkeep_NewNodeThatCannotJoin(t *testing.T) {
	for hop, hinder := range map[string]func(*cluster){
		"route":           func(w *cluster) { w.routesDropped = "the flag --configure-routes is false" },
		"security groups": func(w *cluster) { w.setGroups(0) },
	} {
		inCluster(t, hop, func(_ *testing.T, w *cluster) {
			w.cloud.SetRoutes(w.cloud.RouterID, []simulator.RouteState{{Destination: "10.244.1.0/24", NextHop: w.servers[1].Addresses[0]}})
			w.changeNode(func(n *v1.Node) {
				lists.First(n.Status.Conditions, func(c v1.NodeCondition) bool { return c.Type == v1.NodeNetworkUnavailable }).Status = v1.ConditionTrue
			})
			w.wantVerdict(false, false)
			hinder(w)
			w.wantNodeFault()
		})
	}
}

// wantNodeFault checks that explain would exit with 2 for the first node.
func (cl *cluster) wantNodeFault() {
	cl.t.Helper()
	chain, err := cl.reader().Node(cl.t.Context(), "worker-0")
	cl.must(err)
	if chain.Broken == "" {
		cl.t.Errorf("explain finds no fault:\n%s", show(chain))
	}
}

func TestUpkeep_DrainedNodeThatRunsNeedsItsRoute(t *testing.T) {
	inCluster(t, "the route is missing", func(_ *testing.T, w *cluster) {
		w.changeNode(func(n *v1.Node) { n.Spec.Unschedulable = true })
		w.cloud.SetRoutes(w.cloud.RouterID, nil)
		w.wantNodeFault()
	})
}

func TestUpkeep_RestartIsAFaultAfterAMinute(t *testing.T) {
	for name, restart := range map[string]func(*cluster){
		"kubelet": func(w *cluster) { w.setReady("worker-0", v1.ConditionFalse) },
		"kube-proxy": func(w *cluster) {
			w.create(starting(kubeProxyPod("worker-0")), kubeProxyPod("worker-1"))
		},
		"controller manager": (*cluster).releaseLease,
	} {
		inCluster(t, name, func(_ *testing.T, w *cluster) {
			w.service()
			time.Sleep(time.Hour)
			restart(w)
			w.wantVerdict(false, false)
			time.Sleep(time.Minute)
			w.wantVerdict(false, true)
		})
	}
}

// releaseLease does what a controller manager does when it stops.
func (cl *cluster) releaseLease() {
	kubetest.Update(cl.t, cl.kube.CoordinationV1().Leases("kube-system"), "cloud-controller-manager", func(l *coordination.Lease) {
		l.Spec.HolderIdentity, l.Spec.RenewTime = nil, new(metav1.NowMicro())
	})
}

func TestUpkeep_ControllerScaledToZeroIsNotARestart(t *testing.T) {
	inCluster(t, "at once", func(t *testing.T, w *cluster) {
		w.service()
		w.releaseLease()
		r := w.reader()
		r.Workloads[0].Wanted, r.Workloads[0].Ready = 0, 0
		overview, err := r.Cluster(t.Context())
		w.must(err)
		if got := overview.Findings; len(got) != 1 || got[0].Hop != "controller manager" || got[0].State != explain.Degraded {
			t.Errorf("got the findings %+v, want only the stopped controller manager", got)
		}
	})
}

func TestUpkeep_SlowLocalClockDoesNotHideStoppedController(t *testing.T) {
	inCluster(t, "ten minutes behind", func(t *testing.T, w *cluster) {
		w.service()
		kubetest.Update(t, w.kube.CoordinationV1().Leases("kube-system"), "cloud-controller-manager", func(l *coordination.Lease) {
			l.Spec.HolderIdentity, l.Spec.RenewTime = nil, new(metav1.NewMicroTime(time.Now().Add(10*time.Minute)))
		})
		time.Sleep(5 * time.Minute)
		overview, err := w.reader().Cluster(t.Context())
		w.must(err)
		if got := overview.Findings; len(got) != 1 || got[0].Hop != "controller manager" || got[0].State != explain.Degraded {
			t.Errorf("got the findings %+v, want only the stopped controller manager", got)
		}
	})
}

func TestUpkeep_NewProxyPodThatCrashesIsAFault(t *testing.T) {
	inCluster(t, "at once", func(_ *testing.T, w *cluster) {
		w.service()
		w.create(stuck(starting(kubeProxyPod("worker-0")), "CrashLoopBackOff"), kubeProxyPod("worker-1"))
		w.wantVerdict(false, true)
	})
}

func TestUpkeep_UncordonedNodeGetsItsWeightBack(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*cluster)
		want   want
	}{
		"the controller manager works": {func(*cluster) {}, want{}},
		"the controller manager fails": {
			func(w *cluster) { w.warn("shop", "Service", "web", "SyncLoadBalancerFailed", "Octavia is unavailable") },
			want{hop: "members", cause: "weight 0"},
		},
	} {
		inCluster(t, name, func(_ *testing.T, w *cluster) {
			s := w.service()
			for _, cordoned := range []bool{true, false} {
				w.serve(kubetest.Get(w.t, w.kube.CoreV1().Services("shop"), s.Name))
				w.changeNode(func(n *v1.Node) { n.Spec.Unschedulable = cordoned })
			}
			tt.change(w)
			w.check(w.web(), nil, tt.want)
		})
	}
}

func TestUpkeep_MembersOfReplacedNodesAreBeingUpdated(t *testing.T) {
	inCluster(t, "no member is left", func(t *testing.T, w *cluster) {
		w.configure("manage-security-groups=true")
		w.changeNode(func(n *v1.Node) { n.Labels[v1.LabelNodeExcludeBalancers] = "" })
		w.service()
		w.changeNode(func(n *v1.Node) { delete(n.Labels, v1.LabelNodeExcludeBalancers) })
		w.must(w.kube.CoreV1().Nodes().Delete(t.Context(), "worker-1", metav1.DeleteOptions{}))
		w.cloud.SetLoadBalancerStatus(w.balancer().ID, "PENDING_UPDATE")
		if hop, chain := w.membersLine(); hop.State != explain.Waiting {
			t.Errorf("got\n%s", show(chain))
		}
	})
}

// With the policy Local, a node fails the health checks until it has a ready pod.
func TestUpkeep_HealthMonitorLagsBehindNewPod(t *testing.T) {
	for name, tt := range map[string]struct {
		readyFor time.Duration
		failing  int
		waits    bool
	}{
		"for seconds":               {10 * time.Second, 1, true},
		"for minutes":               {2 * time.Minute, 1, false},
		"and no other node answers": {10 * time.Second, 2, false},
	} {
		inCluster(t, name, func(_ *testing.T, w *cluster) {
			for _, server := range w.servers[:tt.failing] {
				w.cloud.SetBackendAnswers(server.Addresses[0], 0, false)
			}
			w.service(local)
			time.Sleep(10 * time.Minute)
			w.deletePods()
			for i := range w.servers {
				pod := w.pod("web", i)
				pod.Status.Conditions[0].LastTransitionTime = metav1.NewTime(time.Now().Add(-tt.readyFor))
				w.create(pod)
			}
			if hop, chain := w.membersLine(); (hop.State == explain.Waiting) != tt.waits || (chain.Broken == "") != tt.waits {
				w.t.Errorf("want waiting members instead of a fault: %t, got\n%s", tt.waits, show(chain))
			}
		})
	}
}

// loseNodes does what Kubernetes does when the kubelets of the first nodes stop reporting.
func (cl *cluster) loseNodes(count int) {
	cl.setPods(func(s *discovery.EndpointSlice) {
		for i, server := range cl.servers[:count] {
			cl.setReady(server.Name, v1.ConditionUnknown)
			s.Endpoints[i].Conditions.Ready = new(false)
		}
	})
}

func TestUpkeep_NodesThatStopReporting(t *testing.T) {
	inCluster(t, "all nodes, whose servers run", func(_ *testing.T, w *cluster) {
		w.configure("manage-security-groups=true")
		w.service(local)
		w.loseNodes(2)
		w.wantVerdict(false, true)
		w.check(w.web(), nil, want{cause: "because their nodes do not report"})
		w.check(w.web(), nil, want{cause: "2 of 2 healthy"})
	})
	inCluster(t, "all nodes, whose servers are stopped", func(_ *testing.T, w *cluster) {
		w.configure("manage-security-groups=true")
		w.service()
		w.loseNodes(2)
		for _, server := range w.servers {
			w.cloud.SetServerStatus(server.ID, "SHUTOFF")
		}
		if chain := w.web(); strings.Contains(show(chain), "cut off from") {
			w.t.Errorf("the servers are not running, but explain says:\n%s", show(chain))
		}
	})
	inCluster(t, "one node without a health monitor", func(_ *testing.T, w *cluster) {
		w.configure("manage-security-groups=true")
		w.service()
		w.loseNodes(1)
		w.check(w.web(), nil, want{cause: "no health monitor checks them"})
	})
	inCluster(t, "one node that the health monitor has taken out", func(_ *testing.T, w *cluster) {
		w.cloud.SetBackendAnswers(w.servers[0].Addresses[0], 0, false)
		w.service()
		w.loseNodes(1)
		time.Sleep(10 * time.Minute)
		w.wantVerdict(false, true)
	})
	inCluster(t, "one node whose member has no health status", func(_ *testing.T, w *cluster) {
		w.service()
		w.loseNodes(1)
		for _, pool := range w.balancer().Pools {
			member := lists.First(pool.Members, func(m simulator.MemberState) bool { return m.Name == "worker-0" })
			w.cloud.SetMemberOperatingStatus(member.ID, "OFFLINE")
		}
		w.wantVerdict(false, true)
	})
	inCluster(t, "one node that the health monitor has not taken out yet", func(_ *testing.T, w *cluster) {
		w.service(local)
		time.Sleep(10 * time.Minute)
		w.setReady("worker-0", v1.ConditionFalse)
		w.setPods(func(s *discovery.EndpointSlice) { s.Endpoints[0].Conditions.Ready = new(false) })
		w.check(w.web(), nil, want{cause: "has not noticed yet that no pod is ready on worker-0"})
	})
}

func TestService_FaultsThatLoseNoPackets(t *testing.T) {
	inCluster(t, "a load balancer in ERROR that serves", func(_ *testing.T, w *cluster) {
		w.service()
		time.Sleep(10 * time.Minute)
		w.cloud.SetLoadBalancerStatus(w.balancer().ID, "ERROR")
		w.wantVerdict(false, true)
	})
	inCluster(t, "a pod that does not declare the targetPort", func(_ *testing.T, w *cluster) {
		w.service()
		other := w.pod("web", 0)
		other.Name, other.Spec.Containers[0].Ports = "web-worker", []v1.ContainerPort{{ContainerPort: 9000}}
		w.create(other)
		w.setPods(func(s *discovery.EndpointSlice) { s.Endpoints[0].TargetRef.Name = other.Name })
		w.wantVerdict(false, true)
	})
}

func TestUpkeep_StoppedServer(t *testing.T) {
	stop := func(w *cluster, cordon bool) {
		server := w.servers[0]
		kubetest.Update(w.t, w.kube.CoreV1().Nodes(), server.Name, func(n *v1.Node) { n.Spec.Unschedulable = cordon })
		w.cloud.SetServerStatus(server.ID, "SHUTOFF")
		w.setReady(server.Name, v1.ConditionUnknown)
	}
	inCluster(t, "after a drain", func(_ *testing.T, w *cluster) {
		stop(w, true)
		w.wantVerdict(false, false)
		time.Sleep(2 * time.Hour)
		w.wantVerdict(false, true)
	})
	inCluster(t, "rebuilt after a drain", func(_ *testing.T, w *cluster) {
		w.changeNode(func(n *v1.Node) {
			n.Spec.ProviderID, n.Status.NodeInfo.SystemUUID = "openstack:///11111111-1111-4111-8111-111111111111", w.servers[0].ID
			n.Spec.Unschedulable = true
		})
		w.wantVerdict(false, true)
	})
	inCluster(t, "cordoned with a pod", func(_ *testing.T, w *cluster) {
		w.create(w.pod("web", 0))
		stop(w, true)
		w.wantVerdict(true, true)
	})
	inCluster(t, "cordoned with the pod of a DaemonSet", func(_ *testing.T, w *cluster) {
		w.create(kubeProxyPod("worker-0"))
		stop(w, true)
		w.wantVerdict(false, false)
	})
	inCluster(t, "cordoned with a volume", func(_ *testing.T, w *cluster) {
		w.changeNode(func(n *v1.Node) { n.Status.VolumesAttached = []v1.AttachedVolume{{Name: "data"}} })
		stop(w, true)
		w.wantVerdict(true, true)
	})
	inCluster(t, "cordoned with pods that cannot be listed", func(t *testing.T, w *cluster) {
		stop(w, true)
		w.kube.PrependReactor("list", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
			return true, nil, apierrors.NewForbidden(v1.Resource("pods"), "", errors.New("no role"))
		})
		chain, err := w.reader().Node(t.Context(), "worker-0")
		w.check(chain, err, want{hop: "server"})
	})
	inCluster(t, "drained and in no security group", func(t *testing.T, w *cluster) {
		w.setGroups(0)
		stop(w, true)
		chain, err := w.reader().Node(t.Context(), "worker-0")
		w.check(chain, err, want{hop: "security groups"})
	})
	inCluster(t, "without a cordon", func(_ *testing.T, w *cluster) {
		stop(w, false)
		w.wantVerdict(true, true)
	})
}

// The node may be cut off from only the API server.
func TestUpkeep_NotReadyNodeWithRunningServerIsNoOutage(t *testing.T) {
	for _, monitor := range []string{"true", "false"} {
		inCluster(t, "create-monitor="+monitor, func(_ *testing.T, w *cluster) {
			w.configure("create-monitor="+monitor, "manage-security-groups=true")
			w.service()
			w.setReady(w.servers[0].Name, v1.ConditionUnknown)
			w.wantVerdict(false, true)
		})
	}
}

func TestService_DualStackOnOVNHasTwoVIPPorts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2, "2001:db8:1::/64")
		w.configure("lb-provider=ovn", "manage-security-groups=true")
		w.service(func(s *v1.Service) { s.Spec.IPFamilies = []v1.IPFamily{v1.IPv4Protocol, v1.IPv6Protocol} })
		if got := w.balancer().AdditionalVIPs; len(got) != 1 {
			t.Fatalf("got the additional VIPs %v, want one", got)
		}
		w.wantVerdict(false, false)
	})
}

func TestUpkeep_MembersAreNotCheckedWithoutDryRun(t *testing.T) {
	inCluster(t, "cloud.conf cannot be read", func(t *testing.T, w *cluster) {
		w.service()
		reader := w.reader()
		reader.ConfigAssumed = true
		chain, err := reader.Service(t.Context(), "shop", "web")
		w.must(err)
		if hop := lists.First(chain.Hops, func(h explain.Hop) bool { return h.Hop == "members" }); hop.State != explain.None {
			t.Errorf("got\n%s", show(chain))
		}
	})
}

func TestService_ClientsAreNotCheckedWithoutDryRun(t *testing.T) {
	limited := func(s *v1.Service) { s.Spec.LoadBalancerSourceRanges = []string{"198.51.100.0/24"} }
	for name, tt := range map[string]struct {
		setUp func(*cluster)
		want  string
	}{
		"source ranges": {func(w *cluster) { w.service(limited) }, "whether the source ranges are enforced"},
		"a listener that allows fewer clients than the Service": {func(w *cluster) {
			w.service(limited)
			w.change("web", func(s *v1.Service) { s.Spec.LoadBalancerSourceRanges = nil })
		}, "whether that is intended"},
		"security groups that allow fewer clients than the Service": {func(w *cluster) {
			w.configure("lb-provider=ovn", "manage-security-groups=false")
			w.allow(neutron.RuleMatch{Protocol: "tcp", PortMin: 30000, PortMax: 32767, RemotePrefix: "172.16.0.0/12"})
			w.service()
		}, "whether that is intended"},
	} {
		inCluster(t, name, func(t *testing.T, w *cluster) {
			tt.setUp(w)
			reader := w.reader()
			reader.ConfigAssumed = true
			chain, err := reader.Service(t.Context(), "shop", "web")
			w.check(chain, err, want{cause: tt.want})
		})
	}
}
