package plan

import (
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

// owningServices returns the Services that a listener or pool belongs to, according to its tags or name.
func (pl *planner) owningServices(tags []string, name string) []string {
	return owner.ServicesOfPart(tags, name, pl.ownNames...)
}

// identifiesService reports whether the tags or the name of a listener or pool identify it as this Service's.
func (pl *planner) identifiesService(tags []string, name string) bool {
	return slices.ContainsFunc(pl.owningServices(tags, name), pl.isOwnName)
}

// isOwnName reports whether a name or tag, such as kube_service_<cluster>_<namespace>_<name>, refers to this Service.
func (pl *planner) isOwnName(name string) bool { return slices.Contains(pl.ownNames, name) }

// ownsListener reports whether the listener belongs to this Service. That is true in two cases:
//   - The listener's tags or name identify this Service.
//   - They identify no Service, but this Service owns both the load balancer and the listener's default pool, and no
//     other listener uses that pool.
func (pl *planner) ownsListener(l *tree.Listener) bool {
	if pl.identifiesService(l.Tags, l.Name) {
		return true
	}
	return pl.actual.Owned && len(pl.owningServices(l.Tags, l.Name)) == 0 &&
		l.Pool != nil && pl.identifiesService(l.Pool.Tags, l.Pool.Name) && len(pl.listenersByPool[l.Pool.ID]) == 1
}

func (pl *planner) ownListeners() []*tree.Listener {
	if pl.balancer == nil {
		return nil
	}
	return lists.Filter(lists.Pointers(pl.balancer.Listeners), pl.ownsListener)
}

// mayUseListener reports whether this Service is allowed to change an existing listener. It can change its own
// listeners and, if it owns the load balancer, the listeners that belong to no Service.
func (pl *planner) mayUseListener(l *tree.Listener) bool {
	return pl.ownsListener(l) || pl.actual.Owned && len(pl.owningServices(l.Tags, l.Name)) == 0
}

// ownsPool reports whether the pool belongs to this Service. The pool's tags or name decide. A pool with a legacy name,
// which refers to no Service, has the same owner as its listener.
func (pl *planner) ownsPool(p *tree.Pool) bool {
	if owners := pl.owningServices(p.Tags, p.Name); len(owners) > 0 {
		return slices.ContainsFunc(owners, pl.isOwnName)
	}
	return owner.IsLegacyPoolName(p.Name) && slices.ContainsFunc(pl.listenersByPool[p.ID], func(l *tree.Listener) bool { return isDefaultPool(l, p) && pl.ownsListener(l) })
}

// usedByOtherListeners reports whether the pool is used by a listener that this Service neither owns nor is about to
// take over.
func (pl *planner) usedByOtherListeners(p *tree.Pool) bool {
	return slices.ContainsFunc(pl.listenersByPool[p.ID], func(l *tree.Listener) bool {
		return !pl.ownsListener(l) && (!pl.isPortDesired(l) || !pl.mayUseListener(l))
	})
}

func (pl *planner) isPortDesired(l *tree.Listener) bool {
	return pl.desired.Balancer.Listener(l.Key()) != nil
}

// collectOtherServices records the other Services that use the load balancer. It checks the listeners and pools as well
// as the load balancer's tags, so it also finds a Service whose tag was removed.
func (pl *planner) collectOtherServices() {
	names := slices.Concat(append(pl.balancer.ServicesOfParts(pl.ownNames...), pl.balancer.Tags)...)
	pl.otherServices = lists.Filter(lists.Unique(names), func(name string) bool {
		return strings.HasPrefix(name, owner.ServicePrefix) && !pl.isOwnName(name) && !slices.Contains(pl.desired.DepartingServices, name)
	})
}

// createdByCluster reports whether this cluster created the load balancer, according to its tags or, if the API has no
// tags, its description.
func (pl *planner) createdByCluster(b *tree.Balancer) bool {
	if b.Tags == nil {
		return pl.desired.Cluster.Marked(nil, b.Description)
	}
	return pl.desired.Cluster.Marked(b.Tags, "")
}
