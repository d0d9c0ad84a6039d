package plan

import (
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

// servicesOf are the Services that a listener or pool belongs to.
func (v *view) servicesOf(tags []string, name string) []string {
	return owner.ServicesOfPart(tags, name, v.names...)
}

// markedOurs reports whether tags or name show the part to be this Service's.
func (v *view) markedOurs(tags []string, name string) bool {
	return slices.ContainsFunc(v.servicesOf(tags, name), v.isName)
}

func (v *view) isName(name string) bool { return slices.Contains(v.names, name) }

// ownsListener reports whether the listener belongs to this Service: it is marked or,
// where somebody removed the marks, it is the only listener of a marked pool on the
// Service's own load balancer.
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

// usable reports whether the listener may serve this Service at its key: the Service owns it, or it has no owner and
// the Service owns the load balancer.
func (v *view) usable(l *tree.Listener) bool {
	return v.ownsListener(l) || v.actual.Owned && len(v.servicesOf(l.Tags, l.Name)) == 0
}

// ownsPool reports whether the pool is this Service's: marked, or unmarked with
// a legacy name behind a listener of the Service.
func (v *view) ownsPool(p *tree.Pool) bool {
	if held := v.servicesOf(p.Tags, p.Name); len(held) > 0 {
		return slices.ContainsFunc(held, v.isName)
	}
	return owner.IsLegacyPoolName(p.Name) && slices.ContainsFunc(v.users[p.ID], func(l *tree.Listener) bool { return isDefault(l, p) && v.ownsListener(l) })
}

// usedByOthers reports whether a listener which stays as it is, not being this
// Service's, uses the pool.
func (v *view) usedByOthers(p *tree.Pool) bool {
	return slices.ContainsFunc(v.users[p.ID], func(l *tree.Listener) bool { return !v.ownsListener(l) && (!v.wanted(l) || !v.usable(l)) })
}

// wanted reports whether the Service wants a listener where this one is.
func (v *view) wanted(l *tree.Listener) bool { return v.desired.Balancer.Listener(l.Key()) != nil }

// findOthers lists the other Services that use the load balancer, by its own tags and by those of its parts: one whose
// tag was lost is still there.
func (v *view) findOthers() {
	names := slices.Concat(append(v.balancer.ServicesOfParts(v.names...), v.balancer.Tags)...)
	v.others = lists.Filter(lists.Unique(names), func(name string) bool {
		return strings.HasPrefix(name, owner.ServicePrefix) && !v.isName(name) && !slices.Contains(v.desired.DepartingServices, name)
	})
}

// madeByCluster reports whether this cluster created the load balancer, by its tag or, where the API has no tags, by
// its description.
func (v *view) madeByCluster(b *tree.Balancer) bool {
	if b.Tags == nil {
		return v.desired.Cluster.Marked(nil, b.Description)
	}
	return v.desired.Cluster.Marked(b.Tags, "")
}
