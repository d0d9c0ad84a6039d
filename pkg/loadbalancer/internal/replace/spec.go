package replace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/utils/ptr"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// replacementSpec describes the load balancer that would replace another.
type replacementSpec struct {
	// old is the load balancer to replace. inEffect is its last successfully applied configuration (see health.Status).
	old, inEffect *tree.Balancer
	services      sharingServices
	// userVIPPortID is the ID of the old load balancer's VIP port if a user created that port, and otherwise "".
	userVIPPortID string
	// balancer is the new load balancer with its final addresses and without listeners.
	balancer tree.Balancer
	// desired[i] is the desired state of services[i] on the new load balancer.
	desired []tree.Desired
	// requestDigest is the digest of the replace annotation's value. The new load balancer stores it to mark that value as
	// handled, so that the same value does not cause another replacement.
	requestDigest string
	// requested is true if the replace annotation caused this replacement, and false for an automatic repair.
	requested bool
	// neverServed is true if no client has used the old load balancer (see balancerNeverServed). The new one then gets the
	// Service's current settings, unless settingsErr explains why it cannot.
	neverServed bool
	settingsErr error
	// unsafeErr explains why replacing the old load balancer is unsafe. It is nil if the replacement is safe.
	unsafeErr error
	// slaacAddress is an IPv6 VIP of the old load balancer that cannot move because SLAAC assigned it, or "".
	slaacAddress  string
	invalidGuests invalidGuests
}

var errNotManagedByCluster = errors.New("it was not created for a Service of this cluster")

// newReplacementSpec describes the replacement of the Services' load balancer. It uses the Services' current settings if
// the user requested the replacement or the old load balancer has never served, and otherwise copies its settings.
func (p *Replacer) newReplacementSpec(ctx context.Context, all sharingServices, inEffect *tree.Balancer, requested bool) (*replacementSpec, error) {
	leader := all[0]
	old := leader.Actual.Balancer
	rs := &replacementSpec{
		old: old, inEffect: inEffect, services: all, balancer: all.replacementWithoutListeners(), desired: lists.Map(all, desiredOnReplacement),
		requestDigest: leader.Intent.FulfilledRequest(old), requested: requested,
	}
	ports, err := p.inventory.Ports(ctx, inventory.AnyAge, []string{old.VIP.PortID}, nil)
	if err != nil && !cloud.Forbidden(err) {
		return nil, err
	}
	// Only the amphora and ovn providers name their VIP ports in a known way, so only for them does the port's name show
	// whether a user created the port.
	knownNames := tree.IsAmphora(old.Provider) || old.Provider == tree.OVN
	if rs.balancer.VIP.PortID == old.VIP.PortID || knownNames && slices.ContainsFunc(ports, tree.OutlivesBalancer) {
		rs.userVIPPortID = old.VIP.PortID
	}
	rs.balancer.VIP.PortID = rs.userVIPPortID
	if rs.userVIPPortID == "" {
		if rs.slaacAddress, err = p.observer.FindSLAACAddress(ctx, old); err != nil && requested {
			return nil, err
		}
	}
	rs.planListenersOfInvalidServices()
	if requested {
		rs.requestDigest = leader.Kube.Request()
	}
	if rs.neverServed = all.balancerNeverServed(); rs.neverServed {
		if rs.settingsErr = p.switchToNewServiceSettings(ctx, rs); rs.settingsErr == nil {
			return rs, nil
		}
	}
	if rs.unsafeErr = rs.checkSafety(); requested && rs.unsafeErr == nil {
		rs.unsafeErr = p.switchToServiceSettings(ctx, rs)
	}
	return rs, nil
}

// replacementWithoutListeners returns the replacement load balancer without listeners, tagged for the Services that
// will use it.
func (all sharingServices) replacementWithoutListeners() tree.Balancer {
	leader := all[0]
	b, old, cluster := leader.Desired.Balancer, leader.Actual.Balancer, leader.Kube.Cluster
	b.Listeners, b.VIPQoSPolicyID = nil, old.VIPQoSPolicyID
	if !plan.Alone(leader.Desired, leader.Actual) && strings.HasPrefix(old.Name, owner.ServicePrefix) {
		// Keep the name, because the other Services find the shared load balancer by it.
		b.Name = old.Name
	}
	if !leader.Actual.Owned {
		b.Description, b.VIPSecurityGroupIDs = old.Description, old.VIPSecurityGroupIDs
	}
	if old.Tags == nil {
		return b
	}
	b.Tags = lists.Filter(old.Tags, func(tag string) bool {
		reserved := strings.HasPrefix(tag, owner.ServicePrefix) || strings.HasPrefix(tag, "underlay_")
		return !reserved && !slices.Contains(leader.Desired.ObsoleteTags, tag)
	})
	if leader.Actual.Owned {
		b.Tags = append(b.Tags, leader.Desired.Balancer.Tags...)
	}
	b.Tags = lists.Unique(slices.Concat(b.Tags, all.serviceTags(), []string{cluster.Tag()}))
	return b
}

// serviceTags returns the tag that identifies each of the Services on the load balancer.
func (all sharingServices) serviceTags() []string {
	return lists.Map(all, func(one *observe.Observation) string { return one.Desired.BalancerName })
}

// desiredOnReplacement returns the Service's desired state on a new load balancer, without ports that other Services
// occupy. It also drops empty TLS settings: they mean "reset to Octavia's default", and a new listener already has the
// defaults.
func desiredOnReplacement(observed *observe.Observation) tree.Desired {
	desired := observed.Desired
	desired.Balancer.Listeners = plan.AvailableListeners(observed.Desired, observed.Actual)
	for _, l := range lists.Pointers(desired.Balancer.Listeners) {
		if len(l.Settings.TLSVersions) == 0 {
			l.Settings.TLSVersions = nil
		}
		if len(l.Settings.ALPNProtocols) == 0 {
			l.Settings.ALPNProtocols = nil
		}
		if ptr.Deref(l.Settings.TLSCiphers, "") == "" {
			l.Settings.TLSCiphers = nil
		}
	}
	return desired
}

// checkSafety returns an error if replacing the load balancer could break a Service, affect another cluster, or lose
// configuration such as L7 policies.
func (rs *replacementSpec) checkSafety() error {
	leader := rs.services[0]
	ofAService := managedByCluster(leader) && strings.HasPrefix(rs.old.Name, owner.ServicePrefix)
	if !leader.Actual.Owned && !ofAService {
		return errNotManagedByCluster
	}
	if unknown := findOtherClusterService(leader, rs.old); unknown != "" {
		return fmt.Errorf("it also serves %s, which is not a Service of this cluster", unknown)
	}
	for i, current := range rs.services {
		if rs.isInvalidSharingService(i) {
			continue
		}
		if current.InvalidErr != nil {
			return serviceWouldBreakError(current, current.InvalidErr)
		}
		if err := checkAccessNotWidened(current, &rs.balancer, rs.desired[i]); err != nil {
			return err
		}
	}
	return rs.checkNoManualListenerLost()
}

// checkNoManualListenerLost returns an error if the old load balancer has a listener or an L7 policy that was created
// directly in Octavia.
func (rs *replacementSpec) checkNoManualListenerLost() error {
	for _, l := range lists.Pointers(rs.old.Listeners) {
		switch {
		case l.L7Policies > 0:
			return fmt.Errorf("the L7 policies of port %s would be lost", l.Key())
		case len(owner.ServicesOfPart(l.Tags, l.Name)) == 0 && rs.desired[0].Balancer.Listener(l.Key()) == nil:
			return fmt.Errorf("port %s, which no Service owns, would be lost", l.Key())
		}
	}
	return nil
}

func serviceWouldBreakError(current *observe.Observation, why error) error {
	return fmt.Errorf("the Service %s would not work on a new load balancer: %s", keyOf(current.Kube.Service), cloud.Text(why))
}

// checkAccessNotWidened returns an error if the replacement would allow clients that the Service's current load balancer
// blocks.
func checkAccessNotWidened(current *observe.Observation, next *tree.Balancer, desired tree.Desired) error {
	checked := *next
	checked.Listeners = desired.Balancer.Listeners
	if what := plan.Opens(current.Desired, current.Actual, &checked, desired.SecurityGroup); what != "" {
		return fmt.Errorf("a new load balancer would allow more clients: %s, and Service %s does not specify this restriction", what, keyOf(current.Kube.Service))
	}
	return nil
}

// reachedOnlyByFloatingIP reports whether clients reach the Services only through a floating IP, which can be moved to a
// replacement.
func (rs *replacementSpec) reachedOnlyByFloatingIP() bool {
	leader := rs.services[0]
	public := leader.Desired.FloatingIP != nil && slices.ContainsFunc(leader.Actual.FloatingIPs, rs.old.Behind)
	usesVIP := rs.userVIPPortID != "" || len(rs.old.AdditionalVIPs) > 0 || rs.services.anyHasAddressInStatus(rs.old.VIP.Address)
	return public && !usesVIP
}

// desiredWithOldVIPs describes the new load balancer with all Services' listeners and the old load balancer's VIPs.
func (rs *replacementSpec) desiredWithOldVIPs() tree.Desired {
	desired := rs.desired[0]
	desired.Balancer = rs.balancer
	b := &desired.Balancer
	for i := range rs.desired {
		b.Listeners = append(b.Listeners, rs.desired[i].Balancer.Listeners...)
	}
	slices.SortFunc(b.Listeners, func(x, y tree.Listener) int { return x.Key().Compare(y.Key()) })
	observe.SetOrigin(&desired, rs.newOrigin(rs.old.Origin().Restores))
	return desired
}

// desiredWithTemporaryVIP describes a new load balancer whose VIPs Neutron chooses, so that it can coexist with the old
// one. If clients connect to the old VIPs directly, the new load balancer cannot take over their traffic. It then only
// tests that a create works, and its name marks it as a test (see FindTrialBalancer).
func (rs *replacementSpec) desiredWithTemporaryVIP() tree.Desired {
	desired := rs.desiredWithOldVIPs()
	b, private := &desired.Balancer, rs.old.Public().Address
	origin := rs.newOrigin("")
	if b.HasVIP(private) {
		origin.Restores = cmp.Or(rs.old.Origin().Restores, private)
	}
	if b.VIP.PortID != "" {
		b.VIP = rs.old.VIP
	}
	anyAddress := func(vip tree.VIP) tree.VIP { return tree.VIP{NetworkID: vip.NetworkID, SubnetID: vip.SubnetID} }
	b.VIP, b.AdditionalVIPs = anyAddress(b.VIP), lists.Map(b.AdditionalVIPs, anyAddress)
	if !rs.reachedOnlyByFloatingIP() {
		b.Name = owner.TrialName(b.Name)
		b.Tags = slices.DeleteFunc(b.Tags, func(tag string) bool { return strings.HasPrefix(tag, owner.ServicePrefix) })
	}
	observe.SetOrigin(&desired, origin)
	return desired
}

// desiredWithOriginalVIP describes a load balancer that gets the Service's original private VIP back. It replaces
// rs.old, an earlier replacement that got a temporary VIP because the original one was still in use.
func (rs *replacementSpec) desiredWithOriginalVIP() tree.Desired {
	desired := rs.desiredWithOldVIPs()
	desired.Balancer.VIP.Address, desired.Balancer.VIP.Kept = rs.old.Origin().Restores, false
	observe.SetOrigin(&desired, rs.newOrigin(""))
	return desired
}

// newOrigin returns the history to store on the new load balancer: the IDs of the load balancers that it succeeds, and
// the values of the replace annotation that are already handled. restores is the private VIP that a later replacement
// should get back, or "".
func (rs *replacementSpec) newOrigin(restores string) owner.Origin {
	origin := rs.services[0].ReplacementOrigin(rs.old.Origin(), rs.old.ID)
	origin.Restores = restores
	return origin.Fulfilling(rs.requestDigest, rs.services[0].Intent.FulfilledRequests(rs.old))
}

// isUsableReplacement reports whether the existing load balancer b can be used as the replacement that rs describes.
func (rs *replacementSpec) isUsableReplacement(b *tree.Balancer) bool {
	want, origin := &rs.balancer, b.Origin()
	fits := func(wanted, actual string) bool { return wanted == "" || wanted == actual }
	samePurpose := origin.Replaces == rs.old.ID && origin.Request == rs.requestDigest && owner.IsTrialName(b.Name) != rs.reachedOnlyByFloatingIP()
	samePlace := fits(want.AvailabilityZone, b.AvailabilityZone) && fits(want.VIP.SubnetID, b.VIP.SubnetID)
	sameKind := sameProvider(want.Provider, b.Provider) && fits(want.FlavorID, b.FlavorID) && samePlace
	hasDepartedService := slices.ContainsFunc(slices.Concat(append(b.ServicesOfParts(), b.Tags)...), func(name string) bool {
		return strings.HasPrefix(name, owner.ServicePrefix) && !rs.services.has(serviceNamed(rs.services[0], name))
	})
	return samePurpose && sameKind && !hasDepartedService
}

// sameProvider reports whether the actual provider is the wanted one or an alias of it. An empty wanted matches any
// provider.
func sameProvider(wanted, actual string) bool {
	aliases := tree.IsAmphora(wanted) && tree.IsAmphora(actual)
	return wanted == "" || wanted == actual || aliases
}
