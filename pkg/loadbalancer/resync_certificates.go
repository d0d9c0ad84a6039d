package loadbalancer

import (
	"context"
	"sync"
	"time"

	"underlay/pkg/loadbalancer/tree"
)

// certificateListWait is how long a resync waits for Barbican.
const certificateListWait = time.Second

// certificateLister lists the cluster's certificates in the background. Every cluster looks for orphaned certificates,
// even if it cannot reach Barbican, and a request that hangs takes minutes. Only the resync uses a certificateLister.
type certificateLister struct {
	running sync.WaitGroup
	// pending receives the result of the listing in progress. It is nil if there is none.
	pending chan []tree.Certificate
	last    []tree.Certificate
}

// latest calls list, unless an earlier call is still in progress. If there is no result within certificateListWait, it
// returns the previous one.
func (l *certificateLister) latest(ctx context.Context, list func() []tree.Certificate) []tree.Certificate {
	if l.pending == nil {
		result := make(chan []tree.Certificate, 1)
		l.pending = result
		l.running.Go(func() { result <- list() })
	}
	select {
	case l.last = <-l.pending:
		l.pending = nil
	case <-time.After(certificateListWait):
	case <-ctx.Done():
	}
	return l.last
}
