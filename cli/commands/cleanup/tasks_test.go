package cleanup

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/cli/connect"
	simulator "underlay/sandbox/openstack"
)

func taskThatTakes(d time.Duration) *task {
	return &task{do: func(ctx context.Context) error {
		select {
		case <-time.After(d):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}}
}

func TestRun_StepWaitsWhileOthersSucceed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var queued []*task // the cloud finishes one each minute
		for i := range 20 {
			queued = append(queued, taskThatTakes(time.Duration(i+1)*time.Minute))
		}
		stuck, later := taskThatTakes(time.Hour), taskThatTakes(time.Minute)
		work, began := &cleanupPlan{stepTimeout: 2 * time.Minute}, time.Now()
		work.addPhases(append(queued, stuck))
		work.addPhases([]*task{later})
		work.run(t.Context(), connect.NewWatchdog(io.Discard), io.Discard, func(*task) {})
		if work.count(done) != 21 || time.Since(began) != 23*time.Minute || !strings.Contains(stuck.err.Error(), "--timeout") {
			t.Errorf("got %d steps done after %s, and %v", work.count(done), time.Since(began), stuck.err)
		}
	})
}

func TestRun_BeginsNoStepAfterTimeout(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	work := &cleanupPlan{stepTimeout: time.Minute}
	work.addPhases([]*task{{do: func(context.Context) error { return nil }}})
	if work.run(ctx, connect.NewWatchdog(io.Discard), io.Discard, func(*task) {}); work.count(failed) != 1 {
		t.Errorf("got %s", work.summary())
	}
}

func TestRetryUnfinished_OnlyDriverTimeoutIsRepeatedWithoutLimit(t *testing.T) {
	for code, want := range map[codes.Code]int{codes.DeadlineExceeded: 3 * deletionTries, codes.Aborted: deletionTries, codes.Internal: 1} {
		synctest.Test(t, func(t *testing.T) {
			calls := 0
			_ = retryUnfinished(func(context.Context) error {
				if calls++; calls == 3*deletionTries {
					return nil
				}
				return status.Error(code, "still deleting")
			})(t.Context())
			if calls != want {
				t.Errorf("%s: got %d calls, want %d", code, calls, want)
			}
		})
	}
}

func TestVolumes_DeletionsFollowTheirChecksPromptly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		w.Cloud.SetVolumeQuota(w.Cloud.ProjectID(), "volumes", -1)
		for i := range parallelChains {
			w.Volume(fmt.Sprint("data-", i), blue.UID)
		}
		w.Cloud.SetVolumePace(simulator.VolumePace{Delete: 10 * time.Minute})
		w.Cloud.SetLatency(simulator.LatencyProfile{Read: 50 * time.Millisecond})
		if code, out := w.cleanup(Options{ClusterID: blue.UID, DeleteVolumes: true, Yes: true}); code != 0 {
			t.Fatalf("got exit code %d and\n%s", code, out)
		}
		checked := map[string]time.Time{}
		for _, call := range w.Cloud.Calls() {
			first, seen := checked[call.Path]
			if !seen {
				checked[call.Path] = call.At
			} else if delay := call.At.Sub(first); call.Method == http.MethodDelete && delay > 10*time.Second {
				t.Fatalf("a deletion came %s after its check", delay)
			}
		}
	})
}
