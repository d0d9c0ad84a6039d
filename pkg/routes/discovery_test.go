package routes_test

import (
	"testing"
	"testing/synctest"
	"time"

	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
)

// A node joins that is also on a network with a router of its own.
func TestRouter_KeptAmongSeveral(t *testing.T) {
	for name, meanwhile := range map[string]func(*cluster){
		"by the ledger": func(w *cluster) { w.cloud.SetRoutes(w.cloud.RouterID, nil) },
		"by its routes": (*cluster).forgetLedger,
		"after address-pairs-only": func(w *cluster) {
			w.pairsOnly = true
			defer w.start().end()
			pass(time.Minute)
			w.pairsOnly = false
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, findsRouter)
				w.join(0, 2)
				p := w.start()
				pass(time.Minute)
				p.end()
				meanwhile(w)

				storage := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "storage", Subnets: []string{"172.16.0.0/24"}})
				w.cloud.AddRouter(simulator.RouterSpec{Name: "storage", SubnetIDs: storage.SubnetIDs})
				s := w.cloud.AddServer(simulator.ServerSpec{Name: nodeName(2), Networks: []simulator.NIC{{NetworkID: w.cloud.Nodes.ID}, {NetworkID: storage.ID}}})
				w.servers[s.Name] = s
				w.register(kubetest.Node(s, w.podCIDRs(2)...))
				defer w.start().end()
				w.settle(time.Minute)
				w.wantRoutes()
			})
		})
	}
}
