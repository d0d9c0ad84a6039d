package replace

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// Between the deletion of a load balancer and the call that creates the next, Neutron could give its address to another.
func TestBuildLimiter_ProtectsFreedAddress(t *testing.T) {
	var woken []string
	l := newCreateLimiter(func(service string) { woken = append(woken, service) })
	kind := balancerKind{zone: "az1"}
	l.recordSuccess(kind)
	l.reserveFreedAddress("shop/web")
	if l.allow(createRequest{service: "shop/api", kind: kind, anyAddress: true}) {
		t.Error("a load balancer at any address is allowed")
	}
	if !l.allow(createRequest{service: "shop/db", kind: kind, anyAddress: false}) || !l.allow(createRequest{service: "shop/web", kind: kind, anyAddress: true}) {
		t.Error("a load balancer that cannot take the address has to wait")
	}
	l.recordCreateCall("shop/web")
	if !slices.Equal(woken, []string{"shop/api"}) || !l.allow(createRequest{service: "shop/api", kind: kind, anyAddress: true}) {
		t.Errorf("the wait does not end; woken: %v", woken)
	}
}

func TestReplacementKind_SubnetOfUnmovedVIP(t *testing.T) {
	old := &tree.Balancer{VIP: tree.VIP{PortID: "port", NetworkID: "network", SubnetID: "old"}}
	for name, c := range map[string]struct {
		vip  tree.VIP
		want string
	}{
		"same port":     {tree.VIP{PortID: "port"}, "old"},
		"other port":    {tree.VIP{PortID: "other"}, ""},
		"same network":  {tree.VIP{NetworkID: "network"}, "old"},
		"other network": {tree.VIP{NetworkID: "other"}, ""},
		"named subnet":  {tree.VIP{PortID: "port", SubnetID: "new"}, "new"},
	} {
		rs := replacementSpec{old: old, balancer: tree.Balancer{VIP: c.vip}}
		if got := rs.kind().subnet; got != c.want {
			t.Errorf("%s: got the subnet %q, want %q", name, got, c.want)
		}
	}
}

func TestCreateLimiter_OneAtATimeUntilOneStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, kind := newCreateLimiter(func(string) {}), balancerKind{zone: "az1"}
		check := func(when string, want ...string) {
			t.Helper()
			got := lists.Filter([]string{"a", "b", "c"}, func(service string) bool { return l.allow(createRequest{service: service, kind: kind}) })
			if !slices.Equal(got, want) {
				t.Errorf("%s: got %v allowed, want %v", when, got, want)
			}
		}
		check("at first", "a")
		l.recordFailure("a", kind)
		check("after a failure", "b")
		if !l.allow(createRequest{service: "d", kind: balancerKind{zone: "az2"}}) {
			t.Error("another kind has to wait")
		}
		time.Sleep(reservationTTL + time.Second)
		check("after an unused turn", "c")
		l.recordSuccess(kind)
		check("after a success", "a", "b", "c")
	})
}

func TestSchedule(t *testing.T) {
	for urgent, want := range map[bool][]int{true: {15, 30, 60, 60, 60}, false: {60, 120, 240, 300, 300}} {
		synctest.Test(t, func(t *testing.T) {
			var history History
			var got []int
			for range want {
				history.beginAttempt(time.Now(), false)
				history.failAttempt(errTest, false, true)
				wait := history.timeUntilNextAttempt(Schedule(urgent), failurePause)
				got = append(got, int(wait.Seconds()))
				time.Sleep(wait)
			}
			if !slices.Equal(got, want) {
				t.Errorf("urgent %t: got delays of %v seconds, want %v", urgent, got, want)
			}
		})
	}
}
