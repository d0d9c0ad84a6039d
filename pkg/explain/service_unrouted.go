package explain

import (
	"net/netip"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/tree"
)

// toUnroutedPod checks the way from the load balancer to a pod outside the pod CIDRs of its node. Pod routes do not
// lead there, but the cluster may have another way, so only failed health checks make this more than a warning.
func (w *way) toUnroutedPod(host *nodeFacts, pod netip.Prefix) Hop {
	address := pod.Addr().String()
	if w.hasPortOfItsOwn(address) {
		return unchecked(hopWay, address+" is on a Neutron port that does not belong to the pod's node")
	}
	if _, port := host.nextHop(pod); port != nil && port.Carries(pod) {
		switch route := host.bestRoute(pod); {
		case route == nil:
		case host.owns(route.NextHop):
			return ok(hopWay)
		case w.nodeAt[canonical(route.NextHop)] == nil:
			return unchecked(hopWay, "the route for "+route.To.String()+" points to "+route.NextHop+", which is not a node")
		}
	}
	h := unroutedPodHop(host, address)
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
	evidence, allocate := address+" is outside the pod CIDR "+strings.Join(lists.Map(cidrs, netip.Prefix.String), ", "), text.Command("")
	if len(cidrs) == 0 {
		evidence, allocate = "the node of "+address+" has no pod CIDR", "# run kube-controller-manager with --allocate-node-cidrs and --cluster-cidr"
	}
	return broken(hopWay, evidence,
		"The load balancer sends traffic directly to the pods, but pod routes cover only each node's pod CIDRs. "+
			"The network plugin assigns other addresses, as Cilium and Calico do by default.",
		allocate,
		"# set ipam.mode=kubernetes for Cilium, or host-local IPAM for Calico, and recreate the pods: docs/how-to/keep-your-cni-plugin.md",
		"# or use NodePorts: set spec.allocateLoadBalancerNodePorts to true in the Service")
}

// hasPortOfItsOwn reports whether a pod's address is that of a Neutron port that may be the pod's. A network plugin's
// pool can also overlap a subnet, and then has addresses of nodes, routers and load balancers.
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
	for _, b := range Pointers(ba.all) {
		if b.key == key && b.monitored {
			all[b.member.Address] = b.member.Operating
		}
	}
	return all
}
