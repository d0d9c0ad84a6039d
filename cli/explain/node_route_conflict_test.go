package explain_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

func TestNode_RouteConflict(t *testing.T) {
	for name, tc := range map[string]struct {
		destination, pair string
		toNode, conflict  bool
	}{
		"the same CIDR":        {destination: "10.244.0.0/24", pair: "10.244.0.0/24", conflict: true},
		"a wider CIDR":         {destination: "10.244.0.0/23", pair: "10.244.0.0/23", conflict: true},
		"a VPN":                {destination: "10.0.0.0/8", pair: "10.0.0.0/8"},
		"a port that drops it": {destination: "10.244.0.0/24", pair: "10.9.0.0/24"},
		"another node":         {destination: "10.244.0.0/24", pair: "10.244.0.0/16", toNode: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 2)
				other := w.servers[1]
				if !tc.toNode {
					other = w.cloud.Boot("other")
				}
				w.cloud.SetAddressPairs(other.PortIDs[0], simulator.AddressPairState{IPAddress: tc.pair})
				w.routes(simulator.RouteState{Destination: tc.destination, NextHop: other.Addresses[0]})
				w.changeNode(func(n *v1.Node) { condition(n, v1.NodeNetworkUnavailable, v1.ConditionTrue, "NoRouteCreated") })
				w.stopController()
				reader := w.reader()
				reader.ClusterCIDRs = clusterCIDRs
				chain, err := reader.Node(t.Context(), "worker-0")
				w.must(err)
				got := fmt.Sprint(chain)
				if strings.Contains(got, "would conflict") != tc.conflict || strings.Contains(got, "openstack router") == tc.conflict {
					t.Errorf("got %s, want a conflict and no command that changes a route: %t", got, tc.conflict)
				}
			})
		})
	}
}
