package plan

import (
	"cmp"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// managedGroups are the security groups of one Service.
type managedGroups struct {
	// owned are all existing security groups that belong to the Service, including duplicates.
	owned []*neutron.SecurityGroup
	// groupToKeep is the security group that stays in use. It is nil if none is desired, or no existing group is suitable.
	groupToKeep *neutron.SecurityGroup
	// desiredPortIDs contains the IDs of the Neutron ports that should have the security group.
	desiredPortIDs sets.Set[string]
}

func (pl *planner) findManagedGroups() managedGroups {
	m := managedGroups{owned: slices.DeleteFunc(lists.Pointers(pl.actual.SecurityGroups), func(g *neutron.SecurityGroup) bool { return !pl.ownsSecurityGroup(g) })}
	intent := pl.desired.SecurityGroup
	if intent == nil {
		return m
	}
	m.desiredPortIDs = sets.New(intent.PortIDs...)
	for _, g := range m.owned {
		if !bothSetAndDiffer(intent.Stateless, &g.Stateless) && (m.groupToKeep == nil || pl.securityGroupScore(g) > pl.securityGroupScore(m.groupToKeep)) {
			m.groupToKeep = g
		}
	}
	return m
}

// LacksSecurityGroup reports whether the managed security group, or one of its rules, has yet to be created.
func LacksSecurityGroup(desired tree.Desired, actual tree.Actual) bool {
	if desired.SecurityGroup == nil {
		return false
	}
	pl := newPlanner(desired, actual)
	group := pl.findManagedGroups().groupToKeep
	return group == nil || len(pl.createMissingRules(group)) > 0
}

// updateSecurityGroupRules returns the steps that add missing rules to the existing security group. With the ovn
// provider, the steps also delete the rules for source ranges that the Service no longer allows, because those rules
// still admit clients. pruneSecurityGroups deletes the other obsolete rules later.
func (pl *planner) updateSecurityGroupRules() []step.Step {
	group := pl.findManagedGroups().groupToKeep
	if group == nil {
		return nil
	}
	sources, _ := pl.deleteObsoleteRules(group)
	return slices.Concat(pl.deleteDefaultRulesFirst(), pl.createMissingRules(group), sources)
}

// createMissingRules returns the steps that add the desired ingress rules to the group and, if it is stateless, the rules
// for their replies.
func (pl *planner) createMissingRules(group *neutron.SecurityGroup) (steps []step.Step) {
	create := func(rules []neutron.RuleMatch, description string) {
		missing := sets.New(rules...)
		for _, r := range lists.Pointers(group.Rules) {
			missing.Delete(r.RuleMatch, withExplicitRemote(r))
		}
		if len(missing) > 0 {
			create := CreateRules{Group: GroupRef{ID: group.ID}, Description: description, Rules: slices.SortedFunc(maps.Keys(missing), neutron.RuleMatch.Compare)}
			steps = append(steps, pl.allowPartialCreation(create, group))
		}
	}
	create(pl.desired.SecurityGroup.Rules, pl.desired.Cluster.Tag())
	create(replyRules(pl.desired.SecurityGroup, group), tree.ReplyRuleDescription(pl.desired.Cluster))
	return steps
}

// allowPartialCreation returns the step in a form that serves as many clients as the quota of rules allows, if the desired group
// has FirstSources. Those come first, so that each port can exchange its open rule for one of them.
func (pl *planner) allowPartialCreation(create CreateRules, group *neutron.SecurityGroup) CreateRules {
	first := pl.desired.SecurityGroup.FirstSources
	if len(first) == 0 {
		return create
	}
	isFirst := func(r neutron.RuleMatch) bool { return slices.Contains(first, r.RemotePrefix) }
	slices.SortStableFunc(create.Rules, func(a, b neutron.RuleMatch) int {
		return cmp.Or(cmp.Compare(a.EtherType, b.EtherType), cmp.Compare(a.RemotePrefix, b.RemotePrefix))
	})
	create.Rules = append(lists.Filter(create.Rules, isFirst), slices.DeleteFunc(create.Rules, isFirst)...)
	create.AsManyAsFit = true
	withoutRemote := func(r neutron.RuleMatch) neutron.RuleMatch { r.RemotePrefix = ""; return r }
	ports := sets.New(lists.Map(create.Rules, withoutRemote)...)
	sources, others := pl.deleteObsoleteRules(group)
	for _, s := range slices.Concat(sources, others) {
		if obsolete, ok := s.(DeleteRule); ok && ports.Has(withoutRemote(obsolete.Rule)) {
			create.Replaces = append(create.Replaces, obsolete.ID)
		}
	}
	return create
}

// withExplicitRemote returns what a rule matches, with a prefix for all addresses if it names no remote. Neutron rejects
// each of the two forms as a duplicate of the other.
func withExplicitRemote(r *neutron.GroupRule) neutron.RuleMatch {
	match := r.RuleMatch
	if r.RemoteGroupID == "" && r.RemoteAddressGroupID == "" {
		match.RemotePrefix = r.Remote().String()
	}
	return match
}

// replyRules returns the egress rules that the group needs for the replies to its ingress rules. A stateful group needs
// none.
//
// A rule cannot match a source port, so it has to allow every port from which a client may connect. TCP clients use
// unprivileged ports. Many UDP clients, such as those of NTP and IKE, use privileged ones.
func replyRules(desired *tree.DesiredSecurityGroup, group *neutron.SecurityGroup) []neutron.RuleMatch {
	if !group.Stateless {
		return nil
	}
	return lists.Map(desired.Rules, func(r neutron.RuleMatch) neutron.RuleMatch {
		r.Direction, r.PortMin, r.PortMax = neutron.Egress, 0, 0
		if r.Protocol == "tcp" {
			r.PortMin, r.PortMax = 1024, 65535
		}
		return r
	})
}

// DesiredRules returns all rules that the group should have, including those for replies.
func DesiredRules(desired *tree.DesiredSecurityGroup, group *neutron.SecurityGroup) []neutron.RuleMatch {
	return slices.Concat(desired.Rules, replyRules(desired, group))
}

// ensureSecurityGroup returns the steps that let the load balancer reach the nodes. They create the security group with
// its rules if it is missing, and add it to the nodes' ports. The steps of deleteDefaultRulesFirst must precede them.
func (pl *planner) ensureSecurityGroup() (steps []step.Step) {
	intent := pl.desired.SecurityGroup
	if intent == nil {
		return nil
	}
	groups, ref := pl.findManagedGroups(), GroupRef{}
	if groups.groupToKeep == nil {
		stateless := ptr.Deref(intent.Stateless, false)
		steps = append(steps, CreateSecurityGroup{Name: intent.Name, Description: intent.Description, Stateless: stateless})
		steps = append(steps, pl.createMissingRules(&neutron.SecurityGroup{Stateless: stateless})...)
	} else {
		ref.ID = groups.groupToKeep.ID
	}
	for _, p := range lists.Pointers(pl.actual.Ports) {
		if groups.mustBeAddedTo(p) {
			steps = append(steps, SetPortGroups{PortID: p.ID, Revision: p.Revision, GroupIDs: p.SecurityGroupIDs,
				Add: &ref, Remove: groups.groupsToRemoveFrom(p), BeforeJoining: pl.desired.Selection.ByNodeStatus && ref.ID != "",
				RemovalCanWait: pl.desired.Selection.RemovalCanWait})
		}
	}
	return steps
}

// mustBeAddedTo reports whether the managed security group has to be added to the port. A port without port security is
// skipped, because it filters nothing and Neutron rejects security groups on it.
func (m managedGroups) mustBeAddedTo(p *neutron.Port) bool {
	has := m.groupToKeep != nil && portHasGroup(p, m.groupToKeep.ID)
	return p.PortSecurity && m.desiredPortIDs.Has(p.ID) && !has
}

// portHasGroup reports whether the port has the security group. A node's port has one group per Service, so the list
// can be long. The cloud client sorts the list, so a binary search comes first; the linear scan covers a list that is
// not sorted.
func portHasGroup(p *neutron.Port, groupID string) bool {
	_, found := slices.BinarySearch(p.SecurityGroupIDs, groupID)
	return found || slices.Contains(p.SecurityGroupIDs, groupID)
}

// findGroup returns the security group with the ID, or nil. The list is sorted by ID except for recently written
// groups, so a linear scan follows if the binary search finds nothing.
func findGroup(all []*neutron.SecurityGroup, id string) *neutron.SecurityGroup {
	if at, found := slices.BinarySearchFunc(all, id, func(g *neutron.SecurityGroup, id string) int { return cmp.Compare(g.ID, id) }); found {
		return all[at]
	}
	return lists.Find(all, func(g *neutron.SecurityGroup) bool { return g.ID == id })
}

// pruneSecurityGroups returns the steps that remove the Service's security groups from ports that no longer need them,
// delete obsolete and redundant rules, and then delete duplicate and unused groups.
func (pl *planner) pruneSecurityGroups() []step.Step {
	if pl.desired.SecurityGroup == nil && !pl.desired.Gone || pl.desired.Selection.PodsFirst {
		return nil
	}
	var steps []step.Step
	groups := pl.findManagedGroups()
	for _, p := range lists.Pointers(pl.actual.Ports) {
		if remove := groups.groupsToRemoveFrom(p); len(remove) > 0 && !groups.mustBeAddedTo(p) {
			steps = append(steps, SetPortGroups{PortID: p.ID, Revision: p.Revision, GroupIDs: p.SecurityGroupIDs, Remove: remove})
		}
	}
	if groups.groupToKeep != nil {
		_, others := pl.deleteObsoleteRules(groups.groupToKeep)
		steps = slices.Concat(steps, others, pl.deleteRedundantDefaultRules())
	}
	for _, g := range groups.owned {
		if g != groups.groupToKeep {
			steps = append(steps, DeleteSecurityGroup{ID: g.ID, Name: g.Name})
		}
	}
	return steps
}

// groupsToRemoveFrom returns the IDs of the Service's security groups that have to be removed from the port.
func (m managedGroups) groupsToRemoveFrom(p *neutron.Port) []string {
	var remove []string
	for _, g := range m.owned {
		stays := m.groupToKeep != nil && g.ID == m.groupToKeep.ID && m.desiredPortIDs.Has(p.ID)
		if !stays && slices.Contains(p.SecurityGroupIDs, g.ID) {
			remove = append(remove, g.ID)
		}
	}
	return remove
}

// deleteObsoleteRules returns the steps that delete the controller's obsolete security group rules. Rules that users
// added are preserved. The steps are in two lists:
//   - sources deletes the rules for source ranges that the Service no longer allows (ovn provider only).
//   - others deletes the remaining obsolete rules.
func (pl *planner) deleteObsoleteRules(group *neutron.SecurityGroup) (sources, others []step.Step) {
	ports := sets.New(lists.Map(pl.desired.SecurityGroup.Rules, func(r neutron.RuleMatch) int { return r.PortMin })...)
	wanted := sets.New(DesiredRules(pl.desired.SecurityGroup, group)...)
	rules := slices.DeleteFunc(slices.Clone(group.Rules), func(r neutron.GroupRule) bool { return wanted.Has(r.RuleMatch) })
	slices.SortFunc(rules, func(x, y neutron.GroupRule) int { return cmp.Or(x.Compare(y.RuleMatch), cmp.Compare(x.ID, y.ID)) })
	preservesClientIP := pl.desired.Capabilities.Provider == tree.OVN || pl.balancer != nil && pl.balancer.Provider == tree.OVN
	for _, r := range rules {
		ours := tree.IsManagedRule(pl.desired.Cluster, group, &r)
		switch drop := (DeleteRule{ID: r.ID, Rule: r.RuleMatch}); {
		case ours && preservesClientIP && ports.Has(r.PortMin):
			sources = append(sources, drop)
		case ours:
			others = append(others, drop)
		}
	}
	return sources, others
}

// securityGroupScore scores duplicate security groups to select the one to keep. The group on the most ports scores
// highest, and the number of rules breaks ties.
func (pl *planner) securityGroupScore(g *neutron.SecurityGroup) int {
	return len(g.Rules) + len(lists.Filter(pl.actual.Ports, func(p neutron.Port) bool { return slices.Contains(p.SecurityGroupIDs, g.ID) }))<<20
}

// ownsSecurityGroup reports whether the name or description of a security group identifies it as this Service's.
func (pl *planner) ownsSecurityGroup(g *neutron.SecurityGroup) bool {
	uid := owner.DescribedCluster(g.Description)
	return (uid == "" || uid == pl.desired.Cluster.UID) && g.Name == owner.SecurityGroupName(pl.desired.Service) ||
		pl.desired.Cluster.CreatedSecurityGroup(pl.desired.Service, g.Description)
}

// MatchGroups makes the desired security group (intent) stateful or stateless, to match the other groups on the nodes'
// ports. Neutron rejects a port with both kinds (neutron/db/securitygroups_db.py, _validate_sgs_for_port). The argument
// all lists the project's security groups.
//
// If the ports differ in kind, the majority decides. The other ports cannot get the group, so MatchGroups removes them
// from intent and returns their IDs in leftOut.
func MatchGroups(intent *tree.DesiredSecurityGroup, actual *tree.Actual, all []*neutron.SecurityGroup) (leftOut []string) {
	ours := func(id string) bool {
		return slices.ContainsFunc(actual.SecurityGroups, func(g neutron.SecurityGroup) bool { return g.ID == id })
	}
	// Consider only the ports that should have the managed group.
	ports := slices.DeleteFunc(slices.Clone(actual.Ports), func(p neutron.Port) bool {
		_, wanted := slices.BinarySearch(intent.PortIDs, p.ID)
		return !wanted || !p.PortSecurity
	})
	lacksGroup := func(p neutron.Port) bool {
		return !slices.ContainsFunc(actual.SecurityGroups, func(g neutron.SecurityGroup) bool { return portHasGroup(&p, g.ID) })
	}
	if !slices.ContainsFunc(ports, lacksGroup) {
		return nil
	}
	found := map[string]*neutron.SecurityGroup{}
	portsByKind := map[bool][]string{} // The key is true for ports with stateless groups.
	for _, p := range ports {
		for _, id := range p.SecurityGroupIDs {
			if _, searched := found[id]; !searched && !ours(id) {
				found[id] = findGroup(all, id)
			}
			if g := found[id]; g != nil {
				portsByKind[g.Stateless] = append(portsByKind[g.Stateless], p.ID)
				break
			}
		}
	}
	if len(portsByKind) == 0 {
		return nil
	}
	stateless := len(portsByKind[true]) > len(portsByKind[false])
	intent.Stateless, leftOut = &stateless, portsByKind[!stateless]
	intent.PortIDs = slices.DeleteFunc(slices.Clone(intent.PortIDs), func(id string) bool { return slices.Contains(leftOut, id) })
	return leftOut
}
