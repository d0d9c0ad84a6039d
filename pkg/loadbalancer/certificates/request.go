package certificates

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"underlay/internal/cloud"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
)

// request is a call to Barbican that continues when its caller's deadline passes, so that a later caller can get the
// result. Otherwise no call would ever succeed while Barbican is slower than that deadline.
type request struct {
	cancel context.CancelFunc
	// done is closed when the call has ended. certificates and err are valid from then on.
	done         chan struct{}
	certificates []tree.Certificate
	err          error
}

// continueOrStart returns r, which may be nil, unless it has failed: that failure may be minutes old. In those cases it
// starts a new request.
func continueOrStart(ctx context.Context, r *request, call func(context.Context) ([]tree.Certificate, error)) *request {
	if r != nil && !r.failed() {
		return r
	}
	detached, cancel := context.WithCancel(context.WithoutCancel(ctx))
	started := &request{cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(started.done)
		defer cancel()
		started.certificates, started.err = call(detached)
	}()
	return started
}

func (r *request) failed() bool {
	select {
	case <-r.done:
		return r.err != nil
	default:
		return false
	}
}

// wait returns nil when the request has ended, and an error if the deadline of ctx passes first. If ctx is canceled, it
// cancels the request.
func (r *request) wait(ctx context.Context) error {
	select {
	case <-r.done:
	case <-ctx.Done():
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return fmt.Errorf("%w: %w", cloud.ErrUnavailable, ctx.Err())
		}
		r.cancel()
		<-r.done
	}
	return nil
}

// list returns the certificates in Barbican that have the Service's name.
func (s *Set) list(ctx context.Context) ([]tree.Certificate, error) {
	barbican, name := s.Barbican, owner.CertificateName(s.Service)
	listing := continueOrStart(ctx, s.listing, func(ctx context.Context) ([]tree.Certificate, error) { return barbican.StoredCertificates(ctx, name) })
	s.listing = listing
	if err := listing.wait(ctx); err != nil {
		return nil, err
	}
	s.listing = nil
	return slices.Clone(listing.certificates), listing.err
}

// deleteFromBarbican deletes a certificate. It succeeds if the certificate does not exist.
func (s *Set) deleteFromBarbican(ctx context.Context, barbican cloudapi.Certificates, ref string) error {
	deletion := continueOrStart(ctx, s.deletions[ref], func(ctx context.Context) ([]tree.Certificate, error) {
		return nil, cloud.IgnoreNotFound(barbican.DeleteCertificate(ctx, ref))
	})
	if s.deletions == nil {
		s.deletions = map[string]*request{}
	}
	s.deletions[ref] = deletion
	if err := deletion.wait(ctx); err != nil {
		return fmt.Errorf("delete certificate %s: %w", ref, err)
	}
	delete(s.deletions, ref)
	return deletion.err
}

// usable returns the stored certificates, except those that a running or unread deletion may remove.
func (s *Set) usable() []tree.Certificate {
	return slices.DeleteFunc(slices.Clone(s.stored), func(c tree.Certificate) bool { return s.deletions[c.Ref] != nil })
}
