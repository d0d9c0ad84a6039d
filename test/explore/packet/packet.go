// Package packet is a small model of where a packet ends up: from a floating IP to a VIP, a listener and its members,
// and from there past security groups, routes and address pairs to a NodePort or a pod.
//
// It reads the state of the simulated cloud and of Kubernetes, and shares no code with the product, so that tests can
// hold the product against it.
package packet

import (
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

// Cluster is what Kubernetes has.
type Cluster struct {
	Services []v1.Service
	Nodes    []v1.Node
	Pods     []v1.Pod
}

// Network is a cloud and a cluster at one instant. What Octavia is creating counts as there, and so does what it is
// deleting.
type Network struct {
	Cluster
	Balancers   []simulator.LoadBalancerState
	FloatingIPs []simulator.FloatingIPState
	Ports       []simulator.PortState
	Groups      []simulator.SecurityGroupState
	Routers     []simulator.RouterState
	Networks    []simulator.NetworkState
	// NoSecurityGroups is for a cloud without that API, where allowed CIDRs have no effect. Read does not set it.
	NoSecurityGroups bool
	// Stalled are the names of the nodes that forward nothing, because they hang or their network plugin does not run.
	// Read does not set it.
	Stalled []string
}

// Read returns the present state of a cloud, with a cluster in it.
func Read(cloud *simulator.Cloud, cluster Cluster) *Network {
	return &Network{
		Cluster: cluster, Balancers: cloud.LoadBalancers(), FloatingIPs: cloud.FloatingIPs(),
		Ports: cloud.Ports(), Groups: cloud.SecurityGroups(), Routers: cloud.Routers(), Networks: cloud.Networks(),
	}
}

// Served returns the network with the configurations that are in effect. They differ from those that Octavia shows
// while a change is pending, after one has failed, and without a working amphora.
func (n *Network) Served(cloud *simulator.Cloud) *Network {
	served := *n
	served.Balancers = nil
	for _, b := range n.Balancers {
		served.Balancers = append(served.Balancers, cloud.ServedLoadBalancer(b.ID))
	}
	return &served
}

// Finished returns the network as it is once Octavia has finished its deletions.
func (n *Network) Finished() *Network {
	const deleting = "PENDING_DELETE"
	done := *n
	done.Balancers = without(n.Balancers, func(b simulator.LoadBalancerState) bool { return b.ProvisioningStatus == deleting })
	for i := range done.Balancers {
		b := &done.Balancers[i]
		b.Listeners = without(b.Listeners, func(l simulator.ListenerState) bool { return l.ProvisioningStatus == deleting })
		b.Pools = without(b.Pools, func(p simulator.PoolState) bool { return p.ProvisioningStatus == deleting })
		for j := range b.Pools {
			p := &b.Pools[j]
			p.Members = without(p.Members, func(m simulator.MemberState) bool { return m.ProvisioningStatus == deleting })
			if p.Monitor != nil && p.Monitor.ProvisioningStatus == deleting {
				p.Monitor = nil
			}
		}
	}
	return &done
}

// Booted returns the network without the listeners of load balancers that are still booting, and so serve nothing.
func (n *Network) Booted() *Network {
	booted := *n
	booted.Balancers = slices.Clone(n.Balancers)
	for i := range booted.Balancers {
		if b := &booted.Balancers[i]; Booting(b) {
			b.Listeners = nil
		}
	}
	return &booted
}

// Booting reports whether Octavia is still creating the load balancer.
func Booting(b *simulator.LoadBalancerState) bool { return b.ProvisioningStatus == "PENDING_CREATE" }

// VIPs returns the load balancer's own addresses, the primary one first.
func VIPs(b *simulator.LoadBalancerState) []string {
	all := []string{b.VIPAddress}
	for _, vip := range b.AdditionalVIPs {
		all = append(all, vip.Address)
	}
	return all
}

// Packet is the first packet of a connection.
type Packet struct {
	From, To string
	Protocol v1.Protocol
	Port     int
}

// Fate is where a packet can end up.
type Fate struct {
	// Dropped says why the packet reaches no member; "" if it has Paths.
	Dropped string
	// Listeners are the IDs of the listeners that accept the packet.
	Listeners []string
	// Paths has one entry for each member that takes new connections.
	Paths []Path
}

// Path is the way of a packet through one member.
type Path struct {
	// Member is the member's address.
	Member string
	// Node and Pod are names, as far as the packet gets. Pod is "" for a NodePort.
	Node, Pod string
	// Service is the namespace/name of the Service that the member leads to.
	Service string
	// Lost says why the packet does not arrive; "" if it does.
	Lost string
	// Down reports that the member fails its health check, so that no packet takes this path.
	Down bool
}

// Arrives reports whether packets take the path and reach its Service.
func (p Path) Arrives() bool { return p.Lost == "" && !p.Down }

// Send follows a packet to a load balancer. A client that is neither Inside nor Private reaches only floating IPs and
// Global addresses.
func (n *Network) Send(p Packet) Fate {
	if Family(p.From) != Family(p.To) {
		return Fate{Dropped: "the client has another IP family"}
	}
	vip := p.To
	if ip := find(n.FloatingIPs, func(ip *simulator.FloatingIPState) bool { return ip.Address == p.To }); ip != nil {
		if ip.PortID == "" {
			return Fate{Dropped: "the floating IP is not attached"}
		}
		vip = ip.FixedIP
	} else if !Global(p.To) && !n.Inside(p.From) && !Private(p.From) {
		return Fate{Dropped: "the address is not public"}
	}
	fate := Fate{Dropped: "no load balancer has the address"}
	for i := range n.Balancers {
		if b := &n.Balancers[i]; slices.Contains(VIPs(b), vip) {
			fate.Dropped = n.balance(b, p, &fate)
		}
	}
	if len(fate.Paths) > 0 {
		fate.Dropped = ""
	}
	return fate
}

// balance adds the paths through one load balancer to the fate, and returns what drops the packet if there are none.
func (n *Network) balance(b *simulator.LoadBalancerState, p Packet, fate *Fate) string {
	l := find(b.Listeners, func(l *simulator.ListenerState) bool { return l.Port == p.Port && Transport(l.Protocol) == p.Protocol })
	switch {
	case l == nil:
		return "no listener has the port"
	case !b.AdminStateUp || !l.AdminStateUp:
		return "the listener is disabled"
	case !n.allows(b, l, p):
		return "the listener does not allow the client"
	}
	fate.Listeners = append(fate.Listeners, l.ID)
	pool := find(b.Pools, func(pool *simulator.PoolState) bool { return pool.ID == l.DefaultPoolID })
	if pool == nil || !pool.AdminStateUp {
		return "the listener has no pool"
	}
	// Only HAProxy, which carries an amphora's TCP, translates between the families.
	translates := b.Provider != "ovn" && p.Protocol == v1.ProtocolTCP
	for _, m := range pool.Members {
		if m.Weight == 0 || !m.AdminStateUp {
			continue
		}
		if translates || Family(m.Address) == Family(p.To) {
			fate.Paths = append(fate.Paths, n.forward(b, pool, m, p))
		}
	}
	return "the pool has no members"
}

// allows reports whether a listener's allowed CIDRs let the packet in. An amphora enforces them in a security group,
// which also opens the peer ports to all clients.
func (n *Network) allows(b *simulator.LoadBalancerState, l *simulator.ListenerState, p Packet) bool {
	unrestricted := len(l.AllowedCIDRs) == 0 || n.NoSecurityGroups || IsPeerPort(b, p.Protocol, p.Port)
	return unrestricted || slices.ContainsFunc(l.AllowedCIDRs, func(cidr string) bool { return Within(cidr, p.From) })
}

// IsPeerPort reports whether the port is the peer port of any listener of the load balancer.
func IsPeerPort(b *simulator.LoadBalancerState, protocol v1.Protocol, port int) bool {
	return protocol == v1.ProtocolTCP && find(b.Listeners, func(l *simulator.ListenerState) bool { return l.PeerPort == port }) != nil
}

// forward follows a packet from a load balancer to one member.
func (n *Network) forward(b *simulator.LoadBalancerState, pool *simulator.PoolState, m simulator.MemberState, p Packet) Path {
	own, ovn := n.addressTowards(b, m), b.Provider == "ovn"
	source := own
	if ovn { // it keeps the client's address
		source = p.From
	}
	path := n.Deliver(Packet{From: source, To: m.Address, Protocol: p.Protocol, Port: m.Port})
	if !ovn && !n.Inside(own) {
		path.Lost = "no route leads from the amphora to the member"
	}
	if pool.Monitor == nil {
		return path
	}
	// OVN leaves out a monitored member whose port is not in the network of its subnet.
	// Source: ovn_octavia_provider/helper.py, _get_member_lsp.
	leftOut := ovn && n.networkAt(own) != n.networkAt(m.Address)
	path.Down = leftOut || !n.healthy(own, m, p.Protocol)
	return path
}

// addressTowards returns an address that stands for the load balancer in the member's subnet, or else the VIP of the
// member's family, or "".
func (n *Network) addressTowards(b *simulator.LoadBalancerState, m simulator.MemberState) string {
	var own string
	for _, vip := range VIPs(b) {
		if Family(vip) == Family(m.Address) {
			own = vip
		}
	}
	for _, network := range n.Networks {
		for _, subnet := range network.Subnets {
			if subnet.ID == m.SubnetID && !Within(subnet.CIDR, own) {
				return subnet.Gateway
			}
		}
	}
	return own
}

// networkAt returns the ID of the network with a subnet for the address, or "".
func (n *Network) networkAt(address string) string {
	for _, network := range n.Networks {
		if slices.ContainsFunc(network.Subnets, func(s simulator.SubnetState) bool { return Within(s.CIDR, address) }) {
			return network.ID
		}
	}
	return ""
}

// Family returns the IP family of an address or a CIDR.
func Family(address string) v1.IPFamily {
	if strings.Contains(address, ":") {
		return v1.IPv6Protocol
	}
	return v1.IPv4Protocol
}

// Global reports whether the address is a global IPv6 address, which is routed from outside without a floating IP.
func Global(address string) bool {
	return Family(address) == v1.IPv6Protocol && Within("2000::/3", address)
}

// Private reports whether the address is in a private range. Such a client reaches the project's subnets, as through a VPN.
func Private(address string) bool {
	ip, err := netip.ParseAddr(address)
	return err == nil && ip.IsPrivate()
}

// Transport is the protocol of the packets that a listener of this protocol accepts.
func Transport(listener string) v1.Protocol {
	if listener == "UDP" || listener == "SCTP" {
		return v1.Protocol(listener)
	}
	return v1.ProtocolTCP
}

// Within reports whether the address is in the CIDR, or is the address that stands for one.
func Within(cidr, address string) bool {
	prefix, errPrefix := netip.ParsePrefix(cidr)
	ip, errAddress := netip.ParseAddr(address)
	return cidr == address || errPrefix == nil && errAddress == nil && prefix.Contains(ip)
}

// Inside reports whether the address is in the subnet of a router's interface.
func (n *Network) Inside(address string) bool {
	return slices.ContainsFunc(n.Routers, func(r simulator.RouterState) bool {
		return slices.ContainsFunc(r.Interfaces, func(i simulator.InterfaceState) bool { return Within(i.CIDR, address) })
	})
}

func find[T any](all []T, is func(*T) bool) *T {
	for i := range all {
		if is(&all[i]) {
			return &all[i]
		}
	}
	return nil
}

func without[T any](all []T, is func(T) bool) []T { return slices.DeleteFunc(slices.Clone(all), is) }
