package cni

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"underlay/internal/text"
)

// ciliumNode has the ranges that Cilium's operator has assigned to a node.
type ciliumNode struct {
	metav1.ObjectMeta `json:"metadata"`

	Spec struct {
		IPAM struct {
			PodCIDRs []string `json:"podCIDRs"`
		} `json:"ipam"`
	} `json:"spec"`
}

// readCilium reads the keys that Cilium's chart writes (install/kubernetes/cilium/templates/cilium-configmap.yaml).
func (r Reader) readCilium(ctx context.Context, a agent) (*Plugin, error) {
	settings, err := r.configMap(ctx, a.Namespace, "cilium-config")
	if err != nil {
		return nil, err
	}
	data, p := settings.Data, &Plugin{Name: Cilium, modeWithoutTunnel: Direct, turnOff: setNativeRouting}
	if chained := data["cni-chaining-mode"]; chained != "" && chained != "none" && chained != "portmap" {
		return nil, fmt.Errorf("another plugin connects the nodes, because Cilium has cni-chaining-mode %s", chained)
	}
	var cidrs []netip.Prefix
	switch data["ipam"] {
	case "kubernetes":
	case "cluster-pool", "":
		p.OwnIPAM, p.Blocks = true, r.ciliumBlocks(ctx)
		if data["enable-ipv4"] != "false" {
			cidrs = parsePrefixes(strings.Fields(data["cluster-pool-ipv4-cidr"])...)
		}
		if data["enable-ipv6"] == "true" {
			cidrs = append(cidrs, parsePrefixes(strings.Fields(data["cluster-pool-ipv6-cidr"])...)...)
		}
		if len(cidrs) == 0 {
			return nil, fmt.Errorf("there is no cluster pool in ConfigMap %s/%s", a.Namespace, settings.Name)
		}
	default:
		return nil, fmt.Errorf("the IPAM mode %s of Cilium is not supported", data["ipam"])
	}
	p.Pools, p.TunnelAddresses = poolsLike(ciliumPool(data), cidrs), netip.PrefixFrom(netip.IPv4Unspecified(), 0)
	if data["underlay-protocol"] == "ipv6" || data["enable-ipv4"] == "false" {
		p.TunnelAddresses = netip.PrefixFrom(netip.IPv6Unspecified(), 0)
	}
	key := "routing-mode"
	if data[key] == "" {
		key = "tunnel"
	}
	p.NotApplied = r.notApplied(ctx, a, settings, key)
	return p, nil
}

// ciliumPool returns the mode. Before version 1.14, the key "tunnel" had both the mode and the protocol.
func ciliumPool(data map[string]string) Pool {
	native := data["routing-mode"] == "native" || data["routing-mode"] == "" && data["tunnel"] == "disabled"
	port, _ := strconv.Atoi(data["tunnel-port"]) // 0 stands for the default
	switch {
	case data["enable-wireguard"] == "true":
		return Pool{Mode: Tunnel, Encapsulation: WireGuard}
	case data["enable-ipsec"] == "true":
		return Pool{Mode: Tunnel, Encapsulation: IPsec}
	case native && data["auto-direct-node-routes"] == "true":
		return Pool{Mode: Direct}
	case native:
		return Pool{Mode: ViaRouter}
	case data["tunnel-protocol"] == "geneve" || data["tunnel"] == "geneve":
		return Pool{Mode: Tunnel, Encapsulation: Geneve, TunnelPort: cmp.Or(port, 6081)}
	}
	return Pool{Mode: Tunnel, Encapsulation: VXLAN, TunnelPort: cmp.Or(port, 8472)}
}

// ciliumBlocks returns the ranges of each node, or nil if they cannot be read.
func (r Reader) ciliumBlocks(ctx context.Context) map[string][]netip.Prefix {
	nodes, _, err := listCustom[ciliumNode](ctx, r.Dynamic, "ciliumnodes", schema.GroupVersion{Group: "cilium.io", Version: "v2"})
	if err != nil || len(nodes) == 0 {
		return nil
	}
	blocks := map[string][]netip.Prefix{}
	for i := range nodes {
		blocks[nodes[i].Name] = parsePrefixes(nodes[i].Spec.IPAM.PodCIDRs...)
	}
	return blocks
}

// setNativeRouting returns only comments, because a plain helm upgrade cuts off the nodes that still use the tunnel.
func setNativeRouting(target Mode, podRanges []netip.Prefix) []text.Command {
	lines := []text.Command{"# save these Cilium values as cilium-values.yaml:", "#   routingMode: native"}
	if target == Direct {
		lines = append(lines, "#   autoDirectNodeRoutes: true")
	}
	for _, cidr := range podRanges {
		if cidr.Addr().Is4() {
			lines = append(lines, text.Commandf("#   ipv4NativeRoutingCIDR: %s", cidr))
		} else {
			lines = append(lines, text.Commandf("#   ipv6NativeRoutingCIDR: %s", cidr))
		}
	}
	return append(lines, "# apply them as in docs/how-to/keep-your-cni-plugin.md#cilium-from-vxlan-to-routes")
}
