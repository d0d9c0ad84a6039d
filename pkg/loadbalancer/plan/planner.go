package plan

import (
	"cmp"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/address"
	"underlay/pkg/loadbalancer/tree"
)

// planner computes the steps for one Service. It holds the desired and the actual state, and indexes of the load
// balancer's child resources.
type planner struct {
	desired tree.Desired
	actual  tree.Actual
	// At most one of these is set. The Service's load balancer is in deleting if Octavia is deleting it, and otherwise
	// in balancer. A load balancer that is being deleted is tracked because its VIP port might still exist.
	balancer, deletingBalancer *tree.Balancer
	// replacesBalancer is true if the caller is going to delete balancer and put another one in its place.
	replacesBalancer bool
	// floatingIPDecision caches the result of decideFloatingIPActions. It is nil before the first call.
	floatingIPDecision *address.Decision
	// ownNames are the strings that identify this Service in Octavia tags and names:
	// kube_service_<cluster>_<namespace>_<name>, the same name with earlier cluster names, and the legacy name.
	ownNames []string
	// otherServices are the other Services on the load balancer, as kube_service_<cluster>_<namespace>_<name>, sorted.
	otherServices []string
	// pools are all pools of the load balancer, with or without a listener, sorted by ID.
	pools []*tree.Pool
	// listenersByPool maps a pool ID to the listeners that use the pool. Listeners that have it as their default pool
	// come first, sorted by key.
	listenersByPool map[string][]*tree.Listener
	// stuckInCreateIDs contains the IDs of the child resources that are stuck in PENDING_CREATE.
	stuckInCreateIDs sets.Set[string]
	// assignedPools maps each desired listener to the existing pool that it will use.
	assignedPools map[tree.Key]*tree.Pool
	// assignedPoolIDs contains the IDs of the pools in assignedPools.
	assignedPoolIDs map[string]bool
}

func newPlanner(desired tree.Desired, actual tree.Actual) *planner {
	pl := &planner{desired: desired, actual: actual, assignedPools: map[tree.Key]*tree.Pool{}, assignedPoolIDs: map[string]bool{}, stuckInCreateIDs: sets.New(actual.NeverCreated...)}
	pl.sortActualState()
	pl.ownNames = []string{desired.BalancerName, owner.LegacyBalancerName(desired.Service)}
	b := actual.Balancer
	if b == nil {
		return pl
	}
	if b.Provisioning == tree.PendingDelete || b.Provisioning == tree.Deleted {
		pl.deletingBalancer = b
		return pl
	}
	pl.balancer = b
	if actual.Owned && pl.desired.Service.MatchesBalancerName(b.Name) {
		pl.ownNames = append(pl.ownNames, b.Name)
	}
	// --cluster-name might have changed since the load balancer was created, and the load balancer's name contains the
	// original value. Build this Service's kube_service_* name with that value too, so that its listeners and pools
	// still match. Do so even if another Service owns the load balancer.
	if clusterName := owner.ClusterOfBalancerName(b.Name); clusterName != "" && pl.createdByCluster(b) {
		pl.ownNames = append(pl.ownNames, owner.Cluster{Name: clusterName}.BalancerName(desired.Service))
	}
	pl.ownNames = append(pl.ownNames, actual.Aliases[b.ID]...)
	pl.collectPools()
	pl.collectOtherServices()
	pl.assignPools()
	return pl
}

// sortActualState replaces the lists in the actual state with sorted copies, so that the plan does not depend on the
// order of API responses. Listeners and members are already sorted.
func (pl *planner) sortActualState() {
	a := &pl.actual
	a.FloatingIPs = slices.SortedFunc(slices.Values(a.FloatingIPs), func(x, y tree.FloatingIP) int { return cmp.Compare(x.ID, y.ID) })
	a.SecurityGroups = slices.SortedFunc(slices.Values(a.SecurityGroups), func(x, y neutron.SecurityGroup) int { return cmp.Compare(x.ID, y.ID) })
	a.Ports = slices.Clone(a.Ports)
	slices.SortFunc(a.Ports, func(x, y neutron.Port) int { return cmp.Compare(x.ID, y.ID) })
	a.Former = slices.SortedFunc(slices.Values(a.Former), func(x, y tree.Balancer) int { return cmp.Compare(x.ID, y.ID) })
}

// collectPools fills in pl.pools and pl.listenersByPool.
func (pl *planner) collectPools() {
	b := pl.balancer
	byID := make(map[string]*tree.Listener, len(b.Listeners))
	pl.listenersByPool = make(map[string][]*tree.Listener, len(b.Listeners))
	for _, l := range lists.Pointers(b.Listeners) {
		byID[l.ID] = l
		if l.Pool != nil {
			pl.listenersByPool[l.Pool.ID] = append(pl.listenersByPool[l.Pool.ID], l)
		}
	}
	pl.pools = b.AllPools()
	slices.SortStableFunc(pl.pools, func(x, y *tree.Pool) int { return cmp.Compare(x.ID, y.ID) })
	pl.pools = slices.CompactFunc(pl.pools, func(x, y *tree.Pool) bool { return x.ID == y.ID })
	for _, p := range pl.pools {
		for _, id := range p.ListenerIDs {
			if l := byID[id]; l != nil && !isDefaultPool(l, p) {
				pl.listenersByPool[p.ID] = append(pl.listenersByPool[p.ID], l)
			}
		}
	}
}

func isDefaultPool(l *tree.Listener, p *tree.Pool) bool { return l.Pool != nil && l.Pool.ID == p.ID }

// balancerNeedsRepair reports whether the load balancer accepts no change until it is failed over or recreated.
func (pl *planner) balancerNeedsRepair() bool {
	return pl.balancer != nil && (pl.balancer.Provisioning == tree.Failed || pl.actual.Unresponsive)
}

// vipPortID returns the ID of the port to attach floating IPs to. If the load balancer has yet to be created, that is the
// VIP port that the user created for it, or "" if Octavia will create the port.
func (pl *planner) vipPortID() string {
	if pl.balancer == nil {
		return pl.desired.Balancer.VIP.PortID
	}
	return pl.balancer.Public().PortID
}
