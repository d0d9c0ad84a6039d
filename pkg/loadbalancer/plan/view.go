package plan

import (
	"cmp"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/address"
	"underlay/pkg/loadbalancer/tree"
)

// planner computes the steps for one Service. It holds the desired and the actual state, and indexes of the load
// balancer's child resources.
type view struct {
	desired tree.Desired
	actual  tree.Actual
	// balancer is the Service's load balancer, or nil if there is none or it is being deleted. In the latter case
	// deleting is set instead, because the VIP port may still exist.
	balancer, deleting *tree.Balancer
	// decision caches the result of addressActions. It is nil before the first call.
	decision *address.Decision
	// ownNames are the current and earlier generated load balancer names of this Service. They identify the Service in
	// the tags and names of Octavia resources.
	names []string
	// otherServices are the other Services that use the load balancer, identified by their generated load balancer
	// names and sorted.
	others []string
	// pools are all pools of the load balancer, with or without a listener, sorted by ID.
	pools []*tree.Pool
	// listenersByPool maps a pool ID to the listeners that use the pool. Listeners that have it as their default pool
	// come first, sorted by key.
	users map[string][]*tree.Listener
	// neverCreated contains the IDs of the child resources that are stuck in PENDING_CREATE.
	neverCreated sets.Set[string]
	// assignedPools maps each desired listener to the existing pool that it will use. assignedPoolIDs contains the IDs
	// of these pools.
	assigned    map[tree.Key]*tree.Pool
	assignedIDs map[string]bool
}

func newView(desired tree.Desired, actual tree.Actual) *view {
	v := &view{desired: desired, actual: actual, assigned: map[tree.Key]*tree.Pool{}, assignedIDs: map[string]bool{}, neverCreated: sets.New(actual.NeverCreated...)}
	v.sort()
	v.names = []string{desired.BalancerName, owner.LegacyBalancerName(desired.Service)}
	b := actual.Balancer
	if b == nil {
		return v
	}
	if b.Provisioning == tree.PendingDelete || b.Provisioning == tree.Deleted {
		v.deleting = b
		return v
	}
	v.balancer = b
	if actual.Owned && v.desired.Service.MatchesBalancerName(b.Name) {
		v.names = append(v.names, b.Name)
	}
	// The tags and names of child resources contain the --cluster-name under which they were created, which may have
	// changed since. This also applies to Services that share the load balancer without owning it.
	if former := owner.ClusterOfBalancerName(b.Name); former != "" && v.madeByCluster(b) {
		v.names = append(v.names, owner.Cluster{Name: former}.BalancerName(desired.Service))
	}
	v.names = append(v.names, actual.Aliases[b.ID]...)
	v.collectPools()
	v.findOthers()
	v.assignPools()
	return v
}

// sortActual replaces the lists in the actual state with sorted copies, so that the plan does not depend on the order
// of API responses. Listeners and members are already sorted.
func (v *view) sort() {
	a := &v.actual
	a.FloatingIPs = slices.SortedFunc(slices.Values(a.FloatingIPs), func(x, y tree.FloatingIP) int { return cmp.Compare(x.ID, y.ID) })
	a.SecurityGroups = slices.SortedFunc(slices.Values(a.SecurityGroups), func(x, y tree.SecurityGroup) int { return cmp.Compare(x.ID, y.ID) })
	a.Ports = slices.Clone(a.Ports)
	slices.SortFunc(a.Ports, func(x, y tree.Port) int { return cmp.Compare(x.ID, y.ID) })
	a.Former = slices.SortedFunc(slices.Values(a.Former), func(x, y tree.Balancer) int { return cmp.Compare(x.ID, y.ID) })
}

// collectPools gathers every pool once, and the listeners that use it.
func (v *view) collectPools() {
	b := v.balancer
	byID := make(map[string]*tree.Listener, len(b.Listeners))
	v.users = make(map[string][]*tree.Listener, len(b.Listeners))
	for _, l := range lists.Pointers(b.Listeners) {
		byID[l.ID] = l
		if l.Pool != nil {
			v.users[l.Pool.ID] = append(v.users[l.Pool.ID], l)
		}
	}
	v.pools = b.AllPools()
	slices.SortStableFunc(v.pools, func(x, y *tree.Pool) int { return cmp.Compare(x.ID, y.ID) })
	v.pools = slices.CompactFunc(v.pools, func(x, y *tree.Pool) bool { return x.ID == y.ID })
	for _, p := range v.pools {
		for _, id := range p.ListenerIDs {
			if l := byID[id]; l != nil && !isDefault(l, p) {
				v.users[p.ID] = append(v.users[p.ID], l)
			}
		}
	}
}

func isDefault(l *tree.Listener, p *tree.Pool) bool { return l.Pool != nil && l.Pool.ID == p.ID }

// needsCreate reports whether the load balancer has to be created or recreated.
func (v *view) needsCreate() bool { return v.balancer == nil || v.recreate() }

// shouldRecreate reports whether the plan deletes and recreates the load balancer. This requires that Desired.Recreate
// allows it, that the load balancer needs a repair, and that this Service is its owner and only user.
func (v *view) recreate() bool {
	allowed := v.desired.Recreate && !v.desired.Gone
	alone := v.actual.Owned && len(v.others) == 0
	return v.needsRepair() && allowed && alone
}

// needsRepair reports whether the load balancer accepts no change until it is failed over or recreated.
func (v *view) needsRepair() bool {
	return v.balancer != nil && (v.balancer.Provisioning == tree.Failed || v.actual.Unresponsive)
}

// vipPort returns the port to attach floating IPs to. For a load balancer that does not exist yet, it is the
// user-created port, or "".
func (v *view) vipPort() string {
	if v.needsCreate() {
		return v.desired.Balancer.VIP.PortID
	}
	return v.balancer.Public().PortID
}
