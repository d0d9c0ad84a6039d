package certificates

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"underlay/internal/cloud"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

// listing is a request for the certificates of one Service. Its result is valid when done is closed.
type listing struct {
	cancel       context.CancelFunc
	done         chan struct{}
	certificates []tree.Certificate
	err          error
}

func (l *listing) failed() bool {
	select {
	case <-l.done:
		return l.err != nil
	default:
		return false
	}
}

// list returns the certificates in Barbican that have the Service's name. If the deadline of ctx passes, the request
// continues and the next call gets its result. Otherwise a Barbican that is always slower would never be read.
func (s *Set) list(ctx context.Context) ([]tree.Certificate, error) {
	if s.listing == nil || s.listing.failed() { // a failure may be minutes old
		detached, cancel := context.WithCancel(context.WithoutCancel(ctx))
		started := &listing{cancel: cancel, done: make(chan struct{})}
		barbican, name := s.Barbican, owner.CertificateName(s.Service)
		go func() {
			defer close(started.done)
			defer cancel()
			started.certificates, started.err = barbican.StoredCertificates(detached, name)
		}()
		s.listing = started
	}
	current := s.listing
	select {
	case <-current.done:
	case <-ctx.Done():
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return nil, fmt.Errorf("%w: %w", cloud.ErrUnavailable, ctx.Err())
		}
		current.cancel()
		<-current.done
	}
	s.listing = nil
	return slices.Clone(current.certificates), current.err
}
