package explain

import (
	"net/netip"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/tree"
)

// toUnroutedPod checks whether the load balancer can reach a pod whose address is outside the pod CIDRs of its node.
// Pod routes do not cover that address, but the cluster may route it in another way. So the result is only a warning,
// unless the pod fails its health checks.
func (w *nodeToPodCheck) toUnroutedPod(host *nodeFacts, pod netip.Prefix) Hop {
	address := pod.Addr().String()
	if w.hasPortOfItsOwn(address) {
		return unchecked(hopNodeToPod, address+" is on a Neutron port that does not belong to the pod's node")
	}
	if _, port := host.nextHop(pod); port != nil && port.Carries(pod) {
		switch route := host.bestRoute(pod); {
		case route == nil:
		case host.ownsAddress(route.NextHop):
			return ok(hopNodeToPod)
		case w.nodeAt[canonicalAddress(route.NextHop)] == nil:
			return unchecked(hopNodeToPod, "the route for "+route.To.String()+" points to "+route.NextHop+", which is not a node")
		}
	}
	return w.confirmByHealthChecks(unroutedPodHop(host, address), address)
}

// podFamilyHop checks whether the load balancer has a VIP in the IP family of a pod. It has a route to pods only in the subnets of
// its VIPs.
func (w *nodeToPodCheck) podFamilyHop(pod netip.Prefix) Hop {
	sameFamily := func(vip tree.VIP) bool { return allAddresses(parsePrefix(vip.Address)) == allAddresses(pod) }
	if !w.direct || slices.ContainsFunc(w.vips(), sameFamily) {
		return ok(hopNodeToPod)
	}
	address := pod.Addr().String()
	return w.confirmByHealthChecks(broken(hopNodeToPod, "the load balancer has no address in the IP family of "+address,
		"The load balancer sends traffic directly to the pods, but has no route to their IP family. Set spec.allocateLoadBalancerNodePorts to true.",
		seeManual(manualMemberRoutes)), address)
}

// confirmByHealthChecks turns a broken hop on the way to a pod into a warning, unless the pod fails its health checks.
func (w *nodeToPodCheck) confirmByHealthChecks(h Hop, address string) Hop {
	switch w.health[address] {
	case tree.Unhealthy:
		h.Evidence += " and fails its health checks"
		return h
	case tree.Online: // Octavia also shows a new member as ONLINE, until its checks have failed
		h.Evidence += ", but passes its health checks"
	default:
	}
	h.Cause += " The pods are reachable only if they are routed in another way, such as BGP."
	return h.asWarning()
}

func unroutedPodHop(host *nodeFacts, address string) Hop {
	cidrs := podCIDRs(host.node)
	evidence := address + " is outside the pod CIDR " + strings.Join(lists.Map(cidrs, netip.Prefix.String), ", ")
	if len(cidrs) == 0 {
		evidence = "the node of " + address + " has no pod CIDR"
	}
	return broken(hopNodeToPod, evidence,
		"The load balancer sends traffic directly to the pods, but pod routes cover only each node's pod CIDRs. "+
			"The network plugin assigns other addresses, as Cilium and Calico do by default.",
		seeManual(manualMemberRoutes))
}

// hasPortOfItsOwn reports whether a pod's address is on a Neutron port that may belong to the pod. It ignores the ports
// of nodes, routers and load balancers, whose addresses a pod can also get if the network plugin's address pool
// overlaps a subnet.
func (n *network) hasPortOfItsOwn(address string) bool {
	return n.nodeAt[address] == nil && slices.ContainsFunc(n.portIndex.WithAddress(address), func(p *neutron.Port) bool {
		return !strings.HasPrefix(p.DeviceOwner, "network:") && p.DeviceOwner != "Octavia"
	})
}

// bestRoute returns the route by which the node's router forwards to an address, or nil. Default routes do not count.
func (f *nodeFacts) bestRoute(address netip.Prefix) *neutron.TableRoute {
	r := f.router()
	if r == nil {
		return nil
	}
	const shortest = 2 // a VPN sets its default route as two halves
	routes := f.table(r).Around(address, shortest)
	if len(routes) == 0 {
		return nil
	}
	return &routes[len(routes)-1]
}

// healthAt returns the operating status of a port's members that have health checks, by address.
func (ba *backends) healthAt(key tree.Key) map[string]tree.Operating {
	all := map[string]tree.Operating{}
	for _, b := range lists.Pointers(ba.all) {
		if b.key == key && b.monitored {
			all[b.member.Address] = b.member.Operating
		}
	}
	return all
}
