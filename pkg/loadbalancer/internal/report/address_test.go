package report

import (
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/balancertest"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/spec"
)

func TestCanPublishDespiteFailure(t *testing.T) {
	sharedCases[bool]{
		"served":                      {nil, true},
		"no listener":                 {func(f *sharedFixture) { f.old.Listeners = f.old.Listeners[:1] }, false},
		"waits for the floating IP":   {func(f *sharedFixture) { f.guest.Assigned.Role = assign.Follower }, false},
		"invalid, with an address":    {func(f *sharedFixture) { f.guest.InvalidErr = errTest }, false},
		"invalid, without an address": {func(f *sharedFixture) { balancertest.SetIngress(f.guest.Kube.Service); f.guest.InvalidErr = errTest }, true},
		"invalid source ranges": {func(f *sharedFixture) {
			balancertest.SetIngress(f.guest.Kube.Service)
			f.guest.InvalidErr, f.guest.ReliableValues.Ranges = errTest, false
		}, false},
	}.run(t, func(f *sharedFixture) bool { return canPublishDespiteFailure(f.guest, balancertest.VIP) })
}

func TestStatusToPublish_AddressesAfterFailure(t *testing.T) {
	sharedCases[int]{
		"none is lost":         {nil, 2},
		"second is lost":       {func(f *sharedFixture) { f.owner.Assigned.Lost = []string{"2001:db8::5"} }, 1},
		"internal but exposed": {func(f *sharedFixture) { f.owner.Assigned.Exposed = true }, 0},
	}.run(t, func(f *sharedFixture) int {
		f.old.Listeners = nil
		balancertest.SetIngress(f.owner.Kube.Service, balancertest.VIP, "2001:db8::5")
		status, _ := statusToPublish(f.owner, f.owner.Kube.Service, errTest)
		return len(status.Ingress)
	})
}

func TestDropMisleadingAnnotations(t *testing.T) {
	for name, tt := range map[string]struct {
		refused error
		ingress []v1.LoadBalancerIngress
		want    bool
	}{
		"refused":                            {refused: errTest, want: true},
		"refused, but still has its address": {refused: errTest, ingress: []v1.LoadBalancerIngress{{IP: balancertest.FloatingIP}}},
		"not refused":                        {},
	} {
		observed := newSharedFixture().owner
		observed.Assigned.Refused = tt.refused
		observed.Kube.Service.Annotations[spec.LoadBalancerAddress] = balancertest.FloatingIP
		var patch servicePatch
		dropMisleadingAnnotations(observed, &patch, observed.Kube.Service, &v1.LoadBalancerStatus{Ingress: tt.ingress})
		if _, got := patch.Metadata.Annotations[spec.LoadBalancerAddress]; got != tt.want {
			t.Errorf("%s: got removed %t, want %t", name, got, tt.want)
		}
	}
}
