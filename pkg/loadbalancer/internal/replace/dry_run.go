package replace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// switchToServiceSettings changes rs to use the Services' current settings, such as the provider and the flavor,
// instead of the old load balancer's. It simulates creating that load balancer, without changing anything in the cloud,
// and returns an error if a Service would lose an address, a feature or an access restriction.
func (p *Replacer) switchToServiceSettings(ctx context.Context, rs *replacementSpec) error {
	creator, err := p.simulateRecreation(ctx, rs)
	if err != nil {
		return err
	}
	created := plan.AtAddressesOf(creator.Desired.Balancer, rs.old)
	if err := rs.checkAddressesPreserved(&created, creator.Desired.FloatingIP); err != nil {
		return err
	}
	b := &rs.balancer
	b.Provider, b.FlavorID, b.AvailabilityZone = created.Provider, created.FlavorID, created.AvailabilityZone
	b.VIP, b.AdditionalVIPs = created.VIP, created.AdditionalVIPs
	sameProviderAndVIPs := sameProvider(b.Provider, rs.old.Provider) && b.HasVIP(rs.old.VIP.Address) && len(b.VIPs()) == len(rs.old.VIPs())
	for i, current := range rs.services {
		if rs.isInvalidSharingService(i) {
			if !sameProviderAndVIPs {
				rs.desired[i].Balancer.Listeners = nil
			}
			continue
		}
		next := creator
		if current.Kube.Service != creator.Kube.Service {
			next, err = p.observer.SimulateSharing(ctx, current, created)
		}
		if err = cmp.Or(err, next.InvalidErr, current.Intent.HeldBack(), checkNoFeatureLost(current, next)); err != nil {
			return serviceWouldBreakError(current, err)
		}
		if err := checkAccessNotWidened(current, b, next.Desired); err != nil {
			return err
		}
		if sameProviderAndVIPs {
			// The provider and the VIPs are unchanged, so keep rs.desired[i], which was computed for the old load
			// balancer. That way the members keep their weights and subnets.
			continue
		}
		if err := p.checkNodeSecurityGroups(ctx, current, next); err != nil {
			return serviceWouldBreakError(current, err)
		}
		rs.desired[i] = desiredOnReplacement(next)
	}
	return nil
}

// simulateRecreation pretends that the load balancer was deleted. It finds the Service that would then create a new
// one, and returns the observation that this Service would have.
func (p *Replacer) simulateRecreation(ctx context.Context, rs *replacementSpec) (*observe.Observation, error) {
	for _, current := range rs.services {
		next, err := p.observer.SimulateDeletion(ctx, current, observe.Deletion{Balancer: rs.old, PortStays: rs.userVIPPortID != "", ReuseCertificates: rs.neverServed})
		if err != nil {
			return nil, serviceWouldBreakError(current, err)
		}
		if next == nil {
			continue
		}
		if err := next.BlockingError(); err != nil {
			return nil, serviceWouldBreakError(current, err)
		}
		return next, nil
	}
	return nil, errors.New("no Service would create a new load balancer")
}

// checkAddressesPreserved returns an error if the Services would not keep their published addresses on next, the new load
// balancer. floating is the floating IP that next would get, or nil.
func (rs *replacementSpec) checkAddressesPreserved(next *tree.Balancer, floating *tree.DesiredFloatingIP) error {
	if next.VIP.PortID != rs.userVIPPortID {
		return errors.New("its VIP port would change")
	}
	for _, vip := range next.VIPs() {
		if vip.Address != "" && !rs.old.HasVIP(vip.Address) {
			return fmt.Errorf("its address would change to %s", vip.Address)
		}
	}
	for _, existing := range rs.old.VIPs() {
		stays := rs.userVIPPortID != "" || slices.ContainsFunc(next.VIPs(), func(vip tree.VIP) bool {
			sameNetwork := cmp.Or(vip.NetworkID, rs.old.VIP.NetworkID) == rs.old.VIP.NetworkID
			return vip.Address == existing.Address && cmp.Or(vip.SubnetID, existing.SubnetID) == existing.SubnetID && sameNetwork
		})
		if !stays && rs.services.anyHasAddressInStatus(existing.Address) {
			return fmt.Errorf("the address %s would change", existing.Address)
		}
	}
	for _, f := range lists.Filter(rs.services[0].Actual.FloatingIPs, rs.old.Behind) {
		if floating == nil || floating.Unusable || slices.Contains(floating.Unreachable, f.NetworkID) {
			return fmt.Errorf("a new one would not get the floating IP %s", f.Address)
		}
	}
	return nil
}

// checkNoFeatureLost returns an error if the Service would lose a port, a feature or an access restriction on the
// replacement. current describes the Service on the old load balancer, and next describes it on the new one.
func checkNoFeatureLost(current, next *observe.Observation) error {
	for _, n := range next.Notices {
		matters := n.NotAsAsked() || n.Reason == spec.SourceRangesNotEnforced || n.Reason == spec.OpenAtGlobalAddress
		if matters && !slices.ContainsFunc(current.Notices, func(existing spec.Notice) bool { return existing.Reason == n.Reason && existing.Advice == n.Advice }) {
			return errors.New(n.Message)
		}
	}
	for _, existing := range lists.Pointers(current.Desired.Balancer.Listeners) {
		l := next.Desired.Balancer.Listener(existing.Key())
		if l == nil {
			return fmt.Errorf("port %s would be missing", existing.Key())
		}
		existingPool, pool := ptr.Deref(existing.Pool, tree.Pool{}), ptr.Deref(l.Pool, tree.Pool{})
		switch {
		case l.Protocol != existing.Protocol, pool.Protocol != existingPool.Protocol:
			return fmt.Errorf("port %s would get a different protocol", existing.Key())
		case len(pool.Members) == 0 && len(existingPool.Members) > 0:
			return fmt.Errorf("port %s would have no members", existing.Key())
		case pool.Monitor == nil && existingPool.Monitor != nil && observe.UsesNodesWithLocalPolicy(current.Kube.Service):
			return fmt.Errorf("port %s would lose the health monitor that externalTrafficPolicy Local needs; set the annotation %senable-health-monitor to \"true\"", existing.Key(), spec.Prefix)
		}
	}
	return nil
}

// checkNodeSecurityGroups returns an error if a change of provider would make the nodes' security groups block clients, or
// stop restricting them. With ovn, nodes see the client's source address; otherwise they see the amphora's.
func (p *Replacer) checkNodeSecurityGroups(ctx context.Context, current, next *observe.Observation) error {
	if p.options.Config.ManageSecurityGroups {
		return nil
	}
	before, _ := p.evaluateNodeSecurityGroups(ctx, current)
	after, flow := p.evaluateNodeSecurityGroups(ctx, next)
	nodesSeePublicClients := func(observed *observe.Observation) bool {
		return observed.Desired.Capabilities.Provider == tree.OVN && observed.Desired.FloatingIP != nil
	}
	blocked := after == neutron.Refused || after == neutron.Partly && nodesSeePublicClients(next) && !nodesSeePublicClients(current)
	unfiltered := before == neutron.Partly && nodesSeePublicClients(current) && !nodesSeePublicClients(next)
	switch {
	case blocked && before != neutron.Refused:
		return fmt.Errorf("the security groups of the nodes do not allow %s from %s; add a rule, or set manage-security-groups=true", flow, flow.Remote)
	case unfiltered && len(access.SourceRanges(current.Kube.Service)) == 0:
		return errors.New("the security groups of the nodes would no longer restrict its clients; set spec.loadBalancerSourceRanges")
	}
	return nil
}

// evaluateNodeSecurityGroups checks whether the nodes' security groups allow the load balancer's traffic. It returns
// the most restrictive verdict and the traffic that it applies to, or neutron.Unseen if the groups cannot be read.
func (p *Replacer) evaluateNodeSecurityGroups(ctx context.Context, current *observe.Observation) (worst neutron.Verdict, flow neutron.Flow) {
	groups, err := p.inventory.Groups.Since(ctx, current.Kube.Since)
	if err != nil {
		return neutron.Unseen, flow
	}
	// To find out which traffic must reach the nodes, compute the rules that a managed security group would have.
	observed, err := p.observer.SimulateManagedGroup(ctx, current)
	if err != nil || observed.Desired.SecurityGroup == nil {
		return neutron.Unseen, flow
	}
	worst = neutron.Admitted
	filters, needed := neutron.NewFilters(groups), observed.Desired.SecurityGroup
	for _, port := range lists.Pointers(observed.Actual.Ports) {
		if _, ofMember := slices.BinarySearch(needed.PortIDs, port.ID); !ofMember {
			continue
		}
		for _, rule := range needed.Rules {
			verdict, checked := filters.OfPort(port).Check(neutron.FlowTo(rule.Protocol, rule.PortMin, neutron.ParseRange(rule.RemotePrefix)))
			if verdict < worst && rule.PortMin != int(observed.Kube.Service.Spec.HealthCheckNodePort) {
				worst, flow = verdict, checked
			}
		}
	}
	return worst, flow
}
