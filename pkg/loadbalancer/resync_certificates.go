package loadbalancer

import (
	"context"
	"slices"
	"sync"
	"time"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/assign"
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

// listUnusedCertificates lists the cluster's certificates that no Service used when the listing began. A later resync may
// get the result. By then, a Service may have been deleted with its certificates, which must not count as orphans.
func (c *Controller) listUnusedCertificates(ctx context.Context, cluster owner.Cluster, again bool) []tree.Certificate {
	services := c.servicesWithResources()
	stored := c.certificateCensus.Take(ctx, cluster, again)
	unused := map[string]bool{}
	for _, orphan := range assign.Orphans(cluster, services, assign.Objects{Certificates: stored}) {
		unused[orphan.ID] = true
	}
	return slices.DeleteFunc(stored, func(cert tree.Certificate) bool { return !unused[cert.Ref] })
}
