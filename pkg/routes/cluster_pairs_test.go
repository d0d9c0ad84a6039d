package routes_test

import (
	"net/netip"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
	"underlay/pkg/routes"
)

func TestPrepareNode_FailsWithoutPort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t)
		node := w.server(0)
		w.cloud.DeleteServer(w.servers[node.Name].ID)
		controller := routes.New(w.client(), func() []*v1.Node { return []*v1.Node{node} }, routes.NewConfigMapLedger(w.kube), nil, routes.Options{
			AddressPairsOnly: true, AllowClusterCIDRs: true, ClusterCIDRs: []netip.Prefix{netip.MustParsePrefix(clusterCIDR4)},
		})
		if err := controller.PrepareNode(t.Context(), node); err == nil {
			t.Error("got no error for a node without a visible port")
		}
	})
}

// The pair is that of one node with a wide pod CIDR, because the router has a route for it.
func TestFindLeftovers_WholeRangeWithRoute(t *testing.T) {
	const cidr = "10.244.2.0/23"
	router := neutron.Router{Routes: []neutron.Route{{Destination: cidr, NextHop: "10.0.0.5"}}}
	ports := []neutron.Port{{ID: "port", AddressPairs: []neutron.AddressPair{{IPAddress: cidr}}}}
	if found := routes.FindLeftovers(router, nil, ports, []netip.Prefix{netip.MustParsePrefix(cidr)}); len(found.Pairs) != 1 {
		t.Errorf("got the pairs %v, want the node's", found.Pairs)
	}
}
