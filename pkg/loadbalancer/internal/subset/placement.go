package subset

import (
	"cmp"
	"math"
	"slices"

	"underlay/internal/lists"
)

// shortlistFactor is the size of a Service's shortlist, as a multiple of its limit. A node is a member of at most about
// this many times its even share of the Services.
const shortlistFactor = 2

// add makes up to count eligible nodes members, and returns how many it has added. leaving are members whose places they
// take, and which therefore do not count for their zones and hosts.
func (c *chooser) add(count int, leaving []*Node, eligible func(*Node) bool) (added int) {
	if count <= 0 {
		return 0
	}
	candidates := lists.Filter(c.nodes, func(n *Node) bool { return !n.Member && eligible(n) })
	if len(candidates) == 0 {
		return 0
	}
	p := c.newPlacement()
	for _, n := range leaving {
		p.count(n, -1)
	}
	c.sortByHash(candidates)
	for ; added < count && len(candidates) > 0; added++ {
		best := slices.MinFunc(candidates, p.compare)
		best.Member = true
		p.count(best, 1)
		candidates = slices.DeleteFunc(candidates, isMember)
	}
	return added
}

// placement ranks the candidates for the next place.
type placement struct {
	shortlisted map[*Node]bool
	// nodesInZone counts all nodes, and the other two maps count the members.
	nodesInZone, inZone, onHost map[string]int
	// maxOnHost is the number of members from which a host is avoided.
	maxOnHost int
	// prefersNewest is false for a Service's first members, so that old nodes get their share.
	prefersNewest bool
}

func (c *chooser) newPlacement() *placement {
	p := &placement{shortlisted: map[*Node]bool{}, nodesInZone: map[string]int{}, inZone: map[string]int{}, onHost: map[string]int{}, prefersNewest: !c.isNew}
	zones, hosts := map[string][]*Node{}, map[string]bool{}
	for _, n := range c.nodes {
		zones[n.Zone], hosts[n.Host] = append(zones[n.Zone], n), true
		if n.Member {
			p.count(n, 1)
		}
	}
	// The shortlist leaves out some nodes even in a cluster that is not much larger than the limit.
	share := min(shortlistFactor*float64(c.Limit), float64(len(c.nodes)+c.Limit)/2) / float64(len(c.nodes))
	for zone, nodes := range zones {
		p.nodesInZone[zone] = len(nodes)
		// Services round differently, so that the only node of a zone is not on all shortlists.
		rounding := float64(Hash(c.Service, zone)) / math.MaxUint64
		c.sortByHash(nodes)
		for _, n := range nodes[:min(int(share*float64(len(nodes))+rounding), len(nodes))] {
			p.shortlisted[n] = true
		}
	}
	// A stricter bound would often rule out the new node in a rolling replacement.
	p.maxOnHost = min(shortlistFactor*c.Limit/len(hosts)+2, (c.Limit+1)/2)
	return p
}

// count adds a member to its zone and host, or with a negative change removes it.
func (p *placement) count(n *Node, change int) {
	p.inZone[n.Zone] += change
	if n.Host != "" {
		p.onHost[n.Host] += change
	}
}

// compare returns a negative number if a is the better candidate. Zones get members in proportion to their nodes.
func (p *placement) compare(a, b *Node) int {
	byAge := 0
	if p.prefersNewest {
		byAge = b.Created.Compare(a.Created)
	}
	return cmp.Or(
		TrueFirst(!a.Avoided, !b.Avoided),
		TrueFirst(p.onHost[a.Host] < p.maxOnHost, p.onHost[b.Host] < p.maxOnHost),
		TrueFirst(p.shortlisted[a], p.shortlisted[b]),
		cmp.Compare(p.inZone[a.Zone]*p.nodesInZone[b.Zone], p.inZone[b.Zone]*p.nodesInZone[a.Zone]),
		byAge,
		cmp.Compare(p.onHost[a.Host], p.onHost[b.Host]),
	)
}
