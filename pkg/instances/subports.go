package instances

import (
	"context"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"

	"underlay/internal/nodestate"
)

// Nova lists neither the addresses of a trunk's subports nor the names of their networks.

// NetworkNamer is an optional part of Cloud. Without it, a subport's network has a name only if some server has a port
// of its own there.
type NetworkNamer interface {
	// NetworkNames returns the names of the visible ones among the networks, by ID. One call for each 50.
	NetworkNames(ctx context.Context, ids []string) (map[string]string, error)
}

// nameSubportNetworks reads the names of the subports' networks, if [Networking] selects by name. After a failure it
// returns none, and Nodes keep the addresses that they show.
func (i *Instances) nameSubportNetworks(ctx context.Context, ports []Port) map[string]string {
	var ids []string
	for n := range ports {
		if ports[n].TrunkParent != "" {
			ids = append(ids, ports[n].NetworkID)
		}
	}
	namer, can := i.cloud.(NetworkNamer)
	if !can || len(ids) == 0 || !i.addrSelection.byName() {
		return nil
	}
	slices.Sort(ids)
	names, err := namer.NetworkNames(ctx, slices.Compact(ids))
	if err != nil {
		klog.FromContext(ctx).Error(err, "Cannot read the names of the networks of trunk subports")
	}
	return names
}

// withHiddenSubports returns the interfaces of a server. While Neutron shows none of its ports, nothing proves that a
// subport is gone, so the addresses of subports are those of the last time.
func (i *Instances) withHiddenSubports(node *v1.Node, server *Server, nics []nic) []nic {
	i.mu.Lock()
	defer i.mu.Unlock()
	key := nodeKey(node)
	if len(nics) > 0 || len(server.Addresses) == 0 || nodestate.Uninitialized(node) {
		i.subports[key] = slices.DeleteFunc(slices.Clone(nics), func(n nic) bool {
			return slices.ContainsFunc(n.fixedIPs, func(ip string) bool { return listsAddress(server, ip) })
		})
		return nics
	}
	if _, known := i.subports[key]; !known {
		i.subports[key] = presumedSubports(node, server, i.addrSelection)
	}
	return i.subports[key]
}

// presumedSubports returns the Node's InternalIPs that Nova does not list. It returns none if the address of the
// server's first interface is new: further interfaces come last, so that address has replaced one.
func presumedSubports(node *v1.Node, server *Server, choice selection) []nic {
	shown := shownBy(node.Status.Addresses)
	if fixed, _ := collect(server, nil, choice, shown); len(fixed) > 0 {
		if first := fixed[0]; choice.typeOn(first.network) == v1.NodeInternalIP && !shown.has(first.addr) {
			return nil
		}
	}
	var nics []nic
	for _, a := range shown {
		if ip := a.addr.String(); a.kind == v1.NodeInternalIP && !listsAddress(server, ip) {
			nics = append(nics, nic{fixedIPs: []string{ip}})
		}
	}
	return nics
}
