// Package nodes describes the nodes of the cluster as load balancers see them: their addresses, their Neutron ports, and
// whether they can be members.
package nodes

import (
	"cmp"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/nodeidentity"
	"underlay/internal/nodestate"
	"underlay/pkg/loadbalancer/internal/subset"
	"underlay/pkg/loadbalancer/spec/internal/ips"
)

// Node holds the properties of a Kubernetes node that are needed to make it a pool member.
type Node struct {
	Object   *v1.Node
	Name     string
	identity nodeidentity.Identity
	// Addresses lists the node's IP addresses in canonical form, InternalIP addresses first.
	Addresses []string
	PodCIDRs  []string
	// DrainingOrDown is true if the node is being removed, is shut off or is out of service.
	DrainingOrDown bool
	State          State
	Initialized    bool
	NotReady       bool
	Status         subset.Status
}

// State says how suitable a node is for new connections of a Service with externalTrafficPolicy=Local; lower is better.
type State int

// These are the states of a node.
const (
	Serving State = iota
	Leaving
	Stopped
)

// New describes a Kubernetes node. Its State is Serving.
func New(n *v1.Node) Node {
	out := Node{
		Object: n, Name: n.Name, identity: nodeidentity.Of(n), PodCIDRs: n.Spec.PodCIDRs,
		DrainingOrDown: Draining(n), Initialized: Initialized(n), NotReady: nodestate.NotReady(n), Status: Status(n),
	}
	for _, kind := range []v1.NodeAddressType{v1.NodeInternalIP, v1.NodeExternalIP} {
		for _, a := range n.Status.Addresses {
			if a.Type == kind && ips.FamilyOf(a.Address) != "" {
				out.Addresses = append(out.Addresses, ips.Canonical(a.Address))
			}
		}
	}
	return out
}

// AddressesOf returns the node's addresses of the IP family.
func (n Node) AddressesOf(family v1.IPFamily) []string {
	return lists.Filter(n.Addresses, func(address string) bool { return ips.FamilyOf(address) == family })
}

// PreferredAddress returns the node's first address of the IP family, or "". If subnet is not nil, an address in that
// subnet is preferred.
func (n Node) PreferredAddress(family v1.IPFamily, subnet *neutron.Subnet) string {
	all := n.AddressesOf(family)
	if len(all) > 1 && subnet != nil {
		all = append(lists.Filter(all, subnet.Contains), all...)
	}
	return cmp.Or(all...)
}

// HasNodeOrPodAddress reports whether a canonical address is an address of the node, or is in one of its pod CIDRs.
func (n Node) HasNodeOrPodAddress(address string) bool {
	ip, _ := netip.ParseAddr(address)
	return slices.Contains(n.Addresses, address) || slices.ContainsFunc(n.PodCIDRs, func(text string) bool {
		cidr, err := netip.ParsePrefix(text)
		return err == nil && cidr.Contains(ip)
	})
}

// PublicIPv4Address returns the first IPv4 address of a node that can be routed on the internet, or "".
func PublicIPv4Address(n *v1.Node) string {
	for _, a := range n.Status.Addresses {
		if isIP := a.Type == v1.NodeInternalIP || a.Type == v1.NodeExternalIP; isIP && neutron.PublicIPv4(neutron.ParseRange(a.Address)) {
			return ips.Canonical(a.Address)
		}
	}
	return ""
}

// Addresses returns the nodes' IP addresses in canonical form. If kinds are given, it returns only these address
// types.
func Addresses(nodes []*v1.Node, kinds ...v1.NodeAddressType) map[string]bool {
	addresses := map[string]bool{}
	for _, node := range nodes {
		for _, a := range node.Status.Addresses {
			if ip := ips.Canonical(a.Address); ip != "" && (len(kinds) == 0 || slices.Contains(kinds, a.Type)) {
				addresses[ip] = true
			}
		}
	}
	return addresses
}
