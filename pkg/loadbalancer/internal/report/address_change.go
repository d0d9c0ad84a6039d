package report

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	netutils "k8s.io/utils/net"

	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/internal/observe"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// addressChangeLifetime is how long a changed address is reported.
const addressChangeLifetime = 24 * time.Hour

// AddressChange is a change of a Service's published address that the Service did not request.
type AddressChange = stored.AddressChange

// AddressChangesOf returns the changes of the Service's addresses in the 24 hours before now, at most one for each IP
// family. It omits a change if the Service no longer has the new address.
func AddressChangesOf(service *v1.Service, now time.Time) []AddressChange {
	changes, at := stored.AddressChangesOf(service)
	if now.Sub(at) >= addressChangeLifetime {
		return nil
	}
	return lists.Filter(changes, func(c AddressChange) bool {
		return c.IsComplete() && (c.New == service.Annotations[spec.LoadBalancerAddress] || slices.Contains(spec.ShownAddresses(service), c.New))
	})
}

// reportAddressChanges sets the metric for the changes that are stored on the Service, and records an event for each one
// that this process has not reported yet.
func (r *Reporter) reportAddressChanges() {
	changes := AddressChangesOf(r.service, time.Now())
	for _, change := range changes {
		if !slices.Contains(r.reported.addressChanges, change) {
			r.events.Event(r.service, signals.AddressChanged, change.Old+" "+change.New, change.String()+". Update DNS records and clients that use "+change.Old)
		}
	}
	r.setAddressChangeMetric(changes)
}

func (r *Reporter) setAddressChangeMetric(changes []AddressChange) {
	if !slices.Equal(changes, r.reported.addressChanges) {
		signals.SetAddressChanges(spec.ServiceOf(r.service), r.reported.addressChanges, changes)
		r.reported.addressChanges = changes
	}
}

// previousAddresses returns the addresses that were last published for the Service. After a restart, they come from its
// status, or from the annotation load-balancer-address if someone has cleared or overwritten the status.
func (r *Reporter) previousAddresses(observed *observe.Observation) []string {
	if r.status.published != nil {
		return r.status.published.addresses
	}
	service := observed.Kube.Service // it lacks the status of another implementation
	shown, annotated := spec.ShownAddresses(service), service.Annotations[spec.LoadBalancerAddress]
	isCopy := spec.BalancerID(service) != observed.BalancerID() // the annotation may come from another Service's manifest
	if annotated == "" || isCopy || slices.Contains(shown, annotated) {
		return shown
	}
	if slices.ContainsFunc(shown, func(address string) bool { return stillLeadsToBalancer(observed, address) }) {
		return shown // the annotation is outdated
	}
	return []string{annotated}
}

// recordAddressChanges adds the condition LoadBalancerAddressChanged to a patch after which the Service has the
// addresses in after. It also removes the changes that are no longer reported.
func (r *Reporter) recordAddressChanges(ctx context.Context, p *servicePatch, observed *observe.Observation, after []string) {
	before := r.previousAddresses(observed)
	recorded, at := stored.AddressChangesOf(r.service)
	if time.Since(at) >= addressChangeLifetime {
		recorded = slices.DeleteFunc(recorded, AddressChange.IsComplete)
	}
	var changes []AddressChange
	for _, isOfFamily := range []func(string) bool{netutils.IsIPv4String, netutils.IsIPv6String} {
		old, current := cmp.Or(lists.Filter(before, isOfFamily)...), cmp.Or(lists.Filter(after, isOfFamily)...)
		change := cmp.Or(lists.Filter(recorded, func(c AddressChange) bool { return isOfFamily(c.Old) })...)
		switch {
		case current == "" && len(after) > 0: // the Service does not use this IP family, or another warning says why it lacks it
			continue
		case old == "", old == current: // an earlier change still applies
		case requestsChangeOf(observed, old, current):
			continue
		case !stillLeadsToBalancer(observed, old):
			change = AddressChange{Old: old, Cause: r.explainLostAddress(ctx, observed, old, current)}
		}
		change.New = current
		if change.Old != "" && change.Old != current && !requestsAddress(observed, current) {
			changes = append(changes, change)
		}
	}
	p.setOrRemoveCondition(r.service.Status.Conditions, stored.ConditionAddressChanged, stored.AddressChangedCondition(changes))
}

// stillLeadsToBalancer reports whether clients that use the address still reach the Service's load balancer.
func stillLeadsToBalancer(observed *observe.Observation, address string) bool {
	b := observed.Actual.Balancer
	isAttached := func(f tree.FloatingIP) bool { return f.Address == address && b.Behind(f) }
	return b != nil && (b.HasVIP(address) || slices.ContainsFunc(observed.Actual.FloatingIPs, isAttached))
}

// requestsAddress reports whether the Service specifies the address.
func requestsAddress(observed *observe.Observation, address string) bool {
	claim := spec.ClaimOf(observed.Kube.Input)
	return address != "" && slices.Contains([]string{claim.FloatingIP, claim.VIP, claim.VIP6}, address)
}

// requestsChangeOf reports whether the Service gives up the address old because it became internal, specifies another
// VIP port, receives a load balancer in a handover, or joins or leaves a shared load balancer. current takes the place of
// old, and may be "".
//
// It compares the Service with its stored settings, and does not use the steps of the reconcile, which a restart loses.
func requestsChangeOf(observed *observe.Observation, old, current string) bool {
	b, claim, referenced := observed.Actual.Balancer, spec.ClaimOf(observed.Kube.Input), spec.BalancerID(observed.Kube.Service)
	// VIPs do not change, so old was a floating IP if the Service still has the same load balancer.
	wasFloatingIP := floatingIPWithAddress(observed, old) != nil || b != nil && referenced == b.ID
	if claim.Internal && wasFloatingIP {
		return true
	}
	if b == nil {
		return false
	}
	if observed.Kube.Cluster.Awaits(b.Tags) { // the handover ends only after the Service has published the new address
		return true
	}
	if claim.PortID != claim.HadPortID && claim.PortID == b.VIP.PortID && b.HasVIP(current) {
		return true
	}
	sharedWith := b.Label()
	if observed.Actual.Owned {
		sharedWith = ""
	}
	// A Service whose shared load balancer was deleted also moves, but it still refers to the deleted one.
	chosenByUser := referenced == "" || referenced == b.ID
	hasSettings := cmp.Or(observed.Kube.Settings, observed.Kube.Service.Annotations[spec.LoadBalancerSettings]) != ""
	return chosenByUser && hasSettings && sharedWith != claim.SharedWith
}

// floatingIPWithAddress returns the project's floating IP with this address, or nil.
func floatingIPWithAddress(observed *observe.Observation, address string) *tree.FloatingIP {
	return lists.Find(observed.Assigned.Input.FloatingIPs, func(f *tree.FloatingIP) bool { return f.Address == address })
}

// explainLostAddress returns the cause for which the Service no longer has the address old. current takes its place,
// and may be "".
func (r *Reporter) explainLostAddress(ctx context.Context, observed *observe.Observation, old, current string) string {
	b, f := observed.Actual.Balancer, floatingIPWithAddress(observed, old)
	switch {
	case f != nil && f.PortID != "":
		user := lists.Find(observed.ProjectBalancers, func(other *tree.Balancer) bool { return other.Behind(*f) })
		if user != nil {
			return "the floating IP is now attached to load balancer " + text.Short(user.Label())
		}
		return "the floating IP is now attached to port " + f.PortID
	case f != nil:
		return "the floating IP was detached, and " + cmp.Or(observed.Actual.Claims.To[old].Denied, "cannot be attached again")
	case b == nil:
		return "it no longer has a load balancer"
	case netutils.IsIPv4String(old) && !spec.Internal(observed.Kube.Service, r.options.Config) && !b.HasVIP(current):
		return "the floating IP was deleted"
	default:
		return fmt.Sprintf("the load balancer was recreated as %s, and %s", b.ID, r.explainLostVIP(ctx, b, old, current))
	}
}

// explainLostVIP returns the cause for which the recreated load balancer b has the VIP current instead of old.
func (r *Reporter) explainLostVIP(ctx context.Context, b *tree.Balancer, old, current string) string {
	if automatic, err := r.options.FindSLAACAddress(ctx, b); err == nil && automatic != "" && automatic == current {
		return observe.SLAACExplanation
	}
	return old + " is in use"
}
