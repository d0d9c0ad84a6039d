package explain_test

import (
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/explain"
	"underlay/internal/lists"
	"underlay/internal/testing/kubetest"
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
