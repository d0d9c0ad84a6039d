// Package subset chooses the nodes that are members of a Service's pools, if the cluster has more nodes than the Service's
// limit. It makes no API calls. docs/adr/0013-a-subset-of-the-nodes.md has the reasons for its rules.
package subset

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	"underlay/internal/lists"
)

// Node is a node that can be a member.
type Node struct {
	// Zone and Host are empty if they are unknown.
	Name, Zone, Host string
	Created          time.Time
	// Member is true if the node is a member. OnTrial is true if the member was added by the action Widen.
	Member, OnTrial bool
	// Draining is true if the node gets no new connections. It stays a member, but does not count towards the limit.
	Draining bool
	// NotReady is true if the Ready condition is not True. ReadinessChanged is the condition's last transition.
	NotReady         bool
	ReadinessChanged time.Time
	ControlPlane     bool
	// Avoided is true if the node becomes a member only if no other node is left, for example because it is cordoned.
	Avoided bool
	// Health is the number of pools whose health checks the member passes. It is 0 for all nodes if no member fails.
	Health int
	// HasPod is true if the node runs a ready pod of the Service. Only Widen uses it.
	HasPod bool
}

// Request holds the parameters of a choice.
type Request struct {
	// Service is the Service's namespace and name.
	Service string
	// Limit is the number of usable members that the Service should have. It is positive.
	Limit  int
	Now    time.Time
	Search Search
}

// Result describes a choice.
type Result struct {
	// Reselected is true if members were exchanged because of their Ready condition or their health checks.
	Reselected bool
	// RecheckAfter is the time after which the choice may change although no node does, or 0.
	RecheckAfter time.Duration
}

// Choose sets Member and OnTrial on the nodes that should be members, and clears them on the others. The result does not
// depend on the order of the nodes.
func Choose(r Request, nodes []*Node) (result Result) {
	if len(nodes) <= r.Limit {
		for _, n := range nodes {
			n.Member, n.OnTrial = true, false
		}
		return result
	}
	c := &chooser{Request: r, nodes: lists.Filter(nodes, func(n *Node) bool { return !n.Draining })}
	c.isNew = !slices.ContainsFunc(nodes, isMember)
	if r.Search == Narrow {
		result.Reselected = c.narrow()
	}
	c.fill()
	result.Reselected = c.replaceNotReady() || result.Reselected
	if r.Search == Widen {
		result.Reselected = c.widen() || result.Reselected
	}
	result.RecheckAfter = c.timeUntilReadinessSettles()
	return result
}

// chooser holds the state of one call of Choose.
type chooser struct {
	Request
	// nodes are the nodes that are not draining.
	nodes []*Node
	// isNew is true if the Service had no members.
	isNew bool
}

func isMember(n *Node) bool { return n.Member }
func isReady(n *Node) bool  { return !n.NotReady }

func (c *chooser) members() []*Node { return lists.Filter(c.nodes, isMember) }

// fill gives the free places to Ready nodes. Other nodes get them only if no node is Ready, as in a new cluster.
func (c *chooser) fill() {
	anyReady := slices.ContainsFunc(c.nodes, isReady)
	c.add(c.Limit-len(c.members()), nil, func(n *Node) bool { return isReady(n) || !anyReady })
}

// Hash returns a number that orders names in a way that is the same in every process, and differs between Services.
func Hash(service, name string) uint64 {
	sum := sha256.Sum256([]byte(service + "\x00" + name))
	return binary.BigEndian.Uint64(sum[:])
}

// sortByHash sorts the nodes in the Service's order.
func (c *chooser) sortByHash(nodes []*Node) {
	hashes := make(map[*Node]uint64, len(nodes))
	for _, n := range nodes {
		hashes[n] = Hash(c.Service, n.Name)
	}
	slices.SortFunc(nodes, func(a, b *Node) int { return cmp.Compare(hashes[a], hashes[b]) })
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
