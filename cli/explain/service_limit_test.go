package explain_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"underlay/cli/explain"
	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
)

// membersLine returns the line about the members in the explanation of the Service web.
func (cl *cluster) membersLine() (hop explain.Hop, chain *explain.Chain) {
	cl.t.Helper()
	chain, err := cl.reader().Service(cl.t.Context(), "shop", "web")
	cl.must(err)
	for _, hop := range chain.Hops {
		if hop.Hop == "members" {
			return hop, chain
		}
	}
	cl.t.Fatalf("no line about the members in:\n%s", show(chain))
	return hop, chain
}

func TestMemberLimit_OtherNodesAreNotMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 6)
		w.configure("create-monitor=true", "manage-security-groups=true", "max-member-nodes=3")
		w.service()
		_, chain := w.membersLine()
		w.check(chain, nil, want{cause: "3 of 3 healthy"})

		pool := w.balancer().Pools[0]
		first := pool.Members[0]
		w.cloud.SetMembers(pool.ID, simulator.Attributes{"name": first.Name, "address": first.Address, "protocol_port": first.Port, "subnet_id": first.SubnetID})
		if hop, _ := w.membersLine(); strings.Count(hop.Evidence, "worker-") != 2 {
			t.Errorf("got %q, want a node for each free place", hop.Evidence)
		}
	})
}

func TestFullAmphora_OtherNodesAreNotMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 24)
		w.configure()
		s := newService("web")
		for i := range int32(103) {
			s.Spec.Ports = append(s.Spec.Ports, v1.ServicePort{Name: fmt.Sprint("p", i), Protocol: v1.ProtocolTCP, Port: 2000 + i, NodePort: 32000 + i, TargetPort: intstr.FromInt32(8080)})
		}
		w.create(s)
		w.serve(s)
		if hop, _ := w.membersLine(); hop.Evidence != "21 members, without a health monitor" {
			t.Errorf("got %q, want 21 members", hop.Evidence)
		}
	})
}

func TestMemberLimit_NotReadyNodeIsNotMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 4)
		w.configure("max-member-nodes=3")
		kubetest.Recreate(t, w.kube.CoreV1().Nodes(), "worker-3", func(n *v1.Node) {
			n.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: v1.ConditionFalse}}
		})
		s := w.service()
		w.changeNode(func(n *v1.Node) {
			n.Spec.Taints = []v1.Taint{{Key: "ToBeDeletedByClusterAutoscaler", Effect: v1.TaintEffectNoSchedule}}
		})
		w.serve(s)
		if hop, _ := w.membersLine(); hop.State != explain.OK {
			t.Errorf("got %+v, want no fault", hop)
		}
	})
}

func TestMembers_UnusableNodeIsNoFault(t *testing.T) {
	for name, change := range map[string]func(*v1.Node){
		"cordoned": func(n *v1.Node) { n.Spec.Unschedulable = true },
		"NotReady": func(n *v1.Node) {
			n.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: v1.ConditionFalse}}
		},
	} {
		for _, conf := range []string{"lb-provider=amphora", "lb-provider=ovn", "max-member-nodes=2"} {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 3)
				w.configure(conf)
				s := w.service()
				w.changeNode(change)
				w.serve(s)
				if hop, _ := w.membersLine(); hop.State != explain.OK {
					t.Errorf("%s, with %s: got %+v, want no fault", name, conf, hop)
				}
			})
		}
	}
}
