package replace

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/testing/balancertest"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/internal/health"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

func newTestReplacer(f *sharedFixture) *Replacer {
	p := &Replacer{limiter: newCreateLimiter(func(string) {})}
	p.limiter.recordSuccess(kindOf(f.old))
	return p
}

// Neutron could give the VIP of a deleted load balancer to another Service's replacement.
func TestReplacer_ReservesFreedVIP(t *testing.T) {
	for name, free := range map[string]func(*Replacer, *sharedFixture){
		"load balancer is recreated": func(p *Replacer, f *sharedFixture) {
			f.repair.Action, f.repair.candidate = repair.Recreate, f.next
			p.NextJob(context.Background(), f.repair, &f.backoffs, nil)
		},
		"holder of the original VIP is deleted": func(p *Replacer, f *sharedFixture) {
			balancertest.WriteOrigin(f.old, owner.Origin{Restores: f.next.VIP.Address})
			p.recordCompletedStep(&Job{Observed: f.owner.WithBalancer(f.next), assessment: f.repair}, time.Now(), deleteUnusedBalancerStep(f.next))
		},
		"several VIPs are free": func(p *Replacer, _ *sharedFixture) {
			p.limiter.reserveFreedAddress("shop/web")
			p.limiter.reserveFreedAddress("shop/api")
		},
	} {
		t.Run(name, func(t *testing.T) {
			f, other := newSharedFixture(), newSharedFixture()
			other.owner.Kube.Service.Name, other.repair.Action = "db", repair.PrepareReplacement
			p := newTestReplacer(f)
			if !other.planner(p).mayCreateReplacement() {
				t.Fatal("another Service has to wait although no VIP is free")
			}
			free(p, f)
			if other.planner(p).mayCreateReplacement() {
				t.Error("another Service may create a load balancer while the VIP is free")
			}
		})
	}
}

func TestReplacer_MayCreateAtOriginalVIP(t *testing.T) {
	sharedCases[bool]{
		"VIP is free":         {nil, true},
		"VIP is still in use": {func(f *sharedFixture) { f.next.VIP.Address = "10.0.0.4" }, false},
	}.run(t, func(f *sharedFixture) bool {
		balancertest.WriteOrigin(f.old, owner.Origin{Restores: "10.0.0.4"})
		f.repair.Decision = repair.Decision{Action: repair.PrepareReplacement, Reason: repair.RestoreAddress}
		// The create must not queue behind that of another Service.
		p := &Replacer{limiter: newCreateLimiter(nil)}
		p.limiter.allow(createRequest{service: "shop/db", kind: kindOf(f.old)})
		return f.planner(p).mayCreateReplacement()
	})
}

func TestReplacer_NextJobDeletesBalancer(t *testing.T) {
	recreate := func(f *sharedFixture) { f.repair.Action, f.repair.candidate = repair.Recreate, f.next }
	sharedCases[bool]{
		"unused load balancer":                   {nil, true},
		"unused load balancer has a floating IP": {func(f *sharedFixture) { f.owner.Actual.FloatingIPs[0].PortID = f.next.VIP.PortID }, false},
		"recreation":                             {recreate, true},
		"another Service leads the recreation":   {func(f *sharedFixture) { recreate(f); f.repair.leadsReplacement = false }, false},
		"create is backing off": {func(f *sharedFixture) {
			recreate(f)
			steps := f.repair.recreateSteps()
			f.backoffs.Hold(retry.Key(steps[len(steps)-1]), errTest, retry.Invalid)
		}, false},
	}.run(t, func(f *sharedFixture) bool {
		job := newTestReplacer(f).NextJob(context.Background(), f.repair, &f.backoffs, nil).Job
		return job != nil && plan.Has[plan.DeleteLoadBalancer](job.Steps)
	})
}

func TestReplacer_GivesUpOriginalVIP(t *testing.T) {
	fail := func(times int, reason repair.Reason, err error) func(*sharedFixture) {
		return func(f *sharedFixture) {
			f.repair.Reason = reason
			for range times {
				newTestReplacer(f).recordCreateFailure(f.repair, err)
			}
		}
	}
	sharedCases[bool]{
		"rejected once":               {fail(1, repair.RestoreAddress, cloud.ErrInvalid), false},
		"rejected repeatedly":         {fail(maxAddressRejections, repair.RestoreAddress, cloud.ErrInvalid), true},
		"Octavia is unavailable":      {fail(maxAddressRejections, repair.RestoreAddress, cloud.ErrUnavailable), false},
		"other creates were rejected": {fail(maxAddressRejections, repair.UserRequest, cloud.ErrInvalid), false},
		"temporary VIP is published":  {func(f *sharedFixture) { balancertest.SetIngress(f.guest.Kube.Service, balancertest.VIP) }, true},
	}.run(t, func(f *sharedFixture) bool {
		f.repair.evidence.HasTemporaryVIP = true
		return f.repair.shouldKeepTemporaryVIP()
	})
}

func TestSparesToDelete_Guest(t *testing.T) {
	sharedCases[int]{
		"invalid":                     {func(f *sharedFixture) { f.guest.InvalidErr = errTest }, 0},
		"only Service":                {func(f *sharedFixture) { f.guest.Kube.Services = nil }, 0},
		"leaves before the owner":     {func(f *sharedFixture) { f.guest.Kube.CleaningUp = true }, 0},
		"leaves last":                 {func(f *sharedFixture) { f.guest.Kube.CleaningUp, f.guest.Kube.Services = true, nil }, 1},
		"recreates the load balancer": {func(f *sharedFixture) { f.guest.Actual = tree.Actual{} }, 0},
		"cannot recreate it":          {func(f *sharedFixture) { f.guest.Actual.Balancer, f.guest.InvalidErr = nil, errTest }, 1},
		"waits for the owner to recreate it": {func(f *sharedFixture) {
			f.guest.Actual.Balancer, f.guest.InvalidErr, f.guest.Assigned.Role = nil, errTest, assign.Follower
		}, 0},
	}.run(t, func(f *sharedFixture) int { return len((&Assessment{observed: f.guest}).unusedBalancersToDelete()) })
}

func TestPlanListenersOfInvalidServices(t *testing.T) {
	sharedCases[int]{
		"listener is unaffected": {nil, 1},
		"new port": {func(f *sharedFixture) {
			f.rs.desired[1].Balancer.Listeners = append(f.rs.desired[1].Balancer.Listeners, balancertest.NewListener("api", 82))
		}, 1},
		"unknown members":      {func(f *sharedFixture) { f.guest.ReliableValues.Members = false }, 0},
		"other protocol":       {func(f *sharedFixture) { f.rs.desired[1].Balancer.Listeners[0].Protocol = tree.HTTP }, 0},
		"manual source ranges": {func(f *sharedFixture) { f.old.Listeners[1].Settings.AllowedCIDRs = []string{"192.0.2.0/24"} }, 0},
		"client certificates":  {func(f *sharedFixture) { f.old.Listeners[1].Settings.ClientAuthentication = new("MANDATORY") }, 0},
	}.run(t, func(f *sharedFixture) int {
		f.guest.InvalidErr = errTest
		f.rs.planListenersOfInvalidServices()
		return len(f.rs.desired[1].Balancer.Listeners)
	})
}

func TestCheckClientImpact_Passes(t *testing.T) {
	sharedCases[bool]{
		"repair with an invalid guest":    {func(f *sharedFixture) { f.rs.invalidGuests.err = errTest }, true},
		"request with an invalid guest":   {func(f *sharedFixture) { f.rs.invalidGuests.err, f.repair.evidence.Requested = errTest, true }, false},
		"invalid guest loses its ports":   {func(f *sharedFixture) { f.rs.invalidGuests = invalidGuests{err: errTest, losePorts: true} }, false},
		"departing guest has the address": {func(f *sharedFixture) { f.rs.services = f.rs.services[:1] }, false},
		"request changes a SLAAC address": {func(f *sharedFixture) { f.rs.slaacAddress, f.repair.evidence.Requested = "2001:db8::5", true }, false},
	}.run(t, func(f *sharedFixture) bool { return f.repair.checkClientImpact() == nil })
}

func TestCheckSafety_Passes(t *testing.T) {
	// The Service has source ranges, and only the nodes' security group could enforce them.
	groupOnly := func(provider, allowed string) func(*sharedFixture) {
		return func(f *sharedFixture) {
			f.owner.Desired.Balancer.Listeners[0].Settings.AllowedCIDRs = []string{"192.0.2.0/24"}
			f.rs.balancer.Provider = provider
			f.rs.desired[0].SecurityGroup = &tree.DesiredSecurityGroup{Rules: []neutron.RuleMatch{{Direction: neutron.Ingress, RemotePrefix: allowed}}}
		}
	}
	sharedCases[bool]{
		"same settings":                 {nil, true},
		"led by a guest":                {func(f *sharedFixture) { f.owner.Actual.Owned = false }, true},
		"no cluster tag":                {func(f *sharedFixture) { f.owner.Actual.Owned, f.old.Tags = false, nil }, false},
		"renamed by a user":             {func(f *sharedFixture) { f.owner.Actual.Owned, f.old.Name = false, "mine" }, false},
		"invalid owner":                 {func(f *sharedFixture) { f.owner.InvalidErr = errTest }, false},
		"L7 policy":                     {func(f *sharedFixture) { f.old.Listeners[0].L7Policies = 1 }, false},
		"manual listener":               {func(f *sharedFixture) { f.old.Listeners[1].Tags = nil }, false},
		"listener of another cluster":   {func(f *sharedFixture) { f.old.Listeners[1].Tags = []string{"kube_service_red_shop_api"} }, false},
		"listener of a deleted Service": {func(f *sharedFixture) { f.old.Listeners[1] = balancertest.NewListener("db", 82) }, true},
		"listener of another cluster with the same name": {func(f *sharedFixture) {
			f.old.Listeners[1] = balancertest.NewListener("db", 82)
			f.old.Listeners[1].Pool.Members[0].Address = "10.9.0.1"
		}, false},
		"ovn with a restrictive group":     {groupOnly(tree.OVN, "192.0.2.0/24"), true},
		"ovn with an open group":           {groupOnly(tree.OVN, "0.0.0.0/0"), false},
		"amphora with a restrictive group": {groupOnly("amphora", "10.0.0.0/16"), false},
	}.run(t, func(f *sharedFixture) bool { return f.rs.checkSafety() == nil })
}

func TestCheckAddresses_Passes(t *testing.T) {
	sharedCases[bool]{
		"same addresses":             {nil, true},
		"other port":                 {func(f *sharedFixture) { f.rs.balancer.VIP.PortID = "other" }, false},
		"other VIP":                  {func(f *sharedFixture) { f.rs.balancer.VIP.Address = "10.0.0.9" }, false},
		"unpublished VIP is dropped": {func(f *sharedFixture) { f.rs.balancer.VIP.Address = "" }, true},
		"published VIP is dropped": {func(f *sharedFixture) {
			balancertest.SetIngress(f.guest.Kube.Service, balancertest.VIP)
			f.rs.balancer.VIP.Address = ""
		}, false},
		"published VIP changes subnet": {func(f *sharedFixture) {
			balancertest.SetIngress(f.guest.Kube.Service, balancertest.VIP)
			f.rs.balancer.VIP.SubnetID = "other"
		}, false},
		"published VIP changes network": {func(f *sharedFixture) {
			balancertest.SetIngress(f.guest.Kube.Service, balancertest.VIP)
			f.rs.balancer.VIP.NetworkID = "other"
		}, false},
		"no floating IP":          {func(f *sharedFixture) { f.owner.Desired.FloatingIP = nil }, false},
		"unusable floating IP":    {func(f *sharedFixture) { f.owner.Desired.FloatingIP.Unusable = true }, false},
		"unreachable floating IP": {func(f *sharedFixture) { f.owner.Desired.FloatingIP.Unreachable = []string{"public"} }, false},
	}.run(t, func(f *sharedFixture) bool {
		return f.rs.checkAddressesPreserved(&f.rs.balancer, f.owner.Desired.FloatingIP) == nil
	})
}

func TestCheckRegression(t *testing.T) {
	listener := func(observed *observe.Observation) *tree.Listener { return &observed.Desired.Balancer.Listeners[0] }
	notice := func(n spec.Notice) func(_, next *observe.Observation) {
		return func(_, next *observe.Observation) { next.Notices = []spec.Notice{n} }
	}
	for name, regress := range map[string]func(current, next *observe.Observation){
		"unsupported setting":      notice(spec.Notice{Reason: spec.SettingNotSupported}),
		"unenforced source ranges": notice(spec.Notice{Reason: spec.SourceRangesNotEnforced, Advice: true}),
		"open global address":      notice(spec.Notice{Reason: spec.OpenAtGlobalAddress, Advice: true}),
		"advice becomes a failure": func(current, next *observe.Observation) {
			current.Notices = []spec.Notice{{Reason: spec.SourceRangesNotEnforced, Advice: true}}
			next.Notices = []spec.Notice{{Reason: spec.SourceRangesNotEnforced}}
		},
		"missing port":      func(_, next *observe.Observation) { listener(next).Port++ },
		"listener protocol": func(current, _ *observe.Observation) { listener(current).Protocol = tree.TerminatedHTTPS },
		"pool protocol":     func(current, _ *observe.Observation) { listener(current).Pool.Protocol = tree.Proxy },
		"no members":        func(_, next *observe.Observation) { listener(next).Pool.Members = nil },
		"no monitor with policy Local": func(current, _ *observe.Observation) {
			current.Kube.Service.Spec.ExternalTrafficPolicy = v1.ServiceExternalTrafficPolicyLocal
			listener(current).Pool.Monitor = &tree.Monitor{}
		},
	} {
		t.Run(name, func(t *testing.T) {
			current, next := newSharedFixture().owner, newSharedFixture().owner
			if err := checkNoFeatureLost(current, next); err != nil {
				t.Fatalf("without a change: %v", err)
			}
			regress(current, next)
			if checkNoFeatureLost(current, next) == nil {
				t.Error("got no error")
			}
		})
	}
}

func TestReachedOnlyByFloatingIP(t *testing.T) {
	sharedCases[bool]{
		"public":                  {nil, true},
		"became internal":         {func(f *sharedFixture) { f.owner.Desired.FloatingIP = nil }, false},
		"detached floating IP":    {func(f *sharedFixture) { f.owner.Actual.FloatingIPs[0].PortID = "" }, false},
		"user's VIP port":         {func(f *sharedFixture) { f.rs.userVIPPortID = "port" }, false},
		"additional VIP":          {func(f *sharedFixture) { f.old.AdditionalVIPs = []tree.VIP{{Address: "2001:db8::5"}} }, false},
		"guest publishes the VIP": {func(f *sharedFixture) { balancertest.SetIngress(f.guest.Kube.Service, balancertest.VIP) }, false},
	}.run(t, func(f *sharedFixture) bool { return f.rs.reachedOnlyByFloatingIP() })
}

func TestBaseBalancer_GuestKeepsVIPSecurityGroups(t *testing.T) {
	f := newSharedFixture()
	f.old.VIPSecurityGroupIDs = []string{"office"}
	if got := (sharingServices{f.guest}).replacementWithoutListeners().VIPSecurityGroupIDs; !slices.Equal(got, f.old.VIPSecurityGroupIDs) {
		t.Errorf("got %v, want %v", got, f.old.VIPSecurityGroupIDs)
	}
}

func TestUsesBalancer(t *testing.T) {
	sharedCases[bool]{
		"listener": {nil, true},
		"tag": {func(f *sharedFixture) {
			f.old.Listeners, f.guest.Actual.Aliases = nil, map[string][]string{f.old.ID: {f.guest.Desired.BalancerName}}
		}, true},
		"neither": {func(f *sharedFixture) { f.old.Listeners = nil }, false},
	}.run(t, func(f *sharedFixture) bool { return usesBalancer(f.guest) })
}

func TestRequestsReplacement(t *testing.T) {
	sharedCases[bool]{
		"owner":             {nil, true},
		"guest":             {func(f *sharedFixture) { f.owner.Actual.Owned = false }, false},
		"during a handover": {func(f *sharedFixture) { f.old.Tags = []string{balancertest.Cluster.Arrival().Tag()} }, false},
	}.run(t, func(f *sharedFixture) bool {
		f.owner.Kube.Service.Annotations[spec.Replace] = "1"
		f.owner.Intent, _ = spec.Read(f.owner.Kube.Input)
		return requestsReplacement(f.owner)
	})
}

// A load balancer that never started is deleted without waiting for a replacement.
func TestBalancerNeverStarted(t *testing.T) {
	state := func(provisioning tree.Provisioning, operating tree.Operating, guestIngress ...string) func(*sharedFixture) {
		return func(f *sharedFixture) {
			f.old.Provisioning, f.old.Operating = provisioning, operating
			balancertest.SetIngress(f.owner.Kube.Service)
			balancertest.SetIngress(f.guest.Kube.Service, guestIngress...)
		}
	}
	sharedCases[bool]{
		"offline and unpublished": {state(tree.Failed, tree.Offline), true},
		"not in ERROR":            {state(tree.Active, tree.Offline), false},
		"online":                  {state(tree.Failed, tree.Online), false},
		"published by a guest":    {state(tree.Failed, tree.Offline, balancertest.VIP), false},
	}.run(t, func(f *sharedFixture) bool { return f.rs.services.balancerNeverStarted() })
}

func TestHaveOnlyStaleMembers(t *testing.T) {
	const stalePod, pod = "10.244.0.2", "10.244.0.3"
	withMember := func(address string) *tree.Balancer {
		if address == "" {
			return &tree.Balancer{}
		}
		member := tree.Member{Target: tree.Target{Address: address}, Provisioning: tree.Active}
		return &tree.Balancer{Pools: []tree.Pool{{Members: []tree.Member{member}}}}
	}
	for name, tt := range map[string]struct {
		wanted, current, inEffect string
		want                      bool
	}{
		"pod is gone":               {pod, stalePod, stalePod, true},
		"no member is desired":      {"", stalePod, stalePod, false},
		"node still exists":         {pod, balancertest.NodeIP, balancertest.NodeIP, false},
		"pod was added later":       {pod, pod, stalePod, false},
		"amphora still has the pod": {pod, stalePod, pod, false},
	} {
		observed := newObservation(balancertest.NewService(withMember(tt.current), "web", 80), nil)
		observed.Desired.Balancer = *withMember(tt.wanted)
		if got := (sharingServices{observed}).haveOnlyStaleMembers(withMember(tt.inEffect)); got != tt.want {
			t.Errorf("%s: got %t, want %t", name, got, tt.want)
		}
	}
}

func TestReplacementProgress(t *testing.T) {
	monitored := func(id string, since time.Time) func(*sharedFixture) {
		return func(f *sharedFixture) {
			f.next.Pools = []tree.Pool{{Monitor: &tree.Monitor{}}}
			f.history.candidateID, f.history.completeSince = id, since
		}
	}
	withMonitorID := func(observedBefore ...string) func(*sharedFixture) {
		return func(f *sharedFixture) {
			monitored(f.next.ID, time.Now().Add(-time.Hour))(f)
			f.next.Pools[0].MonitorID, f.history.monitorIDs = "monitor", observedBefore
		}
	}
	sharedCases[repair.ReplacementState]{
		"complete":                {nil, repair.Ready},
		"a known monitor":         {withMonitorID("monitor"), repair.Ready},
		"a new monitor":           {withMonitorID(), repair.Preparing},
		"in ERROR":                {func(f *sharedFixture) { f.next.Provisioning = tree.Failed }, repair.Absent},
		"failed earlier":          {func(f *sharedFixture) { f.history.failedIDs = []string{f.next.ID} }, repair.Absent},
		"not at the original VIP": {func(f *sharedFixture) { f.next.VIP.Address = "10.0.0.7" }, repair.Absent},
		"replaces another":        {func(f *sharedFixture) { balancertest.WriteOrigin(f.next, owner.Origin{Replaces: "other"}) }, repair.Absent},
		"only a trial":            {func(f *sharedFixture) { f.next.Name = owner.TrialName(f.next.Name) }, repair.Absent},
		"other subnet":            {func(f *sharedFixture) { f.next.VIP.SubnetID = "other" }, repair.Absent},
		"other provider":          {func(f *sharedFixture) { f.next.Provider = tree.OVN }, repair.Absent},
		"has a departed guest":    {func(f *sharedFixture) { f.rs.services = f.rs.services[:1] }, repair.Absent},
		"pending":                 {func(f *sharedFixture) { f.next.Provisioning = tree.PendingUpdate }, repair.Preparing},
		"pending listener":        {func(f *sharedFixture) { f.next.Listeners[0].Provisioning = tree.PendingUpdate }, repair.Preparing},
		"lacks the guest's port":  {func(f *sharedFixture) { f.next.Listeners = f.next.Listeners[:1] }, repair.Preparing},
		"neither has a port":      {func(f *sharedFixture) { f.old.Listeners, f.next.Listeners = nil, nil }, repair.Preparing},
		"lacks a TLS port": {func(f *sharedFixture) {
			l := balancertest.NewListener("web", 443)
			l.Protocol = tree.TerminatedHTTPS
			f.old.Listeners = append(f.old.Listeners, l)
			f.rs.desired[0].Balancer.Listeners = append(f.rs.desired[0].Balancer.Listeners, l)
		}, repair.Preparing},
		"members fail":           {func(f *sharedFixture) { f.repair.failingPort = &tree.Key{} }, repair.Preparing},
		"monitor has run":        {monitored("next", time.Unix(0, 0)), repair.Ready},
		"monitor has not run":    {monitored("next", time.Time{}), repair.Preparing},
		"monitor ran on another": {monitored("other", time.Unix(0, 0)), repair.Preparing},
	}.run(t, func(f *sharedFixture) repair.ReplacementState {
		balancertest.WriteOrigin(f.old, owner.Origin{Restores: "10.0.0.6"})
		f.repair.selectCandidate()
		return f.repair.replacementProgress()
	})
}

func TestFindCandidate_GuestTimedOut(t *testing.T) {
	waited := func(id string, d time.Duration, listeners int) func(*sharedFixture) {
		return func(f *sharedFixture) {
			f.history.candidateID, f.history.candidateChangedAt = id, time.Now().Add(-d)
			f.next.Listeners = f.next.Listeners[:listeners]
		}
	}
	sharedCases[bool]{
		"guest is overdue":             {waited("next", time.Hour, 1), true},
		"guest has time left":          {waited("next", 0, 1), false},
		"owner is overdue":             {waited("next", time.Hour, 0), false},
		"waited for another candidate": {waited("other", time.Hour, 1), false},
	}.run(t, func(f *sharedFixture) bool {
		f.owner.Health.Broken = true
		f.repair.selectCandidate()
		return f.repair.guestTimedOut
	})
}

func TestFindRegressedPort(t *testing.T) {
	port80, port81 := tree.Key{Transport: tree.TCP, Port: 80}, tree.Key{Transport: tree.TCP, Port: 81}
	sharedCases[bool]{
		"has traffic":                          {func(f *sharedFixture) { f.repair.evidence.Traffic = repair.Flowing }, true},
		"no traffic, another Service recovers": {func(f *sharedFixture) { f.repair.evidence.Traffic = repair.LongIdle }, false},
		"no traffic, one Service has both ports": {func(f *sharedFixture) {
			f.repair.evidence.Traffic, f.rs.desired = repair.LongIdle, []tree.Desired{{Balancer: *f.old}}
		}, true},
		"stale members, no Service recovers": {func(f *sharedFixture) {
			f.repair.evidence.OnlyStaleMembers, f.rs.desired = true, f.rs.desired[1:]
		}, true},
	}.run(t, func(f *sharedFixture) bool {
		return f.repair.findRegressedPort(healthByPort{port80: observe.SomePass, port81: observe.SomePass}, healthByPort{port80: observe.SomePass, port81: observe.AllFail}) != nil
	})
}

func TestReclaimQuotaJob_DeletesTrial(t *testing.T) {
	sharedCases[bool]{
		"create is planned":    {nil, true},
		"no create is planned": {func(f *sharedFixture) { f.owner.Desired.Gone = true }, false},
	}.run(t, func(f *sharedFixture) bool {
		f.owner.Actual, f.next.Name = tree.Actual{}, owner.TrialName(f.next.Name)
		return f.planner(newTestReplacer(f)).reclaimQuotaJob(cloud.ErrQuota) != nil
	})
}

func TestAssessRepair_OnlyForThisCluster(t *testing.T) {
	sharedCases[repair.Action]{
		"cluster tag":    {nil, repair.FailOver},
		"no cluster tag": {func(f *sharedFixture) { f.old.Tags = nil }, repair.Keep},
	}.runWithReplacer(t, func(t *testing.T, f *sharedFixture, p *Replacer) repair.Action {
		f.old.Provisioning, f.old.Operating = tree.Failed, tree.Offline
		f.guest.Health, f.guest.Kube.Services, f.guest.Assigned.Standby = new(health.Tracker).Observe(f.old), nil, nil
		return p.Assess(t.Context(), f.history, f.guest).Action
	})
}

func TestDecideRepair_ReplacementLacksGuest(t *testing.T) {
	loseMembers := func(f *sharedFixture) {
		for _, pool := range f.old.AllPools() {
			pool.Members[0].Address = "10.9.0.1"
		}
	}
	sharedCases[repair.Action]{
		"no clients, guest is overdue":       {loseMembers, repair.MoveFloatingIP},
		"no clients, guest has time left":    {func(f *sharedFixture) { loseMembers(f); f.history.candidateChangedAt = time.Now() }, repair.PrepareReplacement},
		"may have clients, guest is overdue": {nil, repair.PrepareReplacement},
	}.runWithReplacer(t, func(t *testing.T, f *sharedFixture, p *Replacer) repair.Action {
		f.owner.Health.Broken, f.old.Operating = true, tree.Offline
		f.history.candidateID, f.next.Listeners = f.next.ID, f.next.Listeners[:1]
		a, err := p.decideRepair(t.Context(), f.history, f.owner, f.rs.services, false)
		if err != nil {
			t.Fatal(err)
		}
		return a.Action
	})
}

// idleUntilReadAgain is an Observer whose earlier reads of the statistics have shown no traffic, unlike the next one.
type idleUntilReadAgain struct{ Observer }

func (idleUntilReadAgain) ReadTraffic(_ context.Context, _ *tree.Balancer, fresh bool) repair.Traffic {
	if !fresh {
		return repair.LongIdle
	}
	return repair.Flowing
}

// Clients may have returned since the statistics were last read.
func TestDecideRepair_ConfirmsSilenceBeforeSwitch(t *testing.T) {
	sharedCases[repair.Traffic]{
		"replacement is incomplete": {func(f *sharedFixture) { f.next.Listeners = nil }, repair.LongIdle},
		"replacement is complete":   {nil, repair.Flowing},
	}.runWithReplacer(t, func(t *testing.T, f *sharedFixture, p *Replacer) repair.Traffic {
		p.observer = idleUntilReadAgain{p.observer}
		f.owner.Health.Broken = true
		a, err := p.decideRepair(t.Context(), f.history, f.owner, f.rs.services, false)
		if err != nil {
			t.Fatal(err)
		}
		return a.evidence.Traffic
	})
}

func TestNewReplacementSpec_KeepsVIPPort(t *testing.T) {
	named := func(name string) func(*sharedFixture) {
		return func(f *sharedFixture) {
			f.old.VIP.PortID = f.cloud.AddPort(simulator.PortSpec{Name: name, NetworkID: f.cloud.Nodes.ID})
		}
	}
	sharedCases[bool]{
		"created by Octavia": {named("octavia-lb-" + balancertest.BalancerID), false},
		"created by a user":  {named("mine"), true},
	}.runWithReplacer(t, func(t *testing.T, f *sharedFixture, p *Replacer) bool {
		rs, err := p.newReplacementSpec(t.Context(), f.rs.services, f.old, false)
		if err != nil {
			t.Fatal(err)
		}
		return rs.balancer.VIP.PortID == f.old.VIP.PortID
	})
}

// The ports and subnets show whether the replacement can keep the addresses.
func TestNewReplacementSpec_FailsWithoutNeutron(t *testing.T) {
	sharedCases[bool]{
		"ports":   {func(f *sharedFixture) { f.cloud.AddFault(simulator.Fault{Match: "GET */ports", Status: 503}) }, true},
		"subnets": {func(f *sharedFixture) { f.cloud.AddFault(simulator.Fault{Match: "GET */subnets", Status: 503}) }, true},
	}.runWithReplacer(t, func(t *testing.T, f *sharedFixture, p *Replacer) bool {
		f.old.AdditionalVIPs, f.owner.Assigned.Actual = []tree.VIP{{Address: "2001:db8::5"}}, f.owner.Actual
		_, err := p.newReplacementSpec(t.Context(), f.rs.services, f.old, true)
		return errors.Is(err, cloud.ErrUnavailable)
	})
}

func TestUseCurrentSettings_RefusesWiderAccess(t *testing.T) {
	sharedCases[bool]{
		"open listener": {nil, false},
		"restriction that the settings do not reproduce": {func(f *sharedFixture) {
			f.owner.Desired.Balancer.Listeners[0].Settings.AllowedCIDRs = []string{"192.0.2.0/24"}
		}, true},
	}.runWithReplacer(t, func(t *testing.T, f *sharedFixture, p *Replacer) bool {
		f.owner.Kube.Nodes = []*v1.Node{kubetest.Node(f.cloud.Boot("node"))}
		f.owner.Kube.Config = cloudtest.Config(t, f.cloud).LoadBalancer
		f.owner.Actual.FloatingIPs, f.owner.Assigned.Input = nil, &assign.Input{Cluster: balancertest.Cluster}
		f.owner.Assigned.Actual, f.rs.services = f.owner.Actual, f.rs.services[:1]
		balancertest.SetIngress(f.owner.Kube.Service)
		f.owner.Intent, _ = spec.Read(f.owner.Kube.Input)
		err := p.switchToServiceSettings(t.Context(), f.rs)
		if err != nil && !strings.Contains(err.Error(), "would allow more clients") {
			t.Fatal(err)
		}
		return err != nil
	})
}

func TestReplacer_WaitsForPendingCreate(t *testing.T) {
	for name, test := range map[string]struct {
		action     repair.Action
		oldDeleted bool
		want       bool
	}{
		"replacement after a replacement": {repair.PrepareReplacement, false, false},
		"replacement after a recreation":  {repair.PrepareReplacement, true, true},
		"recreation after a recreation":   {repair.Recreate, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			f := newSharedFixture()
			f.repair.Action, f.repair.candidate = test.action, nil
			old, pending := &tree.Balancer{ID: "old"}, f.repair.replacement.balancer
			pending.ID, pending.Provisioning, pending.Tags = "pending", tree.PendingCreate, []string{f.owner.Kube.Cluster.Tag()}
			balancertest.WriteOrigin(&pending, owner.Origin{Replaces: old.ID})
			f.owner.ProjectBalancers = []*tree.Balancer{&pending}
			if !test.oldDeleted {
				f.owner.ProjectBalancers = append(f.owner.ProjectBalancers, old)
			}
			p := New(Options{Inventory: inventory.New(nil)})
			if got := f.planner(p).mayCreateReplacement(); got != test.want {
				t.Errorf("got %t, want %t", got, test.want)
			}
		})
	}
}

func TestReplacer_WaitsForOtherAmphorae(t *testing.T) {
	other := func(f *sharedFixture) *tree.Balancer { return f.owner.ProjectBalancers[0] }
	down := func(trial time.Duration) func(*Replacer, *sharedFixture) {
		return func(_ *Replacer, f *sharedFixture) {
			f.repair.evidence.State, f.history.beganAt = repair.Broken, time.Now().Add(-trial)
		}
	}
	for name, test := range map[string]struct {
		change func(*Replacer, *sharedFixture)
		want   time.Duration
	}{
		"create is about to finish": {func(*Replacer, *sharedFixture) {}, 30*time.Second + amphoraStartMargin},
		"create has just begun":     {func(_ *Replacer, f *sharedFixture) { f.history.beganAt = time.Now().Add(-75 * time.Second) }, 0},
		"create on another network": {func(_ *Replacer, f *sharedFixture) { other(f).VIP.NetworkID = "other" }, 0},
		"create without an amphora": {func(_ *Replacer, f *sharedFixture) { other(f).Provider = tree.OVN }, 0},
		"update":                    {func(_ *Replacer, f *sharedFixture) { other(f).Provisioning = tree.PendingUpdate }, 0},
		"VIP is already free":       {func(_ *Replacer, f *sharedFixture) { f.repair.evidence.State = repair.NeverStarted }, 0},
		"outage":                    {down(10 * time.Second), 10*time.Second + outageStartMargin},
		"outage, and a slow create": {down(30 * time.Second), 0},
		"earlier waits count":       {func(*Replacer, *sharedFixture) { time.Sleep(slowAttemptThreshold - time.Second) }, time.Second},
		"trial took long to configure": {func(_ *Replacer, f *sharedFixture) {
			time.Sleep(time.Minute)
			f.history.completeSince = time.Now()
		}, 30*time.Second + amphoraStartMargin},
		"create is overdue": {func(p *Replacer, f *sharedFixture) {
			p.inventory.Created(*other(f))
			time.Sleep(30*time.Second + amphoraStartMargin)
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, pending := newSharedFixture(), balancertest.NewBalancer()
				p := f.newReplacer(t)
				defer p.Wait()
				pending.ID, pending.Provisioning = "pending", tree.PendingCreate
				f.owner.ProjectBalancers = []*tree.Balancer{pending}
				f.history.beganAt, f.history.candidateStartedAt, f.history.completeSince = time.Now().Add(-30*time.Second), time.Now(), time.Now()
				test.change(p, f)
				planner := f.planner(p)
				waits := planner.waitsForOtherAmphorae(t.Context())
				if got := planner.next.RecheckAfter; got != test.want || waits != (test.want > 0) {
					t.Errorf("got %t and a requeue after %s, want a wait of %s", waits, got, test.want)
				}
			})
		})
	}
}
