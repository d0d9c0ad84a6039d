package spec

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/spec/internal/problem"
)

// unroutedPod is a ready pod whose address is not routed to its node: it is neither in the node's pod CIDRs nor a node
// address.
type unroutedPod struct {
	pod
	node *node
}

// findUnroutedPods returns the pods whose address is not routed to their node (see unroutedPod), sorted by address. It
// checks only Service ports without a NodePort. It skips endpoints without a node name, which might be servers outside
// the cluster, and endpoints whose node is unknown or not yet initialized.
func findUnroutedPods(in Input) (all []unroutedPod) {
	if !in.PodRoutes || !UsesPodMembers(in.Service) {
		return nil
	}
	nodes := make(map[string]*node, len(in.Nodes))
	for _, n := range lists.Filter(in.Nodes, isInitialized) {
		nodes[n.Name] = new(newNode(n))
	}
	for _, s := range in.Endpoints {
		if !servesPortWithoutNodePort(s, in.Service) {
			continue
		}
		for _, e := range lists.Pointers(s.Endpoints) {
			p, serves := newPod(e, 0)
			ready := serves && p.weight > 0
			if n := nodes[ptr.Deref(e.NodeName, "")]; ready && n != nil && !n.hasNodeOrPodAddress(p.Address) {
				all = append(all, unroutedPod{p, n})
			}
		}
	}
	slices.SortFunc(all, func(a, b unroutedPod) int { return cmp.Or(a.Compare(b.Target), cmp.Compare(a.node.name, b.node.name)) })
	return slices.CompactFunc(all, func(a, b unroutedPod) bool { return a.Target == b.Target })
}

func servesPortWithoutNodePort(s *discovery.EndpointSlice, service *v1.Service) bool {
	return slices.ContainsFunc(service.Spec.Ports, func(port v1.ServicePort) bool {
		return !hasNodePort(port) && slices.ContainsFunc(s.Ports, func(p discovery.EndpointPort) bool { return ptr.Deref(p.Name, "") == port.Name })
	})
}

// hasNodeOrPodAddress reports whether a canonical address is an address of the node, or is in one of its pod CIDRs.
func (n node) hasNodeOrPodAddress(address string) bool {
	ip, _ := netip.ParseAddr(address)
	return slices.Contains(n.addresses, address) || slices.ContainsFunc(n.podCIDRs, func(text string) bool {
		cidr, err := netip.ParsePrefix(text)
		return err == nil && cidr.Contains(ip)
	})
}

// warnAboutUnroutedPods adds one warning for all pod members outside their node's pod CIDRs. The pods remain members,
// because static routes, BGP or their own Neutron ports might make them reachable.
func (r *resolver) warnAboutUnroutedPods() {
	if len(r.unroutedPods) == 0 || !r.canReachPods() {
		return
	}
	var families []v1.IPFamily
	for _, p := range lists.Pointers(r.ports) {
		if p.UsesPodMembers {
			families = append(families, r.memberFamilies(p)...)
		}
	}
	pods := lists.Filter(r.unroutedPods, func(p unroutedPod) bool { return slices.Contains(families, p.family) })
	if len(pods) == 0 {
		return
	}
	allocate := ""
	if slices.ContainsFunc(pods, func(p unroutedPod) bool { return len(p.node.podCIDRs) == 0 }) {
		allocate = "run kube-controller-manager with --allocate-node-cidrs, "
	}
	r.report.Advise(problem.PodsOutsidePodCIDR, "pod addresses are outside the pod CIDRs of their nodes, so the load balancer cannot reach them through pod routes: %s. "+
		"To fix this, %smake the network plugin use the nodes' pod CIDRs (Cilium: ipam.mode=kubernetes; Calico: host-local IPAM) and recreate the pods, "+
		"or set spec.allocateLoadBalancerNodePorts to true",
		strings.Join(lists.Abridged(lists.Map(pods, unroutedPod.describe), 3), ", "), allocate)
}

func (p unroutedPod) describe() string {
	return fmt.Sprintf("%s on node %s (%s)", p.Address, p.node.name, cmp.Or(strings.Join(p.node.podCIDRs, ", "), "no pod CIDR"))
}
