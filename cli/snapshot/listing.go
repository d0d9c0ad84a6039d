package snapshot

import (
	"context"
	"errors"

	"underlay/internal/cloud"
	"underlay/internal/lists"
)

// listing is the answer to a list call. Each of its indexes is built when it is first used.
type listing[T any] struct {
	items   []T
	indexes Memo[string, map[string][]*T]
}

// listed is the result of a list call. With an error it has no items.
type listed[T any] Result[*listing[T]]

// index says under which keys an item is found. The name tells the indexes of one type apart.
type index[T any] struct {
	name string
	keys func(*T) []string
}

// by returns an index with one key for each item.
func by[T any](name string, key func(*T) string) index[T] {
	return index[T]{name, func(item *T) []string { return []string{key(item)} }}
}

// list is once for a list.
func list[T any](ctx context.Context, s *Snapshot, api API, key string, read func(context.Context) ([]T, error)) listed[T] {
	return listed[T](once(ctx, s, api, key, func(ctx context.Context) (*listing[T], error) {
		items, err := read(ctx)
		if err != nil {
			return nil, err
		}
		return &listing[T]{items: items}, nil
	}))
}

// all returns the items, as the same slice for every caller.
func (l listed[T]) all() Result[[]T] {
	if l.Err != nil {
		return Result[[]T]{Err: l.Err}
	}
	return Result[[]T]{Value: l.Value.items}
}

func (l listed[T]) lookUp(x index[T], key string) []*T {
	if l.Err != nil {
		return nil
	}
	return l.Value.indexes.Get(x.name, func() map[string][]*T {
		table := map[string][]*T{}
		for _, item := range lists.Pointers(l.Value.items) {
			for _, key := range x.keys(item) {
				table[key] = append(table[key], item)
			}
		}
		return table
	})[key]
}

// find returns copies of the items with a key, in the order of the list; nil without any.
func (l listed[T]) find(x index[T], key string) Result[[]T] {
	found := l.lookUp(x, key)
	if len(found) == 0 {
		return Result[[]T]{Err: l.Err}
	}
	return Result[[]T]{Value: lists.Values(found)}
}

// one returns the first item with a key, or nil.
func (l listed[T]) one(x index[T], key string) Result[*T] {
	found := l.lookUp(x, key)
	if len(found) == 0 {
		return Result[*T]{Err: l.Err}
	}
	return Result[*T]{Value: found[0]}
}

// unlessGone drops the error of something that does not exist.
func unlessGone[T any](value T, err error) (none T, _ error) {
	if errors.Is(err, cloud.ErrNotFound) {
		return none, nil
	}
	return value, err
}
