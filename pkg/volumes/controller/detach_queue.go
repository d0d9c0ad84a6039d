package controller

import (
	"context"
	"slices"
	"sync"
	"time"

	"underlay/pkg/volumes/block"
)

const (
	// minQueued is how many concurrent detachments from one server it takes for them to share a poll of that server.
	minQueued = 3
	// queuedRecheck is how often a volume is still read from Cinder during a shared poll. Only its status in Cinder
	// reveals that Nova has abandoned the detachment.
	queuedRecheck = 20 * time.Second
)

// detachQueues waits for many detachments from the same server. Nova does them one at a time and in an unknown order,
// so one poll of the server's volumes replaces a poll of each volume.
type detachQueues struct {
	servers *poller[[]block.ServerVolume]

	mu     sync.Mutex
	length map[string]int // by server ID
}

func newDetachQueues(c Attacher) *detachQueues {
	return &detachQueues{
		servers: newPoller(resource[[]block.ServerVolume]{name: "the volumes of server", get: c.ServerVolumes}),
		length:  map[string]int{},
	}
}

// join counts a detachment from the server until leave is called.
func (q *detachQueues) join(server string) (leave func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.length[server]++
	return func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		if q.length[server]--; q.length[server] == 0 {
			delete(q.length, server)
		}
	}
}

// isLong reports whether so many volumes are being detached from the server that they should share their polls.
func (q *detachQueues) isLong(server string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.length[server] >= minQueued
}

// detachWait is the wait for one detachment. It keeps its backoff from one call to the next.
type detachWait struct {
	p       *project
	server  string
	settled func(block.Volume) bool
	// began is when Nova started the detachment that it is working on.
	began time.Time
	// queued is true once the server is polled instead of the volume, and dequeued once that has ended.
	queued, dequeued bool
	// listed is the number of volumes that Nova listed for the server in the last poll.
	listed int
	// advanced is true if Nova has finished any detachment from the server, and removed if it has finished this one.
	advanced, removed bool
}

// await returns the volume when it has settled. After an error it returns the volume as last seen.
func (w *detachWait) await(ctx context.Context, v block.Volume) (block.Volume, error) {
	if !w.queued {
		var err error
		v, err = w.awaitVolume(ctx, v, func(v block.Volume) bool {
			// The server is polled only if volumes are read one by one. In a small project, one list of volumes already
			// serves all waiting RPCs.
			return w.settled(v) || w.p.volumes.readsOneByOne.Load() && w.p.detachQueues.isLong(w.server)
		})
		if err != nil || w.settled(v) {
			return v, err
		}
		w.queued = true
	}
	for !w.dequeued {
		if w.awaitRemoval(ctx, v.ID); ctx.Err() != nil {
			return volumeWaitResult(ctx, v.ID, v, context.Cause(ctx))
		}
		if now, err := w.p.volume(ctx, v.ID); err == nil && w.settled(now) {
			return now, nil
		}
	}
	return w.awaitVolume(ctx, v, w.settled)
}

func (w *detachWait) awaitVolume(ctx context.Context, v block.Volume, until func(block.Volume) bool) (block.Volume, error) {
	now, err := w.p.volumes.AwaitSince(ctx, v.ID, "", w.began, until)
	if now, err = volumeWaitResult(ctx, v.ID, now, err); now.Status == "" {
		now = v
	}
	return now, err
}

// awaitRemoval waits until Nova no longer lists the volume on the server, but no longer than queuedRecheck.
func (w *detachWait) awaitRemoval(ctx context.Context, volumeID string) {
	ctx, cancel := context.WithTimeout(ctx, queuedRecheck)
	defer cancel()
	isOurs := func(a block.ServerVolume) bool { return a.VolumeID == volumeID }
	for !w.dequeued {
		before := w.listed
		listed, err := w.p.detachQueues.servers.AwaitSince(ctx, w.server, "", w.began, func(listed []block.ServerVolume) bool {
			return len(listed) != before || !slices.ContainsFunc(listed, isOurs)
		})
		if err != nil {
			w.dequeued = ctx.Err() == nil // the error is final
			return
		}
		if w.listed = len(listed); w.listed < before {
			w.began, w.advanced = time.Now(), true
		}
		w.removed = !slices.ContainsFunc(listed, isOurs)
		w.dequeued = w.removed
	}
}
