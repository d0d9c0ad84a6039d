package explain_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"

	"underlay/cli/explain"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

// readdressPods gives the first pods other addresses, and updates the load balancer.
func (cl *cluster) readdressPods(addresses ...string) {
	cl.setPods(func(slice *discovery.EndpointSlice) {
		for i, address := range addresses {
			slice.Endpoints[i].Addresses = []string{address}
		}
	})
	cl.serve(kubetest.Get(cl.t, cl.kube.CoreV1().Services("shop"), "web"))
}

func TestService_PodsOutsidePodCIDR(t *testing.T) {
	const pod, pool = "10.0.0.17", "10.0.0.0/24"
	outside := want{"node to pod", "cover only each node's pod CIDRs", "#the-load-balancer-cannot-reach"}
	allowPair := func(w *cluster, cidr string) {
		w.cloud.SetAddressPairs(w.servers[0].PortIDs[0], simulator.AddressPairState{IPAddress: "10.244.0.0/24"}, simulator.AddressPairState{IPAddress: cidr})
	}
	routed := func(to string, nextHop func(*cluster) string) func(*cluster) {
		return func(w *cluster) {
			w.readdressPods(pod)
			allowPair(w, pool)
			w.route(to, nextHop(w))
		}
	}
	ownNode := func(w *cluster) string { return w.servers[0].Addresses[0] }
	gateway := func(*cluster) string { return "192.168.11.200" }
	onPort := func(owner string) func(*cluster) {
		return func(w *cluster) {
			w.cloud.AddPort(simulator.PortSpec{NetworkID: w.cloud.Nodes.ID, FixedIPs: []string{"192.168.11.17"}, DeviceOwner: owner})
			w.readdressPods("192.168.11.17")
		}
	}
	for name, tt := range map[string]struct {
		monitored bool
		arrange   func(*cluster)
		state     explain.State
		want      want
	}{
		"all pods":                   {false, func(w *cluster) { w.readdressPods(pod, "10.0.1.17") }, explain.Degraded, want{"node to pod", "such as BGP", "#the-load-balancer-cannot-reach"}},
		"one pod":                    {false, func(w *cluster) { w.readdressPods(pod) }, explain.Degraded, outside},
		"health checks pass":         {true, func(w *cluster) { w.readdressPods(pod, "10.0.1.17") }, explain.Degraded, outside},
		"health checks fail":         {true, func(w *cluster) { w.readdressPods(pod, "10.0.1.17"); w.members("ERROR") }, explain.Broken, outside},
		"in each other's CIDR":       {false, func(w *cluster) { w.readdressPods("10.244.1.9", "10.244.0.9") }, explain.Degraded, outside},
		"another's CIDR, and a pair": {false, func(w *cluster) { w.readdressPods("10.244.1.9"); allowPair(w, "10.244.0.0/16") }, explain.Degraded, outside},
		"another node's address":     {false, func(w *cluster) { w.readdressPods(w.servers[1].Addresses[0]) }, explain.Degraded, outside},
		"a node without pod CIDR": {false, func(w *cluster) {
			w.changeNode(func(n *v1.Node) { n.Spec.PodCIDR, n.Spec.PodCIDRs = "", nil })
			w.readdressPods(pod)
		}, explain.Degraded, want{"node to pod", "pod CIDRs", "#the-load-balancer-cannot-reach"}},
		"host network":               {false, func(w *cluster) { w.readdressPods(ownNode(w)) }, explain.OK, want{}},
		"an administrator's route":   {false, routed(pool, ownNode), explain.OK, want{}},
		"a route without a pair":     {false, func(w *cluster) { w.readdressPods(pod); w.route(pool, ownNode(w)) }, explain.Degraded, outside},
		"a route through a gateway":  {false, routed(pool, gateway), explain.None, want{cause: "which is not a node"}},
		"a default route":            {false, routed("0.0.0.0/1", gateway), explain.Degraded, want{}},
		"a Neutron port for a pod":   {false, onPort("trunk:subport"), explain.None, want{cause: "on a Neutron port"}},
		"the address of a DHCP port": {false, onPort("network:dhcp"), explain.Degraded, outside},
		"the address of a VIP":       {false, onPort("Octavia"), explain.Degraded, outside},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 2)
				if !tt.monitored {
					w.configure("create-monitor=false", "manage-security-groups=true")
				}
				w.service(direct)
				tt.arrange(w)
				chain := w.web()
				isWay := func(h explain.Hop) bool { return h.Hop == "node to pod" }
				at := slices.IndexFunc(chain.Hops, isWay)
				if got := chain.Hops[at].State; got != tt.state {
					t.Errorf("got %s, want %s in\n%s", got, tt.state, show(chain))
				}
				survey, err := w.reader().Survey(t.Context(), "shop")
				w.must(err)
				if outages := survey.Services[0].Outages; slices.ContainsFunc(outages, isWay) != (tt.state == explain.Broken) {
					t.Errorf("got the outages %v with the state %s", outages, tt.state)
				}
				if tt.want != (want{}) {
					w.check(chain, nil, tt.want)
				}
			})
		})
	}
}

func TestService_PodsOfAnotherIPFamilyThanTheVIP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2, "fd00:1::/64")
		w.service(direct)
		w.change("web", func(s *v1.Service) { s.Spec.IPFamilies = []v1.IPFamily{v1.IPv6Protocol} })
		w.setPods(func(slice *discovery.EndpointSlice) { slice.AddressType = discovery.AddressTypeIPv6 })
		w.readdressPods("fd00:244::5", "fd00:244:0:1::5")
		w.check(w.web(), nil, want{"node to pod", "no route to their IP family", "#the-load-balancer-cannot-reach"})
		w.wantVerdict(false, true)
		w.members("ERROR")
		w.wantVerdict(true, true)
	})
}

// With NodePorts, a tunnel of the network plugin may carry the packets.
func TestService_PodsOutsidePodCIDRBehindNodePorts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2)
		w.service()
		w.readdressPods("10.0.0.17", "10.0.1.17")
		w.check(w.web(), nil, want{cause: "not checked: the address of a pod"})
	})
}

func TestService_PodsOutsidePodCIDRWarningEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2)
		w.service(direct)
		w.readdressPods("10.0.0.17")
		w.warn("shop", "Service", "web", spec.PodsOutsidePodCIDR, "about an earlier pod")
		if got := w.web().Warnings; len(got) != 1 || !strings.Contains(got[0].Message, "10.0.0.17") {
			t.Errorf("got %v, want a warning about the present pod", got)
		}
		w.readdressPods("10.244.0.5")
		if chain := w.web(); len(chain.Warnings) > 0 || !chain.Healthy() {
			t.Errorf("after the fix:\n%s", show(chain))
		}
	})
}
