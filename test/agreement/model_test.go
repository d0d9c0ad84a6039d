package agreement

import (
	"fmt"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	simulator "underlay/sandbox/openstack"
	"underlay/test/explore/packet"
)

const (
	// clientPort is the port to which replies go.
	clientPort = 40000
	// nextNode has no server yet. A check before there is a cluster has to think of it.
	nextNode = 200
	// probeHost is the last byte of the probes' addresses. With farHost, each half of a pod CIDR has an address.
	probeHost, farHost = 2, 200
)

var protocols = []v1.Protocol{v1.ProtocolTCP, v1.ProtocolUDP}

// model asks the explorer's model of packets, which follows the first packet of a connection to its receiver. It adds
// the sender's side and the replies, by asking the same model about rules whose directions are swapped.
type model struct {
	*world
	in, out *packet.Network
}

func (w *world) cluster() packet.Cluster {
	services, err := w.kube.CoreV1().Services("shop").List(w.ctx, metav1.ListOptions{})
	w.must(err)
	nodes, err := w.kube.CoreV1().Nodes().List(w.ctx, metav1.ListOptions{})
	w.must(err)
	pods, err := w.kube.CoreV1().Pods("shop").List(w.ctx, metav1.ListOptions{})
	w.must(err)
	return packet.Cluster{Services: services.Items, Nodes: nodes.Items, Pods: pods.Items}
}

func (w *world) model() *model {
	m := &model{world: w, in: packet.Read(w.cloud.Cloud, w.cluster()), out: packet.Read(w.cloud.Cloud, w.cluster())}
	if !w.ovn {
		m.countPodsAsMembers(m.in)
	}
	for _, group := range m.out.Groups {
		for i := range group.Rules {
			group.Rules[i].Direction = map[string]string{"ingress": "egress", "egress": "ingress"}[group.Rules[i].Direction]
		}
	}
	return m
}

// countPodsAsMembers does what the firewalls of Neutron's agents do: a rule with a remote group admits the pods of the
// group's nodes.
func (m *model) countPodsAsMembers(n *packet.Network) {
	for i, group := range n.Groups {
		for _, rule := range group.Rules {
			if rule.RemoteGroupID != m.group {
				continue
			}
			for _, node := range append(m.members(), nextNode) {
				rule.RemoteGroupID, rule.RemotePrefix = "", podCIDR(node)
				n.Groups[i].Rules = append(n.Groups[i].Rules, rule)
			}
		}
	}
}

// members returns the nodes that have the nodes' group.
func (m *model) members() (nodes []int) {
	for node := range m.nodes {
		if slices.Contains(m.port(node).SecurityGroups, m.group) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

func (m *model) port(node int) *simulator.PortState {
	return &m.in.Ports[slices.IndexFunc(m.in.Ports, func(p simulator.PortState) bool { return p.ID == m.portID(node) })]
}

// nodeAt returns the node that has an address, as its own or for its pods.
func (m *model) nodeAt(address string) int {
	for node := range m.nodes {
		if address == m.nodeAddress(node) || packet.Within(podCIDR(node), address) {
			return node
		}
	}
	m.t.Errorf("no node has %s", address)
	return 0
}

// passes reports whether the groups of a node have a rule for a packet from or to a remote address.
func (m *model) passes(rules *packet.Network, node int, remote string, protocol v1.Protocol, port int) bool {
	listening := *rules
	listening.Services = []v1.Service{{Spec: v1.ServiceSpec{Ports: []v1.ServicePort{{Protocol: protocol, NodePort: int32(port)}}}}}
	return listening.Deliver(packet.Packet{From: remote, To: m.nodeAddress(node), Protocol: protocol, Port: port}).Lost == ""
}

// accepts reports whether the groups of a node let a connection in, and its replies out.
func (m *model) accepts(node int, remote string, protocol v1.Protocol, port int) bool {
	return m.passes(m.in, node, remote, protocol, port) && (!m.stateless || m.passes(m.out, node, remote, protocol, clientPort))
}

// opens reports whether the groups of a node let a connection out, and its replies in.
func (m *model) opens(node int, remote string, protocol v1.Protocol, port int) bool {
	return m.passes(m.out, node, remote, protocol, port) && (!m.stateless || m.passes(m.in, node, remote, protocol, clientPort))
}

// reached reports whether packets for an address get to the port of its node.
func (m *model) reached(address string) bool {
	node := m.nodeAt(address)
	port, _ := m.in.NextHop(address)
	needsRouter := address != m.nodeAddress(node)
	disabled := m.disabled[m.portID(node)] || needsRouter && m.disabled[m.cloud.RouterID]
	return port != nil && port.ID == m.portID(node) && !disabled
}

// sends reports whether the port of its node lets an address out.
func (m *model) sends(address string) bool {
	node := m.nodeAt(address)
	paired := slices.ContainsFunc(m.port(node).AllowedAddressPairs, func(pair simulator.AddressPairState) bool { return packet.Within(pair.IPAddress, address) })
	return !m.disabled[m.portID(node)] && (paired || address == m.nodeAddress(node))
}

// connect follows a connection between addresses of nodes or pods.
func (m *model) connect(from, to string, protocol v1.Protocol, port int) (arrives, answered bool) {
	sender, receiver := m.nodeAt(from), m.nodeAt(to)
	if sender == receiver {
		return true, true
	}
	admitted := m.passes(m.out, sender, to, protocol, port) && m.passes(m.in, receiver, from, protocol, port)
	arrives = m.sends(from) && m.reached(to) && admitted
	repliesAdmitted := m.opens(sender, to, protocol, port) && m.accepts(receiver, from, protocol, port)
	return arrives, arrives && m.sends(to) && m.reached(from) && repliesAdmitted
}

// probeNetwork implements probetest.Network.
func (m *model) probeNetwork(from netip.Addr, to netip.AddrPort, protocol v1.Protocol) (arrives, answered bool) {
	return m.connect(from.String(), to.Addr().String(), protocol, int(to.Port()))
}

// routed reports whether all pods of a node get and send packets, as far as security groups do not decide.
func (m *model) routed(node int) bool {
	return !slices.ContainsFunc([]string{podAddress(node, probeHost), podAddress(node, farHost)}, func(address string) bool {
		return !m.reached(address) || !m.sends(address)
	})
}

// exchanges reports whether the groups of a node pass TCP and UDP from and to some addresses.
func (m *model) exchanges(node int, remotes ...string) bool {
	for _, remote := range remotes {
		for _, protocol := range protocols {
			if !m.accepts(node, remote, protocol, targetPort) || !m.opens(node, remote, protocol, targetPort) {
				return false
			}
		}
	}
	return true
}

// filters reports whether the groups of a node drop packets of other nodes or of their pods. That a node has lost the
// nodes' group is the fault of that node alone.
func (m *model) filters(node int) bool {
	if !slices.Contains(m.members(), node) {
		return true
	}
	return slices.ContainsFunc(m.members(), func(other int) bool {
		return other != node && !m.exchanges(node, m.nodeAddress(other), podAddress(other, probeHost))
	})
}

// sound reports whether no packet between pods or nodes is lost by a node's fault.
func (m *model) sound(node int) bool { return m.routed(node) && !m.filters(node) }

// balancerSource returns the address from which a member gets the client's packets.
func (m *model) balancerSource() string {
	if m.provider == "ovn" {
		return client
	}
	return m.in.Balancers[0].VIPAddress
}

// serviceFate is what becomes of the client's connections.
type serviceFate struct {
	// lost says why some do not work. served: some do.
	lost   []string
	served bool
	// down are the addresses of the members that fail their health check, and so get no connection.
	down []string
}

func (m *model) serviceFate() (f serviceFate) {
	fate := m.in.Send(packet.Packet{From: client, To: m.address, Protocol: v1.ProtocolTCP, Port: servicePort})
	for _, path := range fate.Paths {
		node := m.nodeAt(path.Member)
		answers := func(source string) bool {
			return m.reached(path.Member) && m.accepts(node, source, v1.ProtocolTCP, nodePort)
		}
		switch {
		case m.monitored && (path.Down || !answers(m.in.Balancers[0].VIPAddress)):
			f.down = append(f.down, path.Member)
		case m.disabled[m.cloud.RouterID]:
			f.lost = append(f.lost, "the router is disabled")
		case path.Lost != "" || !answers(m.balancerSource()):
			f.lost = append(f.lost, "at "+path.Member+": "+path.Lost)
		default:
			m.passOn(node, &f)
		}
	}
	if len(fate.Paths) == len(f.down) {
		f.lost = append(f.lost, "no path: "+fate.Dropped)
	}
	return f
}

// passOn does what kube-proxy does: it passes connections to any pod, with the node's address.
func (m *model) passOn(node int, f *serviceFate) {
	for other := range m.nodes {
		if _, answered := m.connect(m.nodeAddress(node), podAddress(other, webHost), v1.ProtocolTCP, targetPort); answered {
			f.served = true
		} else {
			f.lost = append(f.lost, fmt.Sprintf("from node-%d to the pod on node-%d", node, other))
		}
	}
}

// showHealth gives the members the health that the model has found.
func (w *world) showHealth(down []string) {
	for _, pool := range w.cloud.LoadBalancers()[0].Pools {
		for _, member := range pool.Members {
			if slices.Contains(down, member.Address) {
				w.cloud.SetMemberOperatingStatus(member.ID, "ERROR")
			}
		}
	}
}
