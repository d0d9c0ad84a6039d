package plan

import (
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

// owningServices returns the Services that a listener or pool belongs to, according to its tags or name.
func (v *view) servicesOf(tags []string, name string) []string {
	return owner.ServicesOfPart(tags, name, v.names...)
}

// identifiesService reports whether the tags or the name of a listener or pool identify it as this Service's.
func (v *view) markedOurs(tags []string, name string) bool {
	return slices.ContainsFunc(v.servicesOf(tags, name), v.isName)
}

// isOwnName reports whether a name or tag is one of the generated load balancer names that identify this Service.
func (v *view) isName(name string) bool { return slices.Contains(v.names, name) }

// ownsListener reports whether the listener belongs to this Service, which its tags or name normally show. If they
// identify no Service, the listener still counts when the Service owns both the load balancer and the listener's pool,
// and no other listener uses that pool.
func (v *view) ownsListener(l *tree.Listener) bool {
	if v.markedOurs(l.Tags, l.Name) {
		return true
	}
	return v.actual.Owned && len(v.servicesOf(l.Tags, l.Name)) == 0 &&
		l.Pool != nil && v.markedOurs(l.Pool.Tags, l.Pool.Name) && len(v.users[l.Pool.ID]) == 1
}

func (v *view) ownListeners() []*tree.Listener {
	if v.balancer == nil {
		return nil
	}
	return lists.Filter(lists.Pointers(v.balancer.Listeners), v.ownsListener)
}

// mayUseListener reports whether this Service may use an existing listener: either the Service owns the listener, or
// the listener has no owner and the Service owns the load balancer.
func (v *view) usable(l *tree.Listener) bool {
	return v.ownsListener(l) || v.actual.Owned && len(v.servicesOf(l.Tags, l.Name)) == 0
}

// ownsPool reports whether the pool belongs to this Service, which its tags or name normally show. If they identify no
// Service, the pool still counts when it has a legacy name and is the default pool of one of the Service's listeners.
func (v *view) ownsPool(p *tree.Pool) bool {
	if held := v.servicesOf(p.Tags, p.Name); len(held) > 0 {
		return slices.ContainsFunc(held, v.isName)
	}
	return owner.IsLegacyPoolName(p.Name) && slices.ContainsFunc(v.users[p.ID], func(l *tree.Listener) bool { return isDefault(l, p) && v.ownsListener(l) })
}

// usedByOtherListeners reports whether the pool is used by a listener that this Service neither owns nor will adopt.
func (v *view) usedByOthers(p *tree.Pool) bool {
	return slices.ContainsFunc(v.users[p.ID], func(l *tree.Listener) bool { return !v.ownsListener(l) && (!v.wanted(l) || !v.usable(l)) })
}

// isPortDesired reports whether the Service requests a listener with the transport protocol and port of l.
func (v *view) wanted(l *tree.Listener) bool { return v.desired.Balancer.Listener(l.Key()) != nil }

// findOtherServices records the other Services that use the load balancer. It checks the listeners and pools as well as
// the load balancer's tags, so it also finds a Service whose tag was removed.
func (v *view) findOthers() {
	names := slices.Concat(append(v.balancer.ServicesOfParts(v.names...), v.balancer.Tags)...)
	v.others = lists.Filter(lists.Unique(names), func(name string) bool {
		return strings.HasPrefix(name, owner.ServicePrefix) && !v.isName(name) && !slices.Contains(v.desired.DepartingServices, name)
	})
}

// createdByCluster reports whether this cluster created the load balancer, according to its tags or, if the API has no
// tags, its description.
func (v *view) madeByCluster(b *tree.Balancer) bool {
	if b.Tags == nil {
		return v.desired.Cluster.Marked(nil, b.Description)
	}
	return v.desired.Cluster.Marked(b.Tags, "")
}
