// Package identitytest has one table of Nodes and their servers, with which each feature tests that it resolves a Node
// to the same server.
package identitytest

import (
	"strings"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Server is a Nova server with one port, whose id is Port.
type Server struct{ ID, Name, Port, Address string }

// Servers are those of the cloud. Their addresses are in Subnet.
var Servers = []Server{
	{ID: first, Name: "n1", Port: "port-1", Address: "10.0.0.11"},
	{ID: second, Name: "n2", Port: "port-2", Address: "10.0.0.12"},
	{ID: "33333333-3333-4333-8333-333333333333", Name: "twin", Port: "port-3", Address: "10.0.0.13"},
	{ID: twin, Name: "twin", Port: "port-4", Address: "10.0.0.14"},
}

// Subnet has the addresses of all Nodes and servers.
const Subnet = "10.0.0.0/24"

const (
	first   = "00112233-4455-6677-8899-aabbccddeeff"
	swapped = "33221100-5544-7766-8899-aabbccddeeff" // first, in the byte order of older firmware
	second  = "22222222-2222-4222-8222-222222222222"
	twin    = "44444444-4444-4444-8444-444444444444"
	deleted = "55555555-5555-4555-8555-555555555555"
	board   = "4c4c4544-0000-2010-8020-80c04f202020" // of bare metal: no server has it
)

// Case is a Node and the id of its server, "" when it has none in this cloud.
type Case struct {
	Name string
	Node *v1.Node
	Want string
}

// Cases are Nodes of all kinds.
var Cases = []Case{
	{"by provider ID", node("other", "openstack:///"+first, "", "10.0.0.11"), first},
	{"by a provider ID with a region, in capitals", node("other", "openstack://RegionOne/"+strings.ToUpper(first), "", "10.0.0.11"), first},
	{"by a provider ID without a scheme", node("other", "/"+first, "", "10.0.0.11"), first},
	{"by provider ID, on bare metal", node("other", "openstack:///"+first, board, "10.0.0.11"), first},
	{"never by name or address when the provider ID's server is deleted", node("n1", "openstack:///"+deleted, "", "10.0.0.11"), ""},
	{"by system UUID, in capitals", node("other", "", strings.ToUpper(first), "10.0.0.11"), first},
	{"by system UUID, in the other byte order", node("other", "", swapped, "10.0.0.11"), first},
	{"by system UUID before name", node("n1", "", second, "10.0.0.12"), second},
	{"by system UUID, on a replaced machine", node("n1", "openstack:///"+deleted, second, "10.0.0.12"), second},
	{"by system UUID, while the replaced machine is still there", node("n1", "openstack:///"+first, second, "10.0.0.12"), second},
	{"without any id", node("n1", "", "", "10.0.0.11"), first},
	{"without any id, one of two servers with its name", node("twin", "", board, "10.0.0.14"), twin},
	{"with another provider's ID, by system UUID", node("other", "k3s://other", first, "10.0.0.11"), first},
	{"with another provider's ID, on bare metal", node("n2", "rke2://n2", board, "10.0.0.12"), second},
	{"with an OpenStack provider ID that has a name", node("n2", "openstack://n2", board, "10.0.0.12"), second},
	{"in another cloud", node("ip-10-0-0-99", "aws:///eu-west-1a/i-0123456789abcdef0", "ec2a1b2c-0000-4000-8000-000000000000", "10.0.0.99"), ""},
}

func node(name, providerID, systemUUID, address string) *v1.Node {
	return &v1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec:       v1.NodeSpec{ProviderID: providerID},
		Status: v1.NodeStatus{
			NodeInfo:  v1.NodeSystemInfo{SystemUUID: systemUUID},
			Addresses: []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: address}},
		},
	}
}
