package replace

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"underlay/pkg/loadbalancer/tree"
)

const (
	// createSuccessTTL is how long a successful create counts as proof that Octavia can create similar load balancers.
	createSuccessTTL = 5 * time.Minute
	// reservationTTL is how long the limiter reserves something for a Service: its turn to create a load balancer, or a
	// VIP that it has freed in order to reuse it.
	reservationTTL = time.Minute
	// waiterTTL is how long the limiter remembers that a Service is waiting for its turn or for quota. A waiting Service
	// retries before this time is over, which renews the entry.
	waiterTTL = 90 * time.Second
	// pendingTTL is how long the limiter remembers when a replacement entered PENDING_CREATE.
	pendingTTL = 24 * time.Hour
)

// balancerKind groups load balancers by the settings that determine whether Octavia can start them. If creating one
// kind fails, other kinds can still work.
type balancerKind struct{ provider, flavor, zone, subnet string }

func kindOf(b *tree.Balancer) balancerKind {
	kind := balancerKind{provider: b.Provider, flavor: b.FlavorID, zone: b.AvailabilityZone, subnet: b.VIP.SubnetID}
	if tree.IsAmphora(b.Provider) {
		// An unset provider usually defaults to amphora, so give the amphora provider and its aliases the same kind as an
		// unset one.
		kind.provider = ""
	}
	return kind
}

// kind returns the balancerKind that the replacement will have in Octavia. Its request names no subnet if the VIP is
// chosen by a port or a network. If the VIP stays where it is, Octavia reports the subnet of the old load balancer.
func (rs *replacementSpec) kind() balancerKind {
	kind := kindOf(&rs.balancer)
	if kind.subnet == "" && hasSamePortOrAddress(rs.balancer.VIP, rs.old.VIP) {
		kind.subnet = rs.old.VIP.SubnetID
	}
	return kind
}

// hasSamePortOrAddress reports whether the requested VIP names the port of the old one, or else its address and network.
func hasSamePortOrAddress(requested, old tree.VIP) bool {
	if requested.PortID != "" {
		return requested.PortID == old.PortID
	}
	return requested.Address == old.Address && requested.NetworkID == old.NetworkID
}

// createLimiter limits the concurrent creation of replacement load balancers. Replacements of the same balancerKind are
// created one at a time, in order of arrival, until one of them becomes ACTIVE. After that, the limit is lifted for
// that kind. Services are identified by namespace/name. The limiter is safe for concurrent use.
type createLimiter struct {
	// wake is called for a waiting Service when it should call allow again.
	wake func(service string)

	mu sync.Mutex
	// lastSuccess records when a replacement of each kind last became ACTIVE. A failure removes the entry.
	lastSuccess map[balancerKind]time.Time
	// pending records when each replacement was first observed in PENDING_CREATE, by load balancer ID.
	pending map[string]time.Time
	// waiting holds the Services whose last call to allow returned false, and granted holds those that got true.
	waiting, granted map[string]limiterRequest
	// addressFreedAt records when each Service deleted its load balancer in order to reuse the VIP.
	addressFreedAt map[string]time.Time
	// quotaExceededAt records, by Service, when its repair last failed because a quota was exceeded.
	quotaExceededAt map[string]time.Time
}

// limiterRequest is a Service's request to create a replacement, with the times of its first and last call to allow.
type limiterRequest struct {
	kind        balancerKind
	first, last time.Time
}

func newCreateLimiter(wake func(service string)) *createLimiter {
	return &createLimiter{
		wake: wake, lastSuccess: map[balancerKind]time.Time{}, pending: map[string]time.Time{},
		waiting: map[string]limiterRequest{}, granted: map[string]limiterRequest{},
		addressFreedAt: map[string]time.Time{}, quotaExceededAt: map[string]time.Time{},
	}
}

// allow reports whether the Service is allowed to create a load balancer now. pendingIDs are the replacements of this
// kind that other Services are creating.
//
// anyAddress is true if the create lets Neutron pick the VIP. allow refuses such a create while another Service has
// reserved a VIP with reserveFreedAddress, because Neutron might pick the reserved address.
func (l *createLimiter) allow(service string, kind balancerKind, pendingIDs []string, anyAddress bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.removeExpired()
	ticket := limiterRequest{kind: kind, first: time.Now(), last: time.Now()}
	if earlier := cmp.Or(l.waiting[service], l.granted[service]); earlier.kind == kind && !earlier.first.IsZero() {
		ticket.first = earlier.first
	}
	busy := false
	for _, id := range pendingIDs {
		busy = time.Since(l.getOrSetPendingTime(id)) < slowAttemptThreshold || busy
	}
	for other, t := range l.granted {
		busy = busy || other != service && t.kind == kind
	}
	for _, t := range l.waiting {
		busy = busy || t.kind == kind && t.first.Before(ticket.first)
	}
	_, works := l.lastSuccess[kind]
	mayTakeAddress := anyAddress && hasOtherService(l.addressFreedAt, service)
	if busy && !works || mayTakeAddress {
		delete(l.granted, service)
		l.waiting[service] = ticket
		return false
	}
	delete(l.waiting, service)
	l.granted[service] = ticket
	return true
}

// removeExpired removes the entries that are older than their TTL. The caller must hold l.mu.
func (l *createLimiter) removeExpired() {
	deleteExpiredEntries(l.lastSuccess, createSuccessTTL)
	deleteExpiredEntries(l.pending, pendingTTL)
	deleteExpiredEntries(l.addressFreedAt, reservationTTL)
	deleteExpiredEntries(l.quotaExceededAt, waiterTTL)
	maps.DeleteFunc(l.waiting, func(_ string, t limiterRequest) bool { return time.Since(t.last) > waiterTTL })
	maps.DeleteFunc(l.granted, func(_ string, t limiterRequest) bool { return time.Since(t.last) > reservationTTL })
}

func deleteExpiredEntries[K comparable](times map[K]time.Time, age time.Duration) {
	maps.DeleteFunc(times, func(_ K, at time.Time) bool { return time.Since(at) > age })
}

func hasOtherService(services map[string]time.Time, service string) bool {
	_, own := services[service]
	return len(services) > 1 || len(services) == 1 && !own
}

// getOrSetPendingTime returns when the load balancer was first observed in PENDING_CREATE, and records the current time
// if this is the first observation. The caller must hold l.mu.
func (l *createLimiter) getOrSetPendingTime(id string) time.Time {
	if l.pending[id].IsZero() {
		l.pending[id] = time.Now()
	}
	return l.pending[id]
}

func (l *createLimiter) recordPending(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.getOrSetPendingTime(id)
}

func (l *createLimiter) recordSuccess(kind balancerKind) {
	l.updateAndWake(func() bool { l.lastSuccess[kind] = time.Now(); return true })
}

func (l *createLimiter) recordFailure(service string, kind balancerKind) {
	l.updateAndWake(func() bool {
		delete(l.lastSuccess, kind)
		delete(l.granted, service)
		return true
	})
}

func (l *createLimiter) recordQuotaExceeded(service string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.quotaExceededAt[service] = time.Now()
}

// pauseAfterFailure returns how long the Service waits after a failed create. Deleting its failed load balancer frees
// quota. If other Services are waiting for quota and this one is not, the pause is longer, so that they get it first.
func (l *createLimiter) pauseAfterFailure(service string) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.removeExpired()
	if _, waitsToo := l.quotaExceededAt[service]; !waitsToo && len(l.quotaExceededAt) > 0 {
		return waiterTTL
	}
	return failurePause
}

// reserveFreedAddress keeps other Services from taking a VIP that this Service frees, by deleting a load balancer, in
// order to reuse it. Until this Service sends its create request, allow refuses other creates that let Neutron pick the
// VIP.
func (l *createLimiter) reserveFreedAddress(service string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.addressFreedAt[service] = time.Now()
}

// recordCreateCall records that the Service has sent its create request. This ends the Service's VIP reservation (see
// reserveFreedAddress) and its wait for quota.
func (l *createLimiter) recordCreateCall(service string) {
	l.updateAndWake(func() bool {
		_, had := l.addressFreedAt[service]
		delete(l.addressFreedAt, service)
		delete(l.quotaExceededAt, service)
		return had && len(l.addressFreedAt) == 0
	})
}

// updateAndWake calls change with the lock held, and wakes the waiting Services if change returns true.
func (l *createLimiter) updateAndWake(change func() bool) {
	var waiting []string
	l.mu.Lock()
	if l.removeExpired(); change() {
		waiting = slices.Sorted(maps.Keys(l.waiting))
	}
	l.mu.Unlock()
	for _, service := range waiting {
		l.wake(service)
	}
}
