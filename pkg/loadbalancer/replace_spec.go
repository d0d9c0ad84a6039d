package loadbalancer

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
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// replacementSpec describes the load balancer that would replace another.
type replacementSpec struct {
	// inEffect is that of the health of old.
	old, inEffect *tree.Balancer
	sharers       sharers
	// usersPort is the VIP port of old if a user has created it; else "".
	usersPort string
	// balancer has its final addresses, and no listeners. desired is what each of the sharers wants of it.
	balancer tree.Balancer
	desired  []tree.Desired
	// request is the digest of the last request that it fulfills. requested: old does not fulfill that one.
	request   string
	requested bool
	// harm is why it must not replace old, or nil.
	harm error
	// automaticAddress is a VIP of old that no other port can get, or "".
	automaticAddress string
	invalidGuests    invalidGuests
}

var errNotOurs = errors.New("it was not created for a Service of this cluster")

// newReplacementSpec describes a load balancer like the old one or, if requested, one with the current settings of its Services.
func (c *Controller) newReplacementSpec(ctx context.Context, all sharers, inEffect *tree.Balancer, requested bool) (*replacementSpec, error) {
	first := all[0]
	old := first.actual.Balancer
	rs := &replacementSpec{
		old: old, inEffect: inEffect, sharers: all, balancer: all.identity(), desired: lists.Map(all, onNewBalancer),
		request: first.intent.FulfilledRequest(old), requested: requested,
	}
	ports, err := c.inventory.Ports(ctx, inventory.AnyAge, []string{old.VIP.PortID}, nil)
	if err != nil && !cloud.Forbidden(err) {
		return nil, err
	}
	// Other providers name their own ports in other ways.
	knownNames := tree.IsAmphora(old.Provider) || old.Provider == tree.OVN
	if rs.balancer.VIP.PortID == old.VIP.PortID || knownNames && slices.ContainsFunc(ports, tree.OutlivesBalancer) {
		rs.usersPort = old.VIP.PortID
	}
	rs.balancer.VIP.PortID = rs.usersPort
	if rs.usersPort == "" {
		if rs.automaticAddress, err = c.automaticAddress(ctx, old); err != nil && requested {
			return nil, err
		}
	}
	rs.planInvalidGuests()
	if rs.harm = rs.check(); requested {
		rs.request = first.kube.Request()
	}
	if requested && rs.harm == nil {
		rs.harm = c.useCurrentSettings(ctx, rs)
	}
	return rs, nil
}

// identity returns the load balancer without its listeners, and with the tags of the Services that stay.
func (all sharers) identity() tree.Balancer {
	first := all[0]
	b, old, cluster := first.desired.Balancer, first.actual.Balancer, first.kube.Cluster
	b.Listeners, b.VIPQoSPolicyID = nil, old.VIPQoSPolicyID
	if !plan.Alone(first.desired, first.actual) && strings.HasPrefix(old.Name, owner.ServicePrefix) {
		b.Name = old.Name // guests know it by this name
	}
	if !first.actual.Owned {
		b.Description, b.VIPSecurityGroupIDs = old.Description, old.VIPSecurityGroupIDs
	}
	if old.Tags == nil {
		return b
	}
	b.Tags = lists.Filter(old.Tags, func(tag string) bool {
		reserved := strings.HasPrefix(tag, owner.ServicePrefix) || strings.HasPrefix(tag, "underlay_")
		return !reserved && !slices.Contains(first.desired.ObsoleteTags, tag)
	})
	if first.actual.Owned {
		b.Tags = append(b.Tags, first.desired.Balancer.Tags...)
	}
	b.Tags = lists.Unique(slices.Concat(b.Tags, all.names(), []string{cluster.Tag()}))
	return b
}

// names returns the tags of the Services.
func (all sharers) names() []string {
	return lists.Map(all, func(one *observation) string { return one.desired.BalancerName })
}

// onNewBalancer returns the desired state without the ports that other Services have, and without the requests to reset
// TLS settings, which a new listener does not need.
func onNewBalancer(observed *observation) tree.Desired {
	desired := observed.desired
	desired.Balancer.Listeners = plan.AvailableListeners(observed.desired, observed.actual)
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

// check returns what any replacement would lose or open.
func (rs *replacementSpec) check() error {
	first := rs.sharers[0]
	ofAService := first.ours() && strings.HasPrefix(rs.old.Name, owner.ServicePrefix)
	if !first.actual.Owned && !ofAService {
		return errNotOurs
	}
	if stranger := first.strangerOn(rs.old); stranger != "" {
		return fmt.Errorf("it also serves %s, which is not a Service of this cluster", stranger)
	}
	for i, now := range rs.sharers {
		if rs.isInvalidGuest(i) {
			continue
		}
		if now.invalid != nil {
			return notServed(now, now.invalid)
		}
		if err := opened(now, &rs.balancer, rs.desired[i]); err != nil {
			return err
		}
	}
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

func notServed(now *observation, why error) error {
	return fmt.Errorf("the Service %s would not work on a new load balancer: %s", keyOf(now.kube.Service), cloud.Text(why))
}

// opened returns an error if the next load balancer would allow clients that the Service's present one blocks.
func opened(now *observation, next *tree.Balancer, desired tree.Desired) error {
	checked := *next
	checked.Listeners = desired.Balancer.Listeners
	allowsAll := func(rule tree.RuleMatch) bool { return tree.ParseRange(rule.RemotePrefix).Bits() == 0 }
	if group := desired.SecurityGroup; next.Provider == tree.OVN && group != nil && !slices.ContainsFunc(group.Rules, allowsAll) {
		checked.Listeners = now.desired.Balancer.Listeners // the group enforces the same source ranges
	}
	if what := plan.Opens(now.desired, now.actual, &checked); what != "" {
		return fmt.Errorf("a new load balancer would allow more clients: %s, and Service %s does not specify this restriction", what, keyOf(now.kube.Service))
	}
	return nil
}

// movable reports whether the Services are known by a floating IP alone.
func (rs *replacementSpec) movable() bool {
	first := rs.sharers[0]
	public := first.desired.FloatingIP != nil && slices.ContainsFunc(first.actual.FloatingIPs, rs.old.Behind)
	usesVIP := rs.usersPort != "" || len(rs.old.AdditionalVIPs) > 0 || rs.sharers.publish(rs.old.VIP.Address)
	return public && !usesVIP
}

// final returns the replacement with the listeners of all Services, at the addresses of the old load balancer.
func (rs *replacementSpec) final() tree.Desired {
	desired := rs.desired[0]
	desired.Balancer = rs.balancer
	b := &desired.Balancer
	for i := range rs.desired {
		b.Listeners = append(b.Listeners, rs.desired[i].Balancer.Listeners...)
	}
	slices.SortFunc(b.Listeners, func(x, y tree.Listener) int { return x.Key().Compare(y.Key()) })
	setOrigin(&desired, rs.origin(rs.old.Origin().Restores))
	return desired
}

// temporary returns the replacement at any address, so that it can exist beside the old load balancer.
func (rs *replacementSpec) temporary() tree.Desired {
	desired := rs.final()
	b, private := &desired.Balancer, rs.old.Public().Address
	origin := rs.origin("")
	if b.HasVIP(private) {
		origin.Restores = cmp.Or(rs.old.Origin().Restores, private)
	}
	if b.VIP.PortID != "" {
		b.VIP = rs.old.VIP
	}
	anyAddress := func(vip tree.VIP) tree.VIP { return tree.VIP{NetworkID: vip.NetworkID, SubnetID: vip.SubnetID} }
	b.VIP, b.AdditionalVIPs = anyAddress(b.VIP), lists.Map(b.AdditionalVIPs, anyAddress)
	if !rs.movable() {
		b.Name = owner.TrialName(b.Name)
		b.Tags = slices.DeleteFunc(b.Tags, func(tag string) bool { return strings.HasPrefix(tag, owner.ServicePrefix) })
	}
	setOrigin(&desired, origin)
	return desired
}

// restored returns the replacement of a temporary load balancer, at the private address of the one before that.
func (rs *replacementSpec) restored() tree.Desired {
	desired := rs.final()
	desired.Balancer.VIP.Address, desired.Balancer.VIP.Kept = rs.old.Origin().Restores, false
	setOrigin(&desired, rs.origin(""))
	return desired
}

// origin returns that of the replacement, which has yet to restore the given private address ("": none).
func (rs *replacementSpec) origin(restores string) owner.Origin {
	origin := rs.sharers[0].successorOf(rs.old.Origin(), rs.old.ID)
	origin.Restores = restores
	return origin.Fulfilling(rs.request, rs.sharers[0].intent.FulfilledRequests(rs.old))
}

// matches reports whether a load balancer on standby was built from a blueprint like this one.
func (rs *replacementSpec) matches(b *tree.Balancer) bool {
	want, origin := &rs.balancer, b.Origin()
	fits := func(wanted, actual string) bool { return wanted == "" || wanted == actual }
	samePurpose := origin.Replaces == rs.old.ID && origin.Request == rs.request && owner.IsTrialName(b.Name) != rs.movable()
	samePlace := fits(want.AvailabilityZone, b.AvailabilityZone) && fits(want.VIP.SubnetID, b.VIP.SubnetID)
	sameKind := sameProvider(want.Provider, b.Provider) && fits(want.FlavorID, b.FlavorID) && samePlace
	hasFormerSharer := slices.ContainsFunc(slices.Concat(append(b.ServicesOfParts(), b.Tags)...), func(name string) bool {
		return strings.HasPrefix(name, owner.ServicePrefix) && !rs.sharers.has(rs.sharers[0].serviceNamed(name))
	})
	return samePurpose && sameKind && !hasFormerSharer
}

// sameProvider reports whether a load balancer has the wanted provider; "" is any.
func sameProvider(wanted, actual string) bool {
	aliases := tree.IsAmphora(wanted) && tree.IsAmphora(actual)
	return wanted == "" || wanted == actual || aliases
}

func setOrigin(desired *tree.Desired, origin owner.Origin) {
	b := &desired.Balancer
	b.Tags, b.Description = origin.Write(desired.Cluster, b.Tags, b.Description)
}

// trial returns the trial for a load balancer that the Service no longer has, or nil. It is the record of that load
// balancer if the process stopped after the deletion.
func (observed *observation) trial() *tree.Balancer {
	if observed.actual.Balancer != nil {
		return nil
	}
	return lists.Find(observed.assigned.Standby, func(b *tree.Balancer) bool { return owner.IsTrialName(b.Name) && b.Provisioning == tree.Active })
}

// setOriginOfNew completes the desired state of a Service without a load balancer. A new one has the current settings, and
// so fulfills any request.
func (observed *observation) setOriginOfNew() {
	origin := observed.originAfterLoss().Fulfilling(observed.kube.Request(), observed.intent.FulfilledRequests(&tree.Balancer{}))
	if trial := observed.trial(); trial != nil {
		origin = trial.Origin()
		deleted := tree.Balancer{VIP: trial.Public()}
		deleted.VIP.Address, origin.Restores = origin.Restores, ""
		deleted.AdditionalVIPs = []tree.VIP{deleted.VIP}
		observed.desired.Balancer = plan.AtAddressesOf(observed.desired.Balancer, &deleted)
		observed.desired.Balancer.VIPQoSPolicyID = trial.VIPQoSPolicyID
	}
	setOrigin(&observed.desired, origin)
}
