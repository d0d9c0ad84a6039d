package session

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/smallfile"
)

// digest returns a hash of the content of the files. An unreadable file has a hash too, so that becoming readable
// counts as a change. A pipe was emptied by the first read, and never changes.
func digest(files []string) string {
	sum := sha256.New()
	for _, name := range files {
		if smallfile.IsPipe(name) {
			continue
		}
		content, err := smallfile.Read(name)
		if err != nil {
			content = []byte("unreadable")
		}
		one := sha256.Sum256(content)
		_, _ = fmt.Fprintf(sum, "%s\x00%v\x00", name, err == nil) // writing to a hash never fails
		_, _ = sum.Write(one[:])
	}
	return hex.EncodeToString(sum.Sum(nil))
}

// reloadRetryPeriod is the time after which changed files that could not be used are tried again.
const reloadRetryPeriod = time.Minute

// watchFiles polls the credential files until ctx ends, and reloads them when their content has changed.
func (s *Session) watchFiles(ctx context.Context) {
	if s.options.Reload == nil {
		return
	}
	read := func() string {
		w, _ := s.keys.state()
		return digest(w.files)
	}
	tried, triedAt := read(), time.Now()
	// A standby replica may hold credentials that were rotated since it started.
	s.reloadOrKeep(ctx)
	smallfile.Poll(ctx, tried, read, func(current string) {
		if current != tried || time.Since(triedAt) >= reloadRetryPeriod {
			tried, triedAt = current, time.Now()
			s.reloadOrKeep(ctx)
		}
	})
}

// reloadOrKeep switches to the changed files, or logs why it does not.
func (s *Session) reloadOrKeep(ctx context.Context) {
	if err := s.reload(ctx); err != nil && ctx.Err() == nil {
		klog.FromContext(ctx).Error(nil, "The changed credentials do not work; keeping the current ones",
			"why", s.secrets.redact(err.Error()))
	}
}
