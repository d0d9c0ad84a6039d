package routes

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// place is where a pod CIDR is written: a port, or a router with a next hop.
type place struct {
	id  string
	hop netip.Addr
}

// sighting is a pod CIDR of one Node object: a node that registers again starts without sightings.
type sighting struct {
	node   types.UID
	prefix netip.Prefix
	// seenAs is the destination of the route, or the address pair that covered the prefix, which may be wider.
	seenAs netip.Prefix
	// missing is true once a later view did not have it.
	missing bool
}

// sightings are the wanted routes and address pairs that this process has seen in the cloud and has not removed. If one
// goes missing and is written again, somebody else has removed it. The ledger cannot show that, because it is written
// ahead of the cloud. Having been seen is not enough either: a read can show a write before its response arrives.
type sightings struct {
	mu   sync.Mutex
	seen map[place][]sighting
	// removals are the times at which our own removals began. For batchTime, a view may still show what they remove.
	removals map[place]time.Time
}

func newSightings() *sightings {
	return &sightings{seen: map[place][]sighting{}, removals: map[place]time.Time{}}
}

func indexOfSighting(all []sighting, node types.UID, prefix netip.Prefix) int {
	return slices.IndexFunc(all, func(s sighting) bool { return s.node == node && s.prefix == prefix })
}

// observe adds what a view shows, and drops what no node wants any more.
func (s *sightings) observe(obs *observation) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.removals, func(_ place, began time.Time) bool { return time.Since(began) > batchTime })
	before := s.seen
	s.seen = make(map[place][]sighting, len(before))
	keep := func(at place, node string, prefix, seenAs netip.Prefix, present bool) {
		uid := obs.nodes[node].UID
		_, removing := s.removals[at]
		switch i := indexOfSighting(before[at], uid, prefix); {
		case i >= 0 && !present:
			s.seen[at] = append(s.seen[at], sighting{uid, prefix, before[at][i].seenAs, true})
		case i >= 0 && before[at][i].missing: // the write that restores it may not have been answered yet
			s.seen[at] = append(s.seen[at], before[at][i])
		case i >= 0 || present && !removing:
			s.seen[at] = append(s.seen[at], sighting{uid, prefix, seenAs, false})
		}
	}
	keepPair := func(portID, node string, prefix netip.Prefix) {
		if port := obs.actual.ports.byID[portID]; obs.actual.filters(port) {
			covering, allowed := narrowestPair(port.AddressPairs, prefix)
			keep(place{id: portID}, node, prefix, covering, allowed)
		}
	}
	for i, route := range obs.desired.Wants {
		if !obs.actual.PairsOnly {
			keep(place{obs.actual.Router.ID, route.NextHop}, route.Node, route.Prefix, route.Prefix, obs.assessment.states[i].onRouter)
		}
		keepPair(route.PortID, route.Node, route.Prefix)
	}
	for _, p := range obs.clusterPairs.needed {
		keepPair(p.portID, p.node, p.prefix)
	}
}

// forget must be called before this process removes something from a place.
func (s *sightings) forget(at place) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.seen, at)
	s.removals[at] = time.Now()
}

// add notes what this process has written. If somebody had removed it, add returns what they removed.
func (s *sightings) add(at place, node types.UID, prefix netip.Prefix) (removed netip.Prefix, restored bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	written := sighting{node, prefix, prefix, false}
	i := indexOfSighting(s.seen[at], node, prefix)
	if i < 0 {
		s.seen[at] = append(s.seen[at], written)
		return netip.Prefix{}, false
	}
	before := s.seen[at][i]
	s.seen[at][i] = written
	return before.seenAs, before.missing
}
