package routes

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

// writeTarget identifies where a pod CIDR is written. For an address pair, id is the port's ID. For a route, id is the
// router's ID and nextHop is set.
type writeTarget struct {
	id      string
	nextHop netip.Addr
}

// seenPrefix records that the route or the address pair for a pod CIDR has existed. The record has the Node's UID, so
// it does not apply to a node that registers again under the same name.
type seenPrefix struct {
	node   types.UID
	prefix netip.Prefix
	// seenAs is the destination of the route, or the address pair that covered the prefix, which may be wider.
	seenAs netip.Prefix
	// missing is true if a later observation no longer had the route or the address pair.
	missing bool
}

// removalDetector detects that another client has removed a desired route or address pair. It remembers those that this
// process has seen in the cloud and has not removed itself. If one of them goes missing and is then written again,
// another client must have removed it.
//
// The ledger cannot reveal such a removal, because its entries are written before the routes and pairs exist. A write
// counts as a repair only if the route or pair was also seen missing. Having seen it exist is not enough, because a
// read can show the result of the first write before the response to that write arrives.
type removalDetector struct {
	mu   sync.Mutex
	seen map[writeTarget][]seenPrefix
	// ownRemovals has the times at which this process began to remove a route or an address pair. For up to batchTimeout,
	// an observation may still show what is being removed.
	ownRemovals map[writeTarget]time.Time
}

func newRemovalDetector() *removalDetector {
	return &removalDetector{seen: map[writeTarget][]seenPrefix{}, ownRemovals: map[writeTarget]time.Time{}}
}

func indexOfSeenPrefix(all []seenPrefix, node types.UID, prefix netip.Prefix) int {
	return slices.IndexFunc(all, func(s seenPrefix) bool { return s.node == node && s.prefix == prefix })
}

// observe records which desired routes and address pairs exist or are missing, and forgets those that are no longer
// desired.
func (s *removalDetector) observe(obs *observation) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.ownRemovals, func(_ writeTarget, began time.Time) bool { return time.Since(began) > batchTimeout })
	before := s.seen
	s.seen = make(map[writeTarget][]seenPrefix, len(before))
	keep := func(target writeTarget, node string, prefix, seenAs netip.Prefix, present bool) {
		uid := obs.nodes[node].UID
		_, removing := s.ownRemovals[target]
		switch i := indexOfSeenPrefix(before[target], uid, prefix); {
		case i >= 0 && !present:
			s.seen[target] = append(s.seen[target], seenPrefix{uid, prefix, before[target][i].seenAs, true})
		case i >= 0 && before[target][i].missing:
			// Keep the entry marked as missing, because the write that restored the route or pair may not have been answered
			// yet.
			s.seen[target] = append(s.seen[target], before[target][i])
		case i >= 0 || present && !removing:
			s.seen[target] = append(s.seen[target], seenPrefix{uid, prefix, seenAs, false})
		}
	}
	keepPair := func(portID, node string, prefix netip.Prefix) {
		if port := obs.actual.ports.Port(portID); obs.actual.enforcesPairs(port) {
			covering, allowed := narrowestPair(port.AddressPairs, prefix)
			keep(writeTarget{id: portID}, node, prefix, covering, allowed)
		}
	}
	for i, route := range obs.desired.Wants {
		if !obs.actual.PairsOnly {
			keep(writeTarget{obs.actual.Router.ID, route.NextHop}, route.Node, route.Prefix, route.Prefix, obs.assessment.states[i].onRouter)
		}
		keepPair(route.PortID, route.Node, route.Prefix)
	}
	for _, p := range obs.clusterPairs.desired {
		keepPair(p.portID, p.node, p.prefix)
	}
}

// noteOwnRemoval must be called before this process removes a route from a router or an address pair from a port, so
// that the removal is not attributed to another client.
func (s *removalDetector) noteOwnRemoval(target writeTarget) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.seen, target)
	s.ownRemovals[target] = time.Now()
}

// noteWrite records that this process has written a route or an address pair. If the write restores one that another
// client had removed, restored is true, and removed is the prefix that was removed.
func (s *removalDetector) noteWrite(target writeTarget, node types.UID, prefix netip.Prefix) (removed netip.Prefix, restored bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	written := seenPrefix{node, prefix, prefix, false}
	i := indexOfSeenPrefix(s.seen[target], node, prefix)
	if i < 0 {
		s.seen[target] = append(s.seen[target], written)
		return netip.Prefix{}, false
	}
	before := s.seen[target][i]
	s.seen[target][i] = written
	return before.seenAs, before.missing
}
