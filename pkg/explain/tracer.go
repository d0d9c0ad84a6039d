package explain

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"underlay/internal/snapshot"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/tree"
)

// tracer follows paths through one snapshot, and computes once what several paths share. It is safe for concurrent use.
type tracer struct {
	*Reader
	read *snapshot.Snapshot
	now  time.Time
	// ofAll: it follows the paths of all objects.
	ofAll bool
	// namespace narrows these objects; "" does not.
	namespace string

	sharedNetwork  lazy[*network]
	controllerRuns lazy[Hop]
	driverRuns     lazy[Hop]
	controllerEdit lazy[[]Hop]
	driverEdit     lazy[[]Hop]
	driverOn       snapshot.Memo[string, Hop]
	setsARPIgnore  lazy[bool]
	hosts          lazy[map[string]*nodeFacts]
	nodes          snapshot.Memo[string, *nodeFacts]
	sharedProxy    lazy[*proxy]
	nodesIn        snapshot.Memo[string, int]
	living         snapshot.Memo[string, result[[]*tree.Balancer]]
	project        lazy[result[*assign.Input]]
	ownInputs      lazy[*assign.Input]
	previews       lazy[*snapshot.Future[previews]]
	// planner has made the previews; nil before, and where they cannot be made.
	planner atomic.Pointer[loadbalancer.Controller]
}

// On returns a reader that takes all from one snapshot, so that several paths share their reads.
func (r *Reader) On(shared *snapshot.Snapshot) *Reader {
	on := *r
	on.shared = shared
	return &on
}

// tracePath returns a tracer for one object.
func (r *Reader) tracePath() *tracer { return r.trace(snapshot.Options{}) }

// traceAll returns a tracer for all objects of a namespace, or for "" of the cluster.
func (r *Reader) traceAll(namespace string) *tracer {
	return r.trace(snapshot.Options{Whole: true, Namespace: namespace})
}

func (r *Reader) trace(o snapshot.Options) *tracer {
	o.Kubernetes, o.Cloud, o.Cinder = r.Kubernetes, r.Cloud, r.Volumes
	return &tracer{Reader: r, read: cmp.Or(r.shared, snapshot.New(o)), now: time.Now(), ofAll: o.Whole, namespace: o.Namespace}
}

// lazy is a value that is computed when it is first needed. The zero value is ready.
type lazy[T any] struct{ memo snapshot.Memo[struct{}, T] }

func (l *lazy[T]) get(compute func() T) T { return l.memo.Get(struct{}{}, compute) }

// result is the value or the error of a read.
type result[T any] = snapshot.Result[T]

func awaitAll[K comparable, T any](ctx context.Context, reads map[K]*snapshot.Future[T]) map[K]result[T] {
	all := map[K]result[T]{}
	for key, read := range reads {
		all[key] = read.Await(ctx)
	}
	return all
}

// where returns the entries of a list that fit.
func where[T any](all result[[]T], fits func(*T) bool) result[[]T] {
	found := result[[]T]{Err: all.Err}
	for i := range all.Value {
		if fits(&all.Value[i]) {
			found.Value = append(found.Value, all.Value[i])
		}
	}
	return found
}

// first returns the first entry that fits, or nil.
func first[T any](all []T, fits func(*T) bool) *T {
	for i := range all {
		if fits(&all[i]) {
			return &all[i]
		}
	}
	return nil
}
