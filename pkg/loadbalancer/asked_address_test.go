package loadbalancer_test

import (
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/skip"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

// roomy gives the nodes a network with two IPv4 subnets and one of IPv6.
func roomy(w *fixture) {
	w.t.Helper()
	w.cloud.Nodes = w.cloud.AddNetwork(simulator.NetworkSpec{Name: "roomy", Subnets: []string{"10.7.0.0/16", "10.8.0.0/24", "fd00:7::/64"}})
	w.cloud.AddRouter(simulator.RouterSpec{Name: "r7", SubnetIDs: w.cloud.Nodes.SubnetIDs, ExternalNetworkID: w.cloud.External.ID})
	for i := range 2 {
		w.join(i)
	}
}

// askedAddress is a case of an address that a Service asks for.
type askedAddress struct {
	// address finds it in the fixture.
	address  func(w *fixture) string
	internal bool
	ipv6     bool
	// refused is a part of the event; "": the Service shows the address.
	refused string
}

func always(address string) func(*fixture) string { return func(*fixture) string { return address } }

// floating makes a floating IP of an external network, on a port where there is one.
func floating(network func(w *fixture) string, port func(w *fixture) string) func(*fixture) string {
	return func(w *fixture) string {
		return w.cloud.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: network(w), PortID: port(w), Description: "mine"}).Address
	}
}

var (
	ownNetwork   = func(w *fixture) string { return w.cloud.External.ID }
	otherNetwork = func(w *fixture) string { return w.lowest().ID }
	noPort       = always("")
	someonesPort = func(w *fixture) string {
		return w.cloud.AddPort(simulator.PortSpec{NetworkID: w.cloud.Nodes.ID, FixedIPs: []string{"10.7.9.9"}})
	}
)

var askedAddresses = map[string]askedAddress{
	"internal, in the subnet of the nodes":        {address: always("10.7.3.3"), internal: true},
	"internal, in another subnet of the network":  {address: always("10.8.0.33"), internal: true},
	"internal, in another network":                {address: always("10.0.3.3"), internal: true, refused: "choose another subnet with subnet-id"},
	"internal, in no subnet":                      {address: always("192.0.2.9"), internal: true, refused: "not in any subnet that the load balancer can use: 10.7.0.0/16, 10.8.0.0/24"},
	"internal, taken by a node":                   {address: func(w *fixture) string { return w.servers[nodeName(0)].Addresses[0] }, internal: true, refused: "in use"},
	"internal, the gateway's":                     {address: always("10.7.0.1"), internal: true, refused: "in use"},
	"internal, a floating IP":                     {address: floating(ownNetwork, noPort), internal: true, refused: "an internal Service cannot have a floating IP"},
	"internal, of the other family":               {address: always("fd00:7::99"), internal: true, refused: "is in an IP family that the Service does not have"},
	"internal, IPv6":                              {address: always("fd00:7::99"), internal: true, ipv6: true},
	"IPv6":                                        {address: always("fd00:7::99"), ipv6: true},
	"IPv6, in no subnet":                          {address: always("fd00:9::99"), ipv6: true, refused: "not in any subnet"},
	"in the subnet of the nodes":                  {address: always("10.7.3.3"), refused: "make the Service internal with"},
	"in another subnet of the network":            {address: always("10.8.0.33"), refused: "make the Service internal with"},
	"in no subnet":                                {address: always("192.0.2.9"), refused: "the project has no floating IP 192.0.2.9"},
	"a floating IP that is free":                  {address: floating(ownNetwork, noPort)},
	"a floating IP that is in use":                {address: floating(ownNetwork, someonesPort), refused: "it is in use on port"},
	"a floating IP of another external network":   {address: floating(otherNetwork, noPort), refused: "is not reachable from subnet"},
	"a public address without a floating IP":      {address: always("203.0.113.99"), refused: "only admins may choose the address of a new one"},
	"an address of another external network":      {address: func(w *fixture) string { w.lowest(); return "198.51.100.99" }, refused: "only admins may choose the address of a new one"},
	"the gateway's address in the public network": {address: always("203.0.113.1"), refused: "only admins may choose the address of a new one"},
}

// Whatever address a Service asks for, it gets it, or an event says why not.
func TestRequestedAddress_ServedOrRefused(t *testing.T) {
	skip.Large(t)
	for name, test := range askedAddresses {
		for field, set := range map[string]func(s *v1.Service, address string){
			"field":      func(s *v1.Service, address string) { s.Spec.LoadBalancerIP = address },
			"annotation": func(s *v1.Service, address string) { annotate("load-balancer-ip", address)(s) },
		} {
			t.Run(name+", by "+field, func(t *testing.T) { inBubble(t, func(t *testing.T) { test.run(t, set) }) })
		}
	}
}

func (a askedAddress) run(t *testing.T, set func(s *v1.Service, address string)) {
	t.Helper()
	w := newFixture(t, 0)
	roomy(w)
	address := a.address(w)
	p := w.start()
	defer p.end()
	w.service("web", func(s *v1.Service) {
		set(s, address)
		if a.internal {
			internal(s)
		}
		if a.ipv6 {
			s.Spec.IPFamilies = []v1.IPFamily{v1.IPv6Protocol}
		}
	})
	pass(2 * time.Minute)
	shown := w.get("web").Status.LoadBalancer.Ingress
	events := strings.Join(w.told(), "\n")
	switch {
	case a.refused == "" && (len(shown) != 1 || shown[0].IP != address):
		t.Errorf("the Service shows %+v, want %s; events: %s", shown, address, events)
	case a.refused != "" && (len(shown) > 0 || !strings.Contains(events, a.refused)):
		t.Errorf("the Service shows %+v, and its events say %q, want %q", shown, events, a.refused)
	}
	if a.refused == "" {
		w.cloud.ResetCalls()
		w.change("web", touch)
		pass(20 * time.Minute)
		w.readOnly()
	}
}

func TestRequestedAddress_UsedByAnotherService(t *testing.T) {
	for name, kind := range map[string]func(*v1.Service){"public": touch, "internal": internal} {
		t.Run(name, func(t *testing.T) {
			life(t, 2, nil, kind, func(_ *testing.T, w *fixture, _ *process) {
				address, id := w.shows("web"), w.balancer("web").ID
				w.service("dns", func(s *v1.Service) { kind(s); s.Spec.LoadBalancerIP = address }, udp(53))
				pass(2 * time.Minute)
				w.wantCondition("dns", "False Failed", "in use by Service shop/web; choose another address or, to share that Service's load balancer, use other ports")
				w.wantCondition("dns", "False Failed", idKey+`: "`+id)
				w.change("dns", annotate("load-balancer-id", id))
				pass(2 * time.Minute)
				w.wantCondition("dns", "True Served", id)
			})
		})
	}
}

// These are the steps of "Get a static IP back" in the manual. Velero restores a Service with its annotations.
func TestRequestedAddress_AfterLossOfCluster(t *testing.T) {
	for _, restricted := range []bool{false, true} {
		inBubble(t, func(t *testing.T) {
			lost := newFixture(t, 1)
			p := lost.start()
			lost.service("web", nil)
			address := lost.shows("web")
			lost.change("web", annotate("load-balancer-ip", address))
			pass(time.Minute)
			p.end()

			w := lost.second("99999999-5f0a-4f0b-9f52-3f4a6f6f2f11")
			var description *string
			if restricted {
				w.conf, description = "restrict=addresses", new("")
			}
			w.join(5)
			defer w.start().end()
			w.service("web", func(s *v1.Service) { s.Annotations = lost.get("web").Annotations })
			pass(time.Hour)
			w.wantCondition("web", "False Failed", "hand-over-to-a-new-cluster.md#get-a-static-ip-back")

			client, _ := w.client()
			if _, err := client.UpdateFloatingIP(t.Context(), w.cloud.FloatingIPs()[0].ID, &tree.VIP{}, description); err != nil {
				t.Fatal(err)
			}
			pass(6 * time.Minute)
			s, f := w.get("web"), w.cloud.FloatingIPs()[0]
			if shown := s.Status.LoadBalancer.Ingress; len(shown) != 1 || shown[0].IP != address || f.PortID != w.cloud.LoadBalancer(s.Annotations[idKey]).VIPPortID {
				t.Errorf("restricted: %v: got %+v and %+v", restricted, s.Status, f)
			}
		})
	}
}
