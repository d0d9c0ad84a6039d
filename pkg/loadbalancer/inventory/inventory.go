// Package inventory reads and caches the state of the cloud: load balancers with their child resources (listeners, pools,
// members and health monitors), floating IPs, security groups, and the network data that a desired state depends on.
//
// The cache saves API calls without changing any result. A list is at least as fresh as the caller requires, and reflects
// every write of this process. The child resources of a load balancer are cached while its updated_at is unchanged.
package inventory

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/poll"
	"underlay/internal/sharedread"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
)

const (
	// If the project has at least tagFilterThreshold load balancers without this cluster's tag, list calls filter by the
	// tag, and the whole project is listed only once per fullListPeriod.
	tagFilterThreshold = 200
	fullListPeriod     = 10 * time.Minute
	// maxSingleReads is the largest number of load balancers that are read by ID to avoid listing the whole project.
	maxSingleReads = 10
)

// ErrUnreadable is returned if a Service refers to a load balancer of another project that the credentials cannot read.
var ErrUnreadable = errors.New("it exists, but the credentials in cloud.conf are not allowed to read it")

// Inventory is a cache of the cloud resources that load balancers use. It is safe for concurrent use.
type Inventory struct {
	FloatingIPs *List[tree.FloatingIP]
	Groups      *List[neutron.SecurityGroup]

	// Once should be true in a process that reads the cloud once and exits. The Inventory then skips the wait of up to
	// a second that is needed to cache listeners and pools safely. Set it before the first call.
	Once bool

	cloud     cloudapi.Reader
	neutron   neutronCache
	balancers *List[tree.Balancer]
	poller    *poll.Poller[tree.Balancer]
	// These project-wide lists of child resources are shared by concurrent callers.
	listeners *sharedread.Value[map[string][]tree.Listener] // keyed by load balancer ID
	pools     *sharedread.Value[map[string][]tree.Pool]     // keyed by load balancer ID
	monitors  *sharedread.Value[map[string][]tree.Monitor]  // keyed by health monitor ID

	mu sync.Mutex
	// clusterTag is the tag that identifies the load balancers of this cluster.
	clusterTag string
	// entries has the cache entry of each load balancer in the latest list, keyed by ID.
	entries map[string]*cacheEntry
	// untagged are the load balancers without the cluster tag, as of the project-wide list at fullListAt.
	untagged   []tree.Balancer
	fullListAt time.Time
	// readers counts the running readChildren calls for each request priority.
	readers [cloud.Priorities]int
	// childListAt is when the listeners and pools of the whole project were last listed. It is in the future while
	// callers wait for the next such list.
	childListAt time.Time
	// gateways has a cache for each subnet that was queried, keyed by subnet ID.
	gateways map[string]*gatewayCache
}

// cacheEntry holds the cached child resources of one load balancer, and the data that decides whether they are current.
type cacheEntry struct {
	// firstSeen is when the controller created the load balancer, or first read it.
	firstSeen time.Time
	// These flags are set for a load balancer that this process has created. creating is true until it is seen in another
	// state than PENDING_CREATE. unread is true until its child resources are read while it is not in a PENDING state.
	creating, unread bool
	// used is true if a caller has requested the load balancer, so every refresh of the list must include it.
	// otherProject is true if the load balancer can be read by ID, but is missing from the project's list.
	used, otherProject bool
	// deleted is true if a poll has confirmed the deletion that this process requested. The next list drops the entry.
	deleted bool
	// updatedAt is the latest updated_at of the load balancer.
	// validFrom is the earliest time at which its child resources can be read for caching; see timestampResolution.
	updatedAt string
	validFrom time.Time
	// children are the child resources from the last read. valid is true if they are current as of updatedAt.
	children *childResources
	valid    bool
	// validWhilePending is true if the child resources were read while the load balancer was in a PENDING state. They
	// can be used until that state ends, because the controller does not write to a PENDING load balancer.
	validWhilePending bool
	// changedPools are the IDs of the pools that this process has changed since the last read.
	changedPools []string
	// deletingMembers maps a member's ID to the time at which Octavia accepted its deletion. See DeletingMembers.
	deletingMembers map[string]time.Time
	// initialMembers has the members of a new load balancer by pool ID, until a read of its child resources that
	// is not provisional.
	// firstActiveAt is the load balancer's updated_at when it was first observed as ACTIVE.
	initialMembers map[string][]tree.Member
	firstActiveAt  string
}

// New returns an empty Inventory. It makes no API call.
func New(api cloudapi.Reader) *Inventory {
	i := &Inventory{cloud: api, entries: map[string]*cacheEntry{}, gateways: map[string]*gatewayCache{}}
	i.poller = i.newPoller()
	i.balancers = newList(i.readBalancers, func(b *tree.Balancer) string { return b.ID })
	i.FloatingIPs = newList(func(ctx context.Context) ([]tree.FloatingIP, error) { return api.FloatingIPs(ctx, "") },
		func(ip *tree.FloatingIP) string { return ip.ID })
	i.Groups = newList(func(ctx context.Context) ([]neutron.SecurityGroup, error) { return api.SecurityGroups(ctx, "") },
		func(g *neutron.SecurityGroup) string { return g.ID })
	i.listeners = newGroupedList(func(ctx context.Context) ([]tree.Listener, error) { return api.Listeners(ctx, "") },
		func(l *tree.Listener) string { return l.BalancerID })
	i.pools = newGroupedList(func(ctx context.Context) ([]tree.Pool, error) { return api.Pools(ctx, "") },
		func(p *tree.Pool) string { return p.BalancerID })
	i.monitors = newGroupedList(func(ctx context.Context) ([]tree.Monitor, error) { return api.Monitors(ctx) },
		func(m *tree.Monitor) string { return m.ID })
	return i
}

// Balancers returns the load balancers of the project without their child resources, from a read that began no earlier
// than since. tag is the tag that identifies this cluster's load balancers. If referencedID is not empty, the load
// balancer with that ID is included even if it belongs to another cluster or project. The result must not be modified.
func (i *Inventory) Balancers(ctx context.Context, since time.Time, tag, referencedID string) ([]*tree.Balancer, error) {
	i.mu.Lock()
	i.clusterTag = tag
	i.mu.Unlock()
	all, err := i.balancers.Since(ctx, since)
	if err != nil {
		return nil, fmt.Errorf("list load balancers: %w", err)
	}
	at := slices.IndexFunc(all, func(b *tree.Balancer) bool { return b.ID == referencedID })
	if referencedID == "" || at >= 0 && (slices.Contains(all[at].Tags, tag) || i.isRefreshedByList(referencedID)) {
		return all, nil
	}
	if at < 0 && i.isDeleted(referencedID) {
		return all, nil
	}
	if err := i.rereadBalancer(ctx, referencedID); err != nil {
		return nil, err
	}
	return i.balancers.Since(ctx, since)
}

// isRefreshedByList reports whether readBalancers keeps this load balancer up to date even without the cluster tag.
func (i *Inventory) isRefreshedByList(id string) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return len(i.untagged) < tagFilterThreshold || i.entry(id).used
}

// rereadBalancer refreshes one load balancer in the cache. It returns ErrUnreadable for a permission error. Such an
// error means that the load balancer exists, because Octavia checks existence before permissions
// (octavia/api/v2/controllers/load_balancer.py, get_one).
func (i *Inventory) rereadBalancer(ctx context.Context, id string) error {
	found, err := i.cloud.LoadBalancers(ctx, cloudapi.BalancerQuery{ID: id})
	switch {
	case errors.Is(err, cloud.ErrDenied) && !cloud.Unauthenticated(err):
		return fmt.Errorf("read load balancer %s: %w: %w", id, ErrUnreadable, err)
	case err != nil:
		return fmt.Errorf("read load balancer %s: %w", id, err)
	case len(found) == 0 || found[0].Provisioning == tree.Deleted:
		i.balancers.Remove(id)
	default:
		i.mu.Lock()
		unlisted := i.entries[id] == nil
		i.entry(id).used = true
		i.entry(id).otherProject = i.entry(id).otherProject || unlisted
		i.mu.Unlock()
		i.Put(found[0])
	}
	return nil
}

// Put stores a load balancer that the cloud has just returned, without its child resources.
func (i *Inventory) Put(b tree.Balancer) {
	b.Listeners, b.Pools = nil, nil
	i.recordUpdatedAt(&b, time.Time{})
	i.balancers.Put(b)
}

// Invalidate makes the next caller list the load balancers again.
func (i *Inventory) Invalidate() { i.balancers.Invalidate() }

// readBalancers lists the load balancers of the project. If many of them lack the cluster tag, it lists them all only
// occasionally, and in between filters by the tag. It reads a load balancer by ID if a caller has requested it and the
// list omits it.
func (i *Inventory) readBalancers(ctx context.Context) ([]tree.Balancer, error) {
	i.mu.Lock()
	tag, untagged := i.clusterTag, i.untagged
	used := map[string]bool{}
	for id, e := range i.entries {
		if e.used && !e.deleted {
			used[id] = true
		}
	}
	fullList := len(untagged) < tagFilterThreshold || untagged[0].Tags == nil || time.Since(i.fullListAt) > fullListPeriod ||
		len(lists.Filter(untagged, func(b tree.Balancer) bool { return used[b.ID] })) > maxSingleReads
	i.mu.Unlock()

	query, began := cloudapi.BalancerQuery{Tag: tag}, time.Now()
	if fullList {
		query.Tag = ""
	}
	all, err := i.cloud.LoadBalancers(ctx, query)
	if err != nil {
		return nil, err
	}
	listed := make(map[string]bool, len(all))
	for j := range all {
		listed[all[j].ID] = true
	}
	for _, id := range slices.Sorted(maps.Keys(used)) {
		if listed[id] || fullList && !i.inOtherProject(id) {
			continue
		}
		one, err := i.cloud.LoadBalancers(ctx, cloudapi.BalancerQuery{ID: id})
		// A permission error must not fail the whole list. It is reported for the Service that refers to the load
		// balancer.
		if err != nil && !errors.Is(err, cloud.ErrDenied) {
			return nil, err
		}
		all = append(all, one...)
	}
	for j := range untagged {
		if id := untagged[j].ID; !fullList && !listed[id] && !used[id] {
			all = append(all, untagged[j])
		}
	}
	all = slices.DeleteFunc(all, func(b tree.Balancer) bool { return b.Provisioning == tree.Deleted })
	i.recordBalancerList(all, listed, began, fullList)
	return all, nil
}

// recordBalancerList updates the cache entries from the result of readBalancers, and drops the entries of deleted load
// balancers. listed has the IDs that the list call itself returned, and began is when that call began. fullList is true
// if the call did not filter by the cluster tag.
func (i *Inventory) recordBalancerList(all []tree.Balancer, listed map[string]bool, began time.Time, fullList bool) {
	exists := make(map[string]bool, len(all))
	for j := range all {
		exists[all[j].ID] = true
		i.recordUpdatedAt(&all[j], began)
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.untagged = lists.Filter(all, func(b tree.Balancer) bool { return !slices.Contains(b.Tags, i.clusterTag) })
	for id, e := range i.entries {
		if e.otherProject = e.otherProject && !listed[id]; !exists[id] && e.validFrom.Add(-timestampResolution).Before(began) {
			delete(i.entries, id)
			if !e.deleted {
				i.FloatingIPs.Invalidate() // Neutron detaches the floating IPs of a deleted VIP port.
			}
		}
	}
	if fullList {
		i.fullListAt = began
	}
}

// entry returns the cache entry of a load balancer, and creates it if necessary. The caller must hold i.mu.
func (i *Inventory) entry(id string) *cacheEntry {
	if i.entries[id] == nil {
		i.entries[id] = &cacheEntry{firstSeen: time.Now()}
	}
	return i.entries[id]
}

// FirstSeen returns when the controller created the load balancer, or first read it.
func (i *Inventory) FirstSeen(id string) time.Time {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.entry(id).firstSeen
}

func (i *Inventory) isDeleted(id string) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.entries[id] != nil && i.entries[id].deleted
}

func (i *Inventory) inOtherProject(id string) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.entries[id] != nil && i.entries[id].otherProject
}
