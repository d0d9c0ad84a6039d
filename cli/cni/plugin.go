// Package cni reads the settings of the cluster's network plugin: which addresses pods get, and whether their packets
// use a tunnel. It knows Calico, Cilium and flannel, and reads their custom resources as unstructured objects.
package cni

import (
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/text"
)

// Mode is how a plugin sends packets to the pods of other nodes.
type Mode int

// The modes.
const (
	// Tunnel encapsulates all packets.
	Tunnel Mode = iota
	// CrossSubnet sends packets directly within a subnet, and encapsulates those for other subnets.
	CrossSubnet
	// Direct sends packets directly within a subnet, and leaves those for other subnets to the router.
	Direct
	// ViaRouter leaves the packets to the node's default route, so the router needs a route for each node.
	ViaRouter
)

// Encapsulation is the protocol of a tunnel.
type Encapsulation string

// The encapsulations.
const (
	VXLAN     Encapsulation = "VXLAN"
	Geneve    Encapsulation = "Geneve"
	IPIP      Encapsulation = "IPIP"
	UDP       Encapsulation = "UDP"
	WireGuard Encapsulation = "WireGuard"
	IPsec     Encapsulation = "IPsec"
)

// Encrypts reports whether the tunnel also encrypts the traffic.
func (e Encapsulation) Encrypts() bool { return e == WireGuard || e == IPsec }

// The names of the plugins.
const (
	Calico  = "Calico"
	Cilium  = "Cilium"
	Flannel = "flannel"
)

// Pool is a range of pod addresses, and the way in which packets for it travel.
type Pool struct {
	// CIDR is invalid if the settings do not name a range. The pool then stands for all of the nodes' pod CIDRs.
	CIDR netip.Prefix
	Mode Mode
	// Encapsulation is empty if the mode uses no tunnel.
	Encapsulation Encapsulation
	// TunnelPort is the UDP port of the tunnel, if it has one.
	TunnelPort int
	// MayBeUnused is true if some nodes may have no pods in the pool, because it is disabled or has a selector.
	MayBeUnused bool
	// Unused is true if no pod has an address in the pool yet.
	Unused bool
}

// Plugin is the network plugin of a cluster. Its name is empty if the cluster has none, as with `underlay node-config`.
type Plugin struct {
	Name  string
	Pools []Pool
	// OwnIPAM is true if the plugin assigns addresses without regard to the nodes' spec.podCIDRs.
	OwnIPAM bool
	// Blocks are the parts of the pools that the plugin's own IPAM has reserved for each node, by node name. It is nil if
	// any node may use any address.
	Blocks map[string][]netip.Prefix
	// TunnelAddresses has the node addresses between which the packets of all IP families are tunneled. It is invalid if
	// each family has its own tunnel.
	TunnelAddresses netip.Prefix
	// NotApplied says why the agents may still run with earlier settings, or is empty.
	NotApplied string

	// modeWithoutTunnel is the mode that turnOff sets.
	modeWithoutTunnel Mode
	// turnOff returns the commands that turn the tunnel off.
	turnOff func(target Mode, podRanges []netip.Prefix) []text.Command
	// addressAnnotations are the annotations in which the plugin records the addresses of a node that it uses.
	addressAnnotations []string
}

// TunnelPool returns the first pool whose packets all use a tunnel, or nil.
func (p *Plugin) TunnelPool() *Pool {
	return lists.First(p.Pools, func(pool Pool) bool { return pool.Mode == Tunnel })
}

// ModeWithoutTunnel returns the mode that a pool has after the commands of TurnOff. routerHasRoutes is true if the
// controller manager routes the nodes' pod CIDRs.
func (p *Plugin) ModeWithoutTunnel(routerHasRoutes bool) Mode {
	if p.Name == Cilium && routerHasRoutes && !p.OwnIPAM {
		return ViaRouter
	}
	return p.modeWithoutTunnel
}

// TurnOff returns the commands and comments that change the plugin to the result of ModeWithoutTunnel. podRanges have
// the addresses of all pods.
func (p *Plugin) TurnOff(target Mode, podRanges []netip.Prefix) []text.Command {
	return p.turnOff(target, podRanges)
}

// NodeAddresses returns the addresses through which the plugin sends to a node, if it records them. They need not be
// InternalIP addresses. Calico records the length of the subnet too; for flannel, each prefix is a single address.
func (p *Plugin) NodeAddresses(node *v1.Node) (all []netip.Prefix) {
	for _, key := range p.addressAnnotations {
		if prefix, err := netip.ParsePrefix(node.Annotations[key]); err == nil {
			all = append(all, prefix)
		} else if address, err := netip.ParseAddr(node.Annotations[key]); err == nil {
			all = append(all, netip.PrefixFrom(address, address.BitLen()))
		}
	}
	return all
}

// parsePrefixes returns the valid CIDRs among the texts.
func parsePrefixes(texts ...string) (all []netip.Prefix) {
	for _, one := range texts {
		if prefix, err := netip.ParsePrefix(one); err == nil && !slices.Contains(all, prefix.Masked()) {
			all = append(all, prefix.Masked())
		}
	}
	return all
}

// poolsLike returns a copy of the pool for each CIDR, or the pool itself if there is no CIDR.
func poolsLike(pool Pool, cidrs []netip.Prefix) []Pool {
	if len(cidrs) == 0 {
		return []Pool{pool}
	}
	return lists.Map(cidrs, func(cidr netip.Prefix) Pool { pool.CIDR = cidr; return pool })
}
