package controller

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// ambiguousAttachTimeout is how long Nova may take to start an attachment after its response was
// lost. The API waits for the compute host (nova/compute/rpcapi.py, reserve_block_device_name),
// which handles one operation at a time for a server. A guest that does not release another volume
// blocks it for 160 s (nova/conf/libvirt.py, device_detach_attempts and device_detach_timeout).
const ambiguousAttachTimeout = 5 * time.Minute

// ambiguousAttaches records attach requests whose response was lost. Nova may still start them, and
// until then neither Nova nor Cinder lists them. The record does not survive a restart.
type ambiguousAttaches struct {
	mu sync.Mutex
	// deadlines is keyed by volume and server.
	deadlines map[[2]string]time.Time
}

func newAmbiguousAttaches() *ambiguousAttaches {
	return &ambiguousAttaches{deadlines: map[[2]string]time.Time{}}
}

func (a *ambiguousAttaches) add(volume, server string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.deadlines[[2]string{volume, server}] = time.Now().Add(ambiguousAttachTimeout)
}

// remove forgets a request once its outcome is known.
func (a *ambiguousAttaches) remove(volume, server string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.deadlines, [2]string{volume, server})
}

// servers returns the IDs of the servers to which Nova may still attach the volume.
func (a *ambiguousAttaches) servers(volume string) []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.deadlines, func(_ [2]string, until time.Time) bool { return time.Now().After(until) })
	var ids []string
	for pair := range a.deadlines {
		if pair[0] == volume {
			ids = append(ids, pair[1])
		}
	}
	return slices.Sorted(slices.Values(ids))
}
