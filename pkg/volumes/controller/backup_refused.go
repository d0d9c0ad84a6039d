package controller

import (
	"maps"
	"sync"
	"time"

	"google.golang.org/grpc/status"

	"underlay/internal/backoff"
)

// After immediateRetries, each refusal of a backup is followed by a pause, which doubles.
const (
	immediateRetries    = 2
	firstRefusalPause   = 15 * time.Minute
	longestRefusalPause = 4 * time.Hour
)

// refusedBackups delays further attempts at backups that Cinder has refused, for example by its policy. The sidecar
// repeats the request every 30 seconds, and each attempt would copy the volume first. The zero value is ready to use.
type refusedBackups struct {
	mu     sync.Mutex
	byName map[string]backupRefusal
}

type backupRefusal struct {
	err   error
	count int
	until time.Time
}

func (r *refusedBackups) add(name string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.byName, func(_ string, old backupRefusal) bool { return time.Since(old.until) > longestRefusalPause })
	if r.byName == nil {
		r.byName = map[string]backupRefusal{}
	}
	earlier, until := r.byName[name].count, time.Now()
	if earlier >= immediateRetries {
		until = until.Add(backoff.Delay(firstRefusalPause, longestRefusalPause, earlier-immediateRetries))
	}
	r.byName[name] = backupRefusal{err, earlier + 1, until}
}

// recent returns the last refusal of a backup, or nil if the backup should be attempted.
func (r *refusedBackups) recent(name string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := r.byName[name]
	if !time.Now().Before(last.until) {
		return nil
	}
	refusal := status.Convert(last.err)
	return withRemedy(status.Errorf(refusal.Code(), "%s; the next attempt is at %s, or at once for a new VolumeSnapshot",
		refusal.Message(), last.until.UTC().Format("15:04 MST")), remedyOf(last.err))
}
