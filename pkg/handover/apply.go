package handover

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"k8s.io/client-go/util/workqueue"

	"underlay/internal/backoff"
	"underlay/internal/cloud"
	"underlay/internal/poll"
)

// parallelMoves is how many moves are applied at a time.
const parallelMoves = 16

// Apply runs the steps of all moves, and returns for each move why it did not finish, or nil. A step that fails ends
// its move, and no other. progress is called after each step, never concurrently.
func (c *Clients) Apply(ctx context.Context, moves []Move, progress func(*Move, Step, error)) []error {
	failures := make([]error, len(moves))
	var mu sync.Mutex
	workqueue.ParallelizeUntil(context.WithoutCancel(ctx), parallelMoves, len(moves), func(i int) {
		for _, s := range moves[i].Steps {
			err := context.Cause(ctx)
			if err == nil {
				err = s.apply(ctx, c)
			}
			mu.Lock()
			progress(&moves[i], s, err)
			mu.Unlock()
			if err != nil {
				failures[i] = fmt.Errorf("%s: %w", s, err)
				return
			}
		}
	})
	return failures
}

// The pauses between two looks at something that is awaited.
const (
	firstPause   = 500 * time.Millisecond
	longestPause = 4 * time.Second
)

// await calls check until it returns "", or an error other than an outage of the cloud. Otherwise check returns what is
// still missing, which the error has if ctx ends first.
func await(ctx context.Context, check func() (string, error)) error {
	missing := "no answer"
	for try := 0; ; try++ {
		switch now, err := check(); {
		case err == nil && now == "":
			return nil
		case err == nil:
			missing = now
		case ctx.Err() != nil:
		case errors.Is(err, cloud.ErrUnavailable):
			missing = cloud.Text(err)
		default:
			return err
		}
		if poll.Sleep(ctx, backoff.Delay(firstPause, longestPause, try)) != nil {
			return fmt.Errorf("%s: %w", missing, context.Cause(ctx))
		}
	}
}
