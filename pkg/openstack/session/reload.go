package session

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/backoff"
	"underlay/internal/cloud"
)

// errUnchanged means that the content of the files is the same as before.
var errUnchanged = errors.New("the files have not changed")

// reread returns a connector for the current content of the files, or nil if no change since w is known.
func (s *Session) reread(ctx context.Context, w *connector) (*connector, error) {
	if s.options.Reload == nil || digest(w.files) == w.digest {
		return nil, errUnchanged
	}
	// Hash the files before reading them for use, so that a change in between is detected the next time.
	before := digest(w.files)
	global, err := s.options.Reload()
	if err != nil {
		return nil, fmt.Errorf("reload configuration: %w", err)
	}
	s.secrets.keepCredentials(secretsOf(global)...)
	s.rates.change(s.options.limit(global))
	next, err := s.newConnector(global)
	if err != nil {
		return nil, err
	}
	if slices.Equal(next.files, w.files) {
		next.digest = before
	}
	klog.FromContext(ctx).V(2).Info("Read changed credential files", "files", next.files)
	return next, nil
}

// reload switches to the changed files if Keystone accepts their credentials. Otherwise the previous ones stay in use.
func (s *Session) reload(ctx context.Context) error {
	w, grant := s.keys.state()
	next, err := s.reread(ctx, w)
	if errors.Is(err, errUnchanged) || err == nil && !s.candidates.shouldTry(next) {
		return nil
	}
	if err != nil {
		return err
	}
	created, err := next.authenticate(ctx)
	if err == nil {
		s.keys.adopt(ctx, created)
		return nil
	}
	if errors.Is(err, cloud.ErrDenied) {
		s.candidates.refuse(next, err)
	}
	if grant == nil {
		// The previous credentials never worked either, so the new ones are the better guess.
		s.keys.replace(next)
	}
	return err
}

// candidates remembers changed files that Keystone refused. Their content is retried at growing intervals: Keystone
// locks a user out after some failures, and that would also disable the credentials that still work.
type candidates struct {
	mu      sync.Mutex
	digest  string
	refusal backoff.Entry
}

// maxCandidatePause is the longest time between two tries of the same content.
const maxCandidatePause = time.Hour

func (c *candidates) shouldTry(w *connector) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return w.digest != c.digest || c.refusal.Wait() == 0
}

func (c *candidates) refuse(w *connector, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if w.digest != c.digest {
		c.digest, c.refusal = w.digest, backoff.Entry{}
	}
	c.refusal.Fail(err, backoff.Delay(time.Minute, maxCandidatePause, c.refusal.Count))
}
