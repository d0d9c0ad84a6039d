package instances

import (
	"context"
	"errors"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/nodestate"
)

const (
	// lookupCacheTTL is how long the result of a server lookup is reused, so that InstanceExists and the InstanceShutdown
	// that follows it share one API call.
	lookupCacheTTL = 2 * time.Second
	// listThreshold is the number of servers above which listing all servers is cheaper than one GET for each. The
	// servers are listed if more Nodes than this are not Ready, or if more lookups than this happen within
	// minNotFoundInterval.
	listThreshold = 10
)

// serverLookup is the result of looking up one server by its ID.
type serverLookup struct {
	// requested is the time before the API call, and answered the time after it.
	requested time.Time
	answered  time.Time
	// server is nil if the server was not found.
	server *Server
	// heldByBrake is set if the server is missing from the server list while the deletion brake blocks all Node
	// deletions. No GET is sent in that case, because the Node would be kept whatever the response.
	heldByBrake *serverCount
}

// lookUpFirstExisting looks up the server IDs in order, and returns the result for the first server that exists. If no
// server exists, it returns the result for the last ID. It stops at the first error.
func (i *Instances) lookUpFirstExisting(ctx context.Context, ids []string) (serverLookup, error) {
	var lookup serverLookup
	for _, id := range ids {
		var err error
		if lookup, err = i.lookUp(ctx, id); err != nil || lookup.server != nil {
			return lookup, err
		}
	}
	return lookup, nil
}

// lookUp looks up one server, and caches the result for lookupCacheTTL.
func (i *Instances) lookUp(ctx context.Context, id string) (serverLookup, error) {
	i.mu.Lock()
	lookup, ok := i.lookups[id]
	i.mu.Unlock()
	if ok && time.Since(lookup.answered) <= lookupCacheTTL {
		return lookup, nil
	}
	lookup, err := i.lookUpUncached(ctx, id)
	if err != nil {
		return serverLookup{}, err
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	lookup.answered = time.Now()
	i.lookups[id] = lookup
	return lookup, nil
}

// lookUpUncached looks up one server. It uses the shared server list if that list is recent or if many servers are
// being looked up. It sends a GET if the list does not show whether the server exists, unless the deletion brake would
// keep the Node anyway.
func (i *Instances) lookUpUncached(ctx context.Context, id string) (serverLookup, error) {
	lookup := serverLookup{requested: time.Now()}
	// If a recent server list shows the server as active, no GET is needed. A server that is missing from the list may
	// still exist.
	maxAge := i.maxListAgeForLookups()
	if listed, ok := i.servers.Peek(maxAge); ok {
		if server := listed.byID[id]; server != nil && server.Status == statusActive {
			lookup.server = server
			return lookup, nil
		}
	}
	defer i.extendBurstWindow(lookup.requested)
	if i.manyNodesNotReady() || i.countLookupInBurst() {
		listed, err := i.servers.Get(ctx, maxAge)
		if err != nil {
			return lookup, err
		}
		if lookup.server = listed.byID[id]; lookup.server != nil {
			return lookup, nil
		}
		if count := i.countServers(listed); count.blocksDeletion() {
			lookup.heldByBrake = &count
			return lookup, nil
		}
	}
	limited, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()
	server, err := i.cloud.Server(limited, id)
	switch {
	case errors.Is(err, cloud.ErrNotFound):
		return lookup, nil
	case err != nil:
		return lookup, err
	}
	lookup.server = &server
	return lookup, nil
}

// maxListAgeForLookups returns the maximum age of a server list that lookups may use, measured from when the list was
// requested. The age includes the time that Nova took for the last list. Otherwise a slow list would be too old on
// arrival, and would be read again for each Node.
func (i *Instances) maxListAgeForLookups() time.Duration {
	i.mu.Lock()
	defer i.mu.Unlock()
	return minNotFoundInterval + i.lastListDuration
}

// serverTimeout limits the GET of one server. The framework checks Nodes one after another, so a slow call delays all
// others.
const serverTimeout = 20 * time.Second

// lookupBurst counts the server lookups in a short time window, to detect when listing all servers would be cheaper
// than single GETs. began is the start of the window.
type lookupBurst struct {
	began time.Time
	count int
}

// countLookupInBurst counts one lookup, and reports whether there were more than listThreshold lookups within
// minNotFoundInterval.
//
// manyNodesNotReady alone does not detect such a burst. The framework checks the Nodes that were not Ready when its
// pass began, and after a cold start of the cluster they may be Ready again by the time they are checked.
func (i *Instances) countLookupInBurst() bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	if time.Since(i.burst.began) > minNotFoundInterval {
		i.burst = lookupBurst{began: time.Now()}
	}
	i.burst.count++
	return i.burst.count > listThreshold
}

// extendBurstWindow moves the start of the window in which lookups are counted forward by the duration of an API call.
// The framework checks one Node after another, so with a slow Nova the window would otherwise end before the count
// reaches listThreshold.
func (i *Instances) extendBurstWindow(callBegan time.Time) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.burst.began = i.burst.began.Add(min(time.Since(callBegan), time.Since(i.burst.began)))
}

// manyNodesNotReady reports whether more than listThreshold Nodes are not Ready. The framework checks the server of
// each such Node in every period.
func (i *Instances) manyNodesNotReady() bool {
	unready := 0
	for _, node := range i.nodes() {
		if !nodestate.Ready(node) {
			unready++
		}
	}
	return unready > listThreshold
}
