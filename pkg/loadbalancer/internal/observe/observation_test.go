package observe

import (
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/balancertest"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

func TestCanPlanFully(t *testing.T) {
	sharedCases[bool]{
		"valid":                  {nil, true},
		"invalid":                {func(f *sharedFixture) { f.guest.InvalidErr = errTest }, false},
		"waits for a recreation": {func(f *sharedFixture) { f.guest.Assigned.Role, f.guest.Actual.Balancer = assign.Follower, nil }, false},
	}.run(t, func(f *sharedFixture) bool { return f.guest.CanPlanFully() })
}

func TestPlanSteps_FloatingIPForBrokenBalancer(t *testing.T) {
	sharedCases[bool]{
		"up to date": {nil, true},
		"amphora lacks the source ranges": {func(f *sharedFixture) {
			f.old.Listeners[0].Settings.AllowedCIDRs = []string{}
			f.owner.Desired.Balancer.Listeners[0].Settings.AllowedCIDRs = []string{"192.0.2.0/24"}
		}, false},
	}.run(t, func(f *sharedFixture) bool {
		f.owner.Health.Broken, f.owner.Actual.FloatingIPs = true, nil
		return plan.Has[plan.CreateFloatingIP](f.owner.PlanSteps())
	})
}

func TestLimitToAssignedResources_Listeners(t *testing.T) {
	sharedCases[int]{
		"free port": {nil, 1},
		"reserved port": {func(f *sharedFixture) {
			f.guest.Assigned.Reserved = map[tree.Key]string{f.old.Listeners[1].Key(): "shop/db"}
		}, 0},
		"exposed and new":            {func(f *sharedFixture) { f.guest.Assigned.Exposed = true }, 0},
		"exposed and already served": {func(f *sharedFixture) { f.guest.Assigned.Exposed, f.guest.Assigned.Known = true, balancertest.VIP }, 1},
	}.run(t, func(f *sharedFixture) int {
		f.guest.limitToAssignedResources(false)
		return len(f.guest.Desired.Balancer.Listeners)
	})
}

func TestLimitToAssignedResources_VIPPort(t *testing.T) {
	sharedCases[string]{
		"free": {nil, "port"},
		"denied": {func(f *sharedFixture) {
			f.owner.Assigned.Claims.To = map[string]tree.Claim{"port": {Denied: "shop/db has it"}}
		}, ""},
	}.run(t, func(f *sharedFixture) string {
		f.owner.Desired.Balancer.VIP.PortID = "port"
		f.owner.limitToAssignedResources(false)
		return f.owner.Desired.Balancer.VIP.PortID
	})
}

func TestLimitToAssignedResources_AdoptedStaysPrivate(t *testing.T) {
	f := newSharedFixture()
	f.old.Tags, f.owner.Actual.FloatingIPs = nil, nil
	service := f.owner.Kube.Service
	service.Spec.IPFamilies = []v1.IPFamily{v1.IPv6Protocol, v1.IPv4Protocol}
	service.Annotations[spec.LoadBalancerSettings] = `{"adopted":"` + f.old.ID + `"}`
	balancertest.SetIngress(f.owner.Kube.Service, balancertest.VIP)
	f.owner.Intent, _ = spec.Read(f.owner.Kube.Input)
	f.owner.limitToAssignedResources(false)
	if steps := f.owner.PlanSteps(); plan.Has[plan.CreateFloatingIP](steps) {
		t.Errorf("got %v, want no floating IP", steps)
	}
}

func TestBuildDesiredState_Certain(t *testing.T) {
	sharedCases[plan.Certain]{
		"valid":                         {nil, plan.Certain{Members: true, Ranges: true}},
		"refused another load balancer": {func(f *sharedFixture) { f.owner.Assigned.Refused = errTest }, plan.Certain{Members: true, Ranges: true}},
		"unreadable endpoints":          {func(f *sharedFixture) { f.owner.Kube.endpointsErr = errTest }, plan.Certain{Ranges: true}},
		"invalid source ranges": {func(f *sharedFixture) {
			f.owner.Kube.Service.Spec.LoadBalancerSourceRanges = []string{"the office"}
		}, plan.Certain{Members: true}},
	}.runWithObserver(t, func(t *testing.T, f *sharedFixture, o *Observer) plan.Certain {
		if err := o.AddDesired(t.Context(), o.scratchMemory(f.owner.Kube.Service), f.owner); err != nil {
			t.Fatal(err)
		}
		if f.owner.Desired.Gone {
			t.Error("the load balancer would be deleted")
		}
		return f.owner.ReliableValues
	})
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
	}.runWithObserver(t, func(t *testing.T, f *sharedFixture, o *Observer) bool {
		o.inventory.Created(balancertest.Create(t, o.cloud.(cloudapi.Cloud), f.cloud.Nodes.SubnetIDs[0], f.owner.Kube.Service))
		_, err := o.readAssignmentInput(t.Context(), f.owner.Kube)
		return err != nil
	})
}

// Guests follow the load balancer that lists theirs as a predecessor.
func TestOriginForRecreation_ListsPredecessor(t *testing.T) {
	sharedCases[bool]{
		"same address": {nil, true},
		"no status":    {func(f *sharedFixture) { balancertest.SetIngress(f.owner.Kube.Service) }, false},
		"no status, with a guest": {func(f *sharedFixture) {
			balancertest.SetIngress(f.owner.Kube.Service)
			f.guest.Kube.Service.Annotations[spec.LoadBalancerSettings] = `{"shared-with":"kube_service_blue_shop_web"}`
		}, false},
		"lost address":                   {func(f *sharedFixture) { f.owner.Assigned.Lost = []string{balancertest.FloatingIP} }, false},
		"annotations of another Service": {func(f *sharedFixture) { balancertest.SetIngress(f.owner.Kube.Service, "203.0.113.9") }, false},
	}.run(t, func(f *sharedFixture) bool {
		f.owner.Actual = tree.Actual{MissingID: balancertest.BalancerID}
		f.owner.Kube.Service.Annotations[spec.LoadBalancerAddress] = balancertest.FloatingIP
		f.guest.Kube.Service.Annotations[spec.LoadBalancerID] = balancertest.BalancerID
		return slices.Contains(f.owner.originForRecreation().Predecessors(), balancertest.BalancerID)
	})
}

func TestIsOutdatedFor(t *testing.T) {
	sharedCases[bool]{
		"valid guest":   {nil, true},
		"invalid guest": {func(f *sharedFixture) { f.guest.InvalidErr = errTest }, false},
	}.run(t, func(f *sharedFixture) bool {
		f.guest.Desired.Balancer.Listeners[0].Port++
		return f.owner.LacksConfigNeededBy(f.guest)
	})
}

func TestRecordProbeResult_FailureMeansUnresponsive(t *testing.T) {
	sharedCases[bool]{
		"no certificate": {nil, true},
		"user's certificate may be the cause": {func(f *sharedFixture) {
			f.old.Listeners[0].Settings.DefaultTLSContainerRef = new("manual")
			f.owner.Actual.Certificates = []tree.Certificate{{Ref: "stored"}}
		}, false},
	}.run(t, func(f *sharedFixture) bool {
		f.old.Listeners[0].Provisioning = tree.Failed
		probe := plan.UpdateListener{ID: f.old.Listeners[0].ID}
		New(Options{}).RecordProbeResult(f.owner, &probe)
		return f.owner.Health.Unresponsive
	})
}
