package report

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/apply"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/tree"
)

// securityGroupTracker detects outside changes to a Service's managed security group. It remembers the desired rules
// that the group had, and the ports that had the group. If the controller later has to restore one of these, then
// someone else must have removed it.
type securityGroupTracker struct {
	id string
	// ports are the sorted IDs of the ports on which the group was observed.
	ports []string
	// rules are the desired rules that were observed in the group.
	rules []neutron.RuleMatch
	// restoreAttempts holds the controller's attempts to restore the security group. They include requests that got no
	// response, so detectRestored checks in the next observation which attempts worked.
	restoreAttempts securityGroupChanges
}

// securityGroupChanges describes the writes that restore a security group: recreating it, attaching it to ports, and
// adding rules.
type securityGroupChanges struct {
	recreated bool
	ports     []string
	rules     []neutron.RuleMatch
}

// NoteWrites notes the result of a job, so that the next observation shows whether it has restored the security group.
func (r *Reporter) NoteWrites(observed *observe.Observation, result apply.Result) {
	r.securityGroup.recordWrites(observed, result)
}

// recordWrites remembers the API calls that might have restored the security group, its rules or its ports.
func (t *securityGroupTracker) recordWrites(observed *observe.Observation, result apply.Result) {
	if t.id == "" {
		return
	}
	written := slices.Clone(result.Done)
	if errors.Is(result.Err, cloud.ErrAmbiguous) {
		written = append(written, result.Failed)
	}
	for _, s := range written {
		switch s := s.(type) {
		case plan.CreateSecurityGroup:
			t.restoreAttempts.recreated = len(observed.Actual.SecurityGroups) == 0
		case plan.CreateRules:
			t.restoreAttempts.rules = append(t.restoreAttempts.rules, lists.Filter(s.Rules, sets.New(t.rules...).Has)...)
		case plan.SetPortGroups:
			if s.Add != nil && t.wasOnPort(s.PortID) {
				t.restoreAttempts.ports = append(t.restoreAttempts.ports, s.PortID)
			}
		}
	}
}

func (t *securityGroupTracker) wasOnPort(portID string) bool {
	_, found := slices.BinarySearch(t.ports, portID)
	return found
}

// detectRestored returns the parts of the security group that were restored since the last call, and updates t.
func (t *securityGroupTracker) detectRestored(observed *observe.Observation) (restored securityGroupChanges) {
	desired := observed.Desired.SecurityGroup
	groups := observed.Actual.SecurityGroups
	if desired == nil || observed.InvalidErr != nil || willDeleteSecurityGroup(desired, groups) {
		*t = securityGroupTracker{} // stop tracking, because the controller itself may now remove rules or the group
		return restored
	}
	if len(groups) == 0 {
		return restored
	}
	group := &groups[0]
	if group.ID != t.id {
		restored.recreated = t.restoreAttempts.recreated
		*t = securityGroupTracker{id: group.ID}
	}
	restored.ports = t.detectRestoredPorts(desired, observed.Actual.Ports)
	restored.rules = t.detectRestoredRules(desired, group)
	t.restoreAttempts = securityGroupChanges{}
	return restored
}

// willDeleteSecurityGroup reports whether the controller is going to delete one of groups, because it is a duplicate or
// has the wrong stateless setting.
func willDeleteSecurityGroup(desired *tree.DesiredSecurityGroup, groups []neutron.SecurityGroup) bool {
	wrongKind := len(groups) == 1 && desired.Stateless != nil && *desired.Stateless != groups[0].Stateless
	return wrongKind || len(groups) > 1
}

// detectRestoredPorts returns the IDs of the ports to which the group was added back, and updates t.ports.
func (t *securityGroupTracker) detectRestoredPorts(desired *tree.DesiredSecurityGroup, ports []neutron.Port) (restored []string) {
	known := make([]string, 0, len(desired.PortIDs))
	for i := range ports {
		port := &ports[i]
		_, wanted := slices.BinarySearch(desired.PortIDs, port.ID)
		if !wanted || !port.PortSecurity {
			continue
		}
		present := slices.Contains(port.SecurityGroupIDs, t.id)
		if present || t.wasOnPort(port.ID) {
			known = append(known, port.ID)
		}
		if present && slices.Contains(t.restoreAttempts.ports, port.ID) {
			restored = append(restored, port.ID)
		}
	}
	slices.Sort(known)
	t.ports = known
	return restored
}

// detectRestoredRules returns the rules that were added back to the group, and updates t.rules.
func (t *securityGroupTracker) detectRestoredRules(desired *tree.DesiredSecurityGroup, group *neutron.SecurityGroup) (restored []neutron.RuleMatch) {
	present := sets.New(lists.Map(group.Rules, func(r neutron.GroupRule) neutron.RuleMatch { return r.RuleMatch })...)
	t.rules = lists.Filter(plan.DesiredRules(desired, group), present.Clone().Insert(t.rules...).Has)
	return lists.Filter(t.restoreAttempts.rules, present.Has)
}

// warnOfRestoredSecurityGroup records an event after the controller has undone an outside change to the group.
func (r *Reporter) warnOfRestoredSecurityGroup(observed *observe.Observation) {
	restored := r.securityGroup.detectRestored(observed)
	warn := func(message string) {
		r.current.restoredSecurityGroup = true
		signals.CountGroupRepair()
		r.events.Reset(r.service, signals.GroupRestored.Reason) // bypass deduplication, so that the event counts every repair
		r.events.Event(r.service, signals.GroupRestored, "", message)
	}
	if restored.recreated {
		warn(fmt.Sprintf("The Service's security group was deleted outside Kubernetes, and Underlay recreated it as %s. "+
			"Likely cause: a cleanup script deletes unknown groups", r.securityGroup.id))
	}
	if len(restored.ports) > 0 {
		warn(fmt.Sprintf("Security group %s was removed from %s (%s), and Underlay restored it. "+
			"Likely cause: Terraform declares security_groups on the server, or has changed security_group_ids of the port",
			r.securityGroup.id, step.Count(len(restored.ports), "port"), strings.Join(lists.Abridged(restored.ports, 3), ", ")))
	}
	if len(restored.rules) > 0 {
		warn(fmt.Sprintf("Underlay restored %s that had been deleted from security group %s. "+
			"Likely cause: a user or an audit script closes ports; to restrict clients, set spec.loadBalancerSourceRanges instead",
			step.Count(len(restored.rules), "rule"), r.securityGroup.id))
	}
}
