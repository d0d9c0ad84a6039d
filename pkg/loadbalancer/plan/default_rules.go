package plan

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// Neutron adds default rules to every new security group. The rules of a port's groups add up, so in a managed group they
// would lift the restrictions of the nodes' own groups. CreateSecurityGroup deletes them. This file handles the groups that
// still have some: after a crash or a failed call, or because an earlier release or another controller created them.

// KeptDefaultRules are the default rules that stay in a managed security group, because ports may depend on them.
type KeptDefaultRules struct {
	GroupID string
	Rules   []neutron.GroupRule
	// PortIDs are the sorted IDs of the ports whose own security groups do not allow all that Rules allow.
	PortIDs []string
}

// DescribeRules lists the rules for a message.
func (k KeptDefaultRules) DescribeRules() string {
	return formatList(lists.Map(k.Rules, func(r neutron.GroupRule) string { return formatRule(r.RuleMatch) }))
}

// CheckDefaultRules decides which default rules are deleted from the Service's security group, and records them in
// desired.SecurityGroup. It returns the others. The argument all lists the project's security groups.
//
// A rule is deleted only if every port that has the group allows the same traffic through one of its own groups. If a rule
// stays, a new port that it would open further gets the group only if the load balancer cannot reach it otherwise.
func CheckDefaultRules(desired *tree.Desired, actual tree.Actual, all []*neutron.SecurityGroup) (kept KeptDefaultRules) {
	pl := newPlanner(*desired, actual)
	groups := pl.findManagedGroups()
	group := groups.groupToKeep
	if group == nil {
		return kept
	}
	ports := lists.Pointers(actual.Ports)
	current := lists.Filter(ports, func(p *neutron.Port) bool { return portHasGroup(p, group.ID) })
	joining := lists.Filter(ports, groups.mustBeAddedTo)
	intent, affected := desired.SecurityGroup, sets.New[*neutron.Port]()
	for _, rule := range pl.defaultRules(group, len(current) > 0) {
		dependent, widened := portsLacking(&rule, current, all), portsLacking(&rule, joining, all)
		if len(dependent) == 0 {
			intent.DefaultRulesToDelete = append(intent.DefaultRulesToDelete, tree.DefaultRule{ID: rule.ID, Rule: rule.RuleMatch, Redundant: len(current) > 0 && len(widened) == 0})
			continue
		}
		kept.Rules = append(kept.Rules, rule)
		affected.Insert(dependent...).Insert(widened...)
	}
	for _, p := range joining {
		if affected.Has(p) && pl.reachableWithoutGroup(p, group, all) {
			intent.PortIDs = slices.DeleteFunc(slices.Clone(intent.PortIDs), func(id string) bool { return id == p.ID })
			affected.Delete(p)
		}
	}
	kept.GroupID = group.ID
	kept.PortIDs = lists.Unique(lists.Map(affected.UnsortedList(), func(p *neutron.Port) string { return p.ID }))
	return kept
}

// defaultRules returns the rules that Neutron added to the group, sorted. They never have a description, and are
// recognized in three ways:
//   - The rule allows all egress, like those that Neutron adds unless the cloud's operator has chosen others.
//   - The rule was created together with the group. That proves nothing in an adopted group, where the rules that the
//     other controller added at once have no description either.
//   - The creation of the group was interrupted, so that it has neither ports nor rules of the controller.
func (pl *planner) defaultRules(group *neutron.SecurityGroup, hasPorts bool) []neutron.GroupRule {
	managed := func(r neutron.GroupRule) bool { return tree.IsManagedRule(pl.desired.Cluster, group, &r) }
	wanted := DesiredRules(pl.desired.SecurityGroup, group)
	interrupted := !hasPorts && len(wanted) > 0 && !slices.ContainsFunc(group.Rules, managed)
	rules := lists.Filter(group.Rules, func(r neutron.GroupRule) bool {
		allEgress := r.RuleMatch == neutron.RuleMatch{Direction: neutron.Egress, EtherType: r.EtherType} && r.RemoteAddressGroupID == ""
		byNeutron := r.Description == "" && (allEgress || !tree.IsAdoptedGroup(group) && (r.CreatedWithGroup || interrupted))
		return byNeutron && !slices.Contains(wanted, withExplicitRemote(&r))
	})
	slices.SortFunc(rules, func(x, y neutron.GroupRule) int { return x.Compare(y.RuleMatch) })
	return rules
}

// portsLacking returns the ports on which no visible security group allows all that the rule allows. Managed groups do not
// count, because they lose their default rules too, and are deleted with their Services.
func portsLacking(rule *neutron.GroupRule, ports []*neutron.Port, all []*neutron.SecurityGroup) []*neutron.Port {
	checked := map[string]bool{}
	allows := func(id string) bool {
		if _, found := checked[id]; !found {
			g := findGroup(all, id)
			checked[id] = g != nil && !strings.HasPrefix(g.Name, owner.SecurityGroupPrefix) && !owner.HasClusterMark(g.Description) && g.Allows(rule)
		}
		return checked[id]
	}
	return lists.Filter(ports, func(p *neutron.Port) bool { return !slices.ContainsFunc(p.SecurityGroupIDs, allows) })
}

// reachableWithoutGroup reports whether the port's own security groups allow all traffic that the Service needs.
func (pl *planner) reachableWithoutGroup(p *neutron.Port, group *neutron.SecurityGroup, all []*neutron.SecurityGroup) bool {
	wanted := DesiredRules(pl.desired.SecurityGroup, group)
	return len(wanted) > 0 && !slices.ContainsFunc(wanted, func(r neutron.RuleMatch) bool {
		return len(portsLacking(&neutron.GroupRule{RuleMatch: r}, []*neutron.Port{p}, all)) > 0
	})
}

// deleteDefaultRulesFirst returns the steps that must succeed before a port gets the security group.
func (pl *planner) deleteDefaultRulesFirst() []step.Step {
	return pl.deleteDefaultRules(func(r tree.DefaultRule) bool { return !r.Redundant })
}

// deleteRedundantDefaultRules returns the steps that change nothing for packets, so that no other step waits for them.
func (pl *planner) deleteRedundantDefaultRules() []step.Step {
	return pl.deleteDefaultRules(func(r tree.DefaultRule) bool { return r.Redundant })
}

func (pl *planner) deleteDefaultRules(selected func(tree.DefaultRule) bool) []step.Step {
	return lists.Map(lists.Filter(pl.desired.SecurityGroup.DefaultRulesToDelete, selected), func(r tree.DefaultRule) step.Step { return DeleteDefaultRule(r) })
}
