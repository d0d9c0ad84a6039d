package loadbalancer

import (
	"slices"
	"testing"
)

// Between the deletion of a load balancer and the call that creates the next, Neutron could give its address to another.
func TestBuildLimiter_ProtectsFreedAddress(t *testing.T) {
	var woken []string
	l := newCreateLimiter(func(service string) { woken = append(woken, service) })
	kind := balancerKind{zone: "az1"}
	l.recordSuccess(kind)
	l.reserveFreedAddress("shop/web")
	if l.allow("shop/api", kind, nil, true) {
		t.Error("a load balancer at any address is allowed")
	}
	if !l.allow("shop/db", kind, nil, false) || !l.allow("shop/web", kind, nil, true) {
		t.Error("a load balancer that cannot take the address has to wait")
	}
	l.recordCreateCall("shop/web")
	if !slices.Equal(woken, []string{"shop/api"}) || !l.allow("shop/api", kind, nil, true) {
		t.Errorf("the wait does not end; woken: %v", woken)
	}
}
