package tree

import (
	"slices"

	"underlay/internal/lists"
	"underlay/internal/owner"
)

// Part is a child resource of a load balancer (a listener, pool, member or health monitor) with its provisioning
// status.
type Part struct {
	ID           string
	Provisioning Provisioning
	IsMember     bool
}

// AllPools returns the default pools of the listeners, followed by all other pools.
func (b *Balancer) AllPools() []*Pool {
	var pools []*Pool
	for i := range b.Listeners {
		if b.Listeners[i].Pool != nil {
			pools = append(pools, b.Listeners[i].Pool)
		}
	}
	return append(pools, lists.Pointers(b.Pools)...)
}

// ServicesOfParts returns one list for each listener and pool: the kube_service_* tags of the Services that it belongs
// to, according to its tags or name. The tags in known are treated as Service tags even though they lack that prefix.
func (b *Balancer) ServicesOfParts(known ...string) [][]string {
	return append(lists.Map(b.Listeners, func(l Listener) []string { return owner.ServicesOfPart(l.Tags, l.Name, known...) }),
		lists.Map(b.AllPools(), func(p *Pool) []string { return owner.ServicesOfPart(p.Tags, p.Name, known...) })...)
}

// Unsettled returns the child resources that are in a PENDING state or in ERROR.
func (b *Balancer) Unsettled() []Part {
	parts := lists.Map(b.Listeners, func(l Listener) Part { return Part{ID: l.ID, Provisioning: l.Provisioning} })
	for _, pool := range b.AllPools() {
		parts = append(parts, pool.Unsettled()...)
	}
	return lists.Filter(parts, Part.isPendingOrFailed)
}

// HasFailedParts reports whether a child resource is in ERROR.
func (b *Balancer) HasFailedParts() bool {
	return slices.ContainsFunc(b.Unsettled(), func(p Part) bool { return p.Provisioning == Failed })
}

// Unsettled returns the resources among the pool, its members and its monitor that are in a PENDING state or in ERROR.
func (p *Pool) Unsettled() []Part {
	parts := []Part{{ID: p.ID, Provisioning: p.Provisioning}}
	if p.Monitor != nil {
		parts = append(parts, Part{ID: p.Monitor.ID, Provisioning: p.Monitor.Provisioning})
	}
	for i := range p.Members {
		parts = append(parts, Part{ID: p.Members[i].ID, Provisioning: p.Members[i].Provisioning, IsMember: true})
	}
	return lists.Filter(parts, Part.isPendingOrFailed)
}

func (p Part) isPendingOrFailed() bool { return p.Provisioning.Pending() || p.Provisioning == Failed }
