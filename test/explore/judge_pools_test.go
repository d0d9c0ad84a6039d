package explore

import (
	"cmp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
	"underlay/test/explore/packet"
)

// defaultLimit is the default of max-member-nodes. No history has that many nodes.
const defaultLimit = "25"

// bounded reports whether the pools of a Service take only a limited number of nodes.
func (wish wish) bounded() bool { return wish.served && wish.limit > 0 && !wish.local && !wish.pods }

// leavesNodesOut reports whether a limit is small enough to matter in a history.
func (wish wish) leavesNodesOut() bool { return wish.bounded() && wish.limit < number(defaultLimit) }

// memberNodes returns the names of the nodes whose member in a pool (nil: none) matches.
func (n network) memberNodes(pool *simulator.PoolState, matches func(simulator.MemberState) bool) []string {
	if pool == nil {
		return nil
	}
	var names []string
	for _, m := range pool.Members {
		if node := n.Deliver(packet.Packet{To: m.Address}).Node; node != "" && matches(m) {
			names = append(names, node)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func anyMember(simulator.MemberState) bool { return true }

func getsTraffic(m simulator.MemberState) bool {
	return m.Weight > 0 && m.AdminStateUp && m.ProvisioningStatus != "ERROR"
}

// servicePools returns the pools of a Service's ports at the address that it shows.
func (n network) servicePools(s *v1.Service) []*simulator.PoolState {
	var pools []*simulator.PoolState
	for _, port := range s.Spec.Ports {
		if t := partsAt(n.balancerAt(shown(s)), port); t.pool != nil && holds(key(s), t.listener) {
			pools = append(pools, t.pool)
		}
	}
	return pools
}

// serviceNodes returns the names of the nodes with a matching member in any pool of a Service.
func (n network) serviceNodes(s *v1.Service, matches func(simulator.MemberState) bool) []string {
	var names []string
	for _, pool := range n.servicePools(s) {
		names = append(names, n.memberNodes(pool, matches)...)
	}
	return names
}

// managedGroup returns the newest security group that has the Service's UID in its name, or nil.
func (w *world) managedGroup(n network, s *v1.Service) *simulator.SecurityGroupState {
	for i, g := range slices.Backward(n.Groups) {
		if !w.foreign[g.ID] && strings.Contains(g.Name, string(s.UID)) {
			return &n.Groups[i]
		}
	}
	return nil
}

// carries reports whether the port of a node has a security group.
func (w *world) carries(n network, node string, group *simulator.SecurityGroupState) bool {
	return slices.ContainsFunc(n.Ports, func(p simulator.PortState) bool {
		return p.DeviceID == w.servers[node].ID && slices.Contains(p.SecurityGroups, group.ID)
	})
}

// noteMembers remembers the nodes that are members now, and the Services whose pools have room for all nodes.
func (w *world) noteMembers(n network) {
	for _, s := range n.Services {
		if wish := w.wish(&s); !wish.bounded() || len(w.eligible(n, &s)) <= wish.limit {
			w.record(key(&s)).hadRoom = true
		}
	}
	for _, b := range n.Balancers {
		for _, pool := range b.Pools {
			r := w.records[serviceIn(pool.Name)]
			for _, node := range n.memberNodes(&pool, anyMember) {
				if id := w.servers[node].ID; r != nil && !slices.Contains(r.members, id) {
					r.members = append(r.members, id)
				}
			}
		}
	}
}

// judgePools: at rest, the ports of a Service use the same nodes, and only present and former members have its managed
// group. If its pools have had room for all nodes, any node that is not excluded may have the group.
func (w *world) judgePools(n network) *breach {
	for _, s := range n.Services {
		pools := n.servicePools(&s)
		if !w.wish(&s).leavesNodesOut() || len(pools) == 0 || len(w.obstacles(n, &s)) > 0 {
			continue
		}
		weighted := func(m simulator.MemberState) bool { return m.Weight > 0 || w.disabled[m.Address] }
		first := n.memberNodes(pools[0], weighted)
		for _, pool := range pools[1:] {
			if other := n.memberNodes(pool, weighted); !slices.Equal(first, other) {
				return newBreach("Progress", "the ports of %s use different nodes: %v and %v", key(&s), first, other)
			}
		}
		group, members := w.managedGroup(n, &s), n.serviceNodes(&s, anyMember)
		if group == nil || !w.groups {
			continue
		}
		for _, node := range n.Nodes {
			r := w.record(key(&s))
			wasWanted := r.hadRoom || slices.Contains(r.members, w.servers[node.Name].ID)
			mayHaveIt := slices.Contains(members, node.Name) || draining(&node) || wasWanted && !excluded(&node)
			if w.carries(n, node.Name, group) && !mayHaveIt {
				return newBreach("No leak", "%s is not a member of %s, and has its security group", node.Name, key(&s))
			}
		}
	}
	return nil
}

// judgeGroupFirst: no write lets a Service send traffic to a node that lacks its managed group.
func (w *world) judgeGroupFirst(before, after network) *breach {
	if !w.groups || w.unsecured || w.limited {
		return nil
	}
	for _, s := range after.Services {
		group, old := w.managedGroup(after, &s), before.service(key(&s))
		r := w.record(key(&s))
		mayClose := r.disturbed || r.mayMove // a Service that leaves its load balancer closes its NodePorts first
		if !w.wish(&s).leavesNodesOut() || group == nil || old == nil || mayClose {
			continue
		}
		had := before.serviceNodes(old, getsTraffic)
		for _, node := range after.serviceNodes(&s, getsTraffic) {
			lackedIt := slices.Contains(had, node) && !w.carries(before, node, group)
			if !w.carries(after, node, group) && !lackedIt {
				return newBreach("Continuity", "%s gets the traffic of %s without its security group", node, key(&s))
			}
		}
	}
	return nil
}

// limitOf returns max-member-nodes for a Service.
func (w *world) limitOf(s *v1.Service) int {
	return number(cmp.Or(s.Annotations[limitKey], w.limit, defaultLimit))
}
