package verify

import (
	"fmt"
	"slices"

	"underlay/cli/explain"
)

// The pattern of failed paths points at one node, but several faults together can make it point at a healthy node. So
// before the diagnosis names a cause that no API shows, such as a stopped agent, it checks each failed path for faults
// that the APIs show at either end.

// These are the components that packets pass on their way to a node or to its pods. The names are those of the hops in
// package explain.
var (
	hopsToNode = []string{"server", "port"}
	hopsToPods = []string{"server", "port", "router", "route", "address pairs"}
)

// faultyHop searches what `underlay explain` reports for the node, which is one hop for each component on the network
// path. Among the hops with the given names, it returns the first broken one, or else the first degraded one, or nil.
func (f *facts) faultyHop(n *node, names []string) *explain.Hop {
	chain := f.chains[n.Name]
	if chain == nil {
		return nil
	}
	for _, state := range []explain.State{explain.Broken, explain.Degraded} {
		for i := range chain.Hops {
			if hop := &chain.Hops[i]; hop.State == state && slices.Contains(names, hop.Hop) {
				return hop
			}
		}
	}
	return nil
}

// reportFaultVisibleInAPI checks whether the Kubernetes and OpenStack APIs show a fault that explains why a path got no
// answer. If there is one, it records the fault and returns true.
func (d *diagnosis) reportFaultVisibleInAPI(check string, p *path, protocol string) bool {
	atReceiver := hopsToPods
	if p.toNode() {
		atReceiver = hopsToNode
	}
	return d.reportFaultyHop(check, p, p.to, atReceiver) || d.reportFaultyHop(check, p, p.from, hopsToPods) || d.reportBlockingGroups(check, p, protocol, "no answer")
}

func (d *diagnosis) reportFaultyHop(check string, p *path, n *node, names []string) bool {
	hop := d.faultyHop(n, names)
	if hop == nil || p.sameNode() {
		return false
	}
	d.faultyNodes[n] = true
	d.add(check, n, fmt.Sprintf("%s: no answer; %s: %s", p, hop.Hop, hop.Evidence), findingFromHop(hop))
	return true
}

// reportBlockingGroups records the first port whose security groups certainly drop a path's packets, and reports whether
// there is one. It skips paths that may use a tunnel or that stay within a node, because security groups do not see their
// packets.
func (d *diagnosis) reportBlockingGroups(check string, p *path, protocol, symptom string) bool {
	untunneled := d.usesRouterRoute(p.to, p.ipv6()) || d.senderHasAddressPair(p)
	if p.sameNode() || !untunneled {
		return false
	}
	atFault, f := d.blockingGroups(p, protocol)
	if atFault == nil {
		return false
	}
	d.faultyNodes[atFault] = d.faultyNodes[atFault] || p.allProtocolsFailed()
	d.add(check, atFault, p.String()+": "+symptom, f)
	return true
}

// blockingGroups returns the first node whose security groups certainly drop a path's packets, and the finding. The
// node is nil if there is none.
func (f *facts) blockingGroups(p *path, protocol string) (*node, Finding) {
	for _, packet := range f.packetsAtPorts(p, protocol) {
		if dropped := f.findGroupDrop(packet); dropped != nil && dropped.certain {
			if dropped.peerAtFault {
				return packet.peer, dropped.Finding
			}
			return packet.at, dropped.Finding
		}
	}
	return nil, Finding{}
}
