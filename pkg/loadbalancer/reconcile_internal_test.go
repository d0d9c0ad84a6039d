package loadbalancer

import (
	"errors"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/cloud-provider/service/helpers"

	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/internal/testing/balancertest"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/internal/replace"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

func TestShouldRunBeforeRepair_DetachFloatingIP(t *testing.T) {
	sharedCases[bool]{
		"stays public":    {nil, false},
		"became internal": {func(f *sharedFixture) { f.owner.Desired.FloatingIP = nil }, true},
	}.run(t, func(f *sharedFixture) bool {
		f.owner.Health.Broken = true
		return shouldRunBeforeRepair(f.owner, []step.Step{plan.DetachFloatingIP{}})
	})
}

func TestCleanupMustWaitForRepair_Failover(t *testing.T) {
	sharedCases[bool]{
		"repairs are on":  {nil, false},
		"repairs are off": {func(f *sharedFixture) { f.guest.Kube.Config.DisableAutoReplace = true }, true},
	}.run(t, func(f *sharedFixture) bool {
		f.guest.Health.Broken, f.guest.Health.CanFailOver = true, true
		return cleanupMustWaitForRepair(f.guest, []step.Step{plan.FailoverLoadBalancer{ID: f.old.ID}})
	})
}

func TestGuardCleanup(t *testing.T) {
	service := func(uid types.UID, version string, kind v1.ServiceType) *v1.Service {
		return &v1.Service{
			ObjectMeta: metav1.ObjectMeta{Name: "web", UID: uid, ResourceVersion: version, Finalizers: []string{helpers.LoadBalancerCleanupFinalizer}},
			Spec:       v1.ServiceSpec{Type: kind},
		}
	}
	for name, tt := range map[string]struct {
		listed []*v1.Service
		want   error
	}{
		"type changed":                 {[]*v1.Service{service("a", "6", v1.ServiceTypeClusterIP)}, nil},
		"type changed back":            {[]*v1.Service{service("a", "7", v1.ServiceTypeLoadBalancer)}, apply.ErrOutdated},
		"older version was restored":   {[]*v1.Service{service("a", "4", v1.ServiceTypeClusterIP)}, apply.ErrOutdated},
		"vanished":                     {nil, apply.ErrOutdated},
		"another Service has the name": {[]*v1.Service{service("b", "6", v1.ServiceTypeClusterIP)}, apply.ErrOutdated},
	} {
		c := &Controller{services: serviceLister{list: func() []*v1.Service { return tt.listed }}}
		observed := &observe.Observation{Kube: observe.KubeState{Input: spec.Input{Service: service("a", "5", v1.ServiceTypeLoadBalancer)}, CleaningUp: true}}
		if got := c.withCleanupCheck(observed, func() error { return nil })(); !errors.Is(got, tt.want) {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}

// Other controllers use the same finalizer, and a manifest may have copied annotations.
func TestMovedToOtherClass(t *testing.T) {
	finalizers, annotations := []string{helpers.LoadBalancerCleanupFinalizer}, map[string]string{spec.LoadBalancerSettings: "{}"}
	for name, tt := range map[string]struct {
		meta metav1.ObjectMeta
		want bool
	}{
		"finalizer and settings": {metav1.ObjectMeta{Finalizers: finalizers, Annotations: annotations}, true},
		"only the finalizer":     {metav1.ObjectMeta{Finalizers: finalizers}, false},
		"only the settings":      {metav1.ObjectMeta{Annotations: annotations}, false},
	} {
		if got := movedToOtherClass(&v1.Service{ObjectMeta: tt.meta, Spec: v1.ServiceSpec{LoadBalancerClass: new("other")}}); got != tt.want {
			t.Errorf("%s: got %t, want %t", name, got, tt.want)
		}
	}
}

func TestOnlyAffectStoppedNodes(t *testing.T) {
	kube := newSharedFixture().owner.Kube
	kube.Nodes[0].Spec.Taints = []v1.Taint{{Key: v1.TaintNodeOutOfService, Effect: v1.TaintEffectNoExecute}}
	removal, running := plan.SetMembers{Removed: []tree.Target{{Address: balancertest.NodeIP}}}, []tree.Target{{Address: "10.0.0.12"}}
	for name, tt := range map[string]struct {
		next step.Step
		want bool
	}{
		"port leaves the group":   {plan.SetPortGroups{}, true},
		"member is added":         {plan.SetMembers{Added: running}, false},
		"running node is removed": {plan.SetMembers{Removed: running}, false},
		"listener is updated":     {plan.UpdateListener{}, false},
	} {
		if got := stepsOnlyAffectStoppedNodes([]step.Step{removal, tt.next}, &kube, tree.MemberSelection{Limited: true}); got != tt.want {
			t.Errorf("%s: got %t, want %t", name, got, tt.want)
		}
	}
}

func TestThrottleTagging_KeepsUrgentSteps(t *testing.T) {
	f := newSharedFixture()
	f.old.Tags = nil
	var tags tagger
	tags.turns.Begin("shop/db", "other")
	got, _ := tags.throttle(f.owner, []step.Step{plan.UpdateLoadBalancer{ID: f.old.ID}, plan.SetMembers{}}, nil, false)
	if len(got) != 1 || !plan.Has[plan.SetMembers](got) {
		t.Errorf("got %v, want only the member update", got)
	}
	got, _ = tags.throttle(f.owner, []step.Step{plan.UpdateLoadBalancer{ID: f.old.ID, VIPSecurityGroupIDs: []string{"office"}}}, nil, false)
	if len(got) != 1 {
		t.Errorf("got %v, want the update of the VIP's security groups", got)
	}
}

func TestGuardAddresses_VIPTakenAfterPlanning(t *testing.T) {
	sharedCases[error]{
		"Service had another VIP": {func(f *sharedFixture) { balancertest.SetIngress(f.owner.Kube.Service, "10.0.0.9") }, nil},
		"Service had that VIP":    {func(f *sharedFixture) { balancertest.SetIngress(f.owner.Kube.Service, balancertest.VIP) }, apply.ErrOutdated},
	}.runWithController(t, func(t *testing.T, f *sharedFixture, c *Controller) error {
		f.owner.Kube.Settings = "{}"
		observed, err := c.observer.ReadActual(t.Context(), f.reconcile.state.memory, f.owner.Kube)
		if err != nil {
			t.Fatal(err)
		}
		create := plan.CreateLoadBalancer{Desired: tree.Balancer{VIP: tree.VIP{Address: observed.Assigned.Known, Kept: true}}}
		c.inventory.Created(balancertest.Create(t, c.applier.Cloud, f.cloud.Nodes.SubnetIDs[0], f.guest.Kube.Service))
		return c.addressGuard.guard(t.Context(), observed, create, func() error { return nil })
	})
}

func editSourceRanges(f *sharedFixture) {
	edited := f.owner.Kube.Service.DeepCopy()
	edited.Spec.LoadBalancerSourceRanges = []string{"192.0.2.0/24"}
	f.owner.Kube.Services = []*v1.Service{edited}
}

func TestBeginRepair_StartsUnlessEdited(t *testing.T) {
	sharedCases[bool]{
		"unchanged": {nil, true},
		"edited":    {editSourceRanges, false},
	}.runWithController(t, func(t *testing.T, f *sharedFixture, c *Controller) bool {
		balancertest.WriteOrigin(f.old, owner.Origin{Replaces: "earlier"})
		c.lockBalancer(f.reconcile, f.old.ID)
		c.beginRepair(t.Context(), f.reconcile, f.owner, &replace.Job{Observed: f.owner, Steps: []step.Step{plan.DeleteLoadBalancer{ID: f.old.ID}}})
		return f.reconcile.job != nil
	})
}

func TestAdvanceJob_StepsAppliedAfterEdit(t *testing.T) {
	sharedCases[int]{
		"unchanged": {nil, 2},
		"edited":    {editSourceRanges, 1},
	}.runWithController(t, func(t *testing.T, f *sharedFixture, c *Controller) int {
		c.lockBalancer(f.reconcile, f.old.ID)
		c.startRegularJob(f.reconcile, f.owner, []step.Step{plan.CreateSecurityGroup{Name: "first"}, plan.CreateSecurityGroup{Name: "second"}})
		c.advanceJob(t.Context(), f.reconcile)
		return len(f.reconcile.attempts.done)
	})
}

func TestBeginCleanup_UnlistedService(t *testing.T) {
	sharedCases[bool]{
		"deleted":                 {func(f *sharedFixture) { f.owner.Kube.Service.DeletionTimestamp = new(metav1.Now()) }, true},
		"lost in an etcd restore": {nil, false},
	}.runWithController(t, func(_ *testing.T, f *sharedFixture, c *Controller) bool {
		f.owner.Kube.Services = nil
		return c.newTask("shop/web", request{serviceToCleanUp: f.owner.Kube.Service}).beginCleanup() != nil
	})
}
