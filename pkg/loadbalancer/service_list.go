package loadbalancer

import (
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/assign"
)

func keyOf(service *v1.Service) string { return service.Namespace + "/" + service.Name }

// serviceList is an immutable snapshot of the Services in the informer's cache.
type serviceList struct {
	all   []*v1.Service
	byKey map[string]*v1.Service
	// pointerSet is the set of the pointers in all. The informer replaces a Service's pointer when the Service changes.
	pointerSet map[*v1.Service]bool
}

// serviceLister provides snapshots of the cluster's Services. It returns the same snapshot until a Service changes, so
// that results derived from a snapshot can be cached. A snapshot is never older than one that was returned earlier.
type serviceLister struct {
	list func() []*v1.Service

	mu       sync.Mutex
	last     serviceList
	listedAt time.Time
}

// currentSnapshot returns an up-to-date snapshot. Its cost is linear in the number of Services.
func (l *serviceLister) currentSnapshot() serviceList { return l.snapshot(0) }

// recentSnapshot returns a snapshot that is up to a second old. It is cheaper than current when many reconciles call it
// at the same time.
func (l *serviceLister) recentSnapshot() serviceList { return l.snapshot(time.Second) }

func (l *serviceLister) snapshot(maxAge time.Duration) serviceList {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.listedAt) < maxAge {
		return l.last
	}
	l.listedAt = time.Now()
	all := l.list()
	isNew := func(s *v1.Service) bool { return !l.last.pointerSet[s] }
	if len(all) != len(l.last.all) || slices.ContainsFunc(all, isNew) {
		l.last = newServiceList(all)
	}
	return l.last
}

func newServiceList(all []*v1.Service) serviceList {
	list := serviceList{
		all:        slices.Clone(all),
		byKey:      make(map[string]*v1.Service, len(all)),
		pointerSet: make(map[*v1.Service]bool, len(all)),
	}
	for _, s := range all {
		list.byKey[keyOf(s)] = s
		list.pointerSet[s] = true
	}
	return list
}

// versionOf returns the snapshot's version of a Service, or nil if the Service was deleted or recreated with another UID.
func (l serviceList) versionOf(service *v1.Service) *v1.Service {
	listed := l.byKey[keyOf(service)]
	if listed == nil || listed.UID != service.UID {
		return nil
	}
	return listed
}

// needsBalancer reports whether the Service still exists and needs a load balancer.
func (l serviceList) needsBalancer(service *v1.Service) bool {
	listed := l.versionOf(service)
	return listed != nil && assign.Wants(listed)
}
