package assign_test

import (
	"slices"
	"testing"

	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// The list of load balancers shows the handover, and the older list of floating IPs lacks its mark "kept".
func TestHandover_SparesTheReplacedAddress(t *testing.T) {
	s := newScene()
	arriving := s.create(otherID, s.web)
	arriving.Tags[0] = blue.Arrival().Tag()
	s.web.Annotations[spec.LoadBalancerID] = lbID
	s.FloatingIPs = append(s.FloatingIPs, &tree.FloatingIP{ID: "arriving", Address: "192.0.2.2", PortID: arriving.VIP.PortID})

	got := s.grant(s.web)
	if got.Balancer == nil || got.Balancer.ID != otherID {
		t.Fatalf("got load balancer %+v, want the arriving one", got.Balancer)
	}
	if want := []string{s.ip.ID}; !slices.Equal(got.Spared, want) {
		t.Errorf("got spared floating IPs %q, want %q", got.Spared, want)
	}
}
