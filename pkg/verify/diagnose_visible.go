package verify

import (
	"fmt"
	"slices"

	"underlay/pkg/explain"
)

// The pattern of losses points at one node, and several faults together can make it point at a sound one. So before a
// cause is named that no API shows, such as a stopped agent, each lost path is held against what the APIs show of both
// its ends.

// The hops of a node's chain that packets pass, by their names in explain.
var (
	hopsToNode = []string{"server", "port"}
	hopsToPods = []string{"server", "port", "router", "route", "address pairs"}
)

// faultyHop returns the first of the named hops of a node that is broken, else the first that is degraded, or nil.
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

// blameVisible records a fault that the APIs show on a path without any answer, and reports whether there is one.
func (d *diagnosis) blameVisible(check string, p *path, protocol string) bool {
	atReceiver := hopsToPods
	if p.toNode() {
		atReceiver = hopsToNode
	}
	return d.blameHop(check, p, p.to, atReceiver) || d.blameHop(check, p, p.from, hopsToPods) || d.blameGroups(check, p, protocol, "no answer")
}

func (d *diagnosis) blameHop(check string, p *path, n *node, names []string) bool {
	hop := d.faultyHop(n, names)
	if hop == nil || p.sameNode() {
		return false
	}
	d.blamed[n] = true
	d.add(check, n, fmt.Sprintf("%s: no answer; %s: %s", p, hop.Hop, hop.Evidence), fromHop(hop))
	return true
}

// blameGroups records the first security groups that certainly drop a path's packets, and reports whether any do. Groups
// do not see into a tunnel, nor what stays within a node.
func (d *diagnosis) blameGroups(check string, p *path, protocol, symptom string) bool {
	bare := d.routed(p.to, p.ipv6()) || d.paired(p)
	if p.sameNode() || !bare {
		return false
	}
	for _, l := range d.legs(p, protocol) {
		if dropped := d.dropAt(l); dropped != nil && dropped.certain {
			atFault := l.at
			if dropped.ofPeer {
				atFault = l.peer
			}
			d.blamed[atFault] = d.blamed[atFault] || p.allProtocolsFailed()
			d.add(check, atFault, p.String()+": "+symptom, dropped.Finding)
			return true
		}
	}
	return false
}
