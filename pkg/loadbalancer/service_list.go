package loadbalancer

import (
	"slices"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/assign"
)

func keyOf(service *v1.Service) string { return service.Namespace + "/" + service.Name }

// serviceList has the Services of the informer at one time. It is never modified.
type serviceList struct {
	all   []*v1.Service
	byKey map[string]*v1.Service
	has   map[*v1.Service]bool
}

// serviceLister gives the same serviceList while no Service changes, so that what is computed from one can be kept.
// It never goes back to an older list.
type serviceLister struct {
	list func() []*v1.Service

	mu     sync.Mutex
	last   serviceList
	listed time.Time
}

// now returns the Services as the informer has them. Its cost grows with their number.
func (l *serviceLister) now() serviceList { return l.within(0) }

// recent returns the Services as of a moment ago, for checks that all Services make at the same time.
func (l *serviceLister) recent() serviceList { return l.within(time.Second) }

func (l *serviceLister) within(maxAge time.Duration) serviceList {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.listed) < maxAge {
		return l.last
	}
	l.listed = time.Now()
	all := l.list()
	isNew := func(s *v1.Service) bool { return !l.last.has[s] }
	if len(all) != len(l.last.all) || slices.ContainsFunc(all, isNew) {
		l.last = newServiceList(all)
	}
	return l.last
}

func newServiceList(all []*v1.Service) serviceList {
	list := serviceList{
		all:   slices.Clone(all),
		byKey: make(map[string]*v1.Service, len(all)),
		has:   make(map[*v1.Service]bool, len(all)),
	}
	for _, s := range all {
		list.byKey[keyOf(s)] = s
		list.has[s] = true
	}
	return list
}

// versionOf returns the listed version of a Service; nil if that is gone, or another one has its name.
func (l serviceList) versionOf(service *v1.Service) *v1.Service {
	listed := l.byKey[keyOf(service)]
	if listed == nil || listed.UID != service.UID {
		return nil
	}
	return listed
}

// wants reports whether a Service still exists, and wants a load balancer.
func (l serviceList) wants(service *v1.Service) bool {
	listed := l.versionOf(service)
	return listed != nil && assign.Wants(listed)
}
