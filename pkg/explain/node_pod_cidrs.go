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
	"underlay/internal/podcidr"
	"underlay/internal/text"
)

// outsideClusterCIDRs is false if --cluster-cidr is not known.
func (f *nodeFacts) outsideClusterCIDRs(cidr netip.Prefix) bool {
	return len(f.clusterCIDRs) > 0 && !slices.ContainsFunc(f.clusterCIDRs, func(all netip.Prefix) bool { return within(cidr, all) })
}

// outsideNote is evidence for a pod CIDR that works although --cluster-cidr is wrong; else "".
func (f *nodeFacts) outsideNote(cidr netip.Prefix) string {
	if !f.outsideClusterCIDRs(cidr) {
		return ""
	}
	return "this pod CIDR is outside the controller manager's --cluster-cidr, which should match that of kube-controller-manager"
}

// likeRoutedCIDR reports whether another node has a route for a pod CIDR of the same pool. The controller manager then
// routes this one too, whatever --cluster-cidr says.
func (f *nodeFacts) likeRoutedCIDR(cidr netip.Prefix) bool {
	return slices.ContainsFunc(f.routedCIDRs(f.router())[podcidr.PoolOf(cidr)], func(other netip.Prefix) bool { return other != cidr })
}

// routedCIDRs returns the nodes' pod CIDRs for which a router has a route, by pool.
func (n *network) routedCIDRs(r *neutron.RouterState) map[podcidr.Pool][]netip.Prefix {
	return n.routedPools.Get(r, func() map[podcidr.Pool][]netip.Prefix {
		pools := map[podcidr.Pool][]netip.Prefix{}
		for _, node := range Pointers(n.nodes) {
			for _, cidr := range podCIDRs(node) {
				if len(n.table(r).To(cidr)) > 0 {
					pools[podcidr.PoolOf(cidr)] = append(pools[podcidr.PoolOf(cidr)], cidr)
				}
			}
		}
		return pools
	})
}

// externalOverlap is broken for a pod CIDR with addresses of the router's external network.
func (f *nodeFacts) externalOverlap(cidr netip.Prefix) Hop {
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
	overlap := first(external, func(one *string) bool { return prefixOf(*one).Overlaps(cidr) })
	if overlap == nil {
		return ok(hopRoute)
	}
	return broken(hopRoute, cidr.String()+" overlaps "+*overlap+" of the external network",
		"A route for this pod CIDR would make hosts on the external network unreachable through the router, so the controller manager does not add one.",
		append([]text.Command{"# give the cluster a CIDR outside the external network. Until then, give the node another pod CIDR:"}, f.registerAgain()...)...)
}

// renderedCNIFile is what containerd makes of the CNI template.
const renderedCNIFile = "/etc/cni/net.d/10-containerd-net.conflist"

// registerAgain returns the steps that replace the Node object, which changes its pod CIDRs. A drain leaves the pods of
// DaemonSets, which would keep their addresses. Only nodes without pods-cidr.service need the file removed, but the API
// does not show which those are.
func (f *nodeFacts) registerAgain() []text.Command {
	drain := text.Commandf("kubectl drain --ignore-daemonsets --delete-emptydir-data %s", f.node.Name)
	if len(f.node.Status.VolumesAttached) > 0 { // see deletedServerHop
		return []text.Command{drain, "# stop any remaining pod that uses a volume. When the volumes are detached, run explain again for the next steps"}
	}
	return []text.Command{
		drain,
		text.Commandf("kubectl delete node %s", f.node.Name),
		text.Commandf("kubectl delete pods --all-namespaces --field-selector spec.nodeName=%s", f.node.Name),
		"# on the node: rm -f " + renderedCNIFile,
		restartKubelet,
	}
}

// podAddress is an address of a running pod.
type podAddress struct {
	pod     string
	address netip.Prefix
}

// podAddresses returns those of the node's running pods that are not in its own network. It finds none without pod
// routes, or if pods cannot be listed.
func (s *tracer) podAddresses(ctx context.Context, node *v1.Node) []podAddress {
	if !s.Config.Route.Present || len(podCIDRs(node)) == 0 && !s.Config.Route.AddressPairsOnly {
		return nil
	}
	var all []podAddress
	for _, pod := range Pointers(s.read.PodsOn(ctx, node.Name).Value) {
		if pod.Spec.HostNetwork || pod.Status.Phase != v1.PodRunning {
			continue
		}
		for _, ip := range pod.Status.PodIPs {
			all = append(all, podAddress{pod.Namespace + "/" + pod.Name, prefixOf(ip.IP)})
		}
	}
	return all
}

// strayPods returns the addresses that are outside the node's pod CIDRs or, if it needs none, the cluster CIDRs.
func (f *nodeFacts) strayPods(all []podAddress) []podAddress {
	prefixes := f.podPrefixes(f.node)
	return lists.Filter(all, func(p podAddress) bool {
		return len(prefixes) > 0 && !slices.ContainsFunc(prefixes, p.address.Overlaps) && !f.passesWithoutRoute(p.address)
	})
}

// passesWithoutRoute reports whether the network plugin routes, and the node's port lets a pod's address out. The
// security groups of an address outside the cluster CIDRs are checked here, because no other hop does.
func (f *nodeFacts) passesWithoutRoute(address netip.Prefix) bool {
	_, port := f.nextHop(address)
	if !f.pluginRoutes() || port == nil || !port.Carries(address) {
		return false
	}
	filter := f.filters[port.ID]
	if !f.outsideClusterCIDRs(address) || filter == nil {
		return true
	}
	verdict, _, _ := filter.CheckAll(neutron.Flow{Direction: neutron.Ingress, Remote: address, RemoteGroups: f.backend(port).GroupsOfPods(port)})
	return verdict == neutron.Admitted
}

// podAddressesHop only warns, since a network plugin with a tunnel works with any addresses.
func (f *nodeFacts) podAddressesHop(strays []podAddress) Hop {
	outside := strings.Join(lists.Map(f.podPrefixes(f.node), netip.Prefix.String), ", ") + ": " +
		joinTruncated(lists.Map(strays, func(p podAddress) string { return fmt.Sprintf("%s of pod %s", p.address.Addr(), p.pod) }))
	if f.usesClusterCIDR(f.node) {
		return broken(hopPodAddresses, "these addresses are outside the cluster CIDR "+outside,
			"The allowed address pairs and the security group rules are for the cluster CIDR, so other nodes reach these pods only through a tunnel.",
			"# set --cluster-cidr to a range that has all of the network plugin's pools, and allow that range in the security groups",
			"# or keep the tunnel for this pool").asWarning()
	}
	return broken(hopPodAddresses, "these addresses are outside the pod CIDR "+outside,
		"Routes and allowed address pairs cover only the node's pod CIDR, so other nodes reach these pods only through a tunnel. "+
			"Either the network plugin assigns its own addresses, or the pods or the CNI configuration date from before the node registered again, "+
			"or the node has the CNI configuration of another package, such as podman.",
		"# if the plugin assigns its own addresses: set address-pairs-only and allow-cluster-cidr in [Route] of cloud.conf",
		"# for routes on the router, Cilium needs ipam.mode=kubernetes, and Calico needs HostLocal IPAM: docs/how-to/keep-your-cni-plugin.md",
		"# if the node registered again and "+renderedCNIFile+" has the old pod CIDR: remove that file, and restart the kubelet",
		"# if that file has the new pod CIDR: delete these pods, so that their replacements get new addresses",
		"# if a file from another package sorts before it: drain the node, remove every file in /etc/cni/net.d, and reboot",
		"# if the network plugin uses a tunnel: turn off pod routes, which it does not need").asWarning()
}
