package tree

import (
	"underlay/internal/lists"
	"underlay/internal/owner"
)

// Part is a listener, pool, member or health monitor with its provisioning status.
type Part struct {
	ID           string
	Provisioning Provisioning
	IsMember     bool
}

// AllPools returns the default pools of the listeners, then the others.
func (b *Balancer) AllPools() []*Pool {
	var pools []*Pool
	for i := range b.Listeners {
		if b.Listeners[i].Pool != nil {
			pools = append(pools, b.Listeners[i].Pool)
		}
	}
	return append(pools, lists.Pointers(b.Pools)...)
}

// ServicesOfParts returns owner.ServicesOfPart for each listener and pool.
func (b *Balancer) ServicesOfParts(known ...string) [][]string {
	return append(lists.Map(b.Listeners, func(l Listener) []string { return owner.ServicesOfPart(l.Tags, l.Name, known...) }),
		lists.Map(b.AllPools(), func(p *Pool) []string { return owner.ServicesOfPart(p.Tags, p.Name, known...) })...)
}

// Unsettled returns the parts that Octavia is still changing or has failed to change.
func (b *Balancer) Unsettled() []Part {
	var parts []Part
	for i := range b.Listeners {
		parts = appendUnsettled(parts, Part{ID: b.Listeners[i].ID, Provisioning: b.Listeners[i].Provisioning})
	}
	for _, pool := range b.AllPools() {
		parts = append(parts, pool.Unsettled()...)
	}
	return parts
}

// Unsettled is Balancer.Unsettled for a pool with its members and monitor.
func (p *Pool) Unsettled() []Part {
	parts := appendUnsettled(nil, Part{ID: p.ID, Provisioning: p.Provisioning})
	if p.Monitor != nil {
		parts = appendUnsettled(parts, Part{ID: p.Monitor.ID, Provisioning: p.Monitor.Provisioning})
	}
	for i := range p.Members {
		parts = appendUnsettled(parts, Part{ID: p.Members[i].ID, Provisioning: p.Members[i].Provisioning, IsMember: true})
	}
	return parts
}

func appendUnsettled(parts []Part, p Part) []Part {
	if p.Provisioning.Pending() || p.Provisioning == Failed {
		return append(parts, p)
	}
	return parts
}
