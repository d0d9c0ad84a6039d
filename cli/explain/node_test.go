package explain_test

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/cli/explain"
	"underlay/internal/neutron"
	"underlay/pkg/config"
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
		w.budget(8, 5)
		if _, err := w.reader().Node(t.Context(), "worker-9"); !errors.Is(err, explain.ErrNoObject) {
			t.Errorf("a node that does not exist: got %v", err)
		}
	})
}

func TestNode_UnknownConfig(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader := newCluster(t, 1).reader()
		reader.Config, reader.ConfigAssumed = &config.Config{}, true
		chain, err := reader.Node(t.Context(), "worker-0")
		if text := fmt.Sprint(chain); err != nil || strings.Contains(text, "pod routes are off") {
			t.Errorf("got %s (%v)", text, err)
		}
	})
}

// routes replaces the routes of the router.
func (cl *cluster) routes(all ...simulator.RouteState) { cl.cloud.SetRoutes(cl.cloud.RouterID, all) }

// route adds one to the router.
func (cl *cluster) route(destination, nextHop string) {
	cl.routes(append(cl.cloud.Router(cl.cloud.RouterID).Routes, simulator.RouteState{Destination: destination, NextHop: nextHop})...)
}

// setGroups replaces the security groups of a node.
func (cl *cluster) setGroups(node int, ids ...string) {
	port := cl.servers[node].PortIDs[0]
	cl.must(cl.client.SetPortGroups(cl.t.Context(), port, cl.revision(port), ids))
}

func forPods(r simulator.SecurityRuleState) bool  { return r.RemotePrefix == "10.244.0.0/16" }
func byGroup(r simulator.SecurityRuleState) bool  { return r.RemoteGroupID != "" }
func isEgress(r simulator.SecurityRuleState) bool { return r.Direction == "egress" }

func condition(n *v1.Node, kind v1.NodeConditionType, status v1.ConditionStatus, reason string) {
	for i := range n.Status.Conditions {
		if c := &n.Status.Conditions[i]; c.Type == kind {
			c.Status, c.Reason = status, reason
		}
	}
}

// failOver stops the first server and gives its Node the controller manager's taint.
func (cl *cluster) failOver() {
	cl.cloud.SetServerStatus(cl.servers[0].ID, "SHUTOFF")
	cl.changeNode(func(n *v1.Node) {
		n.Spec.Taints = []v1.Taint{{Key: v1.TaintNodeOutOfService, Value: "server-deleted", Effect: v1.TaintEffectNoExecute}}
	})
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
		}, want{"kubelet", "has not initialized", "kubectl -n cloud logs -l run=ccm -c main "}},
		"the kubelet does not report": {func(w *cluster) {
			w.changeNode(func(n *v1.Node) { condition(n, v1.NodeReady, v1.ConditionUnknown, "NodeStatusUnknown") })
		}, want{"kubelet", "NodeStatusUnknown", "journalctl -u kubelet"}},
		"the kubelet has no cloud provider": {func(w *cluster) { w.changeNode(func(n *v1.Node) { n.Spec.ProviderID = "" }) }, want{"kubelet", "--cloud-provider=external", "#nodenotinitialized"}},

		"the server is deleted":  {func(w *cluster) { w.cloud.DeleteServer(w.servers[0].ID) }, want{"server", "was deleted", "#nodedeletionheld"}},
		"the server is shut off": {func(w *cluster) { w.cloud.SetServerStatus(w.servers[0].ID, "SHUTOFF") }, want{"server", "is not running", "openstack server start "}},
		"it has failed over":     {(*cluster).failOver, want{"server", "Underlay has added the out-of-service taint", "openstack server start "}},
		"no server has the name": {func(w *cluster) {
			w.cloud.DeleteServer(w.servers[0].ID)
			w.changeNode(func(n *v1.Node) { taint(n); n.Spec.ProviderID = "" })
		}, want{"server", "No server in the project", "openstack server list --name worker-0"}},
		"two servers have the name": {func(w *cluster) {
			w.cloud.Boot("worker-0")
			w.changeNode(func(n *v1.Node) { taint(n); n.Spec.ProviderID = "" })
		}, want{"server", "does not identify", "--provider-id"}},
		"the machine was rebuilt": {func(w *cluster) {
			w.changeNode(func(n *v1.Node) {
				n.Spec.ProviderID, n.Status.NodeInfo.SystemUUID = "openstack:///11111111-1111-4111-8111-111111111111", w.servers[0].ID
			})
		}, want{"server", "rebuilt", "#register-a-node-again"}},

		"another address": {func(w *cluster) {
			w.changeNode(func(n *v1.Node) { n.Status.Addresses[0].Address = "192.168.9.99" })
		}, want{"addresses", "does not have", "openstack server show -c addresses "}},
		"no address": {func(w *cluster) {
			w.changeNode(func(n *v1.Node) { n.Status.Addresses = nil })
		}, want{"addresses", "no address", "internal-network-name"}},

		"the port is down":     {func(w *cluster) { w.cloud.SetPortStatus(w.servers[0].PortIDs[0], "DOWN") }, want{"port", "has not connected", "#the-server-or-its-port"}},
		"the port is detached": {func(w *cluster) { w.detach() }, want{"port", "was detached", "openstack server add fixed ip --fixed-ip-address 192.168."}},

		"no route": {func(w *cluster) { w.routes() }, want{"route", "no packets", "openstack router add route --route destination=10.244.0.0/24,gateway=192.168."}},
		"a route that leads elsewhere": {func(w *cluster) {
			w.routes(simulator.RouteState{Destination: "10.244.0.0/24", NextHop: w.servers[1].Addresses[0]})
		}, want{"route", "no packets", "#foreignnexthop"}},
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
		}, want{"route", "none is attached", "openstack router add subnet"}},

		"no address pair": {func(w *cluster) { w.cloud.SetAddressPairs(w.servers[0].PortIDs[0]) }, want{"address pairs", "drops", "openstack port set --allowed-address ip-address=10.244.0.0/24 "}},

		"a condition that stays": {func(w *cluster) {
			w.changeNode(func(n *v1.Node) { condition(n, v1.NodeNetworkUnavailable, v1.ConditionTrue, "NoRouteCreated") })
		}, want{"NetworkUnavailable", "blocks scheduling", "logs"}},
		"a condition after an upgrade dropped the routes": {func(w *cluster) {
			w.routesDropped = "--cluster-cidr is missing"
			w.changeNode(func(n *v1.Node) { condition(n, v1.NodeNetworkUnavailable, v1.ConditionTrue, "NoRouteCreated") })
		}, want{"NetworkUnavailable", "turned off", "#networkunavailable"}},
		"a condition of before": {func(w *cluster) {
			w.conf.Route.Present = false
			w.changeNode(func(n *v1.Node) { condition(n, v1.NodeNetworkUnavailable, v1.ConditionTrue, "NoRouteCreated") })
		}, want{"NetworkUnavailable", "turned off", "#networkunavailable"}},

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

		"the router is disabled":    {func(w *cluster) { w.disable("router", w.cloud.RouterID) }, want{"router", "was disabled", "openstack router set --enable "}},
		"its interface is disabled": {func(w *cluster) { w.disable("port", w.cloud.Router(w.cloud.RouterID).Interfaces[0].PortID) }, want{"router", "was disabled", "openstack port set --enable "}},
		"its interface is removed": {func(w *cluster) {
			w.routes()
			w.cloud.DetachSubnet(w.cloud.RouterID, w.cloud.Nodes.SubnetIDs[0])
		}, want{"router", "was detached", "openstack router add subnet "}},
		"cloud.conf names another router": {func(w *cluster) { w.conf.Route.RouterID = w.cloud.AddRouter(simulator.RouterSpec{Name: "other"}) }, want{"router", "different router", "change-cloud-conf.md"}},
		"a route for the node's address":  {func(w *cluster) { w.route(w.servers[0].Addresses[0]+"/32", "192.168.11.200") }, want{"router", "own subnets", "#foreignnexthop"}},
		"the port is disabled":            {func(w *cluster) { w.disable("port", w.servers[0].PortIDs[0]) }, want{"port", "was disabled", "openstack port set --enable "}},
		"the network is disabled":         {func(w *cluster) { w.disable("network", w.cloud.Nodes.ID) }, want{"port", "was disabled", "openstack network set --enable "}},
		"a longer prefix":                 {func(w *cluster) { w.route("10.244.0.0/25", "192.168.11.200") }, want{"route", "longer prefix", "#foreignnexthop"}},
		"a second next hop":               {func(w *cluster) { w.route("10.244.0.0/24", w.servers[1].Addresses[0]) }, want{"route", "second next hop", "#foreignnexthop"}},
		"a shorter prefix":                {func(w *cluster) { w.route("10.244.0.0/16", "192.168.11.200") }, want{}},
		"a subnet of the router has its pods": {func(w *cluster) {
			w.cloud.AttachSubnet(w.cloud.RouterID, w.cloud.AddNetwork(simulator.NetworkSpec{Name: "other", Subnets: []string{"10.244.0.128/25"}}).SubnetIDs[0])
		}, want{"route", "A subnet on the router", "#a-subnet-diverts"}},
		"a host route": {func(w *cluster) {
			w.edit("subnet", w.cloud.Nodes.SubnetIDs[0], "host_routes", []map[string]string{{"destination": "10.0.0.0/8", "nexthop": "192.168.11.200"}})
		}, want{"route", "host route", "#a-subnet-diverts"}},

		"the port has no group":                {func(w *cluster) { w.setGroups(0) }, want{"security groups", "no security group", "openstack port set --security-group "}},
		"another port has no group":            {func(w *cluster) { w.setGroups(1) }, want{}},
		"no port has a group":                  {func(w *cluster) { w.setGroups(0); w.setGroups(1) }, want{"security groups", "no security group", "security group create blue-nodes"}},
		"a remote group on an unknown backend": {func(w *cluster) { w.revoke(forPods) }, want{cause: "--protocol any --remote-ip 10.244.0.0/23 "}},
		"a remote group on OVN": {func(w *cluster) {
			w.revoke(forPods)
			w.cloud.AddPort(simulator.PortSpec{NetworkID: w.cloud.Nodes.ID, DeviceID: "ovnmeta-1", DeviceOwner: "network:distributed"})
		}, want{"security groups", "remote group", "--protocol any --remote-ip 10.244.0.0/23 "}},
		"a remote group on Neutron's agents": {func(w *cluster) {
			w.revoke(forPods)
			w.cloud.AddPort(simulator.PortSpec{NetworkID: w.cloud.Nodes.ID, DeviceID: "dhcp-1", DeviceOwner: "network:dhcp"})
		}, want{}},
		"nothing allows pods": {func(w *cluster) {
			w.revoke(func(r simulator.SecurityRuleState) bool { return r.Direction == "ingress" })
			w.allow(neutron.RuleMatch{RemotePrefix: nodeCIDR})
		}, want{"security groups", "allows traffic from pods", "--ingress --ethertype IPv4 --protocol any --remote-ip 10.244.0.0/23 "}},
		"nothing allows nodes": {func(w *cluster) { w.revoke(byGroup) }, want{"security groups", "allows traffic from the other nodes", "--remote-ip " + nodeCIDR}},
		"nothing gets out":     {func(w *cluster) { w.revoke(isEgress) }, want{"security groups", "allows egress traffic", "--egress"}},
		"several rules allow the pods": {func(w *cluster) {
			w.revoke(forPods)
			for _, protocol := range []string{"tcp", "udp"} {
				w.allow(neutron.RuleMatch{Protocol: protocol, RemotePrefix: "10.244.1.0/25"})
				w.allow(neutron.RuleMatch{Protocol: protocol, RemotePrefix: "10.244.1.128/25", PortMin: 1, PortMax: 999})
				w.allow(neutron.RuleMatch{Protocol: protocol, RemotePrefix: "10.244.1.128/25", PortMin: 1000, PortMax: 65535})
			}
		}, want{}},
		"an overlay without a rule": {func(w *cluster) { w.conf.Route.Present = false; w.revoke(byGroup) }, want{"security groups", "allows traffic from the other nodes", "--remote-ip " + nodeCIDR}},
		"an overlay with one port": {func(w *cluster) {
			w.conf.Route.Present = false
			w.revoke(byGroup)
			w.allow(neutron.RuleMatch{Protocol: "udp", PortMin: 8472, PortMax: 8472, RemoteGroupID: w.group})
		}, want{cause: "the network plugin needs are unknown"}},

		"the controller manager is stopped": {(*cluster).stopController, want{"controller manager", "is not running", "kubectl -n cloud get pods -l run=ccm"}},
		"a node of another cloud": {func(w *cluster) {
			w.changeNode(func(n *v1.Node) { n.Spec.ProviderID = "aws:///eu-west-1a/i-1" })
			w.cloud.DeleteServer(w.servers[0].ID)
		}, want{cause: "another cloud"}},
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
				time.Sleep(10 * time.Minute) // the nodes are no longer new
				chain, err := w.reader().Node(t.Context(), "worker-0")
				w.check(chain, err, tt.want)
			})
		})
	}
}

// detach takes the port off the server, as `openstack server remove port` does.
func (cl *cluster) detach() { cl.cloud.DeletePort(cl.servers[0].PortIDs[0]) }

func TestNode_OutsideClusterCIDR(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1)
		w.routes()
		r := w.reader()
		r.ClusterCIDRs = []netip.Prefix{netip.MustParsePrefix("10.100.0.0/16")}
		chain, err := r.Node(t.Context(), "worker-0")
		w.check(chain, err, want{"route", "outside the controller manager's --cluster-cidr", "# set --cluster-cidr"})
	})
}

func TestNode_SecondPort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1)
		network := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "pods", Subnets: []string{"10.1.0.0/24"}})
		w.cloud.AttachSubnet(w.cloud.RouterID, network.SubnetIDs[0])
		port := w.cloud.AddPort(simulator.PortSpec{NetworkID: network.ID, FixedIPs: []string{"10.1.0.9"}, DeviceID: w.servers[0].ID, DeviceOwner: "compute:nova"})
		w.cloud.SetAddressPairs(port, simulator.AddressPairState{IPAddress: "10.244.0.0/24"})
		w.disable("port", port)
		chain, err := w.reader().Node(t.Context(), "worker-0")
		w.check(chain, err, want{})
		w.routes(simulator.RouteState{Destination: "10.244.0.0/24", NextHop: "10.1.0.9"})
		chain, err = w.reader().Node(t.Context(), "worker-0")
		w.check(chain, err, want{"port", "was disabled", "port set --enable " + port})
	})
}

func TestSeesPodRoutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2)
		w.conf.Route = config.Route{}
		for _, left := range []int{1, 0} {
			w.routes(w.cloud.Router(w.cloud.RouterID).Routes[:left]...)
			if got := w.reader().SeesPodRoutes(t.Context()); got != (left > 0) {
				t.Errorf("with %d routes: got %v", left, got)
			}
		}
	})
}
