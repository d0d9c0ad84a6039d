package inventory

import (
	"context"
	"slices"
	"time"

	"underlay/internal/lists"
	"underlay/internal/sharedread"
)

// List caches all objects of one kind in the project. Concurrent callers share one API call.
type List[T any] struct {
	value *sharedread.Value[[]*T]
	id    func(*T) string
}

func newList[T any](read func(context.Context) ([]T, error), id func(*T) string) *List[T] {
	return &List[T]{id: id, value: sharedread.New(func(ctx context.Context) ([]*T, error) {
		all, err := read(ctx)
		return lists.Pointers(all), err
	})}
}

// Since returns the objects from a read that began no earlier than since. They must not be modified.
func (l *List[T]) Since(ctx context.Context, since time.Time) ([]*T, error) {
	return l.value.Get(ctx, maxAgeSince(since))
}

// maxAgeSince converts the earliest acceptable read time into a maximum cache age.
func maxAgeSince(since time.Time) time.Duration { return time.Since(since) + time.Nanosecond }

// Put adds or replaces an object that the cloud has just returned.
func (l *List[T]) Put(object T) {
	l.value.Update(func(all []*T) []*T { return append(l.without(all, l.id(&object)), &object) })
}

// Remove drops an object that was deleted.
func (l *List[T]) Remove(id string) {
	l.value.Update(func(all []*T) []*T { return l.without(all, id) })
}

// Invalidate makes the next caller read the list again. Use it if the outcome of a write is unknown, or the list is
// stale.
func (l *List[T]) Invalidate() { l.value.Invalidate() }

func (l *List[T]) without(all []*T, id string) []*T {
	return slices.DeleteFunc(slices.Clone(all), func(object *T) bool { return l.id(object) == id })
}

// edit calls change on a copy of the object with this ID, and caches the copy. Objects that Since has already returned
// are not modified.
func (l *List[T]) edit(id string, change func(*T)) {
	l.value.Update(func(all []*T) []*T {
		if at := slices.IndexFunc(all, func(object *T) bool { return l.id(object) == id }); at >= 0 {
			all = slices.Clone(all)
			all[at] = new(*all[at])
			change(all[at])
		}
		return all
	})
}

// newGroupedList returns a cached list that concurrent callers share, with its objects grouped by key.
func newGroupedList[T any](read func(context.Context) ([]T, error), key func(*T) string) *sharedread.Value[map[string][]T] {
	return sharedread.New(func(ctx context.Context) (map[string][]T, error) {
		all, err := read(ctx)
		groups := map[string][]T{}
		for i := range all {
			groups[key(&all[i])] = append(groups[key(&all[i])], all[i])
		}
		return groups, err
	})
}
