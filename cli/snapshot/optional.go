package snapshot

import (
	"context"
	"time"
)

// optionalTimeout is how long a command waits for a service that it can do without.
const optionalTimeout = 10 * time.Second

// Optional is Once for Barbican, which a command can do without. It gives up early, and its error is
// not one of Failures.
func Optional[T any](ctx context.Context, s *Snapshot, key string, read func(context.Context) (T, error)) Result[T] {
	found := once(ctx, s, Barbican, key, func(ctx context.Context) (Result[T], error) {
		value, err := within(ctx, optionalTimeout, read)
		Record(ctx, Barbican, err)
		return Result[T]{Value: value, Err: err}, nil
	})
	if found.Err != nil {
		return Result[T]{Err: found.Err}
	}
	return found.Value
}
