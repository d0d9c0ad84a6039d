package explain

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/text"
	"underlay/pkg/instances"
)

// outsideClusterCIDRs reports whether no cluster CIDR contains cidr. It returns false if --cluster-cidr is not known.
func (f *nodeFacts) outsideClusterCIDRs(cidr netip.Prefix) bool {
	return len(f.clusterCIDRs) > 0 && !slices.ContainsFunc(f.clusterCIDRs, func(all netip.Prefix) bool { return within(cidr, all) })
}

// outsideNote returns a note for the evidence of a pod CIDR that works although it is outside --cluster-cidr, and
// otherwise "".
func (f *nodeFacts) outsideNote(cidr netip.Prefix) string {
	if !f.outsideClusterCIDRs(cidr) {
		return ""
	}
	return "this pod CIDR is outside the controller manager's --cluster-cidr, which should match that of kube-controller-manager"
}

// poolHasRoute reports whether another node has a route for a pod CIDR of the same pool. The controller manager then
// adds a route for this one too, regardless of --cluster-cidr.
func (f *nodeFacts) poolHasRoute(cidr netip.Prefix) bool {
	return slices.ContainsFunc(f.routedCIDRs(f.router())[neutron.PoolOf(cidr)], func(other netip.Prefix) bool { return other != cidr })
}

// routedCIDRs returns the nodes' pod CIDRs for which a router has a route, by pool.
func (n *network) routedCIDRs(r *neutron.RouterState) map[neutron.PodCIDRPool][]netip.Prefix {
	return n.routedPools.Get(r, func() map[neutron.PodCIDRPool][]netip.Prefix {
		pools := map[neutron.PodCIDRPool][]netip.Prefix{}
		for _, node := range lists.Pointers(n.nodes) {
			for _, cidr := range podCIDRs(node) {
				if len(n.table(r).To(cidr)) > 0 {
					pools[neutron.PoolOf(cidr)] = append(pools[neutron.PoolOf(cidr)], cidr)
				}
			}
		}
		return pools
	})
}

// externalOverlapHop returns a broken hop if a pod CIDR overlaps the router's external network.
func (f *nodeFacts) externalOverlapHop(cidr netip.Prefix) Hop {
	r := f.router()
	var external []string
	for i := range f.subnets.Value {
		if subnet := &f.subnets.Value[i]; subnet.NetworkID == r.GatewayNetworkID {
			external = append(external, subnet.CIDR)
		}
	}
	for _, ip := range r.GatewayIPs {
		external = append(external, ip.Address)
	}
	overlap := first(external, func(one *string) bool { return parsePrefix(*one).Overlaps(cidr) })
	if overlap == nil {
		return ok(hopRoute)
	}
	return broken(hopRoute, cidr.String()+" overlaps "+*overlap+" of the external network",
		"A route for this pod CIDR would make hosts on the external network unreachable through the router, so the controller manager does not add one.",
		"# give the cluster a CIDR outside the external network, or give the node another pod CIDR", seeManual(instances.ManualRegisterAgain))
}

// podAddress is an address of a running pod.
type podAddress struct {
	pod     string
	address netip.Prefix
}

// podAddresses returns the addresses of the node's running pods that do not use the host network. It returns nil if the
// cluster has no pod routes, or if the pods cannot be listed.
func (s *checker) podAddresses(ctx context.Context, node *v1.Node) []podAddress {
	if !s.Config.Route.Present || len(podCIDRs(node)) == 0 && !s.Config.Route.AddressPairsOnly {
		return nil
	}
	var all []podAddress
	for _, pod := range lists.Pointers(s.snapshot.PodsOn(ctx, node.Name).Value) {
		if pod.Spec.HostNetwork || pod.Status.Phase != v1.PodRunning {
			continue
		}
		for _, ip := range pod.Status.PodIPs {
			all = append(all, podAddress{pod.Namespace + "/" + pod.Name, parsePrefix(ip.IP)})
		}
	}
	return all
}

// strayPods returns the pod addresses that are outside the node's pod CIDRs, or outside the cluster CIDRs if the node
// needs no pod CIDR.
func (f *nodeFacts) strayPods(all []podAddress) []podAddress {
	prefixes := f.podPrefixes(f.node)
	return lists.Filter(all, func(p podAddress) bool {
		return len(prefixes) > 0 && !slices.ContainsFunc(prefixes, p.address.Overlaps) && !f.passesWithoutRoute(p.address)
	})
}

// passesWithoutRoute reports whether the network plugin routes between the nodes, and the node's port allows a pod's
// address as a source. For an address outside the cluster CIDRs it also checks the security groups, because no other
// hop does.
func (f *nodeFacts) passesWithoutRoute(address netip.Prefix) bool {
	_, port := f.nextHop(address)
	if !f.pluginRoutes() || port == nil || !port.Carries(address) {
		return false
	}
	filter := f.filters[port.ID]
	if !f.outsideClusterCIDRs(address) || filter == nil {
		return true
	}
	return filter.CheckConnections(neutron.Flow{Direction: neutron.Ingress, Remote: address}, f.asPeer(&peer{port: port})).Passage == neutron.Open
}

// podAddressesHop reports pods with unexpected addresses. That is only a warning, because a network plugin with a
// tunnel works with any addresses.
func (f *nodeFacts) podAddressesHop(strays []podAddress) Hop {
	outside := strings.Join(lists.Map(f.podPrefixes(f.node), netip.Prefix.String), ", ") + ": " +
		joinTruncated(lists.Map(strays, func(p podAddress) string { return fmt.Sprintf("%s of pod %s", p.address.Addr(), p.pod) }))
	if f.usesClusterCIDR(f.node) {
		return broken(hopPodAddresses, "these addresses are outside the cluster CIDR "+outside,
			"The allowed address pairs and the security group rules are for the cluster CIDR, so other nodes reach these pods only through a tunnel.",
			"# set --allow-cluster-cidr to a range that has all of the network plugin's pools, and allow that range in the security groups",
			"# or keep the tunnel for this pool").asWarning()
	}
	return broken(hopPodAddresses, "these addresses are outside the pod CIDR "+outside,
		"Routes and allowed address pairs cover only the node's pod CIDR, so other nodes reach these pods only through a tunnel. "+
			"Either the network plugin assigns its own addresses, or the node's CNI configuration is outdated or belongs to another package.",
		"# if the plugin assigns its own addresses: run the controller manager with --allow-cluster-cidr",
		"# for routes on the router, Cilium needs ipam.mode=kubernetes, and Calico needs HostLocal IPAM: docs/how-to/keep-your-cni-plugin.md",
		"# for the other causes, see "+text.Command(manualPodAddresses)).asWarning()
}
