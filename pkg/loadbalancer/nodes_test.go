package loadbalancer_test

import (
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

// onTrunk is a node whose address is on a subport of its server's trunk. The parent port is in
// another network.
func (f *fixture) onTrunk(i int, boot simulator.Network) {
	f.t.Helper()
	nodes := f.cloud.Nodes
	f.cloud.Nodes = boot
	node := f.node(i)
	f.cloud.Nodes = nodes
	server := f.servers[node.Name]
	sub := f.cloud.AddPort(simulator.PortSpec{NetworkID: nodes.ID})
	f.cloud.AddTrunk(node.Name, server.PortIDs[0], sub)
	server.PortIDs = []string{sub}
	f.servers[node.Name] = server
	node.Status.Addresses = []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: f.cloud.Port(sub).FixedIPs[0].Address}}
	if err := f.kube.Tracker().Add(node); err != nil {
		f.t.Fatal(err)
	}
}

// The subport of a trunk has no device_id: it is the node's by the trunk's parent port.
func TestNodesOnTrunkSubports(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 0, configured("manage-security-groups=true"))
		boot := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "boot", Subnets: []string{"192.168.7.0/24"}})
		for i := range 2 {
			w.onTrunk(i, boot)
		}
		p := w.start()
		w.service("web", nil)
		w.settle(3 * time.Minute)
		if wrong := w.flaw("web") + w.groupFlaw("web"); wrong != "" {
			t.Error(wrong)
		}
		if events := p.said(); len(events) > 0 {
			t.Errorf("got events %q", events)
		}
		w.cloud.ResetCalls()
		pass(20 * time.Minute)
		w.readOnly()
		p.end()
	})
}

// Nobody can change a provider ID that a distribution's own controller gave a node: it names no
// server of OpenStack, and the node's ports are found without it.
func TestNodes_ForeignProviderID(t *testing.T) {
	const board = "4c4c4544-0000-2010-8020-80c04f202020" // of bare metal: no server has it
	for name, id := range map[string]struct{ provider, system string }{
		"on KVM":                {"rke2://node", ""},
		"on bare metal":         {"k3s://node", board},
		"of OpenStack, no UUID": {"openstack://node", board},
		"none":                  {"", board},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2, configured("manage-security-groups=true"))
				for i := range 2 {
					w.replaceNode(i, func(n *v1.Node) {
						n.Spec.ProviderID, n.Status.NodeInfo.SystemUUID = id.provider, id.system
						if id.system == "" {
							n.Status.NodeInfo.SystemUUID = w.servers[n.Name].ID
						}
					})
				}
				p := w.start()
				w.service("web", nil)
				w.settle(3 * time.Minute)
				if wrong := w.groupFlaw("web"); wrong != "" {
					t.Error(wrong)
				}
				if events := p.said(); len(events) > 0 {
					t.Errorf("got events %q", events)
				}
				p.end()
			})
		})
	}
}

// A member that runs in another cloud has no port that could carry the managed group.
func TestNodes_NoPort(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2, configured("manage-security-groups=true"))
		w.replaceNode(1, func(n *v1.Node) {
			n.Spec.ProviderID = "aws:///eu-west-1a/i-0123456789abcdef0"
			n.Status.Addresses[0].Address = "10.0.200.7"
		})
		p := w.start()
		w.service("web", nil)
		w.settle(3 * time.Minute)
		pass(30 * time.Minute)
		events := p.said()
		if len(events) != 1 || !strings.Contains(events[0], "NodesShutOut the managed security group cannot be added to 1 of 2 nodes") || !strings.Contains(events[0], nodeName(1)) {
			t.Errorf("got events %q, want one that names the node", events)
		}
		p.end()
	})
}
