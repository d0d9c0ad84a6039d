package assign

import (
	"slices"
	"sync"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// Index caches parsed Services and lookup tables between calls for the same cluster. It never changes a result. Slices
// and objects are recognized by pointer, so they must not be modified, and the configuration must stay the same. The zero
// value is ready to use, and is safe for concurrent use.
type Index struct {
	mu             sync.Mutex
	services       list[v1.Service]
	balancers      list[tree.Balancer]
	floatingIPs    list[tree.FloatingIP]
	groups         list[tree.SecurityGroup]
	claimantsByKey map[*v1.Service]*claimant
}

// claimantFor returns the parsed form of a Service, from the cache if possible.
func (x *Index) party(in *Input, service *v1.Service) *claimant {
	x.mu.Lock()
	defer x.mu.Unlock()
	if known := x.claimantsByKey[service]; known != nil {
		return known
	}
	// Reset the cache when most of its entries are outdated versions of Services.
	if x.claimantsByKey == nil || len(x.claimantsByKey) > 2*len(x.services.items)+spare {
		x.claimantsByKey = map[*v1.Service]*claimant{}
	}
	x.claimantsByKey[service] = &claimant{
		service: service,
		who:     spec.ServiceOf(service),
		named:   spec.BalancerID(service),
		claim:   spec.ClaimOf(spec.Input{Service: service, Config: in.Config, Classes: in.Classes, Cluster: in.Cluster}),
	}
	return x.claimantsByKey[service]
}

// An index is rebuilt when it holds more than maxVersions*n + indexSlack objects, where n is the length of its list.
const (
	maxVersions = 3
	spare       = 32
)

// indexedList is an immutable snapshot of a list whose objects can be looked up by key. Successive snapshots usually
// differ in one object, and concurrent callers use snapshots of different ages. Therefore all snapshots share one
// append-only index.
type list[T any] struct {
	items []*T
	index *byKey[T]
	// positions[i] is the position of items[i] in index. listed[p] is true if position p belongs to this snapshot.
	positions []int32
	listed    []bool
}

// keyIndex is an append-only list of objects, with a map from each key to their positions. It is safe for concurrent use.
type byKey[T any] struct {
	mu       sync.RWMutex
	items    []*T
	position map[*T]int32
	withKey  map[key][]int32
}

// add indexes an object if it is new, and returns its position. The caller must hold x.mu.
func (x *byKey[T]) add(item *T, keysOf func(*T) []key) int32 {
	at, known := x.position[item]
	if known {
		return at
	}
	at = int32(len(x.items))
	x.items = append(x.items, item)
	x.position[item] = at
	keys := keysOf(item)
	for j, k := range keys {
		if k.text != "" && !slices.Contains(keys[:j], k) {
			x.withKey[k] = append(x.withKey[k], at)
		}
	}
	return at
}

// update returns an indexed snapshot of items, and stores it in l for the next call. An empty slice does not replace the
// stored snapshot, because callers omit the lists that they do not need.
func (l *list[T]) follow(items []*T, keysOf func(*T) []key) list[T] {
	if len(items) == 0 {
		return list[T]{}
	}
	if len(items) == len(l.items) && &items[0] == &l.items[0] {
		return *l
	}
	if l.index == nil || len(l.listed) > maxVersions*len(items)+spare {
		*l = list[T]{index: &byKey[T]{position: make(map[*T]int32, len(items)), withKey: make(map[key][]int32, 3*len(items))}}
	}
	l.index.mu.Lock()
	defer l.index.mu.Unlock()
	positions := make([]int32, len(items))
	for i, item := range items {
		if i < len(l.items) && l.items[i] == item {
			positions[i] = l.positions[i]
		} else {
			positions[i] = l.index.add(item, keysOf)
		}
	}
	listed := make([]bool, len(l.index.items))
	for _, at := range positions {
		listed[at] = true
	}
	*l = list[T]{items: items, index: l.index, positions: positions, listed: listed}
	return *l
}

// find returns the objects that have one of the keys, each once, in no particular order.
func (l *list[T]) find(keys ...key) (found []*T) {
	if l.index == nil {
		return nil
	}
	l.index.mu.RLock()
	defer l.index.mu.RUnlock()
	for _, k := range keys {
		for _, at := range l.index.withKey[k] {
			listed := int(at) < len(l.listed) && l.listed[at]
			if item := l.index.items[at]; listed && !slices.Contains(found, item) {
				found = append(found, item)
			}
		}
	}
	return found
}
