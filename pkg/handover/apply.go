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

// Apply runs the steps of all moves, and returns one error for each move, which is nil if the move finished. A failed
// step stops its own move and the moves that depend on it (Move.After), but no others. progress is called after each
// step, and never concurrently.
func (c *Clients) Apply(ctx context.Context, moves []Move, progress func(*Move, Step, error)) []error {
	failures, ended := make([]error, len(moves)), make([]chan struct{}, len(moves))
	var independent, dependent []int
	for i := range moves {
		ended[i] = make(chan struct{})
		if len(moves[i].After) == 0 {
			independent = append(independent, i)
		} else {
			dependent = append(dependent, i)
		}
	}
	awaitVolumes := func(m *Move) error {
		for _, i := range independent {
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
	// Start the moves that depend on no other move first. Otherwise all workers could be waiting for moves that no worker
	// is free to run.
	order := slices.Concat(independent, dependent)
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

// The delay between two checks in pollUntilDone grows from firstPollDelay to maxPollDelay.
const (
	firstPollDelay = 500 * time.Millisecond
	maxPollDelay   = 4 * time.Second
)

// pollUntilDone calls check repeatedly until it returns "" or an error. A non-empty string from check describes what is
// still pending, and becomes part of the error if ctx ends first. An error that indicates an outage of the cloud does
// not end the polling.
func pollUntilDone(ctx context.Context, check func() (string, error)) error {
	pending := "no answer"
	for try := 0; ; try++ {
		switch result, err := check(); {
		case err == nil && result == "":
			return nil
		case err == nil:
			pending = result
		case ctx.Err() != nil:
		case errors.Is(err, cloud.ErrUnavailable):
			pending = cloud.Text(err)
		default:
			return err
		}
		if poll.Sleep(ctx, backoff.Delay(firstPollDelay, maxPollDelay, try)) != nil {
			return fmt.Errorf("%s: %w", pending, context.Cause(ctx))
		}
	}
}
