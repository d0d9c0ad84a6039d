package loadbalancer

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"underlay/internal/cloud"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// balancerNeverServed reports whether this controller created the load balancer for a single Service, and it failed
// before that Service got an address. No client depends on its settings, and they may be the cause of the failure.
func (all sharingServices) balancerNeverServed() bool {
	leader := all[0]
	b := leader.actual.Balancer
	// An ACTIVE member shows that the load balancer has worked, even if the Service has lost its status.
	worked := slices.ContainsFunc(membersOf(b), func(m tree.Member) bool { return m.Provisioning == tree.Active })
	own := plan.Alone(leader.desired, leader.actual) && !leader.intent.Adopted(b, false)
	return own && all.balancerNeverStarted() && !worked && !assign.Served(leader.kube.Service)
}

// switchToNewServiceSettings changes rs to describe the load balancer that a new Service with the same settings would
// get. It returns an error and leaves rs unchanged if the settings are invalid, or if a floating IP or something
// that was configured directly in Octavia would be lost.
func (c *Controller) switchToNewServiceSettings(ctx context.Context, rs *replacementSpec) error {
	next, err := c.simulateRecreation(ctx, rs)
	if err != nil {
		return err
	}
	created := plan.AtAddressesOf(next.desired.Balancer, rs.old)
	if slices.ContainsFunc(rs.services[0].actual.FloatingIPs, rs.old.Behind) {
		if err := rs.checkAddressesPreserved(&created, next.desired.FloatingIP); err != nil {
			return err
		}
	}
	if err := cmp.Or(checkAccessNotWidened(rs.services[0], &created, next.desired), rs.checkNoManualListenerLost()); err != nil {
		return err
	}
	b := &rs.balancer
	b.Provider, b.FlavorID, b.AvailabilityZone = created.Provider, created.FlavorID, created.AvailabilityZone
	b.VIP, b.AdditionalVIPs, b.VIPSecurityGroupIDs = created.VIP, created.AdditionalVIPs, created.VIPSecurityGroupIDs
	rs.desired[0] = desiredOnReplacement(next)
	return nil
}

// reviseNoticesIfNeverServed drops the advice to request a replacement, which a load balancer that never served does
// not need. It adds a warning if the repair cannot use the Service's current settings.
func (observed *observation) reviseNoticesIfNeverServed() {
	rs := observed.repair.replacement
	if rs == nil || !rs.neverServed {
		return
	}
	observed.notices = slices.DeleteFunc(observed.notices, func(n spec.Notice) bool { return n.Reason == spec.SettingIsFixed })
	if rs.settingsErr != nil && observed.repair.Action == repair.Recreate {
		observed.notices = append(observed.notices, spec.Notice{Reason: signals.NotReplaced.Reason, Advice: true, Message: fmt.Sprintf(
			"load balancer %s is recreated with its former settings, because the current ones cannot be used: %s", rs.old.ID, cloud.Text(rs.settingsErr))})
	}
}
