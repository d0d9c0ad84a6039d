package plan_test

import (
	"testing"

	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// A guest whose manifest began as a copy of the owner's names the owner's port.
func TestDelete_FormerGuestLeavesAddress(t *testing.T) {
	w, s := shop(t)
	served := w.observe(s.desired())
	guest := intent{service: api, gone: true, vipPort: served.Balancer.VIP.PortID}
	if got := plan.Plan(guest.desired(), tree.Actual{Former: []tree.Balancer{*served.Balancer}, FloatingIPs: served.FloatingIPs}); len(got) > 0 {
		t.Errorf("got %q, want nothing of the owner touched", lines(got))
	}
}
