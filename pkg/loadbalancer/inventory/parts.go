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

// Octavia moves updated_at of a load balancer with every write to it or to a part of it, when the write begins and when
// it ends (octavia/db/repositories.py, test_and_set_provisioning_status), and that of a pool with its members and its
// monitor.

// stampStep is the resolution of updated_at. A write that ends this long after a stamp was first seen gets another one,
// whatever the cloud's clock says. So parts are read no earlier.
const stampStep = time.Second

// listPage is the smallest page size to expect where Octavia paginates.
const listPage = 500

// listPause is the time, for each load balancer, between two lists of all parts. So these lists cost the same each second
// in a project of any size, and a longer one serves more callers.
const listPause = 10 * time.Millisecond

// parts are those of one load balancer. They are never modified.
type parts struct {
	listeners []tree.Listener
	pools     map[string]*tree.Pool // by id, with members and monitor
	// stamp is the load balancer's, stampStep before they were read. A pool with a later one may get that again.
	stamp string
}

// saw notes the stamp of a load balancer, and reports whether it is the current one. began is when its read began; zero
// if that is unknown. An earlier stamp from a later read is a change too: Octavia's clock may have been set back.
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

// dropParts makes the next caller read the parts again.
func (e *entry) dropParts() {
	e.validFrom = time.Now().Add(stampStep)
	e.valid = false
	e.validWhilePending = false
}

// Created adds a load balancer as Octavia has accepted it. An amphora is built in one flow, which ends with all parts
// ACTIVE or the load balancer in ERROR (octavia/controller/worker/v2/tasks/database_tasks.py, MarkLBActiveInDB): its
// members need no read.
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

// asCreated returns the members of a pool that has not changed since its load balancer was created; else nil.
func (e *entry) asCreated(pool *tree.Pool) []tree.Member {
	members := e.created[pool.ID]
	if pool.Provisioning != tree.Active || pool.UpdatedAt > e.createdAt || slices.Contains(e.written, pool.ID) || len(members) != len(pool.MemberIDs) ||
		slices.ContainsFunc(members, func(m tree.Member) bool { return !slices.Contains(pool.MemberIDs, m.ID) }) {
		return nil
	}
	return members
}

// Wrote drops what is known of the parts of a load balancer, and of the members and the monitor of one pool ("": none).
func (i *Inventory) Wrote(balancerID, poolID string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	e := i.entry(balancerID)
	e.dropParts()
	if e.parts != nil && e.parts.pools[poolID] != nil || e.created[poolID] != nil {
		e.written = append(e.written, poolID)
	}
}

// WithParts returns a copy of a load balancer with its listeners, pools, members and monitors, which must not be
// modified. It makes calls only for what has changed, is unfinished, or is in ERROR.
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

// keepParts remembers the parts that were read from validFrom on, unless the load balancer has changed meanwhile.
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
		e.dropParts() // a part may finish while the stamp stays
	default:
		e.valid = true
	}
}

// WithKnownParts returns copies of load balancers, with their parts where those need no call.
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

// readParts reads the parts of a load balancer by themselves or, if many callers are waiting, with those of all others.
// Either way the reads begin at validFrom or later.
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

// addReader changes the number of readers of a priority, and reports whether whole lists are cheaper than their single
// reads.
func (i *Inventory) addReader(priority cloud.Priority, n int) (many bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.readers[priority] += n
	return i.readers[priority] > 1+len(i.entries)/listPage
}

// awaitList returns when the parts of all load balancers may be listed as of since, or ctx ends. An urgent caller does not
// wait.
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

// partReader says which lists may serve the read of one load balancer.
type partReader struct {
	since        time.Time
	shared, many bool
}

// readShared takes objects from a list of the whole project if that is new enough or worth reading, else from single.
func readShared[T any](ctx context.Context, r partReader, list *sharedread.Value[map[string][]T], key string, single func() ([]T, error)) ([]T, error) {
	if _, there := list.Peek(age(r.since)); !r.shared || !there && !r.many {
		return single()
	}
	all, err := list.Get(ctx, age(r.since))
	return all[key], err
}

// readPool reads the monitor of a pool, and its members unless they are known.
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

// unchanged returns the pool as it was read before, if its members and monitor still hold; else nil.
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

// join returns each listener with its default pool, and the pools that are no listener's.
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
