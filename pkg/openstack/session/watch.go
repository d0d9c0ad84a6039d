package session

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/fsnotify/fsnotify"
	"k8s.io/klog/v2"

	"underlay/internal/poll"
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

// watcher signals changes in directories, until it is stopped.
type watcher func(directories []string) (events <-chan struct{}, stop func(), err error)

// watchDirectories uses the kernel's file notifications. It watches directories, not files, because Kubernetes changes
// a mounted Secret by swapping a symbolic link beside it.
func watchDirectories(directories []string) (<-chan struct{}, func(), error) {
	kernel, err := fsnotify.NewWatcher()
	if err != nil {
		return nil, nil, fmt.Errorf("watch directories: %w", err)
	}
	for _, directory := range directories {
		if err := kernel.Add(directory); err != nil {
			return nil, nil, errors.Join(fmt.Errorf("watch directory %s: %w", directory, err), kernel.Close())
		}
	}
	events := make(chan struct{}, 1)
	var running sync.WaitGroup
	running.Go(func() { forwardEvents(kernel, events) })
	return events, func() {
		_ = kernel.Close() // the notifications end either way
		running.Wait()
	}, nil
}

// forwardEvents signals file events, until the watcher is closed.
func forwardEvents(kernel *fsnotify.Watcher, events chan<- struct{}) {
	for {
		var open bool
		select {
		case _, open = <-kernel.Events:
		case _, open = <-kernel.Errors: // an overflow loses events, so something happened
		}
		if !open {
			return
		}
		select {
		case events <- struct{}{}:
		default: // a notification is already pending
		}
	}
}

// settle is how long files must be quiet before they are read: an editor or a
// copy writes in several steps.
const settle = time.Second

// watchFiles reloads when a file changes. It also polls every file, because not every filesystem reports changes.
func (s *Session) watchFiles(ctx context.Context) {
	if s.options.Reload == nil {
		return
	}
	logger := klog.FromContext(ctx)
	w, _ := s.keys.state()
	events, stop, err := s.options.watch(directoriesOf(w.files))
	if err == nil {
		defer stop()
	} else {
		logger.Info("Cannot watch the credential files; polling them instead", "every", s.options.PollInterval, "err", err)
	}
	ticker := time.NewTicker(s.options.PollInterval)
	defer ticker.Stop()
	// A standby replica may hold credentials that were rotated since.
	s.reloadOrKeep(ctx)
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-events:
			if poll.Sleep(ctx, settle) != nil {
				return
			}
			drain(events)
		}
		s.reloadOrKeep(ctx)
	}
}

// reloadOrKeep switches to the changed files, or logs why it does not.
func (s *Session) reloadOrKeep(ctx context.Context) {
	if err := s.reload(ctx); err != nil && ctx.Err() == nil {
		klog.FromContext(ctx).Error(nil, "The changed credentials do not work; keeping the current ones",
			"why", s.secrets.redact(err.Error()))
	}
}

func drain(events <-chan struct{}) {
	select {
	case <-events:
	default:
	}
}

func directoriesOf(files []string) []string {
	var directories []string
	for _, name := range files {
		directories = append(directories, filepath.Dir(name))
	}
	slices.Sort(directories)
	return slices.Compact(directories)
}
