package retry_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"underlay/internal/cloud"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/tree"
)

func TestScheduleOf(t *testing.T) {
	for err, want := range map[error]retry.Schedule{
		cloud.ErrQuota: retry.Lacking, cloud.ErrDenied: retry.Lacking, cloudapi.ErrProvider: retry.Lacking, plan.ErrPartial: retry.Lacking,
		cloud.ErrInvalid: retry.Invalid, cloud.ErrUnsupported: retry.Invalid,
		cloud.ErrBusy: {}, cloud.ErrAmbiguous: {}, cloud.ErrUnavailable: {},
	} {
		if got := retry.ScheduleOf(fmt.Errorf("step: %w", err)); got != want {
			t.Errorf("%v: got %v, want %v", err, got, want)
		}
	}
}

func TestKey(t *testing.T) {
	for name, c := range map[string]struct {
		a, b step.Step
		same bool
	}{
		"create, other listeners": {plan.CreateLoadBalancer{}, plan.CreateLoadBalancer{Why: "again", Desired: tree.Balancer{Listeners: []tree.Listener{{}}}}, true},
		"create, other flavor":    {plan.CreateLoadBalancer{}, plan.CreateLoadBalancer{Desired: tree.Balancer{FlavorID: "big"}}, false},
		"members, other display":  {plan.SetMembers{}, plan.SetMembers{Added: []tree.Target{{Port: 1}}}, true},
		"members, other weight":   {plan.SetMembers{Members: []tree.Member{{Weight: new(1)}}}, plan.SetMembers{Members: []tree.Member{{Weight: new(0)}}}, false},
		"port, other revision":    {plan.SetPortGroups{Revision: 1}, plan.SetPortGroups{Revision: 2, GroupIDs: []string{"g"}}, true},
		"other kind, same fields": {plan.DetachFloatingIP{ID: "ip"}, plan.DeleteFloatingIP{ID: "ip"}, false},
	} {
		if got := retry.Key(c.a) == retry.Key(c.b); got != c.same {
			t.Errorf("%s: same key is %t", name, got)
		}
	}
}

func TestMemory_DelayDoubles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m retry.Memory
		s := plan.DeletePool{ID: "pool"}
		for _, want := range []time.Duration{time.Minute, 2 * time.Minute, 3 * time.Minute} {
			if err := m.StepHeld(s); err != nil {
				t.Fatalf("held although it is due: %v", err)
			}
			m.Hold(retry.Key(s), cloud.ErrInvalid, retry.Schedule{First: time.Minute, Limit: 3 * time.Minute})
			if got := m.End(true); got != want {
				t.Errorf("due in %s, want %s", got, want)
			}
			time.Sleep(want - time.Second)
			if err := m.StepHeld(s); !errors.Is(err, cloud.ErrInvalid) || m.StepHeld(plan.DeletePool{ID: "other"}) != nil {
				t.Errorf("just before: got %v, want only this step held", err)
			}
			time.Sleep(time.Second)
		}
		if n, err := m.Failures(retry.Key(s)); n != 3 || !errors.Is(err, cloud.ErrInvalid) {
			t.Errorf("got %d failures, the last %v", n, err)
		}
	})
}

func TestMemory_Forgets(t *testing.T) {
	for name, c := range map[string]struct {
		schedule retry.Schedule
		then     func(*retry.Memory)
		held     bool
	}{
		"no schedule, same reconcile": {retry.Schedule{}, func(*retry.Memory) {}, true},
		"no schedule, next reconcile": {retry.Schedule{}, func(m *retry.Memory) { m.End(true) }, false},
		"no longer wanted":            {retry.Invalid, func(m *retry.Memory) { m.End(true); m.End(true) }, false},
		"still wanted":                {retry.Invalid, func(m *retry.Memory) { m.End(true); _ = m.Held("key"); m.End(true) }, true},
		"no plan was made":            {retry.Invalid, func(m *retry.Memory) { m.End(true); m.End(false) }, true},
		"released":                    {retry.Invalid, func(m *retry.Memory) { m.Release(func(error) bool { return true }) }, false},
		"others released":             {retry.Invalid, func(m *retry.Memory) { m.Release(func(error) bool { return false }) }, true},
	} {
		var m retry.Memory
		m.Hold("key", cloud.ErrQuota, c.schedule)
		c.then(&m)
		if err := m.Held("key"); (err != nil) != c.held {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestMemory_Watch(t *testing.T) {
	for name, c := range map[string]struct {
		provider    string
		status      tree.Provisioning
		early, late retry.Parts
	}{
		"settled":       {"amphora", tree.Active, retry.Parts{}, retry.Parts{}},
		"being changed": {"amphora", tree.PendingUpdate, retry.Parts{Pending: time.Minute + 1}, retry.Parts{}},
		"never created": {tree.OVN, tree.PendingCreate, retry.Parts{Pending: time.Minute + 1}, retry.Parts{NeverCreated: []string{"l"}}},
		"failed":        {"amphora", tree.Failed, retry.Parts{Failed: true}, retry.Parts{Failed: true, Suspect: true}},
		"failed on ovn": {tree.OVN, tree.Failed, retry.Parts{Failed: true}, retry.Parts{Failed: true}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var m retry.Memory
			b := &tree.Balancer{Provider: c.provider, Provisioning: tree.Active, Listeners: []tree.Listener{{ID: "l", Provisioning: c.status}}}
			m.Watch(b)
			for i, want := range []retry.Parts{c.early, c.late} {
				time.Sleep(time.Minute)
				want.TLSProven = true
				if diff := cmp.Diff(want, m.Watch(b)); diff != "" {
					t.Errorf("%s, minute %d (-want +got):\n%s", name, i+1, diff)
				}
			}
		})
	}
}

func TestMemory_TLSProven(t *testing.T) {
	var m retry.Memory
	proven := func(ref string, status tree.Provisioning) bool {
		l := tree.Listener{Protocol: tree.TerminatedHTTPS, Provisioning: status, Settings: tree.ListenerSettings{DefaultTLSContainerRef: &ref}}
		return m.Watch(&tree.Balancer{Provisioning: tree.Active, Listeners: []tree.Listener{l}}).TLSProven
	}
	if proven("old", tree.Failed) || !proven("old", tree.Active) || proven("new", tree.Failed) || !proven("old", tree.Failed) {
		t.Error("want only those settings proven with which the listener was ACTIVE")
	}
}
