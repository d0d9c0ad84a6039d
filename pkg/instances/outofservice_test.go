package instances_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"underlay/pkg/instances"
	simulator "underlay/sandbox/openstack"
)

// disks is a cluster whose Nodes can be put out of service.
type disks struct {
	*lifecycle
	// refuse is the API server's answer, nil when it obeys; writes counts what it was asked.
	refuse error
	writes int
}

func newDisks(t *testing.T) *disks {
	t.Helper()
	d := &disks{lifecycle: newLifecycle(t, nil)}
	d.again()
	return d
}

// again is another process, which remembers nothing.
func (d *disks) again() {
	d.writer = d
	d.restart(nil)
}

// SetTaints writes them into the Node.
func (d *disks) SetTaints(_ context.Context, node *v1.Node, taints []v1.Taint) error {
	d.writes++
	if d.refuse == nil {
		node.Spec.Taints = taints
	}
	return d.refuse
}

// SetLabels writes them into the Node.
func (d *disks) SetLabels(_ context.Context, node *v1.Node, labels map[string]string) error {
	d.writes++
	if d.refuse == nil {
		for key, value := range labels {
			if metav1.SetMetaDataLabel(&node.ObjectMeta, key, value); value == "" {
				delete(node.Labels, key)
			}
		}
	}
	return d.refuse
}

// lost is a Node with volumes, not ready, whose server was deleted just now.
func (d *disks) lost(volumes int, changes ...func(*v1.Node)) (simulator.Server, *v1.Node) {
	s, node := d.joined("n1", append([]func(*v1.Node){ready(v1.ConditionUnknown), holds(volumes)}, changes...)...)
	d.cloud.DeleteServer(s.ID)
	return s, node
}

func holds(volumes int) func(*v1.Node) {
	return func(n *v1.Node) {
		n.Status.VolumesAttached = nil
		for v := range volumes {
			n.Status.VolumesAttached = append(n.Status.VolumesAttached, v1.AttachedVolume{Name: v1.UniqueVolumeName(fmt.Sprintf("kubernetes.io/csi/cinder.csi.openstack.org^%d", v))})
		}
	}
}

// byHand is the taint as a person sets it.
func byHand(at *metav1.Time) func(*v1.Node) {
	return func(n *v1.Node) {
		n.Spec.Taints = append(n.Spec.Taints, v1.Taint{Key: v1.TaintNodeOutOfService, Value: "nodeshutdown", Effect: v1.TaintEffectNoExecute, TimeAdded: at})
	}
}

// outOfService is the value of the Node's taint, "" without one.
func outOfService(node *v1.Node) string {
	for _, taint := range node.Spec.Taints {
		if taint.Key == v1.TaintNodeOutOfService && taint.Effect == v1.TaintEffectNoExecute {
			return taint.Value
		}
	}
	return ""
}

// TestOutOfService_VolumesFirst: the Node of a deleted server is put out of service,
// and goes once nothing is attached to it.
func TestOutOfService_VolumesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisks(t)
		_, node := d.lost(2, tainted)
		if got := d.passes(1); got != nil || outOfService(node) != "" {
			t.Fatalf("after one 404: removed %v, taints %v; one is no proof", got, node.Spec.Taints)
		}
		if got := d.passes(1); got != nil || outOfService(node) != instances.OutOfServiceValue || len(node.Spec.Taints) != 2 {
			t.Fatalf("after two: removed %v, taints %v; want it there, out of service, and its other taint kept", got, node.Spec.Taints)
		}
		d.cloud.ResetCalls()
		if got := d.passes(4); got != nil {
			t.Fatalf("removed %v with volumes attached", got)
		}
		if got := d.cloud.Count("*"); got != 0 || d.writes != 1 || d.count("NodeOutOfService") != 1 {
			t.Errorf("%d calls of the cloud, %d writes, %d events; want none, one, one", got, d.writes, d.count("NodeOutOfService"))
		}
		holds(0)(node)
		if got := d.passes(1); got != nil {
			t.Fatalf("removed %v within 30 s of the taint, which the pod garbage collector may not have seen", got)
		}
		if got := d.passes(1); !slices.Equal(got, []string{"n1"}) {
			t.Errorf("removed %v without volumes, want n1", got)
		}
		if got := d.cloud.Count(getServer); got != 1 {
			t.Errorf("%d looks for the server before the end, want one: %v", got, d.cloud.Calls())
		}
	})
}

// TestOutOfService_TwoMinuteLimit: who should detach them may be gone too.
func TestOutOfService_TwoMinuteLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisks(t)
		_, node := d.lost(1)
		if got := d.passes(2); got != nil || outOfService(node) == "" {
			t.Fatalf("removed %v, taints %v; want it out of service", got, node.Spec.Taints)
		}
		if got := d.passes(23); got != nil {
			t.Errorf("removed %v before two minutes were over", got)
		}
		if got := d.passes(2); !slices.Equal(got, []string{"n1"}) {
			t.Errorf("removed %v after two minutes, want n1", got)
		}
		if d.writes != 1 || d.logged("Removing a node with attached volumes") != 1 {
			t.Errorf("%d writes, log %v; want one write and a line that says so", d.writes, d.log)
		}
	})
}

// TestOutOfService_StoredOnNode: another process goes on where the last
// one ended, and proves again what it does not know.
func TestOutOfService_StoredOnNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisks(t)
		_, node := d.lost(1)
		d.passes(2)
		d.again()
		d.cloud.ResetCalls()
		if got := d.passes(5); got != nil || d.cloud.Count("*") != 0 || d.writes != 1 {
			t.Fatalf("removed %v, %d calls, %d writes; want it kept without a call", got, d.cloud.Count("*"), d.writes)
		}
		holds(0)(node)
		if got := d.passes(1); got != nil {
			t.Errorf("removed %v after one 404", got)
		}
		if got := d.passes(1); !slices.Equal(got, []string{"n1"}) {
			t.Errorf("removed %v after two, want n1", got)
		}
	})
}

// TestOutOfService_TaintRefused: without the right it goes as ever; after
// any other answer it is tried again.
func TestOutOfService_TaintRefused(t *testing.T) {
	nodes := schema.GroupResource{Resource: "nodes"}
	for name, tt := range map[string]struct {
		refuse error
		want   answer
	}{
		"forbidden":   {apierrors.NewForbidden(nodes, "n1", errors.New("not allowed")), gone},
		"conflict":    {apierrors.NewConflict(nodes, "n1", errors.New("it has changed")), broken},
		"unavailable": {apierrors.NewServiceUnavailable("later"), broken},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDisks(t)
				_, node := d.lost(1)
				d.refuse = tt.refuse
				d.passes(1)
				if got := d.ask(node); got != tt.want {
					t.Fatalf("%+v, want %+v", got, tt.want)
				}
				time.Sleep(period)
				d.refuse = nil
				if got := d.ask(node); tt.want == broken && (got != alive || outOfService(node) == "") {
					t.Errorf("a period later: %+v, taints %v; want it out of service", got, node.Spec.Taints)
				}
			})
		})
	}
}

// TestOutOfService_Exemptions: only a server that is proven to be gone makes a
// Node lose its pods and volumes.
func TestOutOfService_Exemptions(t *testing.T) {
	for name, happen := range map[string]func(d *disks, s simulator.Server, node *v1.Node){
		"runs":         func(*disks, simulator.Server, *v1.Node) {},
		"shut down":    func(d *disks, s simulator.Server, _ *v1.Node) { d.cloud.SetServerStatus(s.ID, "SHUTOFF") },
		"soft deleted": func(d *disks, s simulator.Server, _ *v1.Node) { d.cloud.SetServerStatus(s.ID, "SOFT_DELETED") },
		"in error":     func(d *disks, s simulator.Server, _ *v1.Node) { d.cloud.SetServerStatus(s.ID, "ERROR") },
		"not ours": func(_ *disks, s simulator.Server, node *v1.Node) {
			node.Spec.ProviderID = "openstack://RegionTwo/" + s.ID
		},
		"one of many": func(d *disks, s simulator.Server, _ *v1.Node) {
			d.cloud.DeleteServer(s.ID)
			for n := range 5 {
				other, _ := d.joined(fmt.Sprintf("other-%d", n), holds(1))
				d.cloud.DeleteServer(other.ID)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDisks(t)
				s, node := d.joined("n1", ready(v1.ConditionUnknown), holds(1))
				happen(d, s, node)
				if got := d.passes(6); got != nil || d.writes != 0 {
					t.Errorf("removed %v, %d writes, taints %v; want nothing", got, d.writes, node.Spec.Taints)
				}
			})
		})
	}
	synctest.Test(t, func(t *testing.T) {
		d := newDisks(t)
		d.lost(0)
		if got := d.passes(2); !slices.Equal(got, []string{"n1"}) || d.writes != 0 {
			t.Errorf("without volumes: removed %v, %d writes; want n1 at once, and none", got, d.writes)
		}
	})
}

// An operator's taint keeps the Node for as long as ours. It keeps its value, and gets a time if it has none.
func TestOutOfService_ByHand(t *testing.T) {
	for name, tt := range map[string]struct {
		added  *metav1.Time
		want   []string
		writes int
	}{
		"a moment ago":         {added: &metav1.Time{Time: time.Now()}},
		"without its time":     {writes: 1},
		"by a clock far ahead": {added: &metav1.Time{Time: time.Now().AddDate(200, 0, 0)}, want: []string{"n1"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if tt.added != nil && name == "a moment ago" {
					tt.added = &metav1.Time{Time: time.Now()} // by this clock
				}
				d := newDisks(t)
				_, node := d.lost(1, byHand(tt.added))
				if got := d.passes(3); !slices.Equal(got, tt.want) || d.writes != tt.writes || outOfService(node) != "nodeshutdown" {
					t.Errorf("removed %v, %d writes, taints %v; want %v and %d writes", got, d.writes, node.Spec.Taints, tt.want, tt.writes)
				}
			})
		})
	}
}

// TestBackInService: Nova had forgotten a server for a while. When it has it again, or
// the kubelet reports, the taint is taken off; that of a person stays.
func TestBackInService(t *testing.T) {
	for name, recover := range map[string]func(d *disks, node *v1.Node){
		"Nova has the server": func(d *disks, _ *v1.Node) {
			if got := d.passes(26); got != nil {
				d.Errorf("removed %v", got)
			}
		},
		"the kubelet reports": func(d *disks, node *v1.Node) {
			ready(v1.ConditionTrue)(node)
			ctx, cancel := context.WithCancel(d.ctx)
			defer cancel()
			go d.inst.Run(ctx)
			time.Sleep(2 * period)
			synctest.Wait() // what it wrote may be read now
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDisks(t)
				now := metav1.Now()
				_, node := d.joined("n1", ready(v1.ConditionUnknown), holds(1), tainted, func(n *v1.Node) {
					byHand(&now)(n)
					n.Spec.Taints[1].Value = instances.OutOfServiceValue
				})
				_, other := d.joined("n2", holds(1), byHand(nil))
				recover(d, node)
				if outOfService(node) != "" || len(node.Spec.Taints) != 1 || d.count("NodeBackInService") != 1 || d.writes != 1 {
					t.Errorf("taints %v, events %v, %d writes; want it in service again, said once", node.Spec.Taints, d.events, d.writes)
				}
				if outOfService(other) == "" {
					t.Error("the taint of a person was taken off")
				}
			})
		})
	}
}

// turns changes the Ready condition and records the time of the transition.
func turns(status v1.ConditionStatus) func(*v1.Node) {
	return func(n *v1.Node) {
		n.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: status, LastTransitionTime: metav1.Now()}}
	}
}

func TestOutOfService_BeforeTheFrameworkAsks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisks(t)
		_, lost := d.lost(1, turns(v1.ConditionUnknown))
		d.joined("silent", holds(1), turns(v1.ConditionUnknown))
		reporting, _ := d.joined("reporting", holds(1), turns(v1.ConditionFalse))
		d.cloud.DeleteServer(reporting.ID)
		d.node("other-region", providerID("openstack://RegionTwo/"+reporting.ID), holds(1), turns(v1.ConditionUnknown))
		began := time.Now()
		ctx, cancel := context.WithTimeout(d.ctx, time.Minute)
		defer cancel()
		d.inst.Run(ctx)
		if outOfService(lost) == "" || d.writes != 1 {
			t.Fatalf("taints %v, %d writes; want only the deleted server's Node out of service", lost.Spec.Taints, d.writes)
		}
		if took, reads := lost.Spec.Taints[0].TimeAdded.Sub(began), d.cloud.Count(getServer); took != 4*time.Second || reads != 3 {
			t.Errorf("tainted after %v and %d reads of servers, want 4s and 3", took, reads)
		}
	})
}
