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
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

func TestCanPlanFully(t *testing.T) {
	sharedCases[bool]{
		"valid":                  {nil, true},
		"invalid":                {func(f *sharedFixture) { f.guest.invalidErr = errTest }, false},
		"waits for a recreation": {func(f *sharedFixture) { f.guest.assigned.Role, f.guest.actual.Balancer = assign.Follower, nil }, false},
	}.run(t, func(f *sharedFixture) bool { return f.guest.canPlanFully() })
}

func TestPlanSteps_FloatingIPForBrokenBalancer(t *testing.T) {
	sharedCases[bool]{
		"up to date": {nil, true},
		"amphora lacks the source ranges": {func(f *sharedFixture) {
			f.old.Listeners[0].Settings.AllowedCIDRs = []string{}
			f.owner.desired.Balancer.Listeners[0].Settings.AllowedCIDRs = []string{"192.0.2.0/24"}
		}, false},
	}.run(t, func(f *sharedFixture) bool {
		f.owner.health.Broken, f.owner.actual.FloatingIPs = true, nil
		return hasStep[plan.CreateFloatingIP](f.owner.planSteps())
	})
}

func TestShouldRunBeforeRepair_DetachFloatingIP(t *testing.T) {
	sharedCases[bool]{
		"stays public":    {nil, false},
		"became internal": {func(f *sharedFixture) { f.owner.desired.FloatingIP = nil }, true},
	}.run(t, func(f *sharedFixture) bool {
		f.owner.health.Broken = true
		return f.owner.shouldRunBeforeRepair([]step.Step{plan.DetachFloatingIP{}})
	})
}

func TestLimitToAssignedResources_Listeners(t *testing.T) {
	sharedCases[int]{
		"free port": {nil, 1},
		"reserved port": {func(f *sharedFixture) {
			f.guest.assigned.Reserved = map[tree.Key]string{f.old.Listeners[1].Key(): "shop/db"}
		}, 0},
		"exposed and new":            {func(f *sharedFixture) { f.guest.assigned.Exposed = true }, 0},
		"exposed and already served": {func(f *sharedFixture) { f.guest.assigned.Exposed, f.guest.assigned.Known = true, testVIP }, 1},
	}.run(t, func(f *sharedFixture) int {
		f.guest.limitToAssignedResources(false)
		return len(f.guest.desired.Balancer.Listeners)
	})
}

func TestLimitToAssignedResources_VIPPort(t *testing.T) {
	sharedCases[string]{
		"free": {nil, "port"},
		"denied": {func(f *sharedFixture) {
			f.owner.assigned.Claims.To = map[string]tree.Claim{"port": {Denied: "shop/db has it"}}
		}, ""},
	}.run(t, func(f *sharedFixture) string {
		f.owner.desired.Balancer.VIP.PortID = "port"
		f.owner.limitToAssignedResources(false)
		return f.owner.desired.Balancer.VIP.PortID
	})
}

func TestCleanupMustWaitForRepair_Failover(t *testing.T) {
	sharedCases[bool]{
		"repairs are on":  {nil, false},
		"repairs are off": {func(f *sharedFixture) { f.guest.kube.Config.DisableAutoReplace = true }, true},
	}.run(t, func(f *sharedFixture) bool {
		f.guest.health.Broken, f.guest.health.CanFailOver = true, true
		return f.guest.cleanupMustWaitForRepair([]step.Step{plan.FailoverLoadBalancer{ID: f.old.ID}})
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
		observed := &observation{kube: kubeState{Input: spec.Input{Service: service("a", "5", v1.ServiceTypeLoadBalancer)}, cleaningUp: true}}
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
	kube := newSharedFixture().owner.kube
	kube.Nodes[0].Spec.Taints = []v1.Taint{{Key: v1.TaintNodeOutOfService, Effect: v1.TaintEffectNoExecute}}
	removal, running := plan.SetMembers{Removed: []tree.Target{{Address: testNodeIP}}}, []tree.Target{{Address: "10.0.0.12"}}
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
	var c Controller
	c.adoptions.Begin("shop/db", "other")
	got := c.throttleTagging(f.reconcile, f.owner, []step.Step{plan.UpdateLoadBalancer{ID: f.old.ID}, plan.SetMembers{}})
	if len(got) != 1 || !hasStep[plan.SetMembers](got) {
		t.Errorf("got %v, want only the member update", got)
	}
	got = c.throttleTagging(f.reconcile, f.owner, []step.Step{plan.UpdateLoadBalancer{ID: f.old.ID, VIPSecurityGroupIDs: []string{"office"}}})
	if len(got) != 1 {
		t.Errorf("got %v, want the update of the VIP's security groups", got)
	}
}

func TestLimitToAssignedResources_AdoptedStaysPrivate(t *testing.T) {
	f := newSharedFixture()
	f.old.Tags, f.owner.actual.FloatingIPs = nil, nil
	service := f.owner.kube.Service
	service.Spec.IPFamilies = []v1.IPFamily{v1.IPv6Protocol, v1.IPv4Protocol}
	service.Annotations[spec.LoadBalancerSettings] = `{"adopted":"` + f.old.ID + `"}`
	setIngress(f.owner, testVIP)
	f.owner.intent, _ = spec.Read(f.owner.kube.Input)
	f.owner.limitToAssignedResources(false)
	if steps := f.owner.planSteps(); hasStep[plan.CreateFloatingIP](steps) {
		t.Errorf("got %v, want no floating IP", steps)
	}
}

func TestBuildDesiredState_Certain(t *testing.T) {
	sharedCases[plan.Certain]{
		"valid":                         {nil, plan.Certain{Members: true, Ranges: true}},
		"refused another load balancer": {func(f *sharedFixture) { f.owner.assigned.Refused = errTest }, plan.Certain{Members: true, Ranges: true}},
		"unreadable endpoints":          {func(f *sharedFixture) { f.owner.kube.endpointsErr = errTest }, plan.Certain{Ranges: true}},
		"invalid source ranges": {func(f *sharedFixture) {
			f.owner.kube.Service.Spec.LoadBalancerSourceRanges = []string{"the office"}
		}, plan.Certain{Members: true}},
	}.runWithController(t, func(t *testing.T, f *sharedFixture, c *Controller) plan.Certain {
		if err := c.buildDesiredState(t.Context(), c.newServiceState(f.owner.kube.Service), f.owner); err != nil {
			t.Fatal(err)
		}
		if f.owner.desired.Gone {
			t.Error("the load balancer would be deleted")
		}
		return f.owner.reliableValues
	})
}

// addTestBalancer creates a Service's load balancer in the cloud, at a fixed VIP.
func addTestBalancer(t *testing.T, f *sharedFixture, c *Controller, observed *observation) {
	t.Helper()
	b, err := c.applier.Cloud.CreateLoadBalancer(t.Context(), tree.Balancer{
		Name: observed.desired.BalancerName, Tags: []string{observed.desired.BalancerName, testCluster.Tag()},
		VIP: tree.VIP{SubnetID: f.cloud.Nodes.SubnetIDs[0], Address: testVIP},
	})
	if err != nil {
		t.Fatal(err)
	}
	observed.kube.Service.Annotations[spec.LoadBalancerID] = b.ID
	c.inventory.Created(b)
}

// With an incomplete list, the Service would seem to have lost its floating IP.
func TestReadAssignmentInput_FailsWithoutFloatingIPs(t *testing.T) {
	failCall := func(nth int) func(*sharedFixture) {
		return func(f *sharedFixture) {
			f.cloud.AddFault(simulator.Fault{Match: "GET */floatingips", Nth: nth, Status: 400})
		}
	}
	sharedCases[bool]{
		"no failure":           {nil, false},
		"list of the project":  {failCall(1), true},
		"list of the VIP port": {failCall(2), true},
	}.runWithController(t, func(t *testing.T, f *sharedFixture, c *Controller) bool {
		addTestBalancer(t, f, c, f.owner)
		_, err := c.readAssignmentInput(t.Context(), f.owner.kube)
		return err != nil
	})
}

func TestGuardAddresses_VIPTakenAfterPlanning(t *testing.T) {
	sharedCases[error]{
		"Service had another VIP": {func(f *sharedFixture) { setIngress(f.owner, "10.0.0.9") }, nil},
		"Service had that VIP":    {func(f *sharedFixture) { setIngress(f.owner, testVIP) }, apply.ErrOutdated},
	}.runWithController(t, func(t *testing.T, f *sharedFixture, c *Controller) error {
		f.owner.kube.Settings = "{}"
		observed, err := c.observeAssignedResources(t.Context(), f.owner.kube)
		if err != nil {
			t.Fatal(err)
		}
		create := plan.CreateLoadBalancer{Desired: tree.Balancer{VIP: tree.VIP{Address: observed.assigned.Known, Kept: true}}}
		addTestBalancer(t, f, c, f.guest)
		return c.guardAddresses(t.Context(), observed, create, func() error { return nil })
	})
}

func editSourceRanges(f *sharedFixture) {
	edited := f.owner.kube.Service.DeepCopy()
	edited.Spec.LoadBalancerSourceRanges = []string{"192.0.2.0/24"}
	f.owner.kube.services = []*v1.Service{edited}
}

func TestBeginRepair_StartsUnlessEdited(t *testing.T) {
	sharedCases[bool]{
		"unchanged": {nil, true},
		"edited":    {editSourceRanges, false},
	}.runWithController(t, func(t *testing.T, f *sharedFixture, c *Controller) bool {
		writeOrigin(f.old, owner.Origin{Replaces: "earlier"})
		c.lockBalancer(f.reconcile, f.old.ID)
		c.beginRepair(t.Context(), f.reconcile, f.owner, &repairJob{observed: f.owner, steps: f.repair.recreateSteps()})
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
		"deleted":                 {func(f *sharedFixture) { f.owner.kube.Service.DeletionTimestamp = new(metav1.Now()) }, true},
		"lost in an etcd restore": {nil, false},
	}.runWithController(t, func(_ *testing.T, f *sharedFixture, c *Controller) bool {
		f.owner.kube.services = nil
		return c.newTask("shop/web", request{serviceToCleanUp: f.owner.kube.Service}).beginCleanup() != nil
	})
}
