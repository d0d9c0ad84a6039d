package members

import (
	"cmp"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/subset"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// Listener is a desired listener whose pool has no members yet.
type Listener struct {
	tree.Listener
	// Port is the index of the listener's port in Input.Ports. It is ignored if the listener has no pool.
	Port int
	// MonitorPort is the monitor port that the members must keep, or nil if they get the usual one.
	MonitorPort *int
	// Frozen is true if only the members of the listener's pool may change.
	Frozen bool
}

// Assignment says which nodes or pods get the Service's traffic.
type Assignment struct {
	// Listeners are the listeners with their members, in the order in which Assign got them.
	Listeners []tree.Listener
	Selection tree.MemberSelection
	// Backends are the node addresses with their final roles.
	Backends []Backend
	// Families are the IP families of the members of all pools.
	Families []v1.IPFamily
	// HasPods is true if the members of some pool are pods.
	HasPods bool
	// FollowsPods is true if any node becomes a member as soon as it has a pod.
	FollowsPods bool
}

// assigner computes an Assignment.
type assigner struct {
	*Input
	backends  []Backend
	listeners []tree.Listener
	selection tree.MemberSelection
	// followsPods and preservedMemberSubnets are the results of mayFollowPods and keptSubnets.
	followsPods            bool
	preservedMemberSubnets map[tree.Target]*string
	report                 problem.Report
}

// Assign returns copies of the listeners whose pools have members. backends is the result of Find.
func Assign(in Input, backends []Backend, listeners []Listener) (Assignment, problem.Report) {
	a := &assigner{Input: &in, backends: slices.Clone(backends), followsPods: in.mayFollowPods(), preservedMemberSubnets: in.keptSubnets()}
	a.skipNewNodesIfSelectorInvalid()
	a.chooseMemberNodes()
	for _, l := range listeners {
		if l.Pool != nil {
			l.Pool = a.fillPool(&l)
		}
		a.listeners = append(a.listeners, l.Listener)
	}
	a.fitMembersIntoHeartbeat(a.listeners)
	a.checkMemberSubnets()
	a.warnAboutUnroutedPods()
	result := Assignment{
		Listeners: a.listeners, Selection: a.selection, Backends: a.backends,
		HasPods: in.hasPodMembers(), FollowsPods: a.followsPods && in.hasLocalPolicy(),
	}
	for _, p := range lists.Pointers(in.Ports) {
		result.Families = lists.Unique(append(result.Families, in.memberFamilies(p)...))
	}
	return result, a.report
}

// fillPool returns a copy of the listener's pool with its members.
func (a *assigner) fillPool(l *Listener) *tree.Pool {
	p, pool := new(a.Ports[l.Port]), new(*l.Pool)
	p.PoolProtocol = pool.Protocol // a protocol that was set directly in Octavia overrides the requested one
	pool.Members = a.desiredMembers(p, pool.Monitor)
	if !a.Caps.Has(tree.Weights) {
		pool.Members = slices.DeleteFunc(pool.Members, func(m tree.Member) bool { return *m.Weight == 0 })
	}
	pool.Members = a.trimToQuota(p, pool.Members)
	a.followPods(p, pool)
	a.preserveMemberSettings(p, pool.Members, l.MonitorPort)
	if !l.Frozen {
		a.tagPoolIfFollowingPods(p, pool)
	}
	return pool
}

// desiredMembers returns the sorted members of the port's pool. The result is never nil.
func (a *assigner) desiredMembers(p *Port, monitor *tree.Monitor) []tree.Member {
	var monitorPort *int
	if a.Caps.Has(tree.MonitorPort) {
		monitorPort = new(0)
		if monitor != nil && monitor.Type == "HTTP" {
			monitorPort = new(p.HealthCheckNodePort)
		}
	}
	if p.UsesPods {
		return a.podMembers(p, monitorPort)
	}
	members, families := make([]tree.Member, 0, min(len(a.backends), a.Limit)), a.memberFamilies(p)
	for i := range a.backends {
		m := &a.backends[i]
		if !slices.Contains(families, m.Family) || m.Role == subset.NoMember {
			continue
		}
		member := tree.Member{Target: tree.Target{Address: m.Address, Port: p.NodePort}, Name: m.Name, Weight: new(1), MonitorPort: monitorPort}
		if m.Role == subset.Drained {
			*member.Weight = 0
		}
		if m.onTrial {
			member.Name = owner.TrialMemberName(m.Name)
		}
		if kept, ok := a.preservedMemberSubnets[member.Target]; ok {
			member.SubnetID = kept
		} else if m.SubnetID != "" {
			member.SubnetID = &m.SubnetID
		}
		members = append(members, member)
	}
	return members
}

// preserveMemberSettings copies settings that a Service cannot specify, such as weights, from the existing members to
// the desired members. A disabled member always stays disabled. Members are matched by address, so that the settings
// survive a NodePort change. monitorPort is the monitor port to preserve, or nil.
func (a *assigner) preserveMemberSettings(p *Port, members []tree.Member, monitorPort *int) {
	current := ptr.Deref(a.existingPool(p), tree.Pool{}).Members
	for _, m := range lists.Pointers(members) {
		i, found := slices.BinarySearchFunc(current, m.Address, func(actual tree.Member, address string) int { return cmp.Compare(actual.Address, address) })
		actual := &tree.Member{}
		if found {
			actual = &current[i]
		}
		m.Disabled = actual.Disabled
		if p.UsesPods {
			continue
		}
		if m.MonitorPort != nil && monitorPort != nil {
			m.MonitorPort = monitorPort
		}
		if a.Existing.Adopted {
			if !owner.IsTrialMemberName(actual.Name) {
				m.Name = cmp.Or(actual.Name, m.Name)
			}
			setWeight(m, 1)
		}
		if p.Tuned {
			m.Backup = actual.Backup
			m.MonitorAddress = actual.MonitorAddress
			setWeight(m, a.Existing.UndrainedWeight(actual))
		}
		if p.Tuned && m.MonitorPort != nil && monitorPort != nil {
			m.MonitorPort = cmp.Or(actual.MonitorPort, monitorPort)
		}
	}
}

// setWeight sets a member's weight. A draining member keeps weight 0, and the value goes into DrainedFrom instead. From
// that field, later reconciles can tell that the controller drained the member and not an operator, even if the
// load-balancer-settings annotation is lost.
func setWeight(m *tree.Member, weight int) {
	if *m.Weight > 0 {
		m.Weight = &weight
	} else {
		m.DrainedFrom = weight
	}
}

// backendAt returns the backend with this address, or nil.
func (a *assigner) backendAt(address string) *Backend {
	at, found := slices.BinarySearchFunc(a.backends, address, func(b Backend, address string) int { return cmp.Compare(b.Address, address) })
	if !found {
		return nil
	}
	return &a.backends[at]
}
