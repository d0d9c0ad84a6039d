package loadbalancer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	netutils "k8s.io/utils/net"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// switchToServiceSettings changes rs to use the Services' current settings, such as the provider and the flavor,
// instead of the old load balancer's. It simulates creating that load balancer, without changing anything in the cloud,
// and returns an error if a Service would lose an address, a feature or an access restriction.
func (c *Controller) switchToServiceSettings(ctx context.Context, rs *replacementSpec) error {
	creator, err := c.simulateRecreation(ctx, rs)
	if err != nil {
		return err
	}
	created := plan.AtAddressesOf(creator.desired.Balancer, rs.old)
	if err := rs.checkAddressesPreserved(&created, creator.desired.FloatingIP); err != nil {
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
		if current.kube.Service != creator.kube.Service {
			next = current.simulateSharingBalancer(created)
			err = c.buildDesiredState(ctx, c.newServiceState(current.kube.Service), next)
		}
		if err = cmp.Or(err, next.invalidErr, current.intent.HeldBack(), checkNoFeatureLost(current, next)); err != nil {
			return serviceWouldBreakError(current, err)
		}
		if err := checkAccessNotWidened(current, b, next.desired); err != nil {
			return err
		}
		if sameProviderAndVIPs {
			// The provider and the VIPs are unchanged, so keep rs.desired[i], which was computed for the old load
			// balancer. That way the members keep their weights and subnets.
			continue
		}
		if err := c.checkNodeSecurityGroups(ctx, current, next); err != nil {
			return serviceWouldBreakError(current, err)
		}
		rs.desired[i] = desiredOnReplacement(next)
	}
	return nil
}

// simulateRecreation pretends that the load balancer was deleted. It finds the Service that would then create a new
// one, and returns the observation that this Service would have.
func (c *Controller) simulateRecreation(ctx context.Context, rs *replacementSpec) (*observation, error) {
	for _, current := range rs.services {
		in := inputWithoutBalancers(&current.assigned, rs.userVIPPortID != "")
		grant := assign.Of(in, current.kube.Service, false)
		if grant.Role == assign.Follower {
			continue
		}
		next := &observation{kube: current.kube, assigned: grant, actual: grant.Actual, projectBalancers: in.Balancers, projectGroups: in.Groups, replaced: rs.old}
		state := c.newServiceState(current.kube.Service)
		if rs.neverServed { // simulated at every reconcile, so reuse the Service's cached certificates and backoff
			state.certificates = *current.certificates
		}
		if err := c.buildDesiredState(ctx, state, next); err != nil {
			return nil, serviceWouldBreakError(current, err)
		}
		if err := next.blockingError(); err != nil {
			return nil, serviceWouldBreakError(current, err)
		}
		return next, nil
	}
	return nil, errors.New("no Service would create a new load balancer")
}

// inputWithoutBalancers returns a copy of grant.Input as if the Service's load balancers were deleted. portStays is
// true if a user created the VIP port. Such a port outlives the load balancer, so its floating IPs stay attached.
func inputWithoutBalancers(grant *assign.Grant, portStays bool) *assign.Input {
	in, b := *grant.Input, grant.Balancer
	in.Index = nil
	in.Trees = maps.Clone(in.Trees)
	for _, gone := range append([]*tree.Balancer{b}, grant.Standby...) {
		in.Balancers = lists.Filter(in.Balancers, func(other *tree.Balancer) bool { return other.ID != gone.ID })
		delete(in.Trees, gone.ID)
	}
	if portStays {
		return &in
	}
	in.Unlisted = nil
	in.FloatingIPs = lists.Map(in.FloatingIPs, func(f *tree.FloatingIP) *tree.FloatingIP {
		if b.Behind(*f) {
			f = new(*f)
			f.PortID, f.FixedIP = "", ""
		}
		return f
	})
	return &in
}

// simulateSharingBalancer returns the observation that the Service would have if another Service created load balancer
// b, and this Service shared it.
func (observed *observation) simulateSharingBalancer(b tree.Balancer) *observation {
	old := observed.actual.Balancer
	if b.VIP.PortID != "" || b.HasVIP(old.VIP.Address) {
		b.VIP = old.VIP
	}
	b.ID, b.Provider, b.Provisioning, b.Listeners = "next", cmp.Or(b.Provider, old.Provider), tree.Active, nil
	next := &observation{kube: observed.kube, assigned: observed.assigned, actual: observed.assigned.Actual, projectBalancers: observed.projectBalancers, projectGroups: observed.projectGroups}
	next.actual.Balancer, next.replaced = &b, old
	return next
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
	for _, f := range lists.Filter(rs.services[0].actual.FloatingIPs, rs.old.Behind) {
		if floating == nil || floating.Unusable || slices.Contains(floating.Unreachable, f.NetworkID) {
			return fmt.Errorf("a new one would not get the floating IP %s", f.Address)
		}
	}
	return nil
}

const slaacExplanation = "its subnet assigns addresses automatically (SLAAC)"

// findSLAACAddress returns a VIP of b whose subnet derives addresses from the port's MAC address, or "". Neutron does not
// allow such an address to be assigned to another port.
func (c *Controller) findSLAACAddress(ctx context.Context, b *tree.Balancer) (string, error) {
	vips := lists.Filter(b.VIPs(), func(vip tree.VIP) bool { return netutils.IsIPv6String(vip.Address) })
	if len(vips) == 0 {
		return "", nil
	}
	subnets, err := c.applier.Cloud.Subnets(ctx)
	if err != nil {
		return "", fmt.Errorf("list subnets: %w", err)
	}
	for _, vip := range vips {
		if slices.ContainsFunc(subnets, func(s neutron.Subnet) bool { return s.ID == vip.SubnetID && s.Automatic }) {
			return vip.Address, nil
		}
	}
	return "", nil
}

// checkNoFeatureLost returns an error if the Service would lose a port, a feature or an access restriction on the
// replacement. current describes the Service on the old load balancer, and next describes it on the new one.
func checkNoFeatureLost(current, next *observation) error {
	for _, n := range next.notices {
		matters := n.NotAsAsked() || n.Reason == spec.SourceRangesNotEnforced || n.Reason == spec.OpenAtGlobalAddress
		if matters && !slices.ContainsFunc(current.notices, func(existing spec.Notice) bool { return existing.Reason == n.Reason && existing.Advice == n.Advice }) {
			return errors.New(n.Message)
		}
	}
	for _, existing := range lists.Pointers(current.desired.Balancer.Listeners) {
		l := next.desired.Balancer.Listener(existing.Key())
		if l == nil {
			return fmt.Errorf("port %s would be missing", existing.Key())
		}
		existingPool, pool := ptr.Deref(existing.Pool, tree.Pool{}), ptr.Deref(l.Pool, tree.Pool{})
		switch {
		case l.Protocol != existing.Protocol, pool.Protocol != existingPool.Protocol:
			return fmt.Errorf("port %s would get a different protocol", existing.Key())
		case len(pool.Members) == 0 && len(existingPool.Members) > 0:
			return fmt.Errorf("port %s would have no members", existing.Key())
		case pool.Monitor == nil && existingPool.Monitor != nil && usesNodesWithLocalPolicy(current.kube.Service):
			return fmt.Errorf("port %s would lose the health monitor that externalTrafficPolicy Local needs; set the annotation %senable-health-monitor to \"true\"", existing.Key(), spec.Prefix)
		}
	}
	return nil
}

// checkNodeSecurityGroups returns an error if a change of provider would make the nodes' security groups block clients, or
// stop restricting them. With ovn, nodes see the client's source address; otherwise they see the amphora's.
func (c *Controller) checkNodeSecurityGroups(ctx context.Context, current, next *observation) error {
	if c.options.Config.ManageSecurityGroups {
		return nil
	}
	before, _ := c.evaluateNodeSecurityGroups(ctx, *current)
	after, flow := c.evaluateNodeSecurityGroups(ctx, *next)
	nodesSeePublicClients := func(observed *observation) bool {
		return observed.desired.Capabilities.Provider == tree.OVN && observed.desired.FloatingIP != nil
	}
	blocked := after == neutron.Refused || after == neutron.Partly && nodesSeePublicClients(next) && !nodesSeePublicClients(current)
	unfiltered := before == neutron.Partly && nodesSeePublicClients(current) && !nodesSeePublicClients(next)
	switch {
	case blocked && before != neutron.Refused:
		return fmt.Errorf("the security groups of the nodes do not allow %s from %s; add a rule, or set manage-security-groups=true", flow, flow.Remote)
	case unfiltered && len(access.SourceRanges(current.kube.Service)) == 0:
		return errors.New("the security groups of the nodes would no longer restrict its clients; set spec.loadBalancerSourceRanges")
	}
	return nil
}

// evaluateNodeSecurityGroups checks whether the nodes' security groups allow the load balancer's traffic. It returns
// the most restrictive verdict and the traffic that it applies to, or neutron.Unseen if the groups cannot be read.
func (c *Controller) evaluateNodeSecurityGroups(ctx context.Context, observed observation) (worst neutron.Verdict, flow neutron.Flow) {
	// To find out which traffic must reach the nodes, compute the rules that a managed security group would have.
	// observed is a copy, so the caller's configuration does not change.
	observed.kube.Config.ManageSecurityGroups = true
	groups, err := c.inventory.Groups.Since(ctx, observed.kube.since)
	if err != nil || c.buildDesiredState(ctx, c.newServiceState(observed.kube.Service), &observed) != nil || observed.desired.SecurityGroup == nil {
		return neutron.Unseen, flow
	}
	worst = neutron.Admitted
	filters, needed := neutron.NewFilters(groups), observed.desired.SecurityGroup
	for _, port := range lists.Pointers(observed.actual.Ports) {
		if _, ofMember := slices.BinarySearch(needed.PortIDs, port.ID); !ofMember {
			continue
		}
		for _, rule := range needed.Rules {
			verdict, checked := filters.OfPort(port).Check(neutron.FlowTo(rule.Protocol, rule.PortMin, neutron.ParseRange(rule.RemotePrefix)))
			if verdict < worst && rule.PortMin != int(observed.kube.Service.Spec.HealthCheckNodePort) {
				worst, flow = verdict, checked
			}
		}
	}
	return worst, flow
}
