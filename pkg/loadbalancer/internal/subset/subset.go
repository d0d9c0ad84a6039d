// Package subset chooses the nodes that get the new connections of a Service with externalTrafficPolicy=Cluster. It makes
// no API calls. docs/adr/0013-a-subset-of-the-nodes.md has the reasons for its rules.
package subset

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
)

// Request holds the parameters of a choice.
type Request struct {
	// Service is the Service's namespace and name.
	Service string
	// Limit is the number of usable members that the Service should have. It is positive.
	Limit int
	// Minimal restricts the choice to the changes that failures and deletions require: a cordon drains no member, and a
	// full pool takes no sample.
	Minimal bool
	Now     time.Time
	Search  Search
}

// Result describes a choice.
type Result struct {
	// Reselected is true if members were exchanged because of their status or their health checks, and not only because
	// their nodes are down.
	Reselected bool
	// RecheckAfter is the time after which the choice may change although no node does, or 0.
	RecheckAfter time.Duration
}

// Choose updates Role and OnTrial of the nodes. The result does not depend on the order of the nodes.
func Choose(r Request, nodes []*Node) (result Result) {
	c := newChooser(r, nodes)
	if r.Search == Narrow {
		result.Reselected = c.narrow()
	}
	if len(c.members()) <= c.Limit {
		c.endTrial()
	}
	unusable := c.drainUnusableMembers()
	if !c.Minimal {
		c.addSample()
	}
	c.fill()
	if allDisabled := len(c.members()) > 0 && !slices.ContainsFunc(c.nodes, carriesTraffic); !allDisabled || len(unusable) > 0 {
		result.Reselected = c.useReserve(unusable) || result.Reselected
		c.fillEmptyPool(unusable)
		c.keepFailingMembers(unusable)
	}
	if r.Search == Widen {
		result.Reselected = c.widen() || result.Reselected
	}
	for n := range unusable {
		result.Reselected = result.Reselected || !isServing(n) && n.Condition != Down
	}
	result.RecheckAfter = c.timeUntilNextChange()
	return result
}

// chooser holds the state of one call of Choose.
type chooser struct {
	Request
	// nodes are in the Service's order.
	nodes []*Node
	// controlPlaneOutage is the result of mayBeControlPlaneOutage.
	controlPlaneOutage bool
}

func newChooser(r Request, nodes []*Node) *chooser {
	for _, n := range nodes {
		n.hash = Hash(r.Service, n.Name)
	}
	c := &chooser{Request: r, nodes: slices.Clone(nodes)}
	slices.SortFunc(c.nodes, func(a, b *Node) int { return cmp.Compare(a.hash, b.hash) })
	c.controlPlaneOutage = c.mayBeControlPlaneOutage()
	return c
}

func (c *chooser) members() []*Node { return lists.Filter(c.nodes, isServing) }

// canJoin reports whether the node may start to get connections.
func (c *chooser) canJoin(n *Node) bool {
	return !isServing(n) && n.Usable() && c.timeUntil(n, n.RejoinDelay) == 0
}

// serve gives connections to the first candidates, until the pool has size members.
func (c *chooser) serve(candidates []*Node, size int) {
	for _, n := range candidates[:min(max(size-len(c.members()), 0), len(candidates))] {
		n.Role = Serving
	}
}

// drainUnusableMembers drains the members that cannot forward connections or are about to leave, and returns them. A
// member stays if it passes more health checks than all usable members, because it may be the only one that the load
// balancer reaches. A disabled member stays too, because a provider that cannot drain would lose that setting.
func (c *chooser) drainUnusableMembers() sets.Set[*Node] {
	unusable, bestHealth := sets.New[*Node](), 0
	for _, n := range c.members() {
		stays := n.Departure == Staying || n.Departure == Cordoned && c.Minimal
		if stays && c.appearsToForward(n) {
			bestHealth = max(bestHealth, n.Health)
		} else {
			unusable.Insert(n)
		}
	}
	for n := range unusable {
		mayStay := n.Departure != Removing && n.Condition != Down
		if mayStay && (n.Health > bestHealth || n.Disabled) {
			unusable.Delete(n)
		} else {
			n.Role, n.OnTrial = Drained, false
		}
	}
	return unusable
}

// addSample adds the first nodes of the Service's order, up to half the limit, and the first node of each zone that has no
// member. Without them, a full pool would stay on the nodes that happened to exist when it was filled.
func (c *chooser) addSample() {
	// A node that has just failed keeps its position, so that no other node is added if it recovers.
	order := lists.Filter(c.nodes, func(n *Node) bool { return !n.Avoided && n.Departure == Staying && c.appearsToForward(n) })
	for _, n := range lists.Filter(order[:min(c.Limit/2, len(order))], c.canJoin) {
		n.Role = Serving
	}
	zones := sets.New(lists.Map(c.members(), func(n *Node) string { return n.Zone })...)
	for _, n := range order {
		if !zones.Has(n.Zone) && c.canJoin(n) {
			n.Role = Serving
			zones.Insert(n.Zone)
		}
	}
}

// fill restores the drained members that are usable again, and gives the free places to other usable nodes. It removes the
// drained members that would make the pool larger than one and a half times its limit.
func (c *chooser) fill() {
	returning := lists.Filter(c.nodes, func(n *Node) bool { return n.Role == Drained && c.canJoin(n) })
	for _, n := range returning {
		n.Role = NoMember
	}
	c.serve(returning, c.Limit+c.Limit/2)

	candidates := lists.Filter(c.nodes, c.canJoin)
	slices.SortStableFunc(candidates, func(a, b *Node) int { return TrueFirst(!a.Avoided, !b.Avoided) })
	c.serve(candidates, c.Limit)
}

// Hash returns a number that orders names in a way that is the same in every process, and differs between Services.
func Hash(service, name string) uint64 {
	sum := sha256.Sum256([]byte(service + "\x00" + name))
	return binary.BigEndian.Uint64(sum[:])
}

// TrueFirst compares two conditions, so that true sorts before false.
func TrueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	default:
		return 1
	}
}
