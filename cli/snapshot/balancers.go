package snapshot

import (
	"context"

	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
)

// Version returns the version of Octavia's API.
func (s *Snapshot) Version(ctx context.Context) Result[tree.Version] {
	return once(ctx, s, Octavia, "version of Octavia", s.Cloud.APIVersion)
}

// balancers lists the load balancer with an ID, or for "" all.
func (s *Snapshot) balancers(ctx context.Context, id string) listed[tree.Balancer] {
	return list(ctx, s, Octavia, "load balancers "+id, func(ctx context.Context) ([]tree.Balancer, error) {
		found, err := s.Lists.LoadBalancers(ctx, cloudapi.BalancerQuery{ID: id})
		return ofBalancer(id, found, err)
	})
}

// ofBalancer is unlessGone for a list of one load balancer. A list of the project that is not found is not empty.
func ofBalancer[T any](id string, found []T, err error) ([]T, error) {
	if id == "" {
		return found, err
	}
	return unlessGone(found, err)
}

var balancersByID = by("ID", func(b *tree.Balancer) string { return b.ID })

// Balancers returns the load balancer with an ID if it exists, or for "" all of the project.
func (s *Snapshot) Balancers(ctx context.Context, id string) Result[[]tree.Balancer] {
	if s.Whole && id != "" {
		found := s.balancers(ctx, "").find(balancersByID, id)
		if found.Err != nil || len(found.Value) > 0 {
			return found
		}
	}
	return s.balancers(ctx, id).all()
}

// ListsBalancer reports whether the project's list has a load balancer. The list lacks those of other projects.
func (s *Snapshot) ListsBalancer(ctx context.Context, id string) bool {
	return s.balancers(ctx, "").one(balancersByID, id).Value != nil
}

// partsOf returns the listeners or the pools of a load balancer, or for "" those of the project. The project's lists
// lack the parts of another project's load balancer.
func partsOf[T any](ctx context.Context, s *Snapshot, what, id string, read func(context.Context, string) ([]T, error), balancer func(*T) string) Result[[]T] {
	of := func(id string) listed[T] {
		return list(ctx, s, Octavia, what+" "+id, func(ctx context.Context) ([]T, error) {
			found, err := read(ctx, id)
			return ofBalancer(id, found, err)
		})
	}
	if !s.Whole || id == "" {
		return of(id).all()
	}
	switch own := s.balancers(ctx, "").one(balancersByID, id); {
	case own.Err != nil:
		return Result[[]T]{Err: own.Err}
	case own.Value == nil:
		return of(id).all()
	}
	return of("").find(by("load balancer", balancer), id)
}

// Listeners returns those of a load balancer, or for "" those of the project.
func (s *Snapshot) Listeners(ctx context.Context, balancerID string) Result[[]tree.Listener] {
	return partsOf(ctx, s, "listeners", balancerID, s.Cloud.Listeners, func(l *tree.Listener) string { return l.BalancerID })
}

// Pools returns those of a load balancer, or for "" those of the project.
func (s *Snapshot) Pools(ctx context.Context, balancerID string) Result[[]tree.Pool] {
	return partsOf(ctx, s, "pools", balancerID, s.Cloud.Pools, func(p *tree.Pool) string { return p.BalancerID })
}

// Members costs a call for each pool: Octavia lists members in no other way with their weights.
func (s *Snapshot) Members(ctx context.Context, poolID string) Result[[]tree.Member] {
	return once(ctx, s, Octavia, "members "+poolID, func(ctx context.Context) ([]tree.Member, error) { return unlessGone(s.Cloud.Members(ctx, poolID)) })
}

func (s *Snapshot) monitors(ctx context.Context) listed[tree.Monitor] {
	return list(ctx, s, Octavia, "health monitors", s.Cloud.Monitors)
}

// Monitors returns the health monitors of the project.
func (s *Snapshot) Monitors(ctx context.Context) Result[[]tree.Monitor] { return s.monitors(ctx).all() }

// Monitor returns a health monitor of the project, or nil.
func (s *Snapshot) Monitor(ctx context.Context, id string) Result[*tree.Monitor] {
	return s.monitors(ctx).one(by("ID", func(m *tree.Monitor) string { return m.ID }), id)
}

// Parts are those of one load balancer.
type Parts struct {
	Listeners Result[[]tree.Listener]
	Pools     Result[[]tree.Pool]
	// Members are by the ID of their pool.
	Members Result[map[string][]tree.Member]
}

// Parts returns those of a load balancer. Of "" there are none.
func (s *Snapshot) Parts(ctx context.Context, id string) (p Parts) {
	if id == "" {
		return p
	}
	Together(func() { p.Listeners = s.Listeners(ctx, id) }, func() {
		p.Pools = s.Pools(ctx, id)
		p.Members = s.membersOf(ctx, p.Pools)
	})
	return p
}

func (s *Snapshot) membersOf(ctx context.Context, pools Result[[]tree.Pool]) Result[map[string][]tree.Member] {
	found := make([]Result[[]tree.Member], len(pools.Value))
	var reads []func()
	for i := range pools.Value {
		if len(pools.Value[i].MemberIDs) > 0 {
			reads = append(reads, func() { found[i] = s.Members(ctx, pools.Value[i].ID) })
		}
	}
	Together(reads...)
	all := Result[map[string][]tree.Member]{Value: map[string][]tree.Member{}, Err: pools.Err}
	for i, members := range found {
		all.Value[pools.Value[i].ID] = members.Value
		if members.Err != nil {
			all.Err = members.Err
		}
	}
	return all
}
