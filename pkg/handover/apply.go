package handover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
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
// its move and those that come after it (Move.After), and no other. progress is called after each step, never
// concurrently.
func (c *Clients) Apply(ctx context.Context, moves []Move, progress func(*Move, Step, error)) []error {
	failures, ended := make([]error, len(moves)), make([]chan struct{}, len(moves))
	var free, waiting []int
	for i := range moves {
		ended[i] = make(chan struct{})
		if len(moves[i].After) == 0 {
			free = append(free, i)
		} else {
			waiting = append(waiting, i)
		}
	}
	awaitVolumes := func(m *Move) error {
		for _, i := range free {
			if !slices.Contains(m.After, moves[i].ID) {
				continue
			}
			<-ended[i]
			if failures[i] != nil {
				return fmt.Errorf("not begun, because volume %s has not moved", moves[i].ID)
			}
		}
		return nil
	}
	var mu sync.Mutex
	order := slices.Concat(free, waiting) // so no worker waits for a move that has no worker
	workqueue.ParallelizeUntil(context.WithoutCancel(ctx), parallelMoves, len(order), func(n int) {
		i := order[n]
		defer close(ended[i])
		blocked := awaitVolumes(&moves[i])
		for _, s := range moves[i].Steps {
			err := cmp.Or(blocked, context.Cause(ctx))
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
