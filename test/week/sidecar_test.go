package week

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/status"

	"underlay/internal/backoff"
)

// The sidecars' --timeout and --retry-interval-max in manifests/csi/controller.yaml.
const (
	rpcTimeout       = 3 * time.Minute
	retryIntervalMax = 30 * time.Second
)

// sidecar retries operations with backoff until they succeed or time out. It has one worker: with concurrent RPCs, the
// Go scheduler would decide which one gets the rest of a quota.
type sidecar struct {
	t     *testing.T
	queue []*operation
}

type operation struct {
	call       func(context.Context) error
	began, due time.Time
	failures   int
	// outcome is zero until the operation has ended.
	outcome
}

func (s *sidecar) add(call func(context.Context) error) *operation {
	op := &operation{call: call, began: time.Now(), due: time.Now()}
	s.queue = append(s.queue, op)
	return op
}

// wait works on all operations until this one has ended.
func (s *sidecar) wait(op *operation) outcome {
	for op.result == "" {
		s.attempt(slices.MinFunc(s.queue, func(a, b *operation) int { return a.due.Compare(b.due) }))
		s.queue = slices.DeleteFunc(s.queue, func(other *operation) bool { return other.result != "" })
	}
	return op.outcome
}

func (s *sidecar) attempt(op *operation) {
	time.Sleep(time.Until(op.due))
	synctest.Wait()
	ctx, cancel := context.WithTimeout(s.t.Context(), rpcTimeout)
	defer cancel()
	switch err := op.call(ctx); {
	case err == nil:
		op.outcome = outcome{"ok", time.Since(op.began)}
	case time.Since(op.began) >= timeout:
		logf(s.t, "  %v", err)
		op.outcome = outcome{"FAILED: " + status.Code(err).String(), never}
	default:
		op.due = time.Now().Add(backoff.Delay(time.Second, retryIntervalMax, op.failures))
		op.failures++
	}
}

// retry runs a single RPC as an operation. The response is nil if it timed out.
func retry[Request, Response any](t *testing.T, rpc func(context.Context, Request) (*Response, error), request Request) (response *Response, result outcome) {
	s := &sidecar{t: t}
	result = s.wait(s.add(func(ctx context.Context) (err error) {
		response, err = rpc(ctx, request)
		return err
	}))
	return response, result
}
