package instances

import (
	"context"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/klog/v2"

	"underlay/internal/neutron"
	"underlay/internal/nodestate"
)

// Nova lists neither the addresses of a trunk's subports nor the names of their networks, so both must come from
// Neutron.

// readSubportNetworkNames reads the names of the subports' networks, keyed by ID, if [Networking] selects addresses by
// network name. After a failure it returns no names, and Nodes then keep the subport addresses in their status.
func (i *Instances) readSubportNetworkNames(ctx context.Context, ports []neutron.Port) map[string]string {
	var ids []string
	for n := range ports {
		if ports[n].TrunkParent != "" {
			ids = append(ids, ports[n].NetworkID)
		}
	}
	if len(ids) == 0 || !i.addressSelector.selectsByNetworkName() {
		return nil
	}
	slices.Sort(ids)
	names, err := i.cloud.NetworkNames(ctx, slices.Compact(ids))
	if err != nil {
		klog.FromContext(ctx).Error(err, "Cannot read the names of the networks of trunk subports")
	}
	return names
}

// withLastKnownSubports returns nics, and remembers the subports among them. There is one exception: Neutron may return
// no port for the server of an initialized Node, although Nova lists addresses for the server. The function then
// returns the subports that were last seen, because nothing proves that they were removed.
func (i *Instances) withLastKnownSubports(node *v1.Node, server *Server, nics []nic) []nic {
	i.mu.Lock()
	defer i.mu.Unlock()
	key := nodeKey(node)
	if len(nics) > 0 || len(server.Addresses) == 0 || nodestate.Uninitialized(node) {
		i.subports[key] = slices.DeleteFunc(slices.Clone(nics), func(n nic) bool {
			return slices.ContainsFunc(n.fixedIPs, func(ip string) bool { return novaListsAddress(server, ip) })
		})
		return nics
	}
	if _, known := i.subports[key]; !known {
		i.subports[key] = inferSubports(node, server, i.addressSelector)
	}
	return i.subports[key]
}

// inferSubports guesses the subports of a server whose ports this process has never seen: it takes each InternalIP of
// the Node that Nova does not list to be a subport's address.
//
// It returns nothing if the Node lacks the address of the server's first interface. Nova lists added interfaces last,
// so the first interface cannot be new and its address must have changed. The Node's old address would then be mistaken
// for a subport's address.
func inferSubports(node *v1.Node, server *Server, selector addressSelector) []nic {
	inStatus := parseStatusAddresses(node.Status.Addresses)
	if fixed, _ := collectAddresses(server, nil, selector, inStatus); len(fixed) > 0 {
		if first := fixed[0]; selector.typeOnNetwork(first.network) == v1.NodeInternalIP && !inStatus.contains(first.addr) {
			return nil
		}
	}
	var nics []nic
	for _, a := range inStatus {
		if ip := a.addr.String(); a.kind == v1.NodeInternalIP && !novaListsAddress(server, ip) {
			nics = append(nics, nic{fixedIPs: []string{ip}})
		}
	}
	return nics
}
