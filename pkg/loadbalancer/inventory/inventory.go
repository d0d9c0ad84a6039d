// Package inventory knows what the cloud has: load balancers with their parts, floating IPs, security groups, and the
// facts that a desired state depends on.
//
// What it remembers saves calls and changes no answer. A list is as new as its caller asks for, and includes every
// write of this process. The parts of a load balancer are kept while its updated_at is unchanged.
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
	"underlay/internal/poll"
	"underlay/internal/sharedread"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
)

const (
	// crowded is the number of other people's load balancers from which only those of the cluster are listed, and
	// the whole project once in wholeListPeriod.
	crowded         = 200
	wholeListPeriod = 10 * time.Minute
	// maxSingleReads is how many load balancers may be read by id in place of a list of the whole project.
	maxSingleReads = 10
)

// ErrUnreadable is the error for a named load balancer of another project.
var ErrUnreadable = errors.New("it exists, but the credentials in cloud.conf are not allowed to read it")

// Inventory is safe for concurrent use.
type Inventory struct {
	FloatingIPs *List[tree.FloatingIP]
	Groups      *List[tree.SecurityGroup]

	// Once is for a process that reads once and ends: it does not wait until what it reads can be cached. Set it
	// before the first call.
	Once bool

	cloud     cloudapi.Cloud
	indexes   indexes
	balancers *List[tree.Balancer]
	poller    *poll.Poller[tree.Balancer]
	// The parts of all load balancers, for many callers at once.
	listeners *sharedread.Value[map[string][]tree.Listener] // by load balancer
	pools     *sharedread.Value[map[string][]tree.Pool]     // by load balancer
	monitors  *sharedread.Value[map[string][]tree.Monitor]  // by id

	mu sync.Mutex
	// tag marks the load balancers of the cluster.
	tag string
	// entries has one for each load balancer of the last list.
	entries map[string]*entry
	// others are the load balancers without the tag, as of the whole list at wholeListAt.
	others      []tree.Balancer
	wholeListAt time.Time
	// readers counts the callers that are reading parts, by priority.
	readers [cloud.Priorities]int
	// partsListAt is when the parts of all load balancers were last listed, or will be next.
	partsListAt time.Time
	// gateways has one for each subnet that was asked about.
	gateways map[string]*gateways
}

// entry is what is known of one load balancer beside its own fields.
type entry struct {
	// used: a caller has asked for it, so it is read even if a list lacks it. otherProject: the project's list does.
	used, otherProject bool
	// updatedAt is its latest stamp. What is read of its parts from validFrom on holds while that stamp does.
	updatedAt string
	validFrom time.Time
	// parts are those of the last read; valid: they hold for updatedAt.
	parts *parts
	valid bool
	// validWhilePending: they were read during a change, and serve until that ends. Nothing is written before.
	validWhilePending bool
	// written are the pools that this process has changed since.
	written []string
	// deleting has when the deletion of a member was accepted, by its ID; see DeletingMembers.
	deleting map[string]time.Time
	// created has the members of a new load balancer by pool, until its parts are read. createdAt is its stamp when it
	// was first seen ACTIVE.
	created   map[string][]tree.Member
	createdAt string
}

// New returns an Inventory, without a call.
func New(api cloudapi.Cloud) *Inventory {
	i := &Inventory{cloud: api, entries: map[string]*entry{}, gateways: map[string]*gateways{}}
	i.poller = i.newPoller()
	i.balancers = newList(i.readBalancers, func(b *tree.Balancer) string { return b.ID })
	i.FloatingIPs = newList(func(ctx context.Context) ([]tree.FloatingIP, error) { return api.FloatingIPs(ctx, "") },
		func(ip *tree.FloatingIP) string { return ip.ID })
	i.Groups = newList(func(ctx context.Context) ([]tree.SecurityGroup, error) { return api.SecurityGroups(ctx, "") },
		func(g *tree.SecurityGroup) string { return g.ID })
	i.listeners = grouped(func(ctx context.Context) ([]tree.Listener, error) { return api.Listeners(ctx, "") },
		func(l *tree.Listener) string { return l.BalancerID })
	i.pools = grouped(func(ctx context.Context) ([]tree.Pool, error) { return api.Pools(ctx, "") },
		func(p *tree.Pool) string { return p.BalancerID })
	i.monitors = grouped(func(ctx context.Context) ([]tree.Monitor, error) { return api.Monitors(ctx) },
		func(m *tree.Monitor) string { return m.ID })
	return i
}

// Balancers returns the load balancers of the project without their parts, as of since or later. tag marks those of
// the cluster. named is the id of one that may be anybody's, even another project's, or "". The result must not be
// modified.
func (i *Inventory) Balancers(ctx context.Context, since time.Time, tag, named string) ([]*tree.Balancer, error) {
	i.mu.Lock()
	i.tag = tag
	i.mu.Unlock()
	all, err := i.balancers.Since(ctx, since)
	if err != nil {
		return nil, fmt.Errorf("list load balancers: %w", err)
	}
	at := slices.IndexFunc(all, func(b *tree.Balancer) bool { return b.ID == named })
	if named == "" || at >= 0 && (slices.Contains(all[at].Tags, tag) || i.isCurrent(named)) {
		return all, nil
	}
	if err := i.reread(ctx, named); err != nil {
		return nil, err
	}
	return i.balancers.Since(ctx, since)
}

// isCurrent reports whether each list reads a load balancer that lacks the tag.
func (i *Inventory) isCurrent(id string) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return len(i.others) < crowded || i.entry(id).used
}

// reread reads one load balancer again. One that the credentials may not see is an error, not a missing one: Octavia
// looks it up before it checks the owner (octavia/api/v2/controllers/load_balancer.py, get_one).
func (i *Inventory) reread(ctx context.Context, id string) error {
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

// Put adds a load balancer as the cloud has just returned it.
func (i *Inventory) Put(b tree.Balancer) {
	b.Listeners, b.Pools = nil, nil
	i.saw(&b, time.Time{})
	i.balancers.Put(b)
}

// Invalidate makes the next caller list the load balancers again.
func (i *Inventory) Invalidate() { i.balancers.Invalidate() }

// readBalancers lists the whole project or, in a crowded one, the load balancers with the tag. Those in use that the
// list lacks are read by id.
func (i *Inventory) readBalancers(ctx context.Context) ([]tree.Balancer, error) {
	i.mu.Lock()
	tag, others := i.tag, i.others
	used := map[string]bool{}
	for id, e := range i.entries {
		if e.used {
			used[id] = true
		}
	}
	whole := len(others) < crowded || others[0].Tags == nil || time.Since(i.wholeListAt) > wholeListPeriod ||
		len(lists.Filter(others, func(b tree.Balancer) bool { return used[b.ID] })) > maxSingleReads
	i.mu.Unlock()

	query, began := cloudapi.BalancerQuery{Tag: tag}, time.Now()
	if whole {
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
		if listed[id] || whole && !i.inOtherProject(id) {
			continue
		}
		one, err := i.cloud.LoadBalancers(ctx, cloudapi.BalancerQuery{ID: id})
		if err != nil && !errors.Is(err, cloud.ErrDenied) { // the Service that names it gets that error
			return nil, err
		}
		all = append(all, one...)
	}
	for j := range others {
		if id := others[j].ID; !whole && !listed[id] && !used[id] {
			all = append(all, others[j])
		}
	}
	all = slices.DeleteFunc(all, func(b tree.Balancer) bool { return b.Provisioning == tree.Deleted })
	i.remember(all, listed, began, whole)
	return all, nil
}

// remember notes the result of a list, and forgets the load balancers that it lacks.
func (i *Inventory) remember(all []tree.Balancer, listed map[string]bool, began time.Time, whole bool) {
	exists := make(map[string]bool, len(all))
	for j := range all {
		exists[all[j].ID] = true
		i.saw(&all[j], began)
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.others = lists.Filter(all, func(b tree.Balancer) bool { return !slices.Contains(b.Tags, i.tag) })
	for id, e := range i.entries {
		if e.otherProject = e.otherProject && !listed[id]; !exists[id] && e.validFrom.Add(-stampStep).Before(began) {
			delete(i.entries, id)
			i.FloatingIPs.Invalidate() // Neutron detaches those of its port
		}
	}
	if whole {
		i.wholeListAt = began
	}
}

// entry returns the entry of a load balancer. The caller holds the lock.
func (i *Inventory) entry(id string) *entry {
	if i.entries[id] == nil {
		i.entries[id] = &entry{}
	}
	return i.entries[id]
}

func (i *Inventory) inOtherProject(id string) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.entries[id] != nil && i.entries[id].otherProject
}
