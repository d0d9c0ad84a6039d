package explain_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"

	"underlay/cli/explain"
	simulator "underlay/sandbox/openstack"
)

func TestNode_PodCIDRs(t *testing.T) {
	runPod := func(address string, hostNetwork bool) func(*cluster) {
		return func(w *cluster) {
			pod := w.pod("web", 0)
			pod.Spec.HostNetwork = hostNetwork
			pod.Status.Phase, pod.Status.PodIP, pod.Status.PodIPs = v1.PodRunning, address, []v1.PodIP{{IP: address}}
			w.create(pod)
		}
	}
	loseRoute := func(w *cluster) { w.routes(w.cloud.Router(w.cloud.RouterID).Routes[1:]...) }
	const external = "203.0.113.0/24"
	moveOutside := func(w *cluster) {
		w.changeNode(func(n *v1.Node) { n.Spec.PodCIDR, n.Spec.PodCIDRs = external, []string{external} })
		w.cloud.SetAddressPairs(w.servers[0].PortIDs[0], simulator.AddressPairState{IPAddress: external})
	}
	for name, c := range map[string]struct {
		change    func(*cluster)
		wrongFlag bool
		state     explain.State // of the hop to repair
		says      string
	}{
		"a pod in another node's CIDR":   {change: runPod("10.244.1.5", false), state: explain.Degraded, says: "outside the pod CIDR 10.244.0.0/24: 10.244.1.5"},
		"a pod outside the cluster CIDR": {change: runPod("172.30.0.5", false), state: explain.Degraded, says: "ipam.mode=kubernetes"},
		"a pod of an earlier pod CIDR":   {change: runPod("10.244.7.5", false), state: explain.Degraded, says: "#pods-have-addresses-outside"},
		"a pod in the node's CIDR":       {change: runPod("10.244.0.5", false)},
		"a pod in the host's network":    {change: runPod("192.168.8.5", true)},
		"a wrong flag":                   {change: func(*cluster) {}, wrongFlag: true, says: "--cluster-cidr"},
		"a wrong flag, and a lost route": {change: loseRoute, wrongFlag: true, state: explain.Broken, says: "adds one within a minute"},
		"a wrong flag, and no routes":    {change: func(w *cluster) { w.routes() }, wrongFlag: true, state: explain.Broken, says: "so it gets no route"},
		"the external subnet":            {change: moveOutside, state: explain.Broken, says: "of the external network"},
		"the external subnet, routed": {state: explain.Degraded, says: "of the external network", change: func(w *cluster) {
			moveOutside(w)
			w.route(external, w.servers[0].Addresses[0])
		}},
		"a second router": {state: explain.Broken, says: "gateway=192.168.", change: func(w *cluster) {
			loseRoute(w)
			w.conf.Route.RouterID = ""
			storage := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "storage", Subnets: []string{"172.16.0.0/24"}})
			w.cloud.AddRouter(simulator.RouterSpec{ID: "00000000-0000-4000-8000-000000000001", Name: "storage", SubnetIDs: storage.SubnetIDs})
			w.cloud.AddPort(simulator.PortSpec{NetworkID: storage.ID, DeviceID: w.servers[0].ID, DeviceOwner: "compute:nova"})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 2)
				c.change(w)
				reader := w.reader()
				if c.wrongFlag {
					reader.ClusterCIDRs = []netip.Prefix{netip.MustParsePrefix("172.20.0.0/16")}
				}
				chain, err := reader.Node(t.Context(), "worker-0")
				if err != nil {
					t.Fatal(err)
				}
				var got explain.State
				if hop := chain.BrokenHop(); hop != nil {
					got = hop.State
				}
				if got != c.state || !strings.Contains(fmt.Sprint(chain), c.says) {
					t.Errorf("want a hop to repair that is %q, and %q; got\n%s", c.state, c.says, show(chain))
				}
			})
		})
	}
}
