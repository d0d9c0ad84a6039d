package nodestate_test

import (
	"maps"
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/nodestate"
)

func tainted(key string, effects ...v1.TaintEffect) *v1.Node {
	node := &v1.Node{Spec: v1.NodeSpec{Taints: []v1.Taint{{Key: "example.com/gpu", Effect: v1.TaintEffectNoExecute}}}}
	for _, effect := range effects {
		node.Spec.Taints = append(node.Spec.Taints, v1.Taint{Key: key, Effect: effect})
	}
	return node
}

func withReady(status v1.ConditionStatus) *v1.Node {
	return &v1.Node{Status: v1.NodeStatus{Conditions: []v1.NodeCondition{
		{Type: v1.NodeDiskPressure, Status: v1.ConditionTrue}, {Type: v1.NodeReady, Status: status},
	}}}
}

func TestPredicates_HoldOnlyForTheirNodes(t *testing.T) {
	predicates := map[string]func(*v1.Node) bool{
		"Uninitialized": nodestate.Uninitialized, "Ready": nodestate.Ready, "Unreachable": nodestate.Unreachable,
		"ShutDown": nodestate.ShutDown, "OutOfService": nodestate.OutOfService, "MarkedForRemoval": nodestate.MarkedForRemoval,
	}
	const noSchedule = v1.TaintEffectNoSchedule
	for name, c := range map[string]struct {
		node *v1.Node
		want string
	}{
		"new":                        {&v1.Node{}, ""},
		"cordoned":                   {&v1.Node{Spec: v1.NodeSpec{Unschedulable: true}}, ""},
		"ready":                      {withReady(v1.ConditionTrue), "Ready"},
		"not ready":                  {withReady(v1.ConditionFalse), ""},
		"silent":                     {withReady(v1.ConditionUnknown), "Unreachable"},
		"uninitialized":              {tainted("node.cloudprovider.kubernetes.io/uninitialized", noSchedule), "Uninitialized"},
		"shut down":                  {tainted("node.cloudprovider.kubernetes.io/shutdown", noSchedule), "ShutDown"},
		"out of service":             {tainted(v1.TaintNodeOutOfService, v1.TaintEffectNoExecute), "OutOfService"},
		"out of service, NoSchedule": {tainted(v1.TaintNodeOutOfService, noSchedule), "OutOfService"},
		"deleted":                    {&v1.Node{ObjectMeta: metav1.ObjectMeta{DeletionTimestamp: &metav1.Time{}}}, "MarkedForRemoval"},
		"Cluster Autoscaler":         {tainted("ToBeDeletedByClusterAutoscaler", noSchedule), "MarkedForRemoval"},
		"only a candidate":           {tainted("DeletionCandidateOfClusterAutoscaler", v1.TaintEffectPreferNoSchedule), ""},
		"Karpenter":                  {tainted("karpenter.sh/disrupted", noSchedule), "MarkedForRemoval"},
		"Karpenter before v1":        {tainted("karpenter.sh/disruption", noSchedule), "MarkedForRemoval"},
	} {
		for _, predicate := range slices.Sorted(maps.Keys(predicates)) {
			if got := predicates[predicate](c.node); got != (predicate == c.want) {
				t.Errorf("%s: %s is %t", name, predicate, got)
			}
		}
	}
}

func TestOutOfServiceTaint_PrefersTheOneThatEvicts(t *testing.T) {
	for _, effects := range [][]v1.TaintEffect{
		{v1.TaintEffectNoSchedule, v1.TaintEffectNoExecute}, {v1.TaintEffectNoExecute, v1.TaintEffectNoSchedule},
	} {
		if got := nodestate.OutOfServiceTaint(tainted(v1.TaintNodeOutOfService, effects...)); got.Effect != v1.TaintEffectNoExecute {
			t.Errorf("of %v: got %s", effects, got.Effect)
		}
	}
}

func TestServerStopped_OnlyWithoutMemory(t *testing.T) {
	for want, statuses := range map[bool][]string{
		true:  {"SHUTOFF", "SHELVED", "SHELVED_OFFLOADED", "SOFT_DELETED"},
		false: {"ACTIVE", "BUILD", "ERROR", "HARD_REBOOT", "MIGRATING", "PASSWORD", "PAUSED", "REBOOT", "REBUILD", "RESCUE", "RESIZE", "REVERT_RESIZE", "SUSPENDED", "UNKNOWN", "VERIFY_RESIZE", ""},
	} {
		for _, status := range statuses {
			if got := nodestate.ServerStopped(status); got != want {
				t.Errorf("%q: got %t", status, got)
			}
		}
	}
}

func TestNotReady_NeedsCondition(t *testing.T) {
	for status, want := range map[v1.ConditionStatus]bool{v1.ConditionTrue: false, v1.ConditionFalse: true, v1.ConditionUnknown: true} {
		if got := nodestate.NotReady(withReady(status)); got != want {
			t.Errorf("Ready is %s: got %t", status, got)
		}
	}
	if nodestate.NotReady(&v1.Node{}) {
		t.Error("a Node without conditions counts as NotReady")
	}
}

func TestControlPlane_ByRoleLabel(t *testing.T) {
	const role = "node-role.kubernetes.io/"
	for label, want := range map[string]bool{
		role + "control-plane": true, role + "controlplane": true, role + "master": true, role + "etcd": true,
		role + "worker": false, "example.com/master": false,
	} {
		if got := nodestate.ControlPlane(&v1.Node{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{label: ""}}}); got != want {
			t.Errorf("%s: got %t", label, got)
		}
	}
}

func TestBeingReplaced_NeedsTaintAndCordon(t *testing.T) {
	for key, outdated := range map[string]bool{"node.cluster.x-k8s.io/outdated-revision": true, "example.com/other": false} {
		for _, cordoned := range []bool{false, true} {
			node := tainted(key, v1.TaintEffectPreferNoSchedule)
			node.Spec.Unschedulable = cordoned
			if got := nodestate.BeingReplaced(node); got != (outdated && cordoned) {
				t.Errorf("taint %s, cordoned %t: got %t", key, cordoned, got)
			}
		}
	}
}

func TestNetworkUnavailable_OnlyIfTrue(t *testing.T) {
	for status, want := range map[v1.ConditionStatus]bool{v1.ConditionTrue: true, v1.ConditionFalse: false, v1.ConditionUnknown: false} {
		node := withReady(v1.ConditionTrue)
		node.Status.Conditions = append(node.Status.Conditions, v1.NodeCondition{Type: v1.NodeNetworkUnavailable, Status: status})
		if got := nodestate.NetworkUnavailable(node); got != want {
			t.Errorf("%s: got %t", status, got)
		}
	}
}
