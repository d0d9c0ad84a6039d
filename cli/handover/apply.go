package handover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/workqueue"

	"underlay/cli/snapshot"
	"underlay/internal/backoff"
	"underlay/internal/cloud"
	"underlay/internal/poll"
	"underlay/internal/sharedread"
	"underlay/pkg/loadbalancer/inventory"
	"underlay/pkg/loadbalancer/tree"
)

// These are the numbers of moves that are applied at a time. A move creates nothing in the cloud, and mostly waits for
// the cloud or for the new cluster. The client must limit the requests in flight.
const (
	parallelVolumeMoves  = 64
	parallelServiceMoves = 100
)

// parallelServiceStarts is how many moves of Services may be in the steps before their wait for the new cluster. These
// steps use the same APIs as that cluster's controller manager, so it gets more work only as fast as the APIs respond.
const parallelServiceStarts = 8

// applier holds what the steps of one Apply share.
type applier struct {
	*Clients
	// balancers polls once for all steps that wait for a load balancer.
	balancers *inventory.Inventory
	// nodes are the nodes of the new cluster, and floatingIPs are those of the project.
	nodes       *sharedread.Value[map[string]*v1.Node]
	floatingIPs *sharedread.Value[[]tree.FloatingIP]
}

func (c *Clients) newApplier() *applier {
	return &applier{
		Clients: c, balancers: inventory.New(c.Cloud),
		nodes: sharedread.New(func(ctx context.Context) (nodes map[string]*v1.Node, err error) {
			err = indexByKey(snapshot.New(snapshot.Options{Kubernetes: c.New, Paged: true}).Nodes(ctx), &nodes)
			return nodes, err
		}),
		floatingIPs: sharedread.New(func(ctx context.Context) ([]tree.FloatingIP, error) { return c.Cloud.FloatingIPs(ctx, "") }),
	}
}

// Apply runs the steps of all moves, and returns one error for each move, which is nil if the move finished. A failed
// step stops its own move and the moves that depend on it (Move.After), but no others. progress is called after each
// step, and never concurrently.
func (c *Clients) Apply(ctx context.Context, moves []Move, progress func(*Move, Step, error)) []error {
	a, failures, ended := c.newApplier(), make([]error, len(moves)), make([]chan struct{}, len(moves))
	var reporting sync.Mutex
	run := func(i int, blocked error, waits func()) {
		defer close(ended[i])
		failures[i] = a.runMove(ctx, &moves[i], blocked, waits, func(s Step, err error) {
			reporting.Lock()
			defer reporting.Unlock()
			progress(&moves[i], s, err)
		})
	}
	var volumes, services []int
	volumesByID := map[string][]int{}
	for i, m := range moves {
		ended[i] = make(chan struct{})
		if m.To[0].Kind == Service {
			services = append(services, i)
		} else {
			volumes, volumesByID[m.ID] = append(volumes, i), append(volumesByID[m.ID], i)
		}
	}
	awaitVolumes := func(m *Move) error {
		for _, id := range m.After {
			for _, i := range volumesByID[id] {
				if <-ended[i]; failures[i] != nil {
					return fmt.Errorf("not begun, because volume %s has not moved", id)
				}
			}
		}
		return nil
	}
	// A Service takes a slot only after its volumes have moved, so that it does not delay Services without volumes.
	var running sync.WaitGroup
	slots, starts := make(chan struct{}, parallelServiceMoves), make(chan struct{}, parallelServiceStarts)
	for _, i := range services {
		running.Go(func() {
			blocked := awaitVolumes(&moves[i])
			slots <- struct{}{}
			defer func() { <-slots }()
			starts <- struct{}{}
			started := sync.OnceFunc(func() { <-starts })
			defer started()
			run(i, blocked, started)
		})
	}
	workqueue.ParallelizeUntil(context.WithoutCancel(ctx), parallelVolumeMoves, len(volumes), func(n int) { run(volumes[n], nil, func() {}) })
	running.Wait()
	return failures
}

// runMove runs the steps of a move until one fails. If blocked is not nil, the first step fails with it. It calls waits
// before each step that waits for the new cluster's controller manager.
func (c *applier) runMove(ctx context.Context, m *Move, blocked error, waits func(), ended func(Step, error)) error {
	for _, s := range m.Steps {
		if _, isWait := s.(awaitServices); isWait {
			waits()
		}
		err := cmp.Or(blocked, context.Cause(ctx))
		if err == nil {
			err = s.apply(ctx, c)
		}
		if cause := context.Cause(ctx); cause != nil && errors.Is(err, context.Canceled) && !errors.Is(err, cause) {
			err = cause
		}
		if ended(s, err); err != nil {
			return fmt.Errorf("%s: %w", s, err)
		}
	}
	return nil
}

// yielding returns a context for polls and for the checks before a write. Its requests let others pass while they wait for
// the rate limit, so that a write follows its check without a long delay.
func yielding(ctx context.Context) context.Context { return cloud.WithPriority(ctx, cloud.Normal, nil) }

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
