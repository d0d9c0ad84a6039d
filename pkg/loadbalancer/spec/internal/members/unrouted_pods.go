package members

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/spec/internal/nodes"
	"underlay/pkg/loadbalancer/spec/internal/problem"
)

// UnroutedPod is a ready pod whose address is not routed to its node: it is neither in the node's pod CIDRs nor a node
// address.
type UnroutedPod struct {
	Pod
	Node *nodes.Node
}

// FindUnroutedPods returns the pods whose address is not routed to their node (see UnroutedPod), sorted by address. It
// checks only Service ports without a NodePort. It skips endpoints without a node name, which might be servers outside
// the cluster, and endpoints whose node is unknown or not yet initialized.
func FindUnroutedPods(service *v1.Service, cluster []*v1.Node, endpoints []*discovery.EndpointSlice) (all []UnroutedPod) {
	byName := make(map[string]*nodes.Node, len(cluster))
	for _, n := range lists.Filter(cluster, nodes.Initialized) {
		byName[n.Name] = new(nodes.New(n))
	}
	for _, s := range endpoints {
		if !servesPortWithoutNodePort(s, service) {
			continue
		}
		for _, e := range lists.Pointers(s.Endpoints) {
			p, serves := newPod(e, 0)
			ready := serves && p.Weight > 0
			if n := byName[ptr.Deref(e.NodeName, "")]; ready && n != nil && !n.HasNodeOrPodAddress(p.Address) {
				all = append(all, UnroutedPod{p, n})
			}
		}
	}
	slices.SortFunc(all, func(a, b UnroutedPod) int { return cmp.Or(a.Compare(b.Target), cmp.Compare(a.Node.Name, b.Node.Name)) })
	return slices.CompactFunc(all, func(a, b UnroutedPod) bool { return a.Target == b.Target })
}

func servesPortWithoutNodePort(s *discovery.EndpointSlice, service *v1.Service) bool {
	return slices.ContainsFunc(service.Spec.Ports, func(port v1.ServicePort) bool {
		return port.NodePort == 0 && slices.ContainsFunc(s.Ports, func(p discovery.EndpointPort) bool { return ptr.Deref(p.Name, "") == port.Name })
	})
}

// warnAboutUnroutedPods adds one warning for all pod members outside their node's pod CIDRs. The pods remain members,
// because static routes, BGP or their own Neutron ports might make them reachable.
func (a *assigner) warnAboutUnroutedPods() {
	if len(a.UnroutedPods) == 0 || !a.canReachPods() {
		return
	}
	var families []v1.IPFamily
	for _, p := range lists.Pointers(a.Ports) {
		if p.UsesPods {
			families = append(families, a.memberFamilies(p)...)
		}
	}
	pods := lists.Filter(a.UnroutedPods, func(p UnroutedPod) bool { return slices.Contains(families, p.family) })
	if len(pods) == 0 {
		return
	}
	allocate := ""
	if slices.ContainsFunc(pods, func(p UnroutedPod) bool { return len(p.Node.PodCIDRs) == 0 }) {
		allocate = "run kube-controller-manager with --allocate-node-cidrs, "
	}
	a.report.Advise(problem.PodsOutsidePodCIDR, "pod addresses are outside the pod CIDRs of their nodes, so the load balancer cannot reach them through pod routes: %s. "+
		"To fix this, %smake the network plugin use the nodes' pod CIDRs (Cilium: ipam.mode=kubernetes; Calico: host-local IPAM) and recreate the pods, "+
		"or set spec.allocateLoadBalancerNodePorts to true",
		strings.Join(lists.Abridged(lists.Map(pods, UnroutedPod.describe), 3), ", "), allocate)
}

func (p UnroutedPod) describe() string {
	return fmt.Sprintf("%s on node %s (%s)", p.Address, p.Node.Name, cmp.Or(strings.Join(p.Node.PodCIDRs, ", "), "no pod CIDR"))
}
