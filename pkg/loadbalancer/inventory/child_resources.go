package inventory

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/cloud"
	"underlay/internal/poll"
	"underlay/internal/sharedread"
	"underlay/pkg/loadbalancer/tree"
)

// The cache of child resources relies on updated_at. Octavia sets a load balancer's updated_at at the start and the end
// of every write to it or to a child resource (octavia/db/repositories.py, test_and_set_provisioning_status). Likewise,
// it sets a pool's updated_at when the pool's members or health monitor change.

// timestampResolution is the resolution of a load balancer's updated_at. Two writes within this time can get the same
// value, so a read between them would look current although it misses the second write. After the cache sees a new
// updated_at, it therefore waits this long before it reads listeners and pools. Any later write then changes
// updated_at, regardless of clock skew.
//
// A single new load balancer is read without this wait, because its Service has no address until then. That read is
// provisional: it is used until ExpireProvisionalReads, and then repeated.
const timestampResolution = time.Second

// minPageSize is the smallest page size to expect if Octavia paginates its lists.
const minPageSize = 500

// listIntervalPerBalancer, multiplied by the number of load balancers, is the minimum time between two lists of all
// listeners and pools of the project: one second for 100 load balancers. Longer lists are read less often, so the load
// on Octavia does not depend on the project's size.
const listIntervalPerBalancer = 10 * time.Millisecond

// childResources are the listeners and pools of one load balancer. They are never modified.
type childResources struct {
	listeners []tree.Listener
	pools     map[string]*tree.Pool // keyed by ID, including members and health monitors
	// balancerUpdatedAt is the load balancer's updated_at from before these resources were read. A cached pool with a
	// later updated_at is not reused: it changed around the time of the read, and a second change within the same
	// second would not show in its updated_at.
	balancerUpdatedAt string
	// provisional is true if the read began too early to be sure that it includes every write with that updated_at.
	provisional bool
}

// recordUpdatedAt stores b's updated_at, and invalidates the cached child resources if the value has changed. It
// returns false, and stores nothing, if b is older than the cached state.
//
// began is when the read of b began, or zero if that is unknown. If it is after the cached state was recorded, b cannot
// be older: an earlier updated_at then means that Octavia's clock was set back, and is stored.
func (i *Inventory) recordUpdatedAt(b *tree.Balancer, began time.Time) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	e := i.entry(b.ID)
	e.creating = e.creating && b.Provisioning == tree.PendingCreate
	setBack := b.UpdatedAt < e.updatedAt && began.After(e.validFrom.Add(-timestampResolution))
	if e.validFrom.IsZero() || b.UpdatedAt > e.updatedAt || setBack {
		e.updatedAt = b.UpdatedAt
		e.invalidateChildren()
	}
	return b.UpdatedAt == e.updatedAt
}

// invalidateChildren marks the cached child resources as outdated, and delays the next read by timestampResolution.
func (e *cacheEntry) invalidateChildren() {
	e.validFrom = time.Now().Add(timestampResolution)
	e.valid = false
	e.validWhilePending = false
}

// Created caches a load balancer whose creation Octavia has just accepted.
//
// With the amphora provider it also caches the members as ACTIVE, which saves reading them. That is safe because
// creation either makes them all ACTIVE or puts the load balancer in ERROR
// (octavia/controller/worker/v2/tasks/database_tasks.py, MarkLBActiveInDB).
func (i *Inventory) Created(b tree.Balancer) {
	i.Put(b)
	members := map[string][]tree.Member{}
	for _, pool := range b.AllPools() {
		members[pool.ID] = slices.Clone(pool.Members)
		for j := range pool.Members {
			members[pool.ID][j].Provisioning = tree.Active
		}
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	e := i.entry(b.ID)
	e.creating, e.unread = b.Provisioning == tree.PendingCreate, true
	if tree.IsAmphora(b.Provider) {
		e.initialMembers = members
	}
}

// isOnlyNewBalancer reports whether this is the only load balancer that this process has created and not read yet. Such
// a load balancer is worth a few more calls to serve its Service sooner. The caller must hold i.mu.
func (i *Inventory) isOnlyNewBalancer(id string) bool {
	if !i.entry(id).unread {
		return false
	}
	for other, e := range i.entries {
		if e.unread && other != id {
			return false
		}
	}
	return true
}

// initialMembersIfUnchanged returns the members with which a pool was created, or nil if the pool has changed since.
func (e *cacheEntry) initialMembersIfUnchanged(pool *tree.Pool) []tree.Member {
	members := e.initialMembers[pool.ID]
	if pool.Provisioning != tree.Active || pool.UpdatedAt > e.firstActiveAt || slices.Contains(e.changedPools, pool.ID) || len(members) != len(pool.MemberIDs) ||
		slices.ContainsFunc(members, func(m tree.Member) bool { return !slices.Contains(pool.MemberIDs, m.ID) }) {
		return nil
	}
	return members
}

// Wrote records that this process has changed a load balancer, and invalidates its cached listeners and pools. If
// poolID is not empty, it also invalidates the members and health monitor of that pool.
func (i *Inventory) Wrote(balancerID, poolID string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	e := i.entry(balancerID)
	e.invalidateChildren()
	if e.children != nil && e.children.pools[poolID] != nil || e.initialMembers[poolID] != nil {
		e.changedPools = append(e.changedPools, poolID)
	}
}

// WithParts returns a copy of a load balancer with its child resources: listeners, pools, members and health monitors.
// The caller must not modify the child resources. WithParts calls the API only for resources that have changed, or are
// in a PENDING or ERROR state.
func (i *Inventory) WithParts(ctx context.Context, b *tree.Balancer) (*tree.Balancer, error) {
	populated := *b
	if b.Provisioning == tree.PendingDelete {
		return &populated, nil
	}
	i.mu.Lock()
	e := i.entry(b.ID)
	e.used = true
	if e.validWhilePending && !b.Provisioning.Pending() {
		e.invalidateChildren()
	}
	before := *e
	provisional := b.Provisioning == tree.Active && time.Now().Before(e.validFrom) && i.isOnlyNewBalancer(b.ID)
	i.mu.Unlock()
	if before.valid || before.validWhilePending {
		populated.Listeners, populated.Pools = before.children.linkListenersToPools()
		return &populated, nil
	}

	children, err := i.readChildren(ctx, b.ID, &before, provisional)
	if err != nil {
		return nil, fmt.Errorf("read load balancer %s: %w", b.ID, err)
	}
	populated.Listeners, populated.Pools = children.linkListenersToPools()
	i.cacheChildren(&populated, children, before.validFrom)
	return &populated, nil
}

// cacheChildren caches the result of a read, unless the cache entry was invalidated meanwhile. validFrom is the value of
// cacheEntry.validFrom before the read.
func (i *Inventory) cacheChildren(populated *tree.Balancer, children *childResources, validFrom time.Time) {
	i.mu.Lock()
	defer i.mu.Unlock()
	e := i.entry(populated.ID)
	e.unread = e.unread && populated.Provisioning.Pending()
	if !e.validFrom.Equal(validFrom) {
		return
	}
	e.children = children
	if !children.provisional {
		e.changedPools = nil
		e.initialMembers = nil
	}
	switch {
	case populated.Provisioning.Pending():
		e.validWhilePending = true
	case len(populated.Unsettled()) > 0:
		e.invalidateChildren() // A child resource can change its state without changing the load balancer's updated_at.
	default:
		e.valid = true
	}
}

// ExpireProvisionalReads makes WithParts read those child resources again that it has read provisionally. Call it before
// each check for drift.
func (i *Inventory) ExpireProvisionalReads() {
	i.mu.Lock()
	defer i.mu.Unlock()
	for _, e := range i.entries {
		e.valid = e.valid && !e.children.provisional
	}
}

// WithKnownParts returns copies of the load balancers, including their child resources if those are cached and current.
// It makes no API call.
func (i *Inventory) WithKnownParts(balancers []*tree.Balancer) []tree.Balancer {
	i.mu.Lock()
	defer i.mu.Unlock()
	all := make([]tree.Balancer, len(balancers))
	for j, b := range balancers {
		if all[j] = *b; i.entries[b.ID] != nil && i.entries[b.ID].valid {
			all[j].Listeners, all[j].Pools = i.entries[b.ID].children.linkListenersToPools()
		}
	}
	return all
}

// readChildren reads the listeners, pools, members and health monitors of a load balancer. Unless the read is
// provisional, it first waits until e.validFrom.
func (i *Inventory) readChildren(ctx context.Context, id string, e *cacheEntry, provisional bool) (*childResources, error) {
	priority, _ := cloud.PriorityOf(ctx)
	i.adjustReaderCount(priority, 1)
	defer i.adjustReaderCount(priority, -1)
	since := e.validFrom
	if i.Once || provisional {
		since = since.Add(-timestampResolution)
	}
	if err := poll.Sleep(ctx, time.Until(since)); err != nil {
		return nil, err
	}
	opts := readOptions{since: since, inProject: !e.otherProject, manyReaders: i.adjustReaderCount(priority, 0)}
	if opts.inProject && opts.manyReaders {
		i.throttleProjectList(ctx, since)
	}
	listeners, err := readFromListOrDirectly(ctx, opts, i.listeners, id, func() ([]tree.Listener, error) { return i.cloud.Listeners(ctx, id) })
	if err != nil {
		return nil, err
	}
	pools, err := readFromListOrDirectly(ctx, opts, i.pools, id, func() ([]tree.Pool, error) { return i.cloud.Pools(ctx, id) })
	if err != nil {
		return nil, err
	}
	written := sets.New(e.changedPools...)
	children := &childResources{listeners: listeners, pools: make(map[string]*tree.Pool, len(pools)), balancerUpdatedAt: e.updatedAt, provisional: provisional}
	for _, pool := range pools {
		if known := e.children.cachedPoolIfUnchanged(&pool); known != nil && !written.Has(pool.ID) {
			pool.Members, pool.Monitor = known.Members, known.Monitor
		} else if err := i.readPool(ctx, opts, &pool, e.initialMembersIfUnchanged(&pool)); err != nil {
			return nil, err
		}
		children.pools[pool.ID] = &pool
	}
	return children, nil
}

// adjustReaderCount adds n, which may be negative or 0, to the count of concurrent readChildren calls with this
// priority. It reports whether there are so many that listing the whole project takes fewer requests than reading each
// load balancer.
func (i *Inventory) adjustReaderCount(priority cloud.Priority, n int) (manyReaders bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.readers[priority] += n
	return i.readers[priority] > 1+len(i.entries)/minPageSize
}

// throttleProjectList waits until the listeners and pools of the whole project can be listed again without exceeding
// the rate that listIntervalPerBalancer sets.
func (i *Inventory) throttleProjectList(ctx context.Context, since time.Time) {
	priority, hurry := cloud.PriorityOf(ctx)
	if _, cached := i.listeners.Peek(maxAgeSince(since)); cached || priority == cloud.Urgent {
		return
	}
	i.mu.Lock()
	if i.childListAt.Before(since) {
		pause := time.Duration(len(i.entries)) * listIntervalPerBalancer
		i.childListAt = time.Now().Add(max(time.Until(i.childListAt.Add(pause)), 0))
	}
	due := time.NewTimer(time.Until(i.childListAt))
	i.mu.Unlock()
	defer due.Stop()
	select {
	case <-due.C:
	case <-hurry:
	case <-ctx.Done():
	}
}

// readOptions determine whether the child resources of one load balancer are taken from project-wide lists.
type readOptions struct {
	// since limits the age of a cached list: it is used only if its read began at this time or later.
	since time.Time
	// inProject is true if the load balancer belongs to this project, so that the project-wide lists include its child
	// resources.
	// manyReaders is true if so many callers are reading that listing the whole project takes fewer requests.
	inProject, manyReaders bool
}

// readFromListOrDirectly returns the objects with this key. It takes them from the project-wide list if that list is
// already cached or many callers need it. Otherwise it calls readOne.
func readFromListOrDirectly[T any](ctx context.Context, opts readOptions, list *sharedread.Value[map[string][]T], key string, readOne func() ([]T, error)) ([]T, error) {
	if _, cached := list.Peek(maxAgeSince(opts.since)); !opts.inProject || !cached && !opts.manyReaders {
		return readOne()
	}
	all, err := list.Get(ctx, maxAgeSince(opts.since))
	return all[key], err
}

// readPool fills in the health monitor and the members of a pool. If members is not nil, it is used instead of reading
// the members from Octavia.
func (i *Inventory) readPool(ctx context.Context, opts readOptions, pool *tree.Pool, members []tree.Member) (err error) {
	if pool.MonitorID != "" {
		found, err := readFromListOrDirectly(ctx, opts, i.monitors, pool.MonitorID, func() ([]tree.Monitor, error) {
			monitor, err := i.cloud.Monitor(ctx, pool.MonitorID)
			return []tree.Monitor{monitor}, err
		})
		if err != nil {
			return err
		}
		if len(found) > 0 {
			pool.Monitor = &found[0]
		}
	}
	if members == nil && len(pool.MemberIDs) > 0 {
		members, err = i.cloud.Members(ctx, pool.ID)
	}
	pool.Members = append([]tree.Member{}, members...)
	i.markMembersPendingDelete(pool.BalancerID, pool.Members)
	slices.SortFunc(pool.Members, func(a, b tree.Member) int { return a.Compare(b.Target) })
	return err
}

// cachedPoolIfUnchanged returns the cached version of a pool if its members and health monitor are still current, or nil.
func (c *childResources) cachedPoolIfUnchanged(pool *tree.Pool) *tree.Pool {
	if c == nil || c.provisional || c.pools[pool.ID] == nil {
		return nil
	}
	known := c.pools[pool.ID]
	if known.UpdatedAt != pool.UpdatedAt || known.UpdatedAt > c.balancerUpdatedAt || known.Provisioning != pool.Provisioning || known.MonitorID != pool.MonitorID ||
		(known.Monitor != nil) != (pool.MonitorID != "") || !slices.Equal(known.MemberIDs, pool.MemberIDs) || len(known.Unsettled()) > 0 {
		return nil
	}
	return known
}

// linkListenersToPools returns the listeners, each with its default pool, and the pools that are not the default of any
// listener.
func (c *childResources) linkListenersToPools() (listeners []tree.Listener, unattached []tree.Pool) {
	used := make(map[string]bool, len(c.pools))
	listeners = slices.Clone(c.listeners)
	for j := range listeners {
		if l := &listeners[j]; l.Pool != nil {
			used[l.Pool.ID] = true
			l.Pool = c.pools[l.Pool.ID]
		}
	}
	for id, pool := range c.pools {
		if !used[id] {
			unattached = append(unattached, *pool)
		}
	}
	slices.SortFunc(listeners, func(a, b tree.Listener) int { return a.Key().Compare(b.Key()) })
	slices.SortFunc(unattached, func(a, b tree.Pool) int { return cmp.Compare(a.ID, b.ID) })
	return listeners, unattached
}
