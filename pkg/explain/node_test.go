package explain_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/explain"
	simulator "underlay/sandbox/openstack"
)

func TestNode_Healthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2)
		w.cloud.ResetCalls()
		w.kube.ClearActions()
		chain, err := w.reader().Node(t.Context(), "worker-0")
		golden(t, "node", chain, err)
		w.readOnly()
		w.budget(3, 2)
		if _, err := w.reader().Node(t.Context(), "worker-9"); !errors.Is(err, explain.ErrNoObject) {
			t.Errorf("a node that does not exist: got %v", err)
		}
	})
}

// routes replaces the routes of the router.
func (w *cluster) routes(all ...simulator.RouteState) { w.cloud.SetRoutes(w.cloud.RouterID, all) }

func condition(n *v1.Node, kind v1.NodeConditionType, status v1.ConditionStatus, reason string) {
	for i := range n.Status.Conditions {
		if c := &n.Status.Conditions[i]; c.Type == kind {
			c.Status, c.Reason = status, reason
		}
	}
}

// Every hop is broken in turn, and named with a cause and a fix that fit.
func TestNode_EveryHop(t *testing.T) {
	taint := func(n *v1.Node) {
		n.Spec.Taints = []v1.Taint{{Key: "node.cloudprovider.kubernetes.io/uninitialized", Value: "true", Effect: v1.TaintEffectNoSchedule}}
	}
	for name, tt := range map[string]struct {
		damage func(w *cluster)
		want   want
	}{
		"nobody initializes it": {func(w *cluster) {
			w.changeNode(func(n *v1.Node) { taint(n); n.Spec.ProviderID = "" })
			w.routes()
		}, want{"kubelet", "has not initialized", "get lease"}},
		"the kubelet does not report": {func(w *cluster) {
			w.changeNode(func(n *v1.Node) { condition(n, v1.NodeReady, v1.ConditionUnknown, "NodeStatusUnknown") })
		}, want{"kubelet", "NodeStatusUnknown", "journalctl -u kubelet"}},
		"the kubelet has no cloud provider": {func(w *cluster) { w.changeNode(func(n *v1.Node) { n.Spec.ProviderID = "" }) }, want{"kubelet", "--cloud-provider=external", "kubectl taint nodes worker-0"}},

		"the server is deleted":  {func(w *cluster) { w.cloud.DeleteServer(w.servers[0].ID) }, want{"server", "was deleted", "kubectl delete node worker-0"}},
		"the server is shut off": {func(w *cluster) { w.cloud.SetServerStatus(w.servers[0].ID, "SHUTOFF") }, want{"server", "is not running", "openstack server start "}},
		"no server has the name": {func(w *cluster) {
			w.cloud.DeleteServer(w.servers[0].ID)
			w.changeNode(func(n *v1.Node) { taint(n); n.Spec.ProviderID = "" })
		}, want{"server", "No server of the project", "openstack server list --name worker-0"}},
		"two servers have the name": {func(w *cluster) {
			w.cloud.Boot("worker-0")
			w.changeNode(func(n *v1.Node) { taint(n); n.Spec.ProviderID = "" })
		}, want{"server", "does not identify", "--provider-id"}},
		"the machine was rebuilt": {func(w *cluster) {
			w.changeNode(func(n *v1.Node) {
				n.Spec.ProviderID, n.Status.NodeInfo.SystemUUID = "openstack:///11111111-1111-4111-8111-111111111111", w.servers[0].ID
			})
		}, want{"server", "rebuilt", "kubectl drain "}},

		"another address": {func(w *cluster) {
			w.changeNode(func(n *v1.Node) { n.Status.Addresses[0].Address = "192.168.9.99" })
		}, want{"addresses", "does not have", "openstack server show -c addresses "}},
		"no address": {func(w *cluster) {
			w.changeNode(func(n *v1.Node) { n.Status.Addresses = nil })
		}, want{"addresses", "no address", "internal-network-name"}},

		"the port is down":     {func(w *cluster) { w.cloud.SetPortStatus(w.servers[0].PortIDs[0], "DOWN") }, want{"port", "disabled", "openstack port set --enable "}},
		"the port is detached": {func(w *cluster) { w.detach() }, want{"addresses", "does not have", "openstack server show"}},

		"no route": {func(w *cluster) { w.routes() }, want{"route", "no packets", "openstack router add route --route destination=10.244.0.0/24,gateway=192.168."}},
		"a route that leads elsewhere": {func(w *cluster) {
			w.routes(simulator.RouteState{Destination: "10.244.0.0/24", NextHop: w.servers[1].Addresses[0]})
		}, want{"route", "no packets", "openstack router remove route "}},
		"no pod CIDR": {func(w *cluster) {
			w.changeNode(func(n *v1.Node) { n.Spec.PodCIDR, n.Spec.PodCIDRs = "", nil })
		}, want{"route", "--allocate-node-cidrs", "CIDRNotAvailable"}},
		"another router": {func(w *cluster) { w.conf.Route.RouterID = "11111111-1111-4111-8111-111111111111" }, want{"route", "router-id", "openstack router list"}},
		"a router of another project": {func(w *cluster) {
			w.conf.Route.RouterID = ""
			w.routes()
			w.cloud.DetachSubnet(w.cloud.RouterID, w.cloud.Nodes.SubnetIDs[0])
			w.cloud.AddRouter(simulator.RouterSpec{Name: "theirs", SubnetIDs: w.cloud.Nodes.SubnetIDs, ProjectID: "5b84709850d341658b874b15763ae99c"})
		}, want{"route", "belongs to another project", "openstack router list"}},
		"no router": {func(w *cluster) {
			w.conf.Route.RouterID = ""
			w.routes()
			w.cloud.DetachSubnet(w.cloud.RouterID, w.cloud.Nodes.SubnetIDs[0])
		}, want{"route", "has none", "openstack router add subnet"}},

		"no address pair": {func(w *cluster) { w.cloud.SetAddressPairs(w.servers[0].PortIDs[0]) }, want{"address pairs", "drops", "openstack port set --allowed-address ip-address=10.244.0.0/24 "}},

		"a condition that stays": {func(w *cluster) {
			w.changeNode(func(n *v1.Node) { condition(n, v1.NodeNetworkUnavailable, v1.ConditionTrue, "NoRouteCreated") })
		}, want{"NetworkUnavailable", "blocks scheduling", "get lease"}},
		"a condition of before": {func(w *cluster) {
			w.conf.Route.Present = false
			w.changeNode(func(n *v1.Node) { condition(n, v1.NodeNetworkUnavailable, v1.ConditionTrue, "NoRouteCreated") })
		}, want{"NetworkUnavailable", "turned off", "RoutesOff"}},

		"the router is full": {func(w *cluster) {
			var all []simulator.RouteState
			for i := range 30 {
				all = append(all, simulator.RouteState{Destination: fmt.Sprintf("10.%d.0.0/24", i), NextHop: w.servers[1].Addresses[0]})
			}
			w.routes(all...)
			w.changeNode(func(n *v1.Node) { condition(n, v1.NodeNetworkUnavailable, v1.ConditionTrue, "NoRouteCreated") })
		}, want{"quota", "allows 30 routes", "max_routes"}},
		"the router is full sooner": {func(w *cluster) {
			w.routes()
			w.warn("default", "Node", "worker-0", "RouteLimitReached", "router r is at the limit of 5")
		}, want{"quota", "the limit of 5", "max_routes"}},
		"the port has too many pairs": {func(w *cluster) {
			w.cloud.SetAddressPairs(w.servers[0].PortIDs[0])
			w.warn("default", "Node", "worker-0", "AddressPairLimitReached", "port p has 10 pairs")
		}, want{"quota", "port p has 10 pairs", "max_allowed_address_pair"}},

		"pod routes are off":        {func(w *cluster) { w.conf.Route.Present = false; w.routes() }, want{}},
		"the network plugin routes": {func(w *cluster) { w.conf.Route.AddressPairsOnly = true; w.routes() }, want{}},
		"the network plugin routes, and the port drops": {func(w *cluster) {
			w.conf.Route.AddressPairsOnly = true
			w.routes()
			w.cloud.SetAddressPairs(w.servers[0].PortIDs[0])
		}, want{"address pairs", "drops", "openstack port set --allowed-address ip-address=10.244.0.0/24 "}},
		"the router is found": {func(w *cluster) { w.conf.Route.RouterID = "" }, want{}},
		"port security off": {func(w *cluster) {
			w.cloud.SetAddressPairs(w.servers[0].PortIDs[0])
			w.must(w.client.SetPortGroups(w.t.Context(), w.servers[0].PortIDs[0], w.revision(w.servers[0].PortIDs[0]), nil))
			w.cloud.SetPortSecurity(w.servers[0].PortIDs[0], false)
		}, want{}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 2)
				tt.damage(w)
				chain, err := w.reader().Node(t.Context(), "worker-0")
				w.check(chain, err, tt.want)
			})
		})
	}
}

// detach takes the port off the server, as `openstack server remove port` does.
func (w *cluster) detach() { w.cloud.DeletePort(w.servers[0].PortIDs[0]) }
