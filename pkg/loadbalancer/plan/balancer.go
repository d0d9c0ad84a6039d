package plan

import (
	"cmp"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/tree"
)

// createBalancer returns the steps that create or recreate the load balancer. Child resources are included in the same
// call where possible, and createRemainingChildren adds the rest. A replacement gets the addresses of the old load
// balancer.
func (v *view) makeBalancer() []step.Step {
	desired := v.desired.Balancer
	if v.desired.Capabilities.Has(tree.Tags) {
		desired.Tags = union(desired.Tags, v.desired.BalancerName, v.desired.Cluster.Tag())
	}
	if old := cmp.Or(v.balancer, v.deleting); old != nil {
		desired.VIP, desired.AdditionalVIPs = sameAddresses(&desired, old)
	}
	desired.Listeners = v.initialListeners()
	create := CreateLoadBalancer{Desired: desired, Why: v.whyCreate()}
	if !v.recreate() {
		return []step.Step{create}
	}
	drop := DeleteLoadBalancer{ID: v.balancer.ID, Label: v.balancer.Label(), Cascade: true, For: &create,
		Why: "it is in ERROR and is recreated with the same addresses"}
	if lack := Lacks(v.desired, v.actual); lack != "" {
		drop.Why += "; it is missing " + lack
	}
	return append(v.vacate(), drop, create)
}

// initialListeners returns the listeners to include in the request that creates the load balancer.
func (v *view) initialListeners() []tree.Listener {
	all := slices.DeleteFunc(slices.Clone(v.desired.Balancer.Listeners), v.addedLater)
	if !v.desired.Capabilities.Has(tree.MonitorsInFullyPopulatedCreate) {
		return lists.Map(all, withoutMonitor)
	}
	return all
}

// creationReason describes which load balancer the new one replaces, and why. It returns "" if none is replaced.
func (v *view) whyCreate() string {
	switch {
	case v.recreate():
		return "replaces the one in ERROR"
	case v.deleting != nil:
		return "replaces " + v.deleting.ID + ", which is being deleted"
	case v.actual.MissingID != "":
		return "replaces " + v.actual.MissingID + ", which no longer exists"
	default:
		return ""
	}
}

// needsSeparateCreate reports whether a listener must be left out of the request that creates the load balancer. That
// is the case if the provider requires separate calls, or if the listener's TLS settings are unvalidated or may have
// broken the old load balancer. One rejected listener would fail the whole request, and each rejection leaks a VIP
// port.
func (v *view) addedLater(l tree.Listener) bool {
	unchecked := func(ref string) bool {
		return !tree.IsPendingRef(ref) && !slices.ContainsFunc(v.actual.Certificates, func(c tree.Certificate) bool { return c.Ref == ref })
	}
	return v.desired.Serial || !v.desired.Capabilities.Has(tree.FullyPopulatedCreate) ||
		l.Protocol == tree.TerminatedHTTPS && (v.recreate() || l.Settings.TLSCiphers != nil || slices.ContainsFunc(l.Settings.Refs(), unchecked))
}

// createRemainingChildren returns the steps that create the listeners, pools and health monitors that were left out of
// the request that creates the load balancer.
func (v *view) makeParts() []step.Step {
	var steps []step.Step
	later := v.desired
	later.Balancer.Listeners = nil
	for _, l := range v.desired.Balancer.Listeners {
		if v.addedLater(l) {
			later.Balancer.Listeners = append(later.Balancer.Listeners, l)
		} else if l.Pool != nil && l.Pool.Monitor != nil && !v.desired.Capabilities.Has(tree.MonitorsInFullyPopulatedCreate) {
			steps = append(steps, CreateMonitor{Pool: PoolRef{Key: l.Key()}, Desired: *l.Pool.Monitor})
		}
	}
	created := tree.Actual{Balancer: &tree.Balancer{Name: v.desired.Balancer.Name, Provisioning: tree.Active}, Owned: true}
	return append(steps, newView(later, created).ensureListeners()...)
}

func withoutMonitor(l tree.Listener) tree.Listener {
	if l.Pool != nil {
		l.Pool = new(*l.Pool)
		l.Pool.Monitor = nil
	}
	return l
}

// replacementVIPs returns the primary and additional VIPs for a replacement load balancer. It reuses the addresses of
// the old load balancer unless desired specifies a different address, port, subnet or network.
func sameAddresses(desired, old *tree.Balancer) (tree.VIP, []tree.VIP) {
	vip := desired.VIP
	if vip.PortID == "" && vip.Address == "" && cmp.Or(vip.SubnetID, old.VIP.SubnetID) == old.VIP.SubnetID &&
		cmp.Or(vip.NetworkID, old.VIP.NetworkID) == old.VIP.NetworkID {
		vip.SubnetID, vip.Address, vip.Kept = old.VIP.SubnetID, old.VIP.Address, true
	}
	more := slices.Clone(desired.AdditionalVIPs)
	for i := range more {
		for _, had := range old.AdditionalVIPs {
			if more[i].Address == "" && more[i].SubnetID == had.SubnetID {
				more[i].Address, more[i].Kept = had.Address, true
			}
		}
	}
	return vip, more
}

// updateBalancer returns the step that updates the load balancer's own fields. Every Service on the load balancer adds
// its tag, but only the owner changes the name, the description and the security groups of the VIP.
func (v *view) changeBalancer() []step.Step {
	b := v.balancer
	if taken := len(v.checkKeys()); !v.actual.Owned && taken > 0 && taken == len(v.desired.Balancer.Listeners) {
		// All ports of this guest Service are taken, so it does not use the load balancer and must not tag it.
		return nil
	}
	update, d := UpdateLoadBalancer{ID: b.ID, Label: v.balancer.Label()}, differences{}
	if tags := v.tagsAfter(); b.Tags != nil && (!containsAll(b.Tags, tags) || !containsAll(tags, b.Tags)) {
		update.Tags = tags
		d.add("tags")
	}
	if v.actual.Owned {
		want := &v.desired.Balancer
		if b.Tags == nil && !strings.Contains(b.Description, v.desired.Cluster.Tag()) && want.Description != "" {
			update.Description = &want.Description
			d.add("description")
		}
		// Restore the name, because the load balancer would not be found again under its current name.
		if want.Name != "" && !v.isName(b.Name) {
			update.Name = &want.Name
			d.add("name")
		}
		update.VIPSecurityGroupIDs = changedSet(&d, "security groups of the VIP", want.VIPSecurityGroupIDs, b.VIPSecurityGroupIDs)
	}
	if d.none() {
		return nil
	}
	update.Why = d.why()
	return []step.Step{update}
}

// desiredBalancerTags returns the existing and the required tags, without the obsolete tags. If this Service's tag was
// removed, the tags of the other Services are restored from their listeners too: a Service that has moved to another
// load balancer needs its tag to find and delete its old listeners.
func (v *view) tagsAfter() []string {
	tags := v.balancer.Tags
	if !slices.ContainsFunc(tags, v.isName) && (v.actual.Owned || len(v.ownListeners()) > 0) {
		for _, l := range v.balancer.Listeners {
			tags = union(tags, lists.Filter(l.Tags, func(tag string) bool { return slices.Contains(v.others, tag) })...)
		}
	}
	if !v.actual.Owned {
		return union(tags, v.desired.BalancerName)
	}
	tags = lists.Filter(tags, func(tag string) bool { return !slices.Contains(v.desired.ObsoleteTags, tag) })
	return union(slices.Concat(tags, v.desired.Balancer.Tags), v.desired.BalancerName, v.desired.Cluster.Tag())
}

// union merges both lists, sorted and without duplicates.
func union(some []string, more ...string) []string { return lists.Unique(slices.Concat(some, more)) }

func containsAll(all, some []string) bool {
	return !slices.ContainsFunc(some, func(s string) bool { return !slices.Contains(all, s) })
}

// deletesBalancer reports whether the load balancer is deleted together with the Service. No other Service may be using
// it. In addition, either the Service owns it, or this cluster (possibly under its previous controller) created it for
// a Service that no longer exists.
func (v *view) deletesBalancer() bool {
	if v.balancer == nil || len(v.others) > 0 {
		return false
	}
	unmarked := len(v.desired.DepartingServices) == 0 && v.balancer.Tags != nil && owner.TaggedCluster(v.balancer.Tags) == "" && slices.ContainsFunc(v.balancer.Tags, v.isName)
	return v.actual.Owned || (v.madeByCluster(v.balancer) || unmarked) && strings.HasPrefix(v.balancer.Name, owner.ServicePrefix)
}
