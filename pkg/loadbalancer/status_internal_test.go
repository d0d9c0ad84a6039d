package loadbalancer

import (
	"slices"
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

func TestCanPublishDespiteFailure(t *testing.T) {
	sharedCases[bool]{
		"served":                      {nil, true},
		"no listener":                 {func(f *sharedFixture) { f.old.Listeners = f.old.Listeners[:1] }, false},
		"waits for the floating IP":   {func(f *sharedFixture) { f.guest.assigned.Role = assign.Follower }, false},
		"invalid, with an address":    {func(f *sharedFixture) { f.guest.invalidErr = errTest }, false},
		"invalid, without an address": {func(f *sharedFixture) { setIngress(f.guest); f.guest.invalidErr = errTest }, true},
		"invalid source ranges": {func(f *sharedFixture) {
			setIngress(f.guest)
			f.guest.invalidErr, f.guest.reliableValues.Ranges = errTest, false
		}, false},
	}.run(t, func(f *sharedFixture) bool { return f.guest.canPublishDespiteFailure(testVIP) })
}

func TestStatusToPublish_AddressesAfterFailure(t *testing.T) {
	sharedCases[int]{
		"none is lost":         {nil, 2},
		"second is lost":       {func(f *sharedFixture) { f.owner.assigned.Lost = []string{"2001:db8::5"} }, 1},
		"internal but exposed": {func(f *sharedFixture) { f.owner.assigned.Exposed = true }, 0},
	}.run(t, func(f *sharedFixture) int {
		f.old.Listeners = nil
		setIngress(f.owner, testVIP, "2001:db8::5")
		status, _ := f.owner.statusToPublish(f.owner.kube.Service, errTest)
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
		"refused, but still has its address": {refused: errTest, ingress: []v1.LoadBalancerIngress{{IP: testFloatingIP}}},
		"not refused":                        {},
	} {
		observed := newSharedFixture().owner
		observed.assigned.Refused = tt.refused
		observed.kube.Service.Annotations[spec.LoadBalancerAddress] = testFloatingIP
		var patch servicePatch
		observed.dropMisleadingAnnotations(&patch, observed.kube.Service, &v1.LoadBalancerStatus{Ingress: tt.ingress})
		if _, got := patch.Metadata.Annotations[spec.LoadBalancerAddress]; got != tt.want {
			t.Errorf("%s: got removed %t, want %t", name, got, tt.want)
		}
	}
}

// Guests follow the load balancer that lists theirs as a predecessor.
func TestOriginForRecreation_ListsPredecessor(t *testing.T) {
	sharedCases[bool]{
		"same address": {nil, true},
		"no status":    {func(f *sharedFixture) { setIngress(f.owner) }, false},
		"no status, with a guest": {func(f *sharedFixture) {
			setIngress(f.owner)
			f.guest.kube.Service.Annotations[spec.LoadBalancerSettings] = `{"shared-with":"kube_service_blue_shop_web"}`
		}, false},
		"lost address":                   {func(f *sharedFixture) { f.owner.assigned.Lost = []string{testFloatingIP} }, false},
		"annotations of another Service": {func(f *sharedFixture) { setIngress(f.owner, "203.0.113.9") }, false},
	}.run(t, func(f *sharedFixture) bool {
		f.owner.actual = tree.Actual{MissingID: testBalancerID}
		f.owner.kube.Service.Annotations[spec.LoadBalancerAddress] = testFloatingIP
		f.guest.kube.Service.Annotations[spec.LoadBalancerID] = testBalancerID
		return slices.Contains(f.owner.originForRecreation().Predecessors(), testBalancerID)
	})
}
