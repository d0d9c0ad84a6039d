package routes

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
	"underlay/internal/step"
)

// With allow-cluster-cidr, the network plugin assigns pod addresses from anywhere in the cluster CIDRs, so the port of
// each node allows all of them. The functions in this file are pure.

// clusterPair is an address pair for a whole cluster CIDR that a node needs.
type clusterPair struct {
	node string
	allowance
}

// clusterPairs compares the address pairs for whole cluster CIDRs with what the nodes need.
type clusterPairs struct {
	// needed are the pairs of all nodes, and missing those that their ports lack. Both are empty without
	// allow-cluster-cidr.
	needed, missing []clusterPair
	// overlaps says why a cluster CIDR must not be added to any port.
	overlaps map[netip.Prefix]error
	// recorded are the ledger's entries.
	recorded map[allowance]bool
	// The other fields divide the ledger's entries. kept are on the ports of nodes, unused are on ports that have outlived
	// their Nodes, and obsolete are on no port.
	kept, unused, obsolete []allowance
}

// buildDesiredWithoutPodCIDRs replaces buildDesired when allow-cluster-cidr is set. No pod CIDR needs a route or an
// address pair then. All pod CIDRs are marked as unroutable, so that their existing pairs stay until their nodes are
// deleted.
func buildDesiredWithoutPodCIDRs(nodes []*v1.Node, clusterCIDRs []netip.Prefix, region string, ports *portIndex, attached routerSubnets) Desired {
	d := buildDesired(nil, clusterCIDRs, region, ports, attached)
	for _, node := range nodes {
		internal := internalIPs(node)
		ownPorts := portsOf(node, internal, ports, attached)
		if len(ownPorts) > 0 {
			d.nodesWithPorts++
		}
		if matchesPorts := d.addAddresses(node, internal, ownPorts); !matchesPorts && !Uninitialized(node) {
			d.addMismatchedNode(node)
		}
		for _, cidr := range node.Spec.PodCIDRs {
			if prefix, err := neutron.ParsePrefix(cidr); err == nil {
				d.PodCIDRs[prefix], d.Unroutable[prefix] = node.Name, true
			}
		}
	}
	return d
}

// podTrafficPorts returns those ports of a node that have one of its InternalIP addresses, since network plugins route
// to these. A server with one port leaves no choice, even before the node has addresses.
func podTrafficPorts(node *v1.Node, ownPorts []*Port) []*Port {
	if len(ownPorts) < 2 {
		return ownPorts
	}
	internal := internalIPs(node)
	if len(internal) == 0 && !Uninitialized(node) {
		return ownPorts
	}
	return slices.DeleteFunc(slices.Clone(ownPorts), func(port *Port) bool {
		return !slices.ContainsFunc(internal, func(addr netip.Addr) bool { return slices.Contains(port.Addresses(), addr.String()) })
	})
}

// addNode adds the pairs that a node needs. own are the ports of its server.
func (p *clusterPairs) addNode(node *v1.Node, ownPorts []*Port, clusterCIDRs []netip.Prefix, actual *Actual) {
	for _, port := range podTrafficPorts(node, ownPorts) {
		for _, prefix := range clusterCIDRs {
			needed := clusterPair{node.Name, allowance{port.ID, prefix}}
			p.needed = append(p.needed, needed)
			if !actual.allows(port.ID, prefix) {
				p.missing = append(p.missing, needed)
			}
		}
	}
}

// sortEntries divides the ledger's entries. nodePorts are the nodes by the IDs of their ports. If a node has not been matched
// with its ports yet, any port may be its own, and no pair counts as unused.
func (p *clusterPairs) sortEntries(entries map[allowance]bool, nodePorts map[string]*v1.Node, allMatched bool, actual *Actual) {
	pending := make(map[allowance]bool, len(p.missing))
	for _, m := range p.missing {
		pending[m.allowance] = true
	}
	for a := range entries {
		port := actual.ports.byID[a.portID]
		exists := actual.enforcesPairs(port) && hasPair(port.AddressPairs, a.prefix)
		switch node := nodePorts[a.portID]; {
		case exists && node != nil:
			p.kept = append(p.kept, a)
		case pending[a], node != nil && Uninitialized(node): // the entry is written before the pair
		case port != nil && node == nil && !allMatched:
		case exists:
			p.unused = append(p.unused, a)
		default:
			p.obsolete = append(p.obsolete, a)
		}
	}
}

// refusal returns why a pair may not be added, or nil. A pair from before the overlap is still restored, because the
// node's pods depend on it, and the other nodes have it too.
func (p *clusterPairs) refusal(pair clusterPair) error {
	if p.recorded[pair.allowance] {
		return nil
	}
	return p.overlaps[pair.prefix]
}

// writable returns those of the pairs that may be added.
func (p *clusterPairs) writable(pairs []clusterPair) []allowance {
	var all []allowance
	for _, m := range pairs {
		if p.refusal(m) == nil {
			all = append(all, m.allowance)
		}
	}
	return all
}

// steps returns the writes to ports, for a preview.
func (p *clusterPairs) steps() []step.Step {
	ports := map[string]*SetPairs{}
	for _, m := range p.missing {
		if p.refusal(m) == nil {
			ports[m.portID] = cmp.Or(ports[m.portID], &SetPairs{PortID: m.portID, Node: m.node})
			ports[m.portID].Add = append(ports[m.portID].Add, m.prefix.String())
		}
	}
	for _, a := range p.unused {
		ports[a.portID] = cmp.Or(ports[a.portID], &SetPairs{PortID: a.portID})
		ports[a.portID].Remove = append(ports[a.portID].Remove, a.prefix.String())
	}
	return portSteps(ports)
}

// problems returns the missing pairs that may not be added, for a preview.
func (p *clusterPairs) problems() []Problem {
	var all []Problem
	for _, m := range p.missing {
		if err := p.refusal(m); err != nil {
			all = append(all, Problem{Node: m.node, CIDR: m.prefix.String(), Err: fmt.Errorf("allow the cluster CIDR on node %s: %w", m.node, err)})
		}
	}
	slices.SortStableFunc(all, func(a, b Problem) int { return cmp.Compare(a.Node, b.Node) })
	return all
}
