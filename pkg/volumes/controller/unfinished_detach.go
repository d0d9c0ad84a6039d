package controller

import (
	"context"
	"maps"
	"sync"
	"time"

	"underlay/pkg/volumes/block"
)

// unfinishedDetachLifetime outlasts Nova's attempts and the longest pause of external-attacher. An older record could
// be about a volume that another replica of the driver has published since.
const unfinishedDetachLifetime = 15 * time.Minute

// unfinishedDetaches records detach requests that Nova has accepted. With its defaults Nova gives up on a guest after
// more than three minutes, which is longer than one call lasts. The volume is then in-use as before, but the guest still
// has the request, and ejects the disk as soon as it runs. The zero value is ready to use; nothing survives a restart.
type unfinishedDetaches struct {
	mu sync.Mutex
	// requests is keyed by the ID of the attachment, which ends with a detachment that succeeds.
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

// gaveUp notes that Nova no longer works on the attachment. It reports true once for each request.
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
	a.p.unfinishedDetaches.gaveUp(here) // so that this call asks again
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
