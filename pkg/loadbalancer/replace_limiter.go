package loadbalancer

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"underlay/pkg/loadbalancer/tree"
)

const (
	// workingFor is how long after a success Octavia counts as able to create load balancers of that kind.
	workingFor = 5 * time.Minute
	// claimPeriod is how long it may take until a granted build is listed, or a freed address is requested again.
	claimPeriod = time.Minute
	// askPeriod is the longest time between two checks of a Service that waits for its turn or for quota.
	askPeriod = 90 * time.Second
	// pendingMemory is how long the start of a build is remembered.
	pendingMemory = 24 * time.Hour
)

// buildKind has the settings that decide whether a load balancer can start. A failure says nothing about another kind.
type buildKind struct{ provider, flavor, zone, subnet string }

func kindOf(b *tree.Balancer) buildKind {
	kind := buildKind{provider: b.Provider, flavor: b.FlavorID, zone: b.AvailabilityZone, subnet: b.VIP.SubnetID}
	if tree.IsAmphora(b.Provider) {
		kind.provider = "" // the usual default, under any of its names
	}
	return kind
}

// buildLimiter lets one Service at a time build a replacement of one kind, in the order in which they have asked, and all
// of them once one has started. Services are named by their keys. It is safe for concurrent use.
type buildLimiter struct {
	// wake is called for a Service that may ask again.
	wake func(service string)

	mu sync.Mutex
	// worked has when a replacement last became ACTIVE, unless one has failed since.
	worked map[buildKind]time.Time
	// pending has when replacements were first seen in PENDING_CREATE, by ID.
	pending          map[string]time.Time
	waiting, granted map[string]buildTicket
	// vacating has since when Services are between the deletion of a load balancer and the request for its address.
	vacating map[string]time.Time
	// withoutQuota has when the repairs of Services were last refused for a quota.
	withoutQuota map[string]time.Time
}

// buildTicket is the wish of a Service to build, with the times at which it first and last asked.
type buildTicket struct {
	kind        buildKind
	first, last time.Time
}

func newBuildLimiter(wake func(service string)) *buildLimiter {
	return &buildLimiter{
		wake: wake, worked: map[buildKind]time.Time{}, pending: map[string]time.Time{},
		waiting: map[string]buildTicket{}, granted: map[string]buildTicket{},
		vacating: map[string]time.Time{}, withoutQuota: map[string]time.Time{},
	}
}

// allow reports whether the Service may create a load balancer now. building are the IDs of other Services' replacements of
// that kind in PENDING_CREATE. anyAddress: the new one could get an address that another Service has just freed.
func (l *buildLimiter) allow(service string, kind buildKind, building []string, anyAddress bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expire()
	ticket := buildTicket{kind: kind, first: time.Now(), last: time.Now()}
	if earlier := cmp.Or(l.waiting[service], l.granted[service]); earlier.kind == kind && !earlier.first.IsZero() {
		ticket.first = earlier.first
	}
	busy := false
	for _, id := range building {
		busy = time.Since(l.pendingSince(id)) < slowAfter || busy
	}
	for other, t := range l.granted {
		busy = busy || other != service && t.kind == kind
	}
	for _, t := range l.waiting {
		busy = busy || t.kind == kind && t.first.Before(ticket.first)
	}
	_, works := l.worked[kind]
	mayTakeAddress := anyAddress && hasOther(l.vacating, service)
	if busy && !works || mayTakeAddress {
		delete(l.granted, service)
		l.waiting[service] = ticket
		return false
	}
	delete(l.waiting, service)
	l.granted[service] = ticket
	return true
}

// expire forgets what is too old to count.
func (l *buildLimiter) expire() {
	dropOlder(l.worked, workingFor)
	dropOlder(l.pending, pendingMemory)
	dropOlder(l.vacating, claimPeriod)
	dropOlder(l.withoutQuota, askPeriod)
	maps.DeleteFunc(l.waiting, func(_ string, t buildTicket) bool { return time.Since(t.last) > askPeriod })
	maps.DeleteFunc(l.granted, func(_ string, t buildTicket) bool { return time.Since(t.last) > claimPeriod })
}

func dropOlder[K comparable](times map[K]time.Time, age time.Duration) {
	maps.DeleteFunc(times, func(_ K, at time.Time) bool { return time.Since(at) > age })
}

func hasOther(services map[string]time.Time, service string) bool {
	_, own := services[service]
	return len(services) > 1 || len(services) == 1 && !own
}

func (l *buildLimiter) pendingSince(id string) time.Time {
	if l.pending[id].IsZero() {
		l.pending[id] = time.Now()
	}
	return l.pending[id]
}

// sawPending notes a replacement in PENDING_CREATE.
func (l *buildLimiter) sawPending(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pendingSince(id)
}

// succeeded notes that a replacement has become ACTIVE.
func (l *buildLimiter) succeeded(kind buildKind) {
	l.release(func() bool { l.worked[kind] = time.Now(); return true })
}

// failed notes that the build of a Service has failed.
func (l *buildLimiter) failed(service string, kind buildKind) {
	l.release(func() bool {
		delete(l.worked, kind)
		delete(l.granted, service)
		return true
	})
}

// lackedQuota notes that the repair of a Service was refused for a quota.
func (l *buildLimiter) lackedQuota(service string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.withoutQuota[service] = time.Now()
}

// pauseAfterFailure returns how long a Service leaves the quota of its failed build to others. If another one waits for
// quota, that is long enough for its next attempt.
func (l *buildLimiter) pauseAfterFailure(service string) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expire()
	if _, waitsToo := l.withoutQuota[service]; !waitsToo && len(l.withoutQuota) > 0 {
		return askPeriod
	}
	return failurePause
}

// vacate notes that the Service deletes a load balancer, and is going to request its address.
func (l *buildLimiter) vacate(service string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.vacating[service] = time.Now()
}

// requested notes that the Service has called Octavia to create a load balancer, which ends vacate and lackedQuota.
func (l *buildLimiter) requested(service string) {
	l.release(func() bool {
		_, had := l.vacating[service]
		delete(l.vacating, service)
		delete(l.withoutQuota, service)
		return had && len(l.vacating) == 0
	})
}

// release makes a change, and wakes the waiting Services if that returns true.
func (l *buildLimiter) release(change func() bool) {
	var waiting []string
	l.mu.Lock()
	if l.expire(); change() {
		waiting = slices.Sorted(maps.Keys(l.waiting))
	}
	l.mu.Unlock()
	for _, service := range waiting {
		l.wake(service)
	}
}
