package openstack_test

import (
	"net/http"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

// Gateways leads with the router that has the gateway address of the subnet, and says where not
// all routers can be read.
func TestGateways(t *testing.T) {
	w := newCloud(t, simulator.Options{}, 0)
	ctx := t.Context()
	closed := w.AddNetwork(simulator.NetworkSpec{Name: "closed", Subnets: []string{"10.3.0.0/24"}}).SubnetIDs
	w.AddRouter(simulator.RouterSpec{Name: "closed", SubnetIDs: closed})
	public := w.AddNetwork(simulator.NetworkSpec{ID: "ffffffff-0000-4000-8000-000000000001", Name: "public", Subnets: []string{"203.0.113.0/28"}, External: true})
	check := func(name, subnet string, want tree.Gateways) {
		t.Helper()
		got, err := w.client.Gateways(ctx, subnet)
		if diff := gocmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("%s: %v (-want +got):\n%s", name, err, diff)
		}
	}
	check("a router without a gateway", closed[0], tree.Gateways{Complete: true})
	check("no router", w.AddNetwork(simulator.NetworkSpec{Name: "alone", Subnets: []string{"10.1.0.0/24"}}).SubnetIDs[0], tree.Gateways{})
	inside := w.AddNetwork(simulator.NetworkSpec{Name: "inside", Subnets: []string{"10.2.0.0/24"}}).SubnetIDs[0]
	w.AddRouter(simulator.RouterSpec{Name: "out", ExternalNetworkID: public.ID, SubnetIDs: []string{inside}})
	w.ResetCalls()
	check("a router that leads out", inside, tree.Gateways{NetworkIDs: []string{public.ID}, Complete: true})
	w.calls(t, map[string]int{"GET /v2.0/ports": 1, "GET /v2.0/routers/{id}": 1})
	w.AddFault(simulator.Fault{Match: "GET /v2.0/routers/*", Nth: 1, Kind: simulator.FailBefore, Status: http.StatusForbidden})
	check("a router that may not be read", inside, tree.Gateways{})
	w.AddFault(simulator.Fault{Match: "GET /v2.0/routers/*", Nth: 1, Kind: simulator.FailBefore, Status: http.StatusInternalServerError})
	if _, err := w.client.Gateways(ctx, inside); err == nil {
		t.Error("a failure of Neutron counts as an answer")
	}
}

// The ovn provider gives an additional VIP its own port, which Octavia does not report.
func TestPort_AdditionalAddress(t *testing.T) {
	w := newCloud(t, simulator.Options{}, 0)
	ctx := t.Context()
	created, err := w.client.CreateLoadBalancer(ctx, tree.Balancer{
		Name: "web", Provider: "ovn", VIP: tree.VIP{SubnetID: w.Nodes.SubnetIDs[1]}, AdditionalVIPs: []tree.VIP{{SubnetID: w.Nodes.SubnetIDs[0]}},
	})
	if err != nil {
		t.Fatal(err)
	}
	public := created.Public()
	if port := w.Port(public.PortID); port.Name != "ovn-lb-vip-additional-1-"+created.ID || port.FixedIPs[0].Address != public.Address {
		t.Errorf("got %+v on port %+v, want that of the IPv4 address", public, port)
	}
	for _, query := range []cloudapi.BalancerQuery{{}, {ID: created.ID}} {
		found, err := w.client.LoadBalancers(ctx, query)
		if err != nil || len(found) != 1 || found[0].Public().PortID != public.PortID {
			t.Errorf("%+v: got %+v, %v, want port %s", query, found, err, public.PortID)
		}
	}
}
