package instances_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func cordoned(n *v1.Node) { n.Spec.Unschedulable = true }

func noSchedule(key string) func(*v1.Node) {
	return func(n *v1.Node) {
		n.Spec.Taints = append(n.Spec.Taints, v1.Taint{Key: key, Effect: v1.TaintEffectNoSchedule})
	}
}

var removalMarks = map[string]func(*v1.Node){
	"cordon":              cordoned,
	"cluster-autoscaler":  noSchedule("ToBeDeletedByClusterAutoscaler"),
	"Karpenter":           noSchedule("karpenter.sh/disrupted"),
	"Karpenter before v1": noSchedule("karpenter.sh/disruption"),
	"deletion":            func(n *v1.Node) { n.DeletionTimestamp = new(metav1.Now()) },
}

// withoutServers adds Nodes whose servers are not in the project.
func (d *disks) withoutServers(count int, changes ...func(*v1.Node)) {
	for range count {
		s, _ := d.joined(fmt.Sprint("absent-", len(d.list())), changes...)
		d.cloud.DeleteServer(s.ID)
	}
}

func TestBrake_FailoverDuringScaleDown(t *testing.T) {
	for name, mark := range removalMarks {
		for status, want := range map[v1.ConditionStatus]int{v1.ConditionTrue: 0, v1.ConditionUnknown: 12} {
			t.Run(name+"/Ready="+string(status), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					d := newDisks(t)
					d.joined("stays")
					d.withoutServers(12, mark, ready(status))
					_, node := d.lost(1)
					if got := d.passes(2); len(got) != want || outOfService(node) == "" || d.count("NodeDeletionHeld") > 0 {
						t.Errorf("removed %v, events %v; want %d removed and n1 out of service", got, d.events, want)
					}
				})
			})
		}
	}
}

func TestBrake_MarkedNodes(t *testing.T) {
	silent, autoscaled := ready(v1.ConditionUnknown), removalMarks["cluster-autoscaler"]
	for name, tt := range map[string]struct {
		add     func(d *disks)
		removed int
	}{
		"wrong project, all cordoned and silent": {func(d *disks) { d.withoutServers(5, cordoned, silent) }, 0},
		"wrong project, a cordoned node reports": {func(d *disks) { d.withoutServers(1, cordoned); d.withoutServers(1, silent) }, 0},
		"wrong project, a tainted node reports":  {func(d *disks) { d.withoutServers(1, autoscaled); d.withoutServers(4, autoscaled, silent) }, 0},
		"wrong project, most are tainted":        {func(d *disks) { d.withoutServers(1, silent); d.withoutServers(4, autoscaled, silent) }, 0},
		"mass loss during a scale-down":          {func(d *disks) { d.joined("stays"); d.withoutServers(4, silent); d.withoutServers(20, autoscaled) }, 0},
		"scale to zero":                          {func(d *disks) { d.withoutServers(5, autoscaled, silent) }, 5},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDisks(t)
				tt.add(d)
				if got := d.passes(12); len(got) != tt.removed {
					t.Errorf("removed %v, want %d", got, tt.removed)
				}
			})
		})
	}
}
