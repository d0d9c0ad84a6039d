package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/plan"
)

func (r *jobRun) applySecurityGroupOrPortStep(ctx context.Context, s step.Step) error {
	switch s := s.(type) {
	case plan.CreateSecurityGroup:
		return r.createSecurityGroup(ctx, s)
	case plan.CreateRules:
		return r.createRules(ctx, s)
	case plan.DeleteRule:
		return r.deleteRule(ctx, s.ID)
	case plan.DeleteDefaultRule:
		return r.deleteRule(ctx, s.ID)
	case plan.SetPortGroups:
		return r.setPortGroups(ctx, s)
	case plan.DeleteSecurityGroup:
		err := cloud.IgnoreNotFound(r.Cloud.DeleteSecurityGroup(ctx, s.ID))
		if err == nil {
			r.Inventory.Groups.Remove(s.ID)
		}
		return err
	case plan.DescribePort:
		return r.Cloud.DescribePort(ctx, cmp.Or(s.PortID, r.floatingIPTargetVIP().PortID), s.Description)
	default:
		return fmt.Errorf("apply step %v: unknown step type", s)
	}
}

// createSecurityGroup creates the Service's security group without any rules. Some clouds ignore the "stateful"
// attribute, and create a group of a kind that the nodes' ports cannot use. Such a group is deleted at once, so that
// retries do not pile up unusable groups.
func (r *jobRun) createSecurityGroup(ctx context.Context, s plan.CreateSecurityGroup) error {
	created, err := r.Cloud.CreateSecurityGroup(ctx, s.Name, s.Description, s.Stateless)
	if err != nil {
		return err
	}
	kindMatters := slices.ContainsFunc(r.Actual.Ports, func(p neutron.Port) bool { return len(p.SecurityGroupIDs) > 0 })
	if created.Stateless != s.Stateless && kindMatters {
		unusable := fmt.Errorf("the cloud ignores stateful=%t, and the nodes' ports require that kind of group: %w", !s.Stateless, cloud.ErrUnsupported)
		return cloud.Join(unusable, r.Cloud.DeleteSecurityGroup(ctx, created.ID))
	}
	r.group = &created
	for len(created.Rules) > 0 {
		if err := r.deleteRule(ctx, created.Rules[0].ID); err != nil {
			// No port may get the group yet. The next plan has a step for each remaining rule, which reports a failure.
			klog.FromContext(ctx).V(2).Info("Cannot delete a default rule of the new security group; will retry", "err", err)
			r.stopped = true
			break
		}
		created.Rules = created.Rules[1:]
	}
	r.Inventory.Groups.Put(created)
	return nil
}

// createRules creates the rules in one call. If the quota refuses that, it creates as many as fit, provided that the step allows it.
func (r *jobRun) createRules(ctx context.Context, s plan.CreateRules) error {
	r.wroteRules = true
	create := func(rules []neutron.RuleMatch) error {
		return r.Cloud.CreateRules(ctx, r.groupID(s.Group), s.Description, rules)
	}
	if !s.AsManyAsFit {
		return create(s.Rules)
	}
	unlock, err := r.ruleQuota.Lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	if err := create(s.Rules); !errors.Is(err, cloud.ErrQuota) {
		return err
	}
	for waiting, obsolete := s.Rules, s.Replaces; len(waiting) > 0; {
		switch err := create(waiting[:1]); {
		case err == nil:
			waiting = waiting[1:]
		case !errors.Is(err, cloud.ErrQuota):
			return err
		case len(obsolete) == 0:
			ranges := lists.Unique(lists.Map(waiting, func(rule neutron.RuleMatch) string { return rule.RemotePrefix }))
			return fmt.Errorf("the clients in %s wait for a higher quota: %w", strings.Join(lists.Abridged(ranges, 10), ", "), err)
		default:
			if err := r.deleteRule(ctx, obsolete[0]); err != nil {
				return err
			}
			obsolete = obsolete[1:]
		}
	}
	return nil
}

func (r *jobRun) deleteRule(ctx context.Context, id string) error {
	r.wroteRules = true
	return cloud.IgnoreNotFound(r.Cloud.DeleteRule(ctx, id))
}

// groupID returns the ID in ref or, if that is empty, the ID of the security group that this job has created.
func (r *jobRun) groupID(ref plan.GroupRef) string {
	if ref.ID == "" && r.group != nil {
		return r.group.ID
	}
	return ref.ID
}

// refreshCachedSecurityGroup reads the Service's security group into the inventory if the job has changed its rules.
func (r *jobRun) refreshCachedSecurityGroup(ctx context.Context) {
	if !r.wroteRules {
		return
	}
	if groups := r.Actual.SecurityGroups; r.group == nil && len(groups) == 1 {
		r.group = &groups[0]
	}
	if r.group != nil {
		// If the read fails, found is empty, and the cache is invalidated instead of updated.
		found, _ := r.Cloud.SecurityGroups(ctx, r.group.Name)
		if at := slices.IndexFunc(found, func(g neutron.SecurityGroup) bool { return g.ID == r.group.ID }); at >= 0 {
			r.Inventory.Groups.Put(found[at])
			return
		}
	}
	r.Inventory.Groups.Invalidate()
}
