package existing

import (
	"cmp"
	"slices"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/spec/internal/facts"
	"underlay/pkg/loadbalancer/tree"
)

// Resources holds what a Service has on its current load balancer. The zero value is that of a new Service.
type Resources struct {
	// Adopted is true if another controller created the resources. Values that were set directly in Octavia are then
	// saved, and existing members keep their names and addresses.
	Adopted bool
	// Tagged is true if the load balancer has the Service's tag.
	Tagged bool
	// Listeners lists the Service's listeners. A listener's pool is omitted if it does not belong to the Service.
	Listeners []*tree.Listener
	// ByKey indexes Listeners.
	ByKey map[tree.Key]*tree.Listener
	// WithAnyPool lists the same listeners with their pools, whoever those belong to.
	WithAnyPool []*tree.Listener
	// Others lists the listeners of the other Services that share the load balancer.
	Others []*tree.Listener
	// Unattached holds the Service's pools that have no listener, by the port number of their members.
	Unattached map[int][]*tree.Pool
	// PreviousPools lists the Service's pools on the load balancers that it is leaving.
	PreviousPools []*tree.Pool

	last *stored.Settings
}

// Find returns the Service's resources in f. last is the load-balancer-settings annotation.
func Find(o Owner, f facts.Facts, last *stored.Settings) Resources {
	r := Resources{Adopted: o.Adopted(f.Balancer, f.Shared, last), ByKey: map[tree.Key]*tree.Listener{}, Unattached: map[int][]*tree.Pool{}, last: last}
	for _, b := range f.Previous {
		for _, l := range lists.Pointers(b.Listeners) {
			if l.Pool != nil && o.Owns(l.Tags, l.Name, l.Pool) {
				r.PreviousPools = append(r.PreviousPools, l.Pool)
			}
		}
	}
	if f.Balancer == nil {
		return r
	}
	r.Tagged = slices.ContainsFunc(f.Balancer.Tags, o.HasBalancerName)
	for _, pool := range lists.Pointers(f.Balancer.Pools) {
		if len(pool.Members) > 0 && o.HasBalancerName(owner.BalancerOfPartName(pool.Name)) {
			port := pool.Members[0].Port
			r.Unattached[port] = append(r.Unattached[port], pool)
		}
	}
	for _, l := range lists.Pointers(f.Balancer.Listeners) {
		if !o.Owns(l.Tags, l.Name, l.Pool) {
			r.Others = append(r.Others, l)
			continue
		}
		r.WithAnyPool = append(r.WithAnyPool, l)
		if l.Pool != nil && !o.Owns(l.Pool.Tags, l.Pool.Name, l.Pool) {
			l = new(*l)
			l.Pool = nil
		}
		r.Listeners, r.ByKey[l.Key()] = append(r.Listeners, l), l
	}
	return r
}

// Pool returns the pool of a port's listener, or nil. While the listener is being recreated, it returns the unattached
// pool of the given protocol whose members use the port's NodePort.
func (r Resources) Pool(key tree.Key, nodePort int, protocol tree.Protocol) *tree.Pool {
	if l := r.ByKey[key]; l != nil {
		return l.Pool
	}
	return lists.Find(r.Unattached[nodePort], func(pool *tree.Pool) bool { return pool.Protocol == protocol })
}

// UndrainedWeight returns the weight of an existing member or, if it is draining, the weight that it had before.
func (r Resources) UndrainedWeight(m *tree.Member) int {
	weight := cmp.Or(ptr.Deref(m.Weight, 1), m.DrainedFrom)
	if wasDrainedByV020(weight, r.last) {
		return 1
	}
	return weight
}
