package routes

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
	"underlay/internal/nodestate"
	"underlay/internal/step"
)

// With allow-cluster-cidr, the network plugin assigns pod addresses from anywhere in the cluster CIDRs, so the port of
// each node allows all of them. The functions in this file are pure.

// clusterPair is an address pair for a whole cluster CIDR that a node needs.
type clusterPair struct {
	node string
	portPrefix
}

// clusterPairPlan is the comparison of the desired and the actual address pairs for whole cluster CIDRs.
type clusterPairPlan struct {
	// desired are the pairs that all nodes need, and missing are those of them that the ports lack. Both are empty
	// without allow-cluster-cidr.
	desired, missing []clusterPair
	// overlaps has an error for each cluster CIDR that overlaps a subnet of a node, and so must not be added to any port.
	overlaps map[netip.Prefix]error
	// recorded are the address pairs that the ledger lists as added by this cluster.
	recorded map[portPrefix]bool
	// kept, unused and obsolete classify the ledger's entries. A kept pair is on the port of a node, an unused pair is on
	// a port whose Node was deleted, and an obsolete entry has no pair on any port.
	kept, unused, obsolete []portPrefix
}

// buildDesiredWithoutPodCIDRs replaces buildDesired when allow-cluster-cidr is set. No pod CIDR needs a route or an
// address pair then. All pod CIDRs are marked as unroutable, so that their existing pairs stay until their nodes are
// deleted.
func buildDesiredWithoutPodCIDRs(nodes []*v1.Node, clusterCIDRs []netip.Prefix, region string, ports *neutron.PortIndex, attached routerSubnets) Desired {
	d := buildDesired(nil, clusterCIDRs, region, ports, attached)
	for _, node := range nodes {
		internal := internalIPs(node)
		ownPorts := NodePorts(node, ports, attached.isOnRouter)
		if len(ownPorts) > 0 {
			d.nodesWithPorts++
		}
		if matchesPorts := d.addAddresses(node, internal, ownPorts); !matchesPorts && !nodestate.Uninitialized(node) {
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

// addNode adds the address pairs that a node needs. ownPorts are the ports of its server.
func (p *clusterPairPlan) addNode(node *v1.Node, ownPorts []*neutron.Port, clusterCIDRs []netip.Prefix, actual *Actual) {
	for _, port := range PodTrafficPorts(node, ownPorts) {
		for _, prefix := range clusterCIDRs {
			pair := clusterPair{node.Name, portPrefix{port.ID, prefix}}
			p.desired = append(p.desired, pair)
			if !actual.allows(port.ID, prefix) {
				p.missing = append(p.missing, pair)
			}
		}
	}
}

// classifyEntries adds each address pair that is recorded in the ledger to p.kept, p.unused or p.obsolete. entries is
// the set of these pairs, and nodePorts maps port IDs to their nodes.
// allMatched is false if the ports of some uninitialized node have not been found yet. Any port may then belong to that
// node, so no pair counts as unused.
func (p *clusterPairPlan) classifyEntries(entries map[portPrefix]bool, nodePorts map[string]*v1.Node, allMatched bool, actual *Actual) {
	pending := make(map[portPrefix]bool, len(p.missing))
	for _, m := range p.missing {
		pending[m.portPrefix] = true
	}
	for pair := range entries {
		port := actual.ports.Port(pair.portID)
		exists := actual.enforcesPairs(port) && hasPair(port.AddressPairs, pair.prefix)
		switch node := nodePorts[pair.portID]; {
		case exists && node != nil:
			p.kept = append(p.kept, pair)
		case pending[pair], node != nil && nodestate.Uninitialized(node): // the pair may follow, because its ledger entry is written first
		case port != nil && node == nil && !allMatched:
		case exists:
			p.unused = append(p.unused, pair)
		default:
			p.obsolete = append(p.obsolete, pair)
		}
	}
}

// overlapError returns an error if the address pair must not be added because its CIDR overlaps a subnet of a node. It
// returns nil for a pair that is already in the ledger. Such a pair is older than the overlap and must still be
// restored, because the node's pods depend on it and the other nodes have it too.
func (p *clusterPairPlan) overlapError(pair clusterPair) error {
	if p.recorded[pair.portPrefix] {
		return nil
	}
	return p.overlaps[pair.prefix]
}

// writable returns the given address pairs, except those that must not be added because they overlap a subnet of a
// node.
func (p *clusterPairPlan) writable(pairs []clusterPair) []portPrefix {
	var all []portPrefix
	for _, m := range pairs {
		if p.overlapError(m) == nil {
			all = append(all, m.portPrefix)
		}
	}
	return all
}

// steps returns the port updates that add the missing address pairs and remove the unused ones. Controller.Preview
// shows them.
func (p *clusterPairPlan) steps() []step.Step {
	ports := map[string]*SetPairs{}
	for _, m := range p.missing {
		if p.overlapError(m) == nil {
			ports[m.portID] = cmp.Or(ports[m.portID], &SetPairs{PortID: m.portID, Node: m.node})
			ports[m.portID].Add = append(ports[m.portID].Add, m.prefix.String())
		}
	}
	for _, pair := range p.unused {
		ports[pair.portID] = cmp.Or(ports[pair.portID], &SetPairs{PortID: pair.portID})
		ports[pair.portID].Remove = append(ports[pair.portID].Remove, pair.prefix.String())
	}
	return portSteps(ports)
}

// problems returns a Problem for each missing address pair that must not be added because it overlaps a subnet of a
// node. Controller.Preview shows them.
func (p *clusterPairPlan) problems() []Problem {
	var all []Problem
	for _, m := range p.missing {
		if err := p.overlapError(m); err != nil {
			all = append(all, Problem{Node: m.node, CIDR: m.prefix.String(), Err: fmt.Errorf("allow the cluster CIDR on node %s: %w", m.node, err)})
		}
	}
	slices.SortStableFunc(all, func(a, b Problem) int { return cmp.Compare(a.Node, b.Node) })
	return all
}
