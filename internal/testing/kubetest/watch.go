package kubetest

import (
	"fmt"
	"slices"
	"strconv"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
)

// historyLength is how many changes of a resource a watch can start behind.
const historyLength = 1000

// change is one write. old is nil for a new object, and next for one that is removed.
type change struct {
	version   int
	old, next object
}

// watcher is one watch. It loses no event however slow its reader is, and has a goroutine only while events wait.
type watcher struct {
	table   *table
	selects func(object) bool
	result  chan watch.Event
	stopped chan struct{}
	waiting []watch.Event // under the store's lock; the first is being sent
}

// Watch starts behind the resource version of the options or, without one, with the objects that there are.
func (s *store) Watch(gvr schema.GroupVersionResource, namespace string, options ...metav1.ListOptions) (watch.Interface, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t, asked := s.table(gvr), optional(options)
	selects, err := selector(t.resource, namespace, asked)
	if err != nil {
		return nil, err
	}
	past, err := t.since(namespace, asked)
	if err != nil {
		return nil, err
	}
	w := &watcher{table: t, selects: selects, result: make(chan watch.Event), stopped: make(chan struct{})}
	for _, c := range past {
		w.see(c)
	}
	t.watchers = append(t.watchers, w)
	return w, nil
}

// since returns the changes with which a watch starts.
func (t *table) since(namespace string, options metav1.ListOptions) ([]change, error) {
	var past []change
	if options.ResourceVersion == "" || options.ResourceVersion == "0" {
		all, err := t.selected(namespace, options)
		for _, o := range all {
			past = append(past, change{next: o})
		}
		return past, err
	}
	version, err := strconv.Atoi(options.ResourceVersion)
	if err != nil {
		return nil, apierrors.NewBadRequest(err.Error())
	}
	if version < t.forgot {
		return nil, apierrors.NewResourceExpired(fmt.Sprintf("too old resource version: %d (%d)", version, t.forgot))
	}
	for _, c := range t.history {
		if c.version > version {
			past = append(past, c)
		}
	}
	return past, nil
}

func (t *table) announce(c change) {
	if len(t.history) == historyLength {
		t.forgot, t.history = t.history[0].version, t.history[1:]
	}
	t.history = append(t.history, c)
	for _, w := range t.watchers {
		w.see(c)
	}
}

// see queues the event of a change. An object that enters or leaves the selection is added or deleted.
func (w *watcher) see(c change) {
	was, is := c.old != nil && w.selects(c.old), c.next != nil && w.selects(c.next)
	switch {
	case was && is:
		w.waiting = append(w.waiting, watch.Event{Type: watch.Modified, Object: clone(c.next)})
	case is:
		w.waiting = append(w.waiting, watch.Event{Type: watch.Added, Object: clone(c.next)})
	case was:
		last := clone(c.old)
		last.SetResourceVersion(strconv.Itoa(c.version))
		w.waiting = append(w.waiting, watch.Event{Type: watch.Deleted, Object: last})
	default:
		return
	}
	if len(w.waiting) == 1 {
		go w.send(w.waiting[0])
	}
}

// send delivers events until none waits. Who is last, it or Stop, closes the channel.
func (w *watcher) send(event watch.Event) {
	for more := true; more; {
		select {
		case w.result <- event:
		case <-w.stopped:
		}
		w.table.store.mu.Lock()
		w.waiting = w.waiting[1:]
		if w.isStopped() {
			w.waiting = nil
			close(w.result)
		}
		if more = len(w.waiting) > 0; more {
			event = w.waiting[0]
		}
		w.table.store.mu.Unlock()
	}
}

func (w *watcher) isStopped() bool {
	select {
	case <-w.stopped:
		return true
	default:
		return false
	}
}

// ResultChan delivers the events, and is closed after Stop.
func (w *watcher) ResultChan() <-chan watch.Event { return w.result }

// Stop ends the watch and drops the events that wait.
func (w *watcher) Stop() {
	w.table.store.mu.Lock()
	defer w.table.store.mu.Unlock()
	if w.isStopped() {
		return
	}
	close(w.stopped)
	w.table.watchers = slices.DeleteFunc(w.table.watchers, func(other *watcher) bool { return other == w })
	if len(w.waiting) == 0 {
		close(w.result)
	}
}
