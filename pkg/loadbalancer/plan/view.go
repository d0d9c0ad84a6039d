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

// view combines the desired and the actual state of one Service, and knows the owner of each part.
type view struct {
	desired tree.Desired
	actual  tree.Actual
	// balancer is nil where there is none to work with; deleting is one that is being deleted, whose VIP port may still
	// exist.
	balancer, deleting *tree.Balancer
	// decision is the result of fates, nil before its first call.
	decision *address.Decision
	// names are those under which parts of the load balancer are this Service's.
	names []string
	// others are the other Services on the load balancer, by name, sorted.
	others []string
	// pools are all of the load balancer, listeners' and idle ones, sorted by ID.
	pools []*tree.Pool
	// users are the listeners that use a pool, by its ID: first those that have it as their default pool, by key.
	users map[string][]*tree.Listener
	// neverCreated are actual.NeverCreated.
	neverCreated sets.Set[string]
	// assigned are the existing pools by the listener that keeps them; assignedIDs are their ids.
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
	// Parts have the --cluster-name of their time, including those of Services that only share the load balancer.
	if former := owner.ClusterOfBalancerName(b.Name); former != "" && v.madeByCluster(b) {
		v.names = append(v.names, owner.Cluster{Name: former}.BalancerName(desired.Service))
	}
	v.names = append(v.names, actual.Aliases[b.ID]...)
	v.collectPools()
	v.findOthers()
	v.assignPools()
	return v
}

// sort sorts copies of the lists whose order is the cloud's. Listeners and members are sorted already.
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

// recreate reports whether the load balancer is to be deleted and recreated: it
// is in ERROR, this Service's own, and serves no other Service.
func (v *view) recreate() bool {
	allowed := v.desired.Recreate && !v.desired.Gone
	alone := v.actual.Owned && len(v.others) == 0
	return v.needsRepair() && allowed && alone
}

// needsRepair reports whether the load balancer takes no change until it is failed over or recreated.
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
