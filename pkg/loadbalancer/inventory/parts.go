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

// timestampResolution is the resolution of updated_at. Two writes within this time can get the same timestamp. Child
// resources are therefore read no earlier than this long after a timestamp was first observed: any later write then
// changes the timestamp, regardless of clock skew.
const stampStep = time.Second

// minPageSize is the smallest page size to expect if Octavia paginates its lists.
const listPage = 500

// listIntervalPerBalancer, multiplied by the number of load balancers, is the minimum time between two project-wide lists
// of child resources. That keeps the load on Octavia independent of the project's size, and lets more callers share a
// larger list.
const listPause = 10 * time.Millisecond

// childResources are the listeners and pools of one load balancer. They are never modified.
type parts struct {
	listeners []tree.Listener
	pools     map[string]*tree.Pool // keyed by ID, including members and health monitors
	// balancerUpdatedAt is the load balancer's updated_at as observed at least timestampResolution before the read. A
	// pool with a later timestamp could change again without getting a new one, so it must be read again.
	stamp string
}

// recordUpdatedAt records the updated_at of a load balancer, and reports whether it is the latest known value. began is
// when the read of b began, or zero if that is unknown. An earlier timestamp from a later read also counts as a change,
// because Octavia's clock may have been set back.
func (i *Inventory) saw(b *tree.Balancer, began time.Time) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	e := i.entry(b.ID)
	setBack := b.UpdatedAt < e.updatedAt && began.After(e.validFrom.Add(-stampStep))
	if e.validFrom.IsZero() || b.UpdatedAt > e.updatedAt || setBack {
		e.updatedAt = b.UpdatedAt
		e.dropParts()
	}
	return b.UpdatedAt == e.updatedAt
}

// invalidateChildren makes the next caller read the child resources again.
func (e *entry) dropParts() {
	e.validFrom = time.Now().Add(stampStep)
	e.valid = false
	e.validWhilePending = false
}

// Created stores a load balancer whose creation Octavia has just accepted. With the amphora provider it also caches the
// members, which then need not be read: creation is one flow that ends with all child resources ACTIVE or the load
// balancer in ERROR (octavia/controller/worker/v2/tasks/database_tasks.py, MarkLBActiveInDB).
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
	if tree.IsAmphora(b.Provider) {
		i.entry(b.ID).created = members
	}
}

// unchangedInitialMembers returns the members with which a pool was created, or nil if the pool has changed since.
func (e *entry) asCreated(pool *tree.Pool) []tree.Member {
	members := e.created[pool.ID]
	if pool.Provisioning != tree.Active || pool.UpdatedAt > e.createdAt || slices.Contains(e.written, pool.ID) || len(members) != len(pool.MemberIDs) ||
		slices.ContainsFunc(members, func(m tree.Member) bool { return !slices.Contains(pool.MemberIDs, m.ID) }) {
		return nil
	}
	return members
}

// Wrote invalidates the cached listeners and pools of a load balancer after a write. If poolID is not empty, it also
// invalidates the members and health monitor of that pool.
func (i *Inventory) Wrote(balancerID, poolID string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	e := i.entry(balancerID)
	e.dropParts()
	if e.parts != nil && e.parts.pools[poolID] != nil || e.created[poolID] != nil {
		e.written = append(e.written, poolID)
	}
}

// WithParts returns a copy of a load balancer with its listeners, pools, members and health monitors, which must not be
// modified. It calls the API only for resources that have changed, or are in a PENDING or ERROR state.
func (i *Inventory) WithParts(ctx context.Context, b *tree.Balancer) (*tree.Balancer, error) {
	whole := *b
	if b.Provisioning == tree.PendingDelete {
		return &whole, nil
	}
	i.mu.Lock()
	e := i.entry(b.ID)
	e.used = true
	if e.validWhilePending && !b.Provisioning.Pending() {
		e.dropParts()
	}
	before := *e
	i.mu.Unlock()
	if before.valid || before.validWhilePending {
		whole.Listeners, whole.Pools = before.parts.join()
		return &whole, nil
	}

	now, err := i.readParts(ctx, b.ID, &before)
	if err != nil {
		return nil, fmt.Errorf("read load balancer %s: %w", b.ID, err)
	}
	whole.Listeners, whole.Pools = now.join()
	i.keepParts(&whole, now, before.validFrom)
	return &whole, nil
}

// cacheChildren caches child resources that were read at validFrom or later, unless the load balancer has changed since.
func (i *Inventory) keepParts(whole *tree.Balancer, now *parts, validFrom time.Time) {
	i.mu.Lock()
	defer i.mu.Unlock()
	e := i.entry(whole.ID)
	if !e.validFrom.Equal(validFrom) {
		return
	}
	e.parts = now
	e.written = nil
	e.created = nil
	switch {
	case whole.Provisioning.Pending():
		e.validWhilePending = true
	case len(whole.Unsettled()) > 0:
		e.dropParts() // A child resource can change its state without changing the load balancer's updated_at.
	default:
		e.valid = true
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
			all[j].Listeners, all[j].Pools = i.entries[b.ID].parts.join()
		}
	}
	return all
}

// readChildren reads the child resources of a load balancer. If many callers are waiting, it uses project-wide lists that
// they share. In either case the reads begin no earlier than e.validFrom.
func (i *Inventory) readParts(ctx context.Context, id string, e *entry) (*parts, error) {
	priority, _ := cloud.PriorityOf(ctx)
	i.addReader(priority, 1)
	defer i.addReader(priority, -1)
	since := e.validFrom
	if i.Once {
		since = since.Add(-stampStep)
	}
	if err := poll.Sleep(ctx, time.Until(since)); err != nil {
		return nil, err
	}
	r := partReader{since: since, shared: !e.otherProject, many: i.addReader(priority, 0)}
	if r.shared && r.many {
		i.awaitList(ctx, since)
	}
	listeners, err := readShared(ctx, r, i.listeners, id, func() ([]tree.Listener, error) { return i.cloud.Listeners(ctx, id) })
	if err != nil {
		return nil, err
	}
	pools, err := readShared(ctx, r, i.pools, id, func() ([]tree.Pool, error) { return i.cloud.Pools(ctx, id) })
	if err != nil {
		return nil, err
	}
	written := sets.New(e.written...)
	now := &parts{listeners: listeners, pools: make(map[string]*tree.Pool, len(pools)), stamp: e.updatedAt}
	for _, pool := range pools {
		if known := e.parts.unchanged(&pool); known != nil && !written.Has(pool.ID) {
			pool.Members, pool.Monitor = known.Members, known.Monitor
		} else if err := i.readPool(ctx, r, &pool, e.asCreated(&pool)); err != nil {
			return nil, err
		}
		now.pools[pool.ID] = &pool
	}
	return now, nil
}

// addReader adds n to the number of readers with this priority. It reports whether there are so many that project-wide
// lists take fewer API calls than separate reads for each load balancer.
func (i *Inventory) addReader(priority cloud.Priority, n int) (many bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.readers[priority] += n
	return i.readers[priority] > 1+len(i.entries)/listPage
}

// awaitList limits the rate of project-wide lists of child resources: it waits until the next list is due, or ctx is
// done. It returns at once if the caller is urgent, or the cached list is no older than since.
func (i *Inventory) awaitList(ctx context.Context, since time.Time) {
	priority, hurry := cloud.PriorityOf(ctx)
	if _, there := i.listeners.Peek(age(since)); there || priority == cloud.Urgent {
		return
	}
	i.mu.Lock()
	if i.partsListAt.Before(since) {
		pause := time.Duration(len(i.entries)) * listPause
		i.partsListAt = time.Now().Add(max(time.Until(i.partsListAt.Add(pause)), 0))
	}
	due := time.NewTimer(time.Until(i.partsListAt))
	i.mu.Unlock()
	defer due.Stop()
	select {
	case <-due.C:
	case <-hurry:
	case <-ctx.Done():
	}
}

// readOptions determine whether the child resources of one load balancer are taken from project-wide lists.
type partReader struct {
	since        time.Time
	shared, many bool
}

// readShared returns the objects with this key from a project-wide list, if that list is fresh enough or many callers
// need it. Otherwise it calls readOne.
func readShared[T any](ctx context.Context, r partReader, list *sharedread.Value[map[string][]T], key string, single func() ([]T, error)) ([]T, error) {
	if _, there := list.Peek(age(r.since)); !r.shared || !there && !r.many {
		return single()
	}
	all, err := list.Get(ctx, age(r.since))
	return all[key], err
}

// readPool reads the health monitor of a pool. It also reads the members, unless the caller passes them in.
func (i *Inventory) readPool(ctx context.Context, r partReader, pool *tree.Pool, members []tree.Member) (err error) {
	if pool.MonitorID != "" {
		found, err := readShared(ctx, r, i.monitors, pool.MonitorID, func() ([]tree.Monitor, error) {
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
	i.markDeleting(pool.BalancerID, pool.Members)
	slices.SortFunc(pool.Members, func(a, b tree.Member) int { return a.Compare(b.Target) })
	return err
}

// unchangedPool returns the cached version of a pool if its members and health monitor are still current, or nil.
func (p *parts) unchanged(pool *tree.Pool) *tree.Pool {
	if p == nil || p.pools[pool.ID] == nil {
		return nil
	}
	known := p.pools[pool.ID]
	if known.UpdatedAt != pool.UpdatedAt || known.UpdatedAt > p.stamp || known.Provisioning != pool.Provisioning || known.MonitorID != pool.MonitorID ||
		(known.Monitor != nil) != (pool.MonitorID != "") || !slices.Equal(known.MemberIDs, pool.MemberIDs) || len(known.Unsettled()) > 0 {
		return nil
	}
	return known
}

// assemble returns the listeners, each with its default pool, and the pools that are not the default of any listener.
func (p *parts) join() (listeners []tree.Listener, idle []tree.Pool) {
	used := make(map[string]bool, len(p.pools))
	listeners = slices.Clone(p.listeners)
	for j := range listeners {
		if l := &listeners[j]; l.Pool != nil {
			used[l.Pool.ID] = true
			l.Pool = p.pools[l.Pool.ID]
		}
	}
	for id, pool := range p.pools {
		if !used[id] {
			idle = append(idle, *pool)
		}
	}
	slices.SortFunc(listeners, func(a, b tree.Listener) int { return a.Key().Compare(b.Key()) })
	slices.SortFunc(idle, func(a, b tree.Pool) int { return cmp.Compare(a.ID, b.ID) })
	return listeners, idle
}
