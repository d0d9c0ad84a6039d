package instances

import (
	"context"
	"errors"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/nodestate"
)

const (
	// lookupAge is how long an answer about a server is used, so that
	// InstanceExists and the InstanceShutdown right after it share one call.
	lookupAge = 2 * time.Second
	// bulkThreshold is the number of Nodes that are not Ready, or of servers asked for within minGap, at which one list
	// of servers is cheaper than one GET for each.
	bulkThreshold = 10
)

// serverLookup is the last answer about one server.
type serverLookup struct {
	at       time.Time // before the call was made
	answered time.Time
	// server is nil when it was not found.
	server *Server
	// held is set if the server was not requested at all: it is missing from a list, along with so many others that
	// nothing will be removed anyway.
	held *serverCount
}

// lookUpAny returns the first server that is found, else the last answer.
func (i *Instances) lookUpAny(ctx context.Context, ids []string) (serverLookup, error) {
	var seen serverLookup
	for _, id := range ids {
		var err error
		if seen, err = i.lookUp(ctx, id); err != nil || seen.server != nil {
			return seen, err
		}
	}
	return seen, nil
}

// lookUp finds one server: in the cache, in a shared list when many Nodes are
// not Ready, else with one GET.
func (i *Instances) lookUp(ctx context.Context, id string) (serverLookup, error) {
	i.mu.Lock()
	seen, ok := i.lookups[id]
	i.mu.Unlock()
	if ok && time.Since(seen.answered) <= lookupAge {
		return seen, nil
	}
	seen, err := i.fetch(ctx, id)
	if err != nil {
		return serverLookup{}, err
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	seen.answered = time.Now()
	i.lookups[id] = seen
	return seen, nil
}

func (i *Instances) fetch(ctx context.Context, id string) (serverLookup, error) {
	seen := serverLookup{at: time.Now()}
	// A recent list that has the server proves that it exists. A list that lacks it proves nothing.
	maxAge := i.lookupListAge()
	if listed, ok := i.servers.Peek(maxAge); ok {
		if server := listed.byID[id]; server != nil && server.Status == statusActive {
			seen.server = server
			return seen, nil
		}
	}
	defer i.extendBurst(seen.at)
	if i.manyNotReady() || i.countLookup() {
		listed, err := i.servers.Get(ctx, maxAge)
		if err != nil {
			return seen, err
		}
		if seen.server = listed.byID[id]; seen.server != nil {
			return seen, nil
		}
		if count := i.countServers(listed); count.held() {
			seen.held = &count
			return seen, nil
		}
	}
	limited, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()
	server, err := i.cloud.Server(limited, id)
	switch {
	case errors.Is(err, cloud.ErrNotFound):
		return seen, nil
	case err != nil:
		return seen, err
	}
	seen.server = &server
	return seen, nil
}

// lookupListAge is how long ago a list may have been requested to answer lookups. It includes the
// time that Nova takes for one: otherwise a slow list would be too old on arrival, and be read
// again for each Node.
func (i *Instances) lookupListAge() time.Duration {
	i.mu.Lock()
	defer i.mu.Unlock()
	return minGap + i.listTime
}

// serverTimeout bounds the GET of one server: the other Nodes wait for it.
const serverTimeout = 20 * time.Second

// lookupBurst counts the servers that were asked for since it began.
type lookupBurst struct {
	began time.Time
	asked int
}

// countLookup counts one more server, and reports whether there were many within minGap. The Nodes that the framework
// asks about were not Ready when it began to ask; after a cold start they may be Ready again, so their number no longer
// shows the load.
func (i *Instances) countLookup() bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	if time.Since(i.burst.began) > minGap {
		i.burst = lookupBurst{began: time.Now()}
	}
	i.burst.asked++
	return i.burst.asked > bulkThreshold
}

// extendBurst excludes the duration of a call from the burst. The framework asks about one Node after the other, so
// that with a slow Nova there would never be many within minGap.
func (i *Instances) extendBurst(callBegan time.Time) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.burst.began = i.burst.began.Add(min(time.Since(callBegan), time.Since(i.burst.began)))
}

// manyNotReady reports whether many Nodes are not Ready: the framework asks about these every period.
func (i *Instances) manyNotReady() bool {
	unready := 0
	for _, node := range i.nodes() {
		if !nodestate.Ready(node) {
			unready++
		}
	}
	return unready > bulkThreshold
}
