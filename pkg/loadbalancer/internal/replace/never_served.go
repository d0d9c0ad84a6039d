package replace

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"underlay/internal/cloud"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/internal/repair"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// NeverStarted reports whether the Service's load balancer went to ERROR while it was being created.
func NeverStarted(observed *observe.Observation) bool {
	return observed.Actual.Balancer != nil && sharingServices{observed}.balancerNeverStarted()
}

// balancerNeverServed reports whether this controller created the load balancer for a single Service, and it failed
// before that Service got an address. No client depends on its settings, and they may be the cause of the failure.
func (all sharingServices) balancerNeverServed() bool {
	leader := all[0]
	b := leader.Actual.Balancer
	// An ACTIVE member shows that the load balancer has worked, even if the Service has lost its status.
	worked := slices.ContainsFunc(membersOf(b), func(m tree.Member) bool { return m.Provisioning == tree.Active })
	own := plan.Alone(leader.Desired, leader.Actual) && !leader.Intent.Adopted(b, false)
	return own && all.balancerNeverStarted() && !worked && !assign.Served(leader.Kube.Service)
}

// switchToNewServiceSettings changes rs to describe the load balancer that a new Service with the same settings would
// get. It returns an error and leaves rs unchanged if the settings are invalid, or if a floating IP or something
// that was configured directly in Octavia would be lost.
func (p *Replacer) switchToNewServiceSettings(ctx context.Context, rs *replacementSpec) error {
	next, err := p.simulateRecreation(ctx, rs)
	if err != nil {
		return err
	}
	created := plan.AtAddressesOf(next.Desired.Balancer, rs.old)
	if slices.ContainsFunc(rs.services[0].Actual.FloatingIPs, rs.old.Behind) {
		if err := rs.checkAddressesPreserved(&created, next.Desired.FloatingIP); err != nil {
			return err
		}
	}
	if err := cmp.Or(checkAccessNotWidened(rs.services[0], &created, next.Desired), rs.checkNoManualListenerLost()); err != nil {
		return err
	}
	b := &rs.balancer
	b.Provider, b.FlavorID, b.AvailabilityZone = created.Provider, created.FlavorID, created.AvailabilityZone
	b.VIP, b.AdditionalVIPs, b.VIPSecurityGroupIDs = created.VIP, created.AdditionalVIPs, created.VIPSecurityGroupIDs
	rs.desired[0] = desiredOnReplacement(next)
	return nil
}

// formerSettingsNotices returns a warning if a load balancer that never served cannot be recreated with the Service's
// current settings.
func (a *Assessment) formerSettingsNotices() []spec.Notice {
	rs := a.replacement
	if rs.settingsErr == nil || a.Action != repair.Recreate {
		return nil
	}
	return []spec.Notice{{Reason: signals.NotReplaced.Reason, Advice: true, Message: fmt.Sprintf(
		"load balancer %s is recreated with its former settings, because the current ones cannot be used: %s", rs.old.ID, cloud.Text(rs.settingsErr))}}
}
