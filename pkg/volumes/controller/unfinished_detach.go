package controller

import (
	"context"
	"maps"
	"sync"
	"time"

	"underlay/pkg/volumes/block"
)

// unfinishedDetachLifetime is how long a detach request is remembered. It is longer than Nova's attempts plus the
// longest backoff of external-attacher. An older record is ignored, because another replica of the driver may have
// published the volume since.
const unfinishedDetachLifetime = 15 * time.Minute

// unfinishedDetaches records detach requests that Nova has accepted. With its defaults Nova gives up on a guest after
// more than three minutes, which is longer than one call lasts. The volume is then in-use as before, but the guest still
// has the request, and ejects the disk as soon as it runs. The zero value is ready to use; nothing survives a restart.
type unfinishedDetaches struct {
	mu sync.Mutex
	// requests is keyed by the ID of the attachment. That ID is never seen again after a successful detachment.
	requests map[string]detachRequest
}

type detachRequest struct {
	sent time.Time
	// reported is true after a call has returned that Nova gave up.
	reported bool
}

func (u *unfinishedDetaches) add(a block.Attachment) {
	u.mu.Lock()
	defer u.mu.Unlock()
	maps.DeleteFunc(u.requests, func(_ string, r detachRequest) bool { return !r.current() })
	if u.requests == nil {
		u.requests = map[string]detachRequest{}
	}
	if a.ID != "" {
		u.requests[a.ID] = detachRequest{sent: time.Now()}
	}
}

func (r detachRequest) current() bool { return time.Since(r.sent) < unfinishedDetachLifetime }

// has reports whether the guest was asked to release the attachment.
func (u *unfinishedDetaches) has(a block.Attachment) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.requests[a.ID].current()
}

// gaveUp records that Nova has stopped trying to detach the attachment. It returns true only the first time for each
// detach request.
func (u *unfinishedDetaches) gaveUp(a block.Attachment) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	r := u.requests[a.ID]
	if !r.current() || r.reported {
		return false
	}
	r.reported = true
	u.requests[a.ID] = r
	return true
}

// finishDetach completes an unfinished detachment from the server, and returns the volume as it is then. A Pod would
// find no disk behind such an attachment, or lose the disk while it runs.
func (a *attachOperation) finishDetach(ctx context.Context, v block.Volume) (block.Volume, error) {
	here, _ := v.AttachedTo(a.node)
	if !a.p.unfinishedDetaches.has(here) {
		return v, nil
	}
	a.p.unfinishedDetaches.gaveUp(here) // so that this call sends a new detach request
	detach := &detachOperation{s: a.s, p: a.p, node: a.node}
	if err := detach.run(ctx, v); err != nil {
		return v, abortedBy(err, "the earlier detachment of volume %s from server %s has to finish first", v.ID, a.node)
	}
	detached, err := a.p.volume(ctx, v.ID)
	if err != nil {
		return v, readError(ctx, "read volume "+v.ID, err)
	}
	return detached, nil
}
