package plan

import (
	"cmp"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/tree"
)

// createBalancer returns the step that creates the load balancer. If the previous one is still being deleted, the new one
// gets its addresses. Listeners and pools are part of the same call where possible, and createRemainingChildren adds the
// rest.
func (pl *planner) createBalancer() []step.Step {
	desired := pl.desired.Balancer
	if pl.desired.Capabilities.Has(tree.Tags) {
		desired.Tags = union(desired.Tags, pl.desired.BalancerName, pl.desired.Cluster.Tag())
	}
	if old := pl.deletingBalancer; old != nil {
		desired.VIP, desired.AdditionalVIPs = replacementVIPs(&desired, old)
	}
	desired.Listeners = pl.listenersInCreateRequest()
	return []step.Step{CreateLoadBalancer{Desired: desired, Why: pl.creationReason()}}
}

// listenersInCreateRequest returns the listeners to include in the request that creates the load balancer.
func (pl *planner) listenersInCreateRequest() []tree.Listener {
	all := slices.DeleteFunc(slices.Clone(pl.desired.Balancer.Listeners), pl.needsSeparateCreate)
	if !pl.desired.Capabilities.Has(tree.MonitorsInFullyPopulatedCreate) {
		return lists.Map(all, withoutMonitor)
	}
	return all
}

// creationReason describes which load balancer the new one replaces, and why. It returns "" if none is replaced.
func (pl *planner) creationReason() string {
	switch {
	case pl.deletingBalancer != nil:
		return "replaces " + pl.deletingBalancer.ID + ", which is being deleted"
	case pl.actual.MissingID != "":
		return "replaces " + pl.actual.MissingID + ", which no longer exists"
	default:
		return ""
	}
}

// needsSeparateCreate reports whether a listener must be created after the load balancer, in its own call. Some
// providers require that for all listeners. It is also true if the certificates or ciphers of the listener or its pool might
// be invalid: rejecting that listener would make Octavia fail the whole load balancer and leak a VIP port.
func (pl *planner) needsSeparateCreate(l tree.Listener) bool {
	unchecked := func(ref string) bool {
		return !tree.IsPendingRef(ref) && !slices.ContainsFunc(pl.actual.Certificates, func(c tree.Certificate) bool { return c.Ref == ref })
	}
	hasCiphers := l.Settings.TLSCiphers != nil || l.Pool != nil && l.Pool.Settings.TLSCiphers != nil
	return pl.desired.Serial || !pl.desired.Capabilities.Has(tree.FullyPopulatedCreate) ||
		hasCiphers || slices.ContainsFunc(setting.Certificates(&l), unchecked)
}

// createRemainingChildren returns the steps that create the listeners, pools and health monitors that were left out of
// the request that creates the load balancer.
func (pl *planner) createRemainingChildren() []step.Step {
	var steps []step.Step
	later := pl.desired
	later.Balancer.Listeners = nil
	for _, l := range pl.desired.Balancer.Listeners {
		if pl.needsSeparateCreate(l) {
			later.Balancer.Listeners = append(later.Balancer.Listeners, l)
		} else if l.Pool != nil && l.Pool.Monitor != nil && !pl.desired.Capabilities.Has(tree.MonitorsInFullyPopulatedCreate) {
			steps = append(steps, CreateMonitor{Pool: PoolRef{Key: l.Key()}, Desired: *l.Pool.Monitor})
		}
	}
	// Plan the remaining listeners as if the load balancer already existed and were empty.
	created := tree.Actual{Balancer: &tree.Balancer{Name: pl.desired.Balancer.Name, Provisioning: tree.Active}, Owned: true}
	return append(steps, newPlanner(later, created).ensureListeners()...)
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
func replacementVIPs(desired, old *tree.Balancer) (tree.VIP, []tree.VIP) {
	vip := desired.VIP
	if vip.PortID == "" && vip.Address == "" && cmp.Or(vip.SubnetID, old.VIP.SubnetID) == old.VIP.SubnetID &&
		cmp.Or(vip.NetworkID, old.VIP.NetworkID) == old.VIP.NetworkID {
		vip.SubnetID, vip.Address, vip.Kept = old.VIP.SubnetID, old.VIP.Address, true
	}
	more := slices.Clone(desired.AdditionalVIPs)
	for i := range more {
		for _, oldVIP := range old.AdditionalVIPs {
			if more[i].Address == "" && more[i].SubnetID == oldVIP.SubnetID {
				more[i].Address, more[i].Kept = oldVIP.Address, true
			}
		}
	}
	return vip, more
}

// updateBalancer returns the step that updates the load balancer's own fields. Every Service on the load balancer adds
// its tag, but only the owner changes the name, the description and the security groups of the VIP.
func (pl *planner) updateBalancer() []step.Step {
	b := pl.balancer
	if taken := len(pl.portConflicts()); !pl.actual.Owned && taken > 0 && taken == len(pl.desired.Balancer.Listeners) {
		// Other listeners on this shared load balancer already use every port that the Service needs. The Service
		// cannot join, so do not add its tag.
		return nil
	}
	update, d := UpdateLoadBalancer{ID: b.ID, Label: pl.balancer.Label()}, differences{}
	if tags := pl.desiredBalancerTags(); b.Tags != nil && (!containsAll(b.Tags, tags) || !containsAll(tags, b.Tags)) {
		update.Tags = tags
		d.add("tags")
	}
	if pl.actual.Owned {
		want := &pl.desired.Balancer
		if b.Tags == nil && !strings.Contains(b.Description, pl.desired.Cluster.Tag()) && want.Description != "" {
			update.Description = &want.Description
			d.add("description")
		}
		// The load balancer was renamed. Restore the name, because the controller looks it up by name.
		if want.Name != "" && !pl.isOwnName(b.Name) {
			update.Name = &want.Name
			d.add("name")
		}
		update.VIPSecurityGroupIDs = changedSet(&d, "security groups of the VIP", want.VIPSecurityGroupIDs, b.VIPSecurityGroupIDs)
	}
	if d.empty() {
		return nil
	}
	update.Why = d.summary()
	return []step.Step{update}
}

// desiredBalancerTags returns the tags that the load balancer should have.
//
// If this Service's tag has disappeared, the tags of other Services might be gone too, so they are restored from the
// tags of the listeners. Without its tag here, a Service that has moved to another load balancer could not find and
// delete the listeners that it left behind.
func (pl *planner) desiredBalancerTags() []string {
	tags := pl.balancer.Tags
	if !slices.ContainsFunc(tags, pl.isOwnName) && (pl.actual.Owned || len(pl.ownListeners()) > 0) {
		for _, l := range pl.balancer.Listeners {
			tags = union(tags, lists.Filter(l.Tags, func(tag string) bool { return slices.Contains(pl.otherServices, tag) })...)
		}
	}
	if !pl.actual.Owned {
		return union(tags, pl.desired.BalancerName)
	}
	tags = lists.Filter(tags, func(tag string) bool { return !slices.Contains(pl.desired.ObsoleteTags, tag) })
	return union(slices.Concat(tags, pl.desired.Balancer.Tags), pl.desired.BalancerName, pl.desired.Cluster.Tag())
}

// union merges both lists, sorted and without duplicates.
func union(some []string, more ...string) []string { return lists.Unique(slices.Concat(some, more)) }

func containsAll(all, some []string) bool {
	return !slices.ContainsFunc(some, func(s string) bool { return !slices.Contains(all, s) })
}

// deletesBalancerWithService reports whether deleting the Service also deletes the load balancer. The last Service on a
// load balancer deletes it, provided that this controller or cloud-provider-openstack created the load balancer for a
// Service of this cluster.
func (pl *planner) deletesBalancerWithService() bool {
	if pl.balancer == nil || len(pl.otherServices) > 0 {
		return false
	}
	noClusterTag := len(pl.desired.DepartingServices) == 0 && pl.balancer.Tags != nil && owner.TaggedCluster(pl.balancer.Tags) == "" && slices.ContainsFunc(pl.balancer.Tags, pl.isOwnName)
	return pl.actual.Owned || (pl.createdByCluster(pl.balancer) || noClusterTag) && strings.HasPrefix(pl.balancer.Name, owner.ServicePrefix)
}
