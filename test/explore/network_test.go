package explore

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
	"underlay/test/explore/packet"
)

// network is the state of the world at one instant, with the judge's questions about it.
type network struct{ *packet.Network }

func (n network) finished() network { return network{n.Finished()} }

func (n network) booted() network { return network{n.Booted()} }

// with returns the same cloud with another state of the cluster.
func (n network) with(cluster packet.Cluster) network {
	other := *n.Network
	other.Cluster = cluster
	return network{&other}
}

func (n network) service(name string) *v1.Service {
	return find(n.Services, func(s *v1.Service) bool { return key(s) == name })
}

func (n network) balancer(id string) *simulator.LoadBalancerState {
	return find(n.Balancers, func(b *simulator.LoadBalancerState) bool { return b.ID == id })
}

func (n network) floatingIP(address string) *simulator.FloatingIPState {
	return find(n.FloatingIPs, func(ip *simulator.FloatingIPState) bool { return ip.Address == address })
}

func (n network) floatingIPOf(b *simulator.LoadBalancerState) *simulator.FloatingIPState {
	return find(n.FloatingIPs, func(ip *simulator.FloatingIPState) bool { return ip.PortID == b.VIPPortID })
}

// balancerAt returns the load balancer behind a floating IP or a VIP, or nil.
func (n network) balancerAt(address string) *simulator.LoadBalancerState {
	if ip := n.floatingIP(address); ip != nil {
		address = ip.FixedIP
	}
	return find(n.Balancers, func(b *simulator.LoadBalancerState) bool {
		return address != "" && slices.Contains(packet.VIPs(b), address)
	})
}

func ipv6(address string) bool { return packet.Family(address) == v1.IPv6Protocol }

// public reports whether the address is a floating IP.
func public(address string) bool { return strings.HasPrefix(address, "203.0.113.") }

func listenerAt(b *simulator.LoadBalancerState, protocol v1.Protocol, port int) *simulator.ListenerState {
	if b == nil {
		return nil
	}
	return find(b.Listeners, func(l *simulator.ListenerState) bool {
		return l.Port == port && packet.Transport(l.Protocol) == protocol
	})
}

func poolOf(b *simulator.LoadBalancerState, l *simulator.ListenerState) *simulator.PoolState {
	return find(b.Pools, func(p *simulator.PoolState) bool { return p.ID == l.DefaultPoolID })
}

// serviceIn returns the Service in a generated name or tag, which ends with _namespace_name, or "".
func serviceIn(name string) string {
	parts := strings.Split(name, "_")
	if len(parts) < 5 || !strings.Contains(name, "kube_service_") {
		return ""
	}
	return parts[len(parts)-2] + "/" + parts[len(parts)-1]
}

// holder returns the Service that a listener is marked for, or "".
func holder(l *simulator.ListenerState) string {
	for _, tag := range l.Tags {
		if name := serviceIn(tag); name != "" {
			return name
		}
	}
	return serviceIn(l.Name)
}

func holds(name string, l *simulator.ListenerState) bool { return l != nil && holder(l) == name }

// flow is a packet that reaches a Service.
type flow struct {
	packet.Packet
	service string
}

func (f flow) String() string {
	return fmt.Sprintf("%s to %s %s/%d (%s)", f.From, f.To, f.Protocol, f.Port, f.service)
}

// flows sends a packet from each client to each listener at each address. It returns those that arrive, with their
// paths. One that a foreign listener accepts has the Service "others".
func (n network) flows(foreign map[string]bool) map[flow][]packet.Path {
	all := map[flow][]packet.Path{}
	for i := range n.Balancers {
		b := &n.Balancers[i]
		for _, l := range b.Listeners {
			for _, p := range n.packetsTo(b, &l) {
				fate := n.Send(p)
				if foreign[l.ID] && slices.Contains(fate.Listeners, l.ID) {
					all[flow{p, others}] = nil
				}
				for _, path := range fate.Paths {
					if path.Arrives() {
						all[flow{p, path.Service}] = append(all[flow{p, path.Service}], path)
					}
				}
			}
		}
	}
	return all
}

// packetsTo returns a packet for a listener from each client, to each address of its load balancer.
func (n network) packetsTo(b *simulator.LoadBalancerState, l *simulator.ListenerState) []packet.Packet {
	addresses := packet.VIPs(b)
	if ip := n.floatingIPOf(b); ip != nil {
		addresses = append(addresses, ip.Address)
	}
	var packets []packet.Packet
	for _, address := range addresses {
		for _, client := range clientsOf(address) {
			packets = append(packets, packet.Packet{From: client, To: address, Protocol: packet.Transport(l.Protocol), Port: l.Port})
		}
	}
	return packets
}

const others = "others"

// missing returns the flows of a that b lacks, in a fixed order.
func missing(a, b map[flow][]packet.Path) []flow {
	var all []flow
	for f := range a {
		if _, ok := b[f]; !ok {
			all = append(all, f)
		}
	}
	slices.SortFunc(all, func(a, b flow) int { return cmp.Compare(a.String(), b.String()) })
	return all
}

// facts describes the objects with these IDs, as far as no Service may change them. Each fact begins with the ID.
func (n network) facts(of func(id string) bool) map[string]bool {
	all := map[string]bool{}
	add := func(id, kind string, values ...any) {
		if of(id) {
			all[id+" "+kind+" "+strings.TrimSpace(fmt.Sprintln(values...))] = true
		}
	}
	for _, b := range n.Balancers {
		add(b.ID, "load balancer", b.Name, b.Description, b.ProvisioningStatus == "PENDING_DELETE")
		for _, l := range b.Listeners {
			add(l.ID, "listener", l.Name, l.DefaultPoolID, l.AllowedCIDRs, l.Tags, l.ProvisioningStatus == "PENDING_DELETE")
		}
		for _, p := range b.Pools {
			add(p.ID, "pool", p.Name, p.Algorithm, len(p.Members), p.Monitor != nil, p.ProvisioningStatus == "PENDING_DELETE")
			for _, m := range p.Members {
				add(m.ID, "member", m.Address, m.Weight, m.ProvisioningStatus == "PENDING_DELETE")
			}
		}
	}
	for _, ip := range n.FloatingIPs {
		add(ip.ID, "floating IP", ip.Address, ip.Description)
	}
	for _, g := range n.Groups {
		add(g.ID, "security group", g.Name, len(g.Rules))
	}
	for _, p := range n.Ports {
		add(p.ID, "port", p.Name)
		for _, pair := range p.AllowedAddressPairs {
			add(pair.IPAddress, "address pair on", p.ID)
		}
	}
	for _, r := range n.Routers[0].Routes {
		add(r.Destination, "route by", r.NextHop)
	}
	return all
}

func sorted[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// routed reports whether packets for the node's pods reach it.
func (n network) routed(node *v1.Node) (ok bool, lost string) {
	for _, cidr := range node.Spec.PodCIDRs {
		if path := n.Deliver(packet.Packet{From: insider, To: podAddress(cidr, 1)}); path.Node != node.Name {
			return false, path.Lost
		}
	}
	return true, ""
}
