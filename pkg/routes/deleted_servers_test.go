package routes_test

import (
	"net/http"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

// Nodes 1 and 2 lose their servers, and node 3 joins.
func TestDeletedServer_MakesRoom(t *testing.T) {
	deleteServer := func(w *cluster, s simulator.Server) { w.cloud.DeleteServer(s.ID) }
	for name, tc := range map[string]struct {
		limit int
		ready v1.ConditionStatus
		lose  func(*cluster, simulator.Server)
		opens bool
		// routes is how many the router has in the end.
		routes int
	}{
		"the router is full":  {6, v1.ConditionUnknown, deleteServer, true, 6},
		"the router has room": {8, v1.ConditionUnknown, deleteServer, true, 8},
		"the nodes are ready": {6, v1.ConditionTrue, deleteServer, false, 6},
		"Nova has the servers": {6, v1.ConditionUnknown, func(w *cluster, s simulator.Server) {
			w.cloud.DeletePort(s.PortIDs[0])
		}, false, 6},
		"Nova refuses": {6, v1.ConditionUnknown, func(w *cluster, s simulator.Server) {
			deleteServer(w, s)
			w.cloud.AddFault(simulator.Fault{Match: "GET */servers/*", Status: http.StatusForbidden})
		}, false, 6},
		"the kubelet has moved to another server": {6, v1.ConditionUnknown, func(w *cluster, s simulator.Server) {
			deleteServer(w, s)
			moved := w.cloud.Boot(s.Name)
			w.cloud.DeletePort(moved.PortIDs[0])
			w.node(s.Name, func(n *v1.Node) { n.Status.NodeInfo.SystemUUID = moved.ID })
		}, false, 6},
	} {
		t.Run(name, func(t *testing.T) {
			onBoth(t, func(t *testing.T, neutron clusterOption) {
				w := newCluster(t, neutron, dualStack, maxRoutes(tc.limit))
				w.join(0, 3)
				defer w.start().end()
				w.settle(time.Minute)
				for _, name := range []string{nodeName(1), nodeName(2)} {
					tc.lose(w, w.servers[name])
					w.node(name, func(n *v1.Node) {
						n.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: tc.ready}, condition(n, v1.NodeNetworkUnavailable)}
					})
				}
				w.cloud.ResetCalls()
				w.join(3, 4)
				pass(30 * time.Second)
				if opened := networkUnavailable(w.node(nodeName(3), nil)) == v1.ConditionFalse; opened != tc.opens {
					t.Errorf("the new node is available: %t, want %t", opened, tc.opens)
				}
				w.wantNetworkOf(0, v1.ConditionFalse)
				if got := w.cloud.Router(w.cloud.RouterID).Routes; len(got) != tc.routes {
					t.Errorf("got the routes %v, want %d", got, tc.routes)
				}
				atMost(t, "calls to Nova", w.cloud.Count("GET */servers/*"), 2*(8-tc.limit))
			})
		})
	}
}
