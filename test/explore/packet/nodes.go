package packet

import (
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

// Filtered is why a packet is lost if only the node's security groups stop it.
const Filtered = "no security group of the node allows the packet"

// NotForwarded is why a packet is lost if it would arrive, but the node is stalled.
const NotForwarded = "the node forwards nothing"

// Deliver follows a packet to the address of a node or of a pod, or to the floating IP of a node.
func (n *Network) Deliver(p Packet) Path {
	if ip := find(n.FloatingIPs, func(ip *simulator.FloatingIPState) bool { return ip.Address == p.To && ip.PortID != "" }); ip != nil {
		p.To = ip.FixedIP
	}
	path := Path{Member: p.To}
	port, lost := n.NextHop(p.To)
	if path.Lost = lost; lost != "" {
		return path
	}
	node := n.nodeOf(port)
	if node == nil {
		path.Lost = "the address is not on a node"
		return path
	}
	path.Node = node.Name
	if hasAddress(port, p.To) {
		path.Service, path.Lost = n.nodePort(node, p)
	} else {
		path.Pod, path.Service, path.Lost = n.podPort(node, p)
	}
	if path.Lost == "" && !n.admits(port, p) {
		path.Lost = Filtered
	}
	if path.Lost == "" && slices.Contains(n.Stalled, node.Name) {
		path.Lost = NotForwarded
	}
	return path
}

// NextHop returns the port that gets the packets for an address, directly or by a route, or why none does.
func (n *Network) NextHop(address string) (port *simulator.PortState, lost string) {
	if n.Inside(address) {
		if port = n.portAt(address); port == nil {
			return nil, "no port has the address"
		}
		return port, ""
	}
	var hops []string
	for _, router := range n.Routers {
		for _, route := range router.Routes {
			if Within(route.Destination, address) {
				hops = append(hops, route.NextHop)
			}
		}
	}
	switch {
	case len(hops) == 0:
		return nil, "the router has no route"
	case len(hops) > 1:
		return nil, "the router spreads the packets over " + strings.Join(hops, " and ")
	}
	if port = n.portAt(hops[0]); port == nil {
		return nil, "no port has the route's next hop"
	}
	paired := slices.ContainsFunc(port.AllowedAddressPairs, func(pair simulator.AddressPairState) bool { return Within(pair.IPAddress, address) })
	if port.PortSecurity && !paired {
		return nil, "the next hop has no address pair"
	}
	return port, ""
}

// nodePort does what kube-proxy does with a packet for the node's own address.
func (n *Network) nodePort(node *v1.Node, p Packet) (service, lost string) {
	s := find(n.Services, func(s *v1.Service) bool {
		return slices.ContainsFunc(s.Spec.Ports, func(port v1.ServicePort) bool { return int(port.NodePort) == p.Port && port.Protocol == p.Protocol })
	})
	switch {
	case s == nil:
		return "", "no Service has the NodePort"
	case len(s.Spec.IPFamilies) > 0 && !slices.Contains(s.Spec.IPFamilies, Family(p.To)):
		return "", "the Service lacks the IP family"
	case s.Spec.ExternalTrafficPolicy == v1.ServiceExternalTrafficPolicyLocal && !n.HasPod(node.Name, s):
		return key(s), "the node has no pod of the Service"
	}
	return key(s), ""
}

func (n *Network) podPort(node *v1.Node, p Packet) (pod, service, lost string) {
	at := find(n.Pods, func(pod *v1.Pod) bool {
		hasIP := pod.Status.PodIP == p.To || slices.Contains(pod.Status.PodIPs, v1.PodIP{IP: p.To})
		return hasIP && pod.Spec.NodeName == node.Name
	})
	if at == nil {
		return "", "", "the node has no pod with the address"
	}
	s := find(n.Services, func(s *v1.Service) bool {
		return Selects(s, at) && slices.ContainsFunc(s.Spec.Ports, func(port v1.ServicePort) bool {
			return port.TargetPort.IntValue() == p.Port && port.Protocol == p.Protocol
		})
	})
	if s == nil {
		return at.Name, "", "no Service has the pod's port"
	}
	return at.Name, key(s), ""
}

// healthy reports whether a member passes a check from the address, at its own port or at a healthCheckNodePort.
func (n *Network) healthy(from string, m simulator.MemberState, protocol v1.Protocol) bool {
	if m.MonitorPort == 0 {
		return n.Deliver(Packet{From: from, To: m.Address, Protocol: protocol, Port: m.Port}).Lost == ""
	}
	port := n.portAt(m.Address)
	if port == nil || !n.admits(port, Packet{From: from, Protocol: v1.ProtocolTCP, Port: m.MonitorPort}) {
		return false
	}
	node, s := n.nodeOf(port), find(n.Services, func(s *v1.Service) bool { return int(s.Spec.HealthCheckNodePort) == m.MonitorPort })
	return node != nil && s != nil && n.HasPod(node.Name, s) && !slices.Contains(n.Stalled, node.Name)
}

// admits reports whether the port lets the packet in. Groups add up: one rule of any of them is enough.
func (n *Network) admits(port *simulator.PortState, p Packet) bool {
	matches := func(r simulator.SecurityRuleState) bool {
		if r.Direction != "ingress" || r.EtherType != string(Family(p.From)) {
			return false
		}
		hasProtocol := r.Protocol == "" || strings.EqualFold(r.Protocol, string(p.Protocol))
		inRange := r.PortMin <= p.Port && p.Port <= r.PortMax
		hasPort := r.PortMin == 0 || inRange
		return hasProtocol && hasPort && n.isRemote(r, p.From)
	}
	return !port.PortSecurity || slices.ContainsFunc(n.Groups, func(g simulator.SecurityGroupState) bool {
		return slices.Contains(port.SecurityGroups, g.ID) && slices.ContainsFunc(g.Rules, matches)
	})
}

// isRemote reports whether a rule is for packets from the address. Only nodes count as members of a remote group: no
// load balancer sends from a port in a group of the project.
func (n *Network) isRemote(r simulator.SecurityRuleState, address string) bool {
	if r.RemoteGroupID == "" {
		return r.RemotePrefix == "" || Within(r.RemotePrefix, address)
	}
	port := n.portAt(address)
	return port != nil && n.nodeOf(port) != nil && slices.Contains(port.SecurityGroups, r.RemoteGroupID)
}

// HasPod reports whether a ready pod of the Service is on the node.
func (c Cluster) HasPod(node string, s *v1.Service) bool {
	return find(c.Pods, func(p *v1.Pod) bool { return p.Spec.NodeName == node && Selects(s, p) && Has(p, v1.PodReady) }) != nil
}

// Selects reports whether the pod is one of the Service.
func Selects(s *v1.Service, p *v1.Pod) bool {
	for name, value := range s.Spec.Selector {
		if p.Labels[name] != value {
			return false
		}
	}
	return len(s.Spec.Selector) > 0 && s.Namespace == p.Namespace
}

// Has reports whether the pod's condition is true.
func Has(p *v1.Pod, condition v1.PodConditionType) bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c v1.PodCondition) bool { return c.Type == condition && c.Status == v1.ConditionTrue })
}

func (n *Network) portAt(address string) *simulator.PortState {
	return find(n.Ports, func(p *simulator.PortState) bool { return hasAddress(p, address) })
}

func (n *Network) nodeOf(port *simulator.PortState) *v1.Node {
	return find(n.Nodes, func(node *v1.Node) bool {
		return port.DeviceID != "" && strings.EqualFold(node.Status.NodeInfo.SystemUUID, port.DeviceID)
	})
}

func hasAddress(p *simulator.PortState, address string) bool {
	return slices.ContainsFunc(p.FixedIPs, func(ip simulator.FixedIPState) bool { return ip.Address == address })
}

func key(s *v1.Service) string { return s.Namespace + "/" + s.Name }
