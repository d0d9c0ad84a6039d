package app

import (
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

// What can only be chosen for a new load balancer keeps no Service from being served.
func TestPlan_ServedService(t *testing.T) {
	w := newLiving(t)
	w.Cloud.SetRoutes(w.Stack.Router, []simulator.RouteState{
		{Destination: "10.244.0.0/24", NextHop: w.Stack.Servers[0].Addresses[0]},
		{Destination: "10.244.1.0/24", NextHop: w.Stack.Servers[1].Addresses[0]},
	})
	w.Serve()
	w.Edit(func(s *v1.Service) {
		s.Annotations["loadbalancer.openstack.org/port-id"] = "5d8c5c1e-8f1e-4a39-9a56-0f6ad4c7f1b2"
	})
	code, out := w.plan()
	if code != 0 || strings.Contains(out, "cannot be served") || !strings.Contains(out, "Note: ") {
		t.Errorf("got exit code %d and\n%s", code, out)
	}
}
