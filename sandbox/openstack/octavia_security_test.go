package openstack_test

import (
	"slices"
	"testing"

	simulator "underlay/sandbox/openstack"
)

func TestOctavia_PeerPortsAreOpenToAll(t *testing.T) {
	b := newBalancing(t, simulator.Options{})
	id := b.AddLoadBalancer(simulator.Attributes{"vip_subnet_id": b.subnet}).ID
	add := func(protocol string, port int) string {
		return b.AddListener(id, simulator.Attributes{"protocol": protocol, "protocol_port": port, "allowed_cidrs": []string{"192.0.2.0/24"}})
	}
	expectOpen := func(when string, want ...int) {
		t.Helper()
		var open, peerPorts []int
		for _, group := range b.SecurityGroups() {
			for _, rule := range group.Rules {
				if group.Name == "lb-"+id && rule.Direction == "ingress" && rule.Protocol == "tcp" && rule.RemotePrefix == "" {
					open = append(open, rule.PortMin)
				}
			}
		}
		for _, l := range b.LoadBalancer(id).Listeners {
			peerPorts = append(peerPorts, l.PeerPort)
		}
		if !slices.Equal(open, want) || !slices.Equal(peerPorts, want) {
			t.Errorf("%s: got the open ports %v and the peer ports %v, want %v", when, open, peerPorts, want)
		}
	}

	first := add("TCP", 1026)
	expectOpen("with one listener", 1025)
	add("UDP", 53)
	expectOpen("with two listeners", 1025, 1026)
	b.DeleteLoadBalancerPart(first)
	last := add("TCP", 80)
	expectOpen("after the first listener was replaced", 1026, 1027)
	b.DeleteLoadBalancerPart(last)
	add("TCP", 443)
	expectOpen("after the last listener was replaced", 1026, 1027)
}
