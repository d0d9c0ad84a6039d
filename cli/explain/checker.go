package explain

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"underlay/cli/snapshot"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/tree"
)

// checker checks objects against one snapshot of the APIs, and caches the results that several objects share. It is safe
// for concurrent use.
type checker struct {
	*Reader
	snapshot *snapshot.Snapshot
	now      time.Time
	// checksAll is true if all objects are checked, rather than a single one.
	checksAll bool
	// namespace restricts checksAll to one namespace, unless it is "".
	namespace string

	sharedNetwork          lazy[*network]
	podNetworkResult       lazy[PodNetwork]
	controllerResult       lazy[Hop]
	driverControllerResult lazy[Hop]
	controllerConfigResult lazy[[]Hop]
	driverConfigResult     lazy[[]Hop]
	driverResultByNode     snapshot.Memo[string, Hop]
	setsARPIgnore          lazy[bool]
	hosts                  lazy[map[string]*nodeFacts]
	nodes                  snapshot.Memo[string, *nodeFacts]
	sharedProxy            lazy[*proxy]
	nodeCounts             snapshot.Memo[string, int]
	balancersByID          snapshot.Memo[string, result[[]*tree.Balancer]]
	projectInput           lazy[result[*assign.Input]]
	baseInput              lazy[*assign.Input]
	previews               lazy[*snapshot.Future[previews]]
	// planner is the controller that has performed the dry run. It is nil before the dry run, and if none is possible.
	planner atomic.Pointer[loadbalancer.Previewer]
}

// On returns a copy of the Reader that reads through the given snapshot, so that several calls share their API
// requests.
func (r *Reader) On(shared *snapshot.Snapshot) *Reader {
	on := *r
	on.shared = shared
	return &on
}

// checkerForOne returns a checker for one object.
func (r *Reader) checkerForOne() *checker { return r.newChecker(snapshot.Options{}) }

// checkerForAll returns a checker for all objects of a namespace, or of the cluster if namespace is "".
func (r *Reader) checkerForAll(namespace string) *checker {
	return r.newChecker(snapshot.Options{Whole: true, Namespace: namespace})
}

func (r *Reader) newChecker(o snapshot.Options) *checker {
	o.Kubernetes, o.Cloud, o.Cinder = r.Kubernetes, r.Cloud, r.Volumes
	return &checker{Reader: r, snapshot: cmp.Or(r.shared, snapshot.New(o)), now: time.Now(), checksAll: o.Whole, namespace: o.Namespace}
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

// filterResult returns the matching entries of a list, and keeps the list's error.
func filterResult[T any](all result[[]T], fits func(*T) bool) result[[]T] {
	found := result[[]T]{Err: all.Err}
	for i := range all.Value {
		if fits(&all.Value[i]) {
			found.Value = append(found.Value, all.Value[i])
		}
	}
	return found
}

// first returns a pointer to the first matching entry, or nil.
func first[T any](all []T, fits func(*T) bool) *T {
	for i := range all {
		if fits(&all[i]) {
			return &all[i]
		}
	}
	return nil
}
