package session

import (
	"context"
	"sync"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/poll"
)

// Run maintains the session until ctx ends: it renews the token before any call has to wait for that, reloads changed
// credential and certificate files, and calls check when the cloud has been idle for a while. All of the session's
// background work runs here, and has finished when Run returns. Calls work without Run too.
func (s *Session) Run(ctx context.Context, check func(context.Context) error) {
	var all sync.WaitGroup
	all.Go(func() { s.renew(ctx) })
	all.Go(func() { s.watchFiles(ctx) })
	all.Go(func() { s.probe(ctx, check) })
	all.Wait()
}

// renew renews the token in the background. A call renews the token itself from grant.renewAt on, normally five minutes
// before it expires. renew uses twice that margin, so that no call has to wait for a login.
func (s *Session) renew(ctx context.Context) {
	for {
		pause := renewRetryDelay
		if _, grant := s.keys.state(); grant != nil && grant.connector.credentials.renewable {
			due := grant.renewAt.Add(grant.renewAt.Sub(grant.expires))
			if pause = time.Until(due); pause <= 0 {
				pause = renewRetryDelay
				if _, err := s.keys.renew(ctx, grant); err != nil && ctx.Err() == nil {
					klog.FromContext(ctx).Info("Token renewal failed; will retry", "expires", grant.expires, "err", err)
				}
			}
		}
		// A new grant can arrive at any time, so check at least every half minute.
		if poll.Sleep(ctx, min(pause, renewRetryDelay)) != nil {
			return
		}
	}
}

// probe keeps the reachability metrics current when there are no other calls.
func (s *Session) probe(ctx context.Context, check func(context.Context) error) {
	s.reachability.begin()
	pause := s.options.ProbeInterval
	for poll.Sleep(ctx, pause) == nil {
		if pause = s.options.ProbeInterval - s.reachability.sinceLastAnswer(); pause > 0 {
			continue
		}
		pause = renewRetryDelay
		if err := check(ctx); err != nil && ctx.Err() == nil {
			klog.FromContext(ctx).Info("The cloud check failed", "err", err)
		}
	}
}
