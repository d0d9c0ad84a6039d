//go:build linux

package ovn_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"underlay/test/internal/packets"
	"underlay/test/internal/tenant"
	"underlay/test/internal/testcluster"
)

// TestOVN_RestrictedEgress checks that a Service's security group gives the nodes no egress that their own group denies.
func TestOVN_RestrictedEgress(t *testing.T) {
	s := newSuite(t, openCloud(t), packets.PodsCIDR)
	s.away.Serve(t, packets.PodPort)
	s.Lead()
	s.join(t, 1, 1)
	connectOutside := func() (string, error) {
		answer, err := s.nodes["node-1"].Ask("tcp", netip.Addr{}, fmt.Sprintf("%s:%d", packets.OutsideAddress, packets.PodPort))
		_, server, _ := strings.Cut(answer, " asked ")
		return server, err
	}
	packets.Becomes(t, packets.Soon, packets.Outside, connectOutside)
	restrictEgress(t, s.cloud)
	packets.Becomes(t, packets.Soon, "", connectOutside)

	s.Serve("web", nil, testcluster.TCP(80), testcluster.UDP(53))
	s.answer("web", "node-1")
	address := s.Address("web")
	s.served(t, "tcp", packets.OutsideAddress, address+":80", "node-1")
	s.served(t, "udp", packets.OutsideAddress, address+":53", "node-1")
	expectDropped(t, "from the node to the outside", connectOutside)
	s.Forget("web")
}

// restrictEgress replaces the egress rules of the nodes' group with one for their own network.
func restrictEgress(t *testing.T, c *packets.Cloud) {
	t.Helper()
	groups, err := c.Groups(t.Context())
	must(t, err)
	for _, rule := range groups[slices.IndexFunc(groups, func(g tenant.Group) bool { return g.ID == c.Group })].Rules {
		if rule.Direction == "egress" {
			must(t, c.DeleteRule(t.Context(), rule.ID))
		}
	}
	must(t, c.AddRule(t.Context(), tenant.Rule{GroupID: c.Group, Direction: "egress", EtherType: "IPv4", RemoteCIDR: packets.NodesCIDR.String()}))
}

// expectDropped fails the test unless three attempts in a row get no answer.
func expectDropped(t *testing.T, what string, ask func() (string, error)) {
	t.Helper()
	for range 3 {
		if answer, err := ask(); !packets.Lost(err) {
			t.Errorf("%s: got %q (%v), want the packets dropped", what, answer, err)
			return
		}
	}
}

// TestOVN_InternalService checks that a node's floating IP does not make an internal Service public. The ovn provider
// preserves the clients' addresses, so the rule for the NodePort also applies to packets that bypass the load balancer.
func TestOVN_InternalService(t *testing.T) {
	s := newSuite(t, openCloud(t), packets.PodsCIDR)
	s.away.IP(t, "addr replace "+elsewhere.String()+"/32 dev lo")
	s.Lead()
	s.join(t, 1, 1)
	floating, err := s.cloud.MakeFloatingIP(t.Context(), s.cloud.External, s.Member("node-1").PortID, "")
	must(t, err)
	// This server is no node, and has the project's default group, so no rule of the nodes' own group admits it.
	server, err := s.cloud.Client.Boot(t.Context(), "client", s.cloud.Net.ID)
	must(t, err)
	client := packets.NewHost(t, "client", server.ID)

	s.Serve("db", map[string]string{"service.beta.kubernetes.io/openstack-internal-load-balancer": "true"}, testcluster.TCP(5432), testcluster.UDP(53))
	s.Serve("web", nil, testcluster.TCP(80))
	s.answer("db", "node-1")
	s.answer("web", "node-1")
	vip := s.Address("db")
	atNode := func(nodePort int32) string { return fmt.Sprintf("%s:%d", floating.Address, nodePort) }

	// The public Service shows that the outside client's packets do arrive at the node's floating IP.
	s.served(t, "tcp", elsewhere, atNode(s.Service("web").Spec.Ports[0].NodePort), "node-1")
	for _, port := range s.Service("db").Spec.Ports {
		network := strings.ToLower(string(port.Protocol))
		packets.Becomes(t, balancerTime, server.Address+" asked node-1", func() (string, error) {
			return client.Ask(network, netip.Addr{}, fmt.Sprintf("%s:%d", vip, port.Port))
		})
		expectDropped(t, network+" from the outside to the NodePort", func() (string, error) { return s.away.Ask(network, elsewhere, atNode(port.NodePort)) })
	}
	s.Forget("db")
	s.Forget("web")
}
