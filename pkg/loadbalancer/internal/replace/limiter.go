package replace

import (
	"maps"
	"slices"
	"sync"
	"time"

	"underlay/internal/lists"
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

// createLimiter is the limit on the creation of replacements: those of one balancerKind are created one at a time, in
// order of arrival, unless one of them has just become ACTIVE. It also reserves freed VIPs and freed quota. Services are
// identified by namespace/name. The limiter is safe for concurrent use.
type createLimiter struct {
	// wake is called for a waiting Service when it should call allow again.
	wake func(service string)

	mu sync.Mutex
	// queue has the Services that wait for their turn or have it, in order of arrival.
	queue []ticket
	// lastSuccess records when a replacement of each kind last became ACTIVE. A failure removes the entry.
	lastSuccess map[balancerKind]time.Time
	// addressFreedAt records when each Service deleted its load balancer in order to reuse the VIP.
	addressFreedAt map[string]time.Time
	// quotaExceededAt is when a repair last failed because of a quota. It is zero if a create has succeeded since.
	quotaExceededAt time.Time
}

// ticket is a Service's place in the queue.
type ticket struct {
	service string
	kind    balancerKind
	waiting bool
	expires time.Time
}

// createRequest describes the load balancer that a Service is about to create.
type createRequest struct {
	service string
	kind    balancerKind
	// othersPending is true if another Service's replacement of this kind is being created, and is not overdue.
	othersPending bool
	// anyAddress is true if Neutron picks the VIP, so that it might pick one that another Service has reserved.
	anyAddress bool
}

func newCreateLimiter(wake func(service string)) *createLimiter {
	return &createLimiter{wake: wake, lastSuccess: map[balancerKind]time.Time{}, addressFreedAt: map[string]time.Time{}}
}

// allow reports whether the Service is allowed to create a load balancer now. Either way, it keeps the Service's place.
func (l *createLimiter) allow(r createRequest) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.removeExpired()
	l.queue = slices.DeleteFunc(l.queue, func(t ticket) bool { return t.service == r.service && t.kind != r.kind })
	place := slices.IndexFunc(l.queue, func(t ticket) bool { return t.service == r.service })
	if place < 0 {
		place, l.queue = len(l.queue), append(l.queue, ticket{service: r.service, kind: r.kind})
	}

	isNext := !r.othersPending && !slices.ContainsFunc(l.queue[:place], func(t ticket) bool { return t.kind == r.kind })
	_, works := l.lastSuccess[r.kind]
	mayTakeAddress := r.anyAddress && hasOtherService(l.addressFreedAt, r.service)
	allowed := (isNext || works) && !mayTakeAddress

	ttl := waiterTTL
	if allowed {
		ttl = reservationTTL
	}
	l.queue[place].waiting, l.queue[place].expires = !allowed, time.Now().Add(ttl)
	return allowed
}

// removeExpired removes the entries that are older than their TTL. The caller must hold l.mu.
func (l *createLimiter) removeExpired() {
	l.queue = slices.DeleteFunc(l.queue, func(t ticket) bool { return time.Now().After(t.expires) })
	maps.DeleteFunc(l.lastSuccess, func(_ balancerKind, at time.Time) bool { return time.Since(at) > createSuccessTTL })
	maps.DeleteFunc(l.addressFreedAt, func(_ string, at time.Time) bool { return time.Since(at) > reservationTTL })
}

func hasOtherService(services map[string]time.Time, service string) bool {
	_, own := services[service]
	return len(services) > 1 || len(services) == 1 && !own
}

func (l *createLimiter) recordSuccess(kind balancerKind) {
	l.updateAndWake(func() bool { l.lastSuccess[kind] = time.Now(); return true })
}

// recordFailure sends the Service to the end of the queue, and lets only one Service at a time try this kind again.
func (l *createLimiter) recordFailure(service string, kind balancerKind) {
	l.updateAndWake(func() bool {
		delete(l.lastSuccess, kind)
		l.queue = slices.DeleteFunc(l.queue, func(t ticket) bool { return t.service == service })
		return true
	})
}

// setQuotaAwaited records that a repair has failed because of a quota, or that a create has shown that there is room.
func (l *createLimiter) setQuotaAwaited(awaited bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.quotaExceededAt = time.Time{}
	if awaited {
		l.quotaExceededAt = time.Now()
	}
}

// isQuotaAwaited reports whether a repair waits for quota.
func (l *createLimiter) isQuotaAwaited() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.quotaExceededAt) <= waiterTTL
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
// reserveFreedAddress).
func (l *createLimiter) recordCreateCall(service string) {
	l.updateAndWake(func() bool {
		_, had := l.addressFreedAt[service]
		delete(l.addressFreedAt, service)
		return had && len(l.addressFreedAt) == 0
	})
}

// updateAndWake calls change with the lock held, and wakes the waiting Services if change returns true.
func (l *createLimiter) updateAndWake(change func() bool) {
	var waiting []ticket
	l.mu.Lock()
	if l.removeExpired(); change() {
		waiting = lists.Filter(l.queue, func(t ticket) bool { return t.waiting })
	}
	l.mu.Unlock()
	for _, t := range waiting {
		l.wake(t.service)
	}
}
