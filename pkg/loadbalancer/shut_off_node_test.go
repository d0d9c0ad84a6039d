package loadbalancer_test

import (
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	cloudproviderapi "k8s.io/cloud-provider/api"
)

func TestShutOffNode_Drained(t *testing.T) {
	const shutOff, removing = cloudproviderapi.TaintNodeShutdown, "karpenter.sh/disrupted"
	steps := []struct {
		name   string
		change func(*fixture)
		want   []int
	}{
		{"a node is cordoned", func(w *fixture) {
			w.changeNode(2, func(n *v1.Node) { n.Spec.Unschedulable = true })
			w.setTaints(2, v1.TaintNodeUnschedulable)
		}, []int{0, 1, 2}},
		{"a node is unreachable", func(w *fixture) { w.setTaints(0, v1.TaintNodeUnreachable) }, []int{0, 1, 2}},
		{"its server is shut off", func(w *fixture) { w.setTaints(0, v1.TaintNodeUnreachable, shutOff) }, []int{1, 2}},
		{"all others are being removed", func(w *fixture) { w.setTaints(1, removing); w.setTaints(2, removing) }, []int{1, 2}},
		{"one of these is shut off", func(w *fixture) { w.setTaints(1, removing, shutOff) }, []int{2}},
		{"all are shut off", func(w *fixture) { w.setTaints(2, shutOff) }, []int{0, 1, 2}},
		{"one starts", func(w *fixture) { w.setTaints(0) }, []int{0}},
		{"all start", func(w *fixture) { w.setTaints(1); w.setTaints(2) }, []int{0, 1, 2}},
	}
	for _, provider := range []string{"amphora", "ovn"} {
		for policy, set := range map[string]func(*v1.Service){"Cluster": nil, "Local": local} {
			t.Run(provider+"/"+policy, func(t *testing.T) {
				life(t, 3, []string{"lb-provider=" + provider}, set, func(t *testing.T, w *fixture, _ *process) {
					for _, step := range steps {
						step.change(w)
						pass(10 * time.Second)
						got := slices.DeleteFunc([]int{0, 1, 2}, func(node int) bool { return w.poolsThatUse(node) == 0 })
						if !slices.Equal(got, step.want) {
							t.Errorf("%s: nodes %v get new connections, want %v", step.name, got, step.want)
						}
					}
				})
			})
		}
	}
}
