package assign

import (
	"cmp"
	"slices"
	"sync"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// Index caches parsed Services and lookup tables between calls with the same cluster and configuration. The cache is keyed
// by pointer, so callers must not modify the slices and objects in Input. The zero value is ready to use, and is safe for
// concurrent use.
type Index struct {
	mu             sync.Mutex
	services       indexedList[v1.Service]
	balancers      indexedList[tree.Balancer]
	floatingIPs    indexedList[tree.FloatingIP]
	groups         indexedList[neutron.SecurityGroup]
	parsedServices map[*v1.Service]*claimant
}

// claimantFor returns the parsed form of a Service, from the cache if possible.
func (x *Index) claimantFor(in *Input, service *v1.Service) *claimant {
	x.mu.Lock()
	c := x.parsedServices[service]
	x.mu.Unlock()
	if c != nil {
		return c
	}
	// Parse without the lock, so that a very large Service delays no other.
	c = &claimant{
		service:    service,
		serviceRef: spec.ServiceOf(service),
		balancerID: spec.BalancerID(service),
		claim:      spec.ClaimOf(spec.Input{Service: service, Config: in.Config, Classes: in.Classes, Cluster: in.Cluster}),
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	// Reset the cache when most of its entries are outdated versions of Services.
	if x.parsedServices == nil || len(x.parsedServices) > 2*len(x.services.items)+indexSlack {
		x.parsedServices = map[*v1.Service]*claimant{}
	}
	x.parsedServices[service] = cmp.Or(x.parsedServices[service], c)
	return x.parsedServices[service]
}

// Outdated versions of objects accumulate in a keyIndex. It is rebuilt when it holds more than maxVersions*n +
// indexSlack objects, where n is the current length of the indexed list.
const (
	maxVersions = 3
	indexSlack  = 32
)

// indexedList is an immutable snapshot of a list whose objects can be looked up by key. Successive snapshots usually
// differ in one object, and concurrent callers use snapshots of different ages. Therefore all snapshots share one
// append-only index.
type indexedList[T any] struct {
	items []*T
	index *keyIndex[T]
	// positions[i] is the position of items[i] in index.items. listed[p] is true if index.items[p] is in this snapshot.
	positions []int32
	listed    []bool
}

// keyIndex is an append-only list of objects, with a map from each key to their positions. It is safe for concurrent use.
type keyIndex[T any] struct {
	mu             sync.RWMutex
	items          []*T
	position       map[*T]int32
	positionsByKey map[key][]int32
}

// add indexes an object if it is new, and returns its position. The caller must hold x.mu.
func (x *keyIndex[T]) add(item *T, keysOf func(*T) []key) int32 {
	pos, known := x.position[item]
	if known {
		return pos
	}
	pos = int32(len(x.items))
	x.items = append(x.items, item)
	x.position[item] = pos
	keys := keysOf(item)
	for j, k := range keys {
		if k.text != "" && !slices.Contains(keys[:j], k) {
			x.positionsByKey[k] = append(x.positionsByKey[k], pos)
		}
	}
	return pos
}

// update returns an indexed snapshot of items, and stores it in l for the next call. An empty slice does not replace the
// stored snapshot, because callers omit the lists that they do not need.
func (l *indexedList[T]) update(items []*T, keysOf func(*T) []key) indexedList[T] {
	if len(items) == 0 {
		return indexedList[T]{}
	}
	if len(items) == len(l.items) && &items[0] == &l.items[0] {
		return *l
	}
	if l.index == nil || len(l.listed) > maxVersions*len(items)+indexSlack {
		*l = indexedList[T]{index: &keyIndex[T]{position: make(map[*T]int32, len(items)), positionsByKey: make(map[key][]int32, 3*len(items))}}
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
	for _, pos := range positions {
		listed[pos] = true
	}
	*l = indexedList[T]{items: items, index: l.index, positions: positions, listed: listed}
	return *l
}

// find returns the objects that have one of the keys, each once, in no particular order.
func (l *indexedList[T]) find(keys ...key) (found []*T) {
	if l.index == nil {
		return nil
	}
	l.index.mu.RLock()
	defer l.index.mu.RUnlock()
	for _, k := range keys {
		for _, pos := range l.index.positionsByKey[k] {
			listed := int(pos) < len(l.listed) && l.listed[pos]
			if item := l.index.items[pos]; listed && !slices.Contains(found, item) {
				found = append(found, item)
			}
		}
	}
	return found
}
