package cleanup

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"

	"underlay/internal/lists"
	"underlay/internal/testing/tooltest"
	simulator "underlay/sandbox/openstack"
)

const (
	office, virtualIP     = "192.168.50.0/24", "10.6.0.98"
	officeV6, virtualIPv6 = "2001:db8:50::/64", "fd00:6::98"
)

// nextHop is a port without a device, and the destination of the route that leads to it.
type nextHop struct {
	destination, address, deviceOwner, status string
	pairs                                     []string
	noPortSecurity                            bool
}

func (w *tenant) addNextHop(s *tooltest.Stack, hop nextHop) {
	id := w.Cloud.AddPort(simulator.PortSpec{NetworkID: s.Net.ID, FixedIPs: []string{netip.MustParseAddr(hop.address).String()}, DeviceOwner: hop.deviceOwner})
	w.Cloud.SetAddressPairs(id, lists.Map(hop.pairs, func(cidr string) simulator.AddressPairState { return simulator.AddressPairState{IPAddress: cidr} })...)
	if hop.status != "" {
		w.Cloud.SetPortStatus(id, hop.status)
	}
	if hop.noPortSecurity {
		w.Cloud.SetPortSecurity(id, false)
	}
	w.addRoute(s, hop.destination, hop.address)
}

// deletedCluster returns a dual-stack network whose router has only the tag of a deleted cluster. A VPN gateway on it may
// send from any address.
func (w *tenant) deletedCluster() *tooltest.Stack {
	s := &tooltest.Stack{Net: w.Cloud.AddNetwork(simulator.NetworkSpec{Name: "nodes", Subnets: []string{"10.6.0.0/24", "fd00:6::/64"}})}
	s.Router = w.Cloud.AddRouter(simulator.RouterSpec{Name: "router", SubnetIDs: s.Net.SubnetIDs})
	nics := []simulator.NIC{{NetworkID: s.Net.ID}}
	s.Servers = []simulator.Server{w.Cloud.AddServer(simulator.ServerSpec{Name: "node", Networks: nics})}
	w.tagRouter(s, dead)
	w.Die(s)
	gateway := w.Cloud.AddServer(simulator.ServerSpec{Name: "vpn", Networks: nics})
	w.Cloud.SetAddressPairs(gateway.PortIDs[0], simulator.AddressPairState{IPAddress: "0.0.0.0/0"}, simulator.AddressPairState{IPAddress: "::/0"})
	return s
}

func (w *tenant) expectRoutes(s *tooltest.Stack, want ...string) {
	w.T.Helper()
	if got := lists.Map(w.Cloud.Router(s.Router).Routes, func(r simulator.RouteState) string { return r.Destination }); !slices.Equal(got, want) {
		w.T.Errorf("got routes to %v, want %v", got, want)
	}
}

// The router outlives the cluster, and has an administrator's route to an office.
func TestCleanup_ReservedNextHop(t *testing.T) {
	for name, hop := range map[string]nextHop{
		"plain":                    {destination: office, address: virtualIP},
		"active":                   {destination: office, address: virtualIP, status: "ACTIVE"},
		"down":                     {destination: office, address: virtualIP, status: "DOWN"},
		"device owner":             {destination: office, address: virtualIP, deviceOwner: "keepalived"},
		"device owner of Nova":     {destination: office, address: virtualIP, deviceOwner: "compute:nova"},
		"no port security":         {destination: office, address: virtualIP, noPortSecurity: true},
		"unrelated pair":           {destination: office, address: virtualIP, pairs: []string{"172.16.0.0/24"}},
		"pair for one host":        {destination: office, address: virtualIP, pairs: []string{"192.168.50.0"}},
		"pair for all addresses":   {destination: office, address: virtualIP, pairs: []string{"0.0.0.0/0"}},
		"pair for both networks":   {destination: "10.50.0.0/24", address: virtualIP, pairs: []string{"10.0.0.0/8"}},
		"IPv6":                     {destination: officeV6, address: virtualIPv6, pairs: []string{"::/0"}},
		"IPv6 in another spelling": {destination: officeV6, address: "FD00:6:0::98"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newBubbleTenant(t, simulator.Options{})
				s := w.deletedCluster()
				w.addNextHop(s, hop)
				for _, o := range []Options{{}, {JSON: true}} {
					w.expect(o, exitRemaining, dead.UID, noCommand, "!"+hop.destination)
				}
				w.expect(Options{ClusterID: dead.UID}, 0, "on router router", noCommand, "!"+hop.destination)
				remove := removeRoutesOfDead()
				if mayBeOfNode := hop.noPortSecurity || len(hop.pairs) > 0 && name != "unrelated pair"; mayBeOfNode {
					w.expect(remove, 0, "1 other route", "!remove the cluster's tag")
					remove.Router = s.Router
				}
				w.expect(remove, 0, "remove the cluster's tag", "1 other route", "!"+hop.destination)
				w.expect(Options{}, 0, "!"+dead.UID)
				if tags := w.taggedClusters(s); len(tags) > 0 {
					t.Errorf("the router still has the tag of %v", tags)
				}
				w.expectRoutes(s, hop.destination)
			})
		})
	}
}

// Nova does not delete a port that was created before its server. The router also has a route to a reserved port.
func TestCleanup_PortOfDeletedNode(t *testing.T) {
	const pods, podsV6, address = "10.244.3.0/24", "fd00:244:0:3::/64", "10.6.0.50"
	for name, test := range map[string]struct {
		nextHop
		listed bool
	}{
		"pair for the node's pods":    {nextHop{destination: pods, address: address, pairs: []string{"10.6.0.5", pods}}, true},
		"pair for the cluster's pods": {nextHop{destination: pods, address: address, pairs: []string{"10.244.0.0/16"}}, true},
		"IPv6":                        {nextHop{destination: podsV6, address: "fd00:6::50", pairs: []string{podsV6}}, true},
		// These look like reserved ports.
		"pair for all addresses": {nextHop{destination: pods, address: address, pairs: []string{"0.0.0.0/0"}}, false},
		"no port security":       {nextHop{destination: pods, address: address, noPortSecurity: true}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newBubbleTenant(t, simulator.Options{})
				s := w.deletedCluster()
				w.addNextHop(s, nextHop{destination: office, address: virtualIP})
				w.addNextHop(s, test.nextHop)
				if test.listed {
					for _, asJSON := range []bool{false, true} {
						w.expect(Options{JSON: asJSON}, exitRemaining, dead.UID+" --cluster-cidr "+test.destination, "!"+office)
					}
				}
				w.expect(routesOfDeadIn(test.destination), 0, "remove 1 route", "remove the cluster's tag", "1 other route", "!"+office)
				w.expectRoutes(s, office)
			})
		})
	}
}

// A port does not reserve its address on another network, or for a server that no longer exists.
func TestList_UnreservedNextHop(t *testing.T) {
	runWithSibling(t, dead, map[string]func(*tenant, *tooltest.Stack){
		"another network": func(w *tenant, s *tooltest.Stack) {
			w.Die(s)
			w.Cloud.AddPort(simulator.PortSpec{NetworkID: w.AddStack("other", "10.6.0.0/24", "", 0).Net.ID, FixedIPs: s.Servers[0].Addresses})
			w.expect(Options{}, exitRemaining, nodeCIDRs)
		},
		"a deleted server": func(w *tenant, s *tooltest.Stack) {
			w.Die(s)
			w.Cloud.AddPort(simulator.PortSpec{NetworkID: s.Net.ID, FixedIPs: s.Servers[0].Addresses, DeviceID: s.Servers[0].ID, DeviceOwner: "compute:nova"})
			w.expect(Options{}, exitRemaining, nodeCIDRs)
		},
	})
}

// The router has the tag and the routes of a deleted cluster, but nothing shows that they lead to its pods.
func TestList_UnexplainedRoutes(t *testing.T) {
	listed := func(w *tenant, s *tooltest.Stack) {
		w.T.Helper()
		w.expect(Options{}, exitRemaining, dead.UID, "with --router", noCommand)
		w.expect(routesOfDeadIn("10.99.0.0/16"), 0, "on router first-router", "!remove the cluster's tag")
		advised := removeRoutesOfDead()
		advised.Router = s.Router
		w.expect(advised, 0, "remove the cluster's tag")
		w.expectRoutes(s)
		w.expect(Options{}, 0, "!"+dead.UID)
	}
	runWithSibling(t, dead, map[string]func(*tenant, *tooltest.Stack){
		"the ports outlive their servers without port security": func(w *tenant, s *tooltest.Stack) {
			w.Die(s)
			for _, server := range s.Servers {
				w.Cloud.SetPortSecurity(w.Cloud.AddPort(simulator.PortSpec{NetworkID: s.Net.ID, FixedIPs: server.Addresses}), false)
			}
			listed(w, s)
		},
		"a node has a wide CIDR": func(w *tenant, s *tooltest.Stack) {
			w.Die(s)
			w.Cloud.SetRoutes(s.Router, []simulator.RouteState{{Destination: "10.244.0.0/16", NextHop: s.Servers[0].Addresses[0]}})
			listed(w, s)
		},
		"another cluster's nodes have the addresses": func(w *tenant, s *tooltest.Stack) {
			w.Die(s)
			w.Cloud.SetRoutes(s.Router, []simulator.RouteState{{Destination: "10.244.0.0/24", NextHop: s.Servers[0].Addresses[0]}})
			w.tagRouter(w.successor(s, s.Servers[0].Addresses[0]), alive)
			w.expect(Options{}, exitRemaining, dead.UID)
		},
		"only a default route": func(w *tenant, s *tooltest.Stack) {
			w.Die(s)
			w.Cloud.SetRoutes(s.Router, []simulator.RouteState{{Destination: "0.0.0.0/0", NextHop: virtualIP}})
			w.expect(Options{}, 0, "!"+dead.UID)
		},
	})
}

func TestCleanup_TagStaysForOtherIPFamily(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		s := w.deletedCluster()
		w.addRoute(s, "10.244.3.0/24", "10.6.0.50")
		w.addNextHop(s, nextHop{destination: "fd00:244:0:3::/64", address: "fd00:6::50", noPortSecurity: true})
		w.expect(removeRoutesOfDead(), 0, "remove 1 route", "1 other route")
		w.expect(Options{}, exitRemaining, dead.UID)
	})
}
