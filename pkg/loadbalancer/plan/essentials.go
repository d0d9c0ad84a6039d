package plan

import (
	"slices"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// Certain says which of the desired values are still reliable when a Service has invalid settings. Members is true if
// the desired members are reliable, and Ranges is true if the allowed source ranges are.
type Certain struct{ Members, Ranges bool }

// Essentials returns a reduced plan for a Service whose full plan cannot be applied, for example because a setting is
// invalid or rejected:
//   - closing has the steps that restrict access, such as updating source ranges or removing a floating IP.
//   - members has the steps that keep the pools in sync with the nodes and pods, and that record a request to keep a
//     floating IP.
//
// Both lists also cover the Service's previous load balancers. Apply closing first, and then members even if closing
// fails.
func Essentials(desired tree.Desired, actual tree.Actual, certain Certain) (closing, members []step.Step) {
	pl := newPlanner(desired, actual)
	hasNoBalancer := pl.balancer == nil && len(actual.Former) == 0
	if hasNoBalancer || desired.Gone {
		return pl.takeOverOrphanedFloatingIPs(), nil
	}
	var address []step.Step
	if desired.FloatingIP == nil {
		address = pl.switchFloatingIP()
	}
	members, ranges := pl.memberAndSourceRangeSteps(certain)
	for i, previous := range lists.Pointers(pl.actual.Former) {
		if pl.balancer != nil || i > 0 {
			// The Service has one security group for all its load balancers, so plan its update only once.
			desired.SecurityGroup = nil
		}
		if pl.exposesInternalService(previous) {
			continue
		}
		previousState := tree.Actual{Balancer: previous, Aliases: actual.Aliases}
		if desired.SecurityGroup != nil {
			previousState.SecurityGroups = actual.SecurityGroups
			previousState.Ports = actual.Ports
		}
		itsMembers, itsRanges := newPlanner(desired, previousState).memberAndSourceRangeSteps(certain)
		members = append(members, itsMembers...)
		ranges = append(ranges, itsRanges...)
	}
	return slices.Concat(pl.takeOverOrphanedFloatingIPs(), address, pl.removeFromPreviousBalancers(pl.exposesInternalService), ranges), append(members, pl.updateKeepRequests()...)
}

func (pl *planner) memberAndSourceRangeSteps(certain Certain) (members, ranges []step.Step) {
	usable := pl.balancer != nil && pl.balancer.Provisioning != tree.Failed
	if certain.Members && usable {
		members = pl.updateMembersOnly()
	}
	if certain.Ranges && usable {
		ranges = slices.Concat(pl.restrictListeners(), pl.updateSecurityGroupRules())
	}
	return members, ranges
}

// updateMembersOnly returns the steps that sync the members of existing pools. It also updates which Neutron ports have
// the Service's security group.
func (pl *planner) updateMembersOnly() []step.Step {
	var members []step.Step
	for _, l := range pl.ownListeners() {
		want := pl.desired.Balancer.Listener(l.Key())
		if want == nil || want.Pool == nil || len(want.Pool.Members) == 0 || l.Pool == nil {
			continue
		}
		ref := PoolRef{ID: l.Pool.ID, Key: l.Key()}
		members = append(members, setMembers(ref, withCurrentMemberSettings(want.Pool.Members, l.Pool.Members), l.Pool, pl.balancer.VIP.SubnetID, want.Pool.FollowsPods)...)
	}
	if group := pl.desired.SecurityGroup; group == nil || len(group.PortIDs) == 0 {
		return members
	}
	return slices.Concat(pl.deleteDefaultRulesFirst(), filterPortGroupUpdates(pl.ensureSecurityGroup()), members, filterPortGroupUpdates(pl.pruneSecurityGroups()))
}

// withCurrentMemberSettings returns the desired members with the settings that the pool already has, so that an update
// only adds members, removes members and changes weights. Existing members keep their name and subnet. Each desired
// monitor port is replaced with that of the pool's first existing member.
func withCurrentMemberSettings(want, have []tree.Member) []tree.Member {
	want = slices.Clone(want)
	for i := range want {
		if len(have) > 0 && want[i].MonitorPort != nil {
			want[i].MonitorPort = have[0].MonitorPort
		}
		if existing := findMember(have, want[i].Target); existing != nil {
			want[i].Name, want[i].SubnetID = existing.Name, existing.SubnetID
		}
	}
	return want
}

// filterPortGroupUpdates keeps only the steps that add an existing security group to a port or remove one from it.
func filterPortGroupUpdates(steps []step.Step) []step.Step {
	return slices.DeleteFunc(steps, func(s step.Step) bool {
		set, ok := s.(SetPortGroups)
		return !ok || set.Add != nil && set.Add.ID == ""
	})
}

// restrictListeners returns the steps that update the allowed CIDRs of the Service's listeners.
//
// That includes the listeners of ports that were removed from the Service, which stay until the listeners for the new
// ports work. If such a listener forwards to none of the desired member ports, it cannot reach the Service, and is
// deleted instead.
func (pl *planner) restrictListeners() []step.Step {
	targets := map[int]bool{}
	var ranges []string // All listeners of a Service have the same source ranges.
	for i := range pl.desired.Balancer.Listeners {
		if l := &pl.desired.Balancer.Listeners[i]; l.Pool != nil {
			ranges = l.Settings.AllowedCIDRs
			for _, m := range l.Pool.Members {
				targets[m.Port] = true
			}
		}
	}
	var steps []step.Step
	for _, l := range pl.ownListeners() {
		want, allowed := pl.desired.Balancer.Listener(l.Key()), ranges
		if want != nil {
			allowed = want.Settings.AllowedCIDRs
		}
		switch {
		case want == nil && l.Pool == nil:
		case want == nil && len(targets) > 0 && !slices.ContainsFunc(l.Pool.Members, func(m tree.Member) bool { return targets[m.Port] }):
			steps = append(steps, DeleteListener{ID: l.ID, Key: l.Key(), Why: "the Service has no such port"})
		case len(allowed) > 0: // An empty list would allow all clients.
			steps = append(steps, setAllowedCIDRs(l, allowed)...)
		}
	}
	return steps
}
