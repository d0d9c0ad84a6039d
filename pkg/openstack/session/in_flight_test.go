package session

import (
	"context"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"underlay/internal/cloud"
)

func withSlots(n int) func(*Options) { return func(o *Options) { o.MaxInFlight = n } }

// slowCloud answers each request after a delay.
func slowCloud(delay time.Duration) *script {
	return &script{Service: func(int, *http.Request) (*http.Response, error) {
		time.Sleep(delay)
		return routerAnswer(), nil
	}}
}

// readAtOnce starts n reads that must succeed.
func (c client) readAtOnce(ctx context.Context, t *testing.T, n int) *sync.WaitGroup {
	var reads sync.WaitGroup
	for range n {
		reads.Go(func() {
			if _, err := c.Router(ctx, "r1"); err != nil {
				t.Error(err)
			}
		})
	}
	return &reads
}

func TestMaxInFlight_QueuesOutsideTheTimeoutAndWritesGoFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const delay = 5 * time.Second
		c, began := newTestClient(t, slowCloud(delay), withSlots(2)), time.Now()
		reads := c.readAtOnce(cloud.WithPriority(t.Context(), cloud.Normal, nil), t, 19)
		synctest.Wait()
		if err := c.SetRoutes(t.Context(), "r1"); err != nil || time.Since(began) != 2*delay {
			t.Errorf("the write returned %v after %s, want nil after %s", err, time.Since(began), 2*delay)
		}
		if reads.Wait(); time.Since(began) != 10*delay {
			t.Errorf("20 requests took %s, want %s", time.Since(began), 10*delay)
		}
	})
}

func TestMaxInFlight_UnsentRequestFreesItsSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTestClient(t, slowCloud(0), withSlots(1), func(o *Options) { o.RequestsPerSecond, o.Burst = 0.1, 1 })
		c.readAtOnce(t.Context(), t, 1).Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := c.Router(ctx, "r1"); err == nil {
			t.Error("the rate limit was exceeded")
		}
		c.readAtOnce(t.Context(), t, 1).Wait()
	})
}

func TestMaxInFlight_QueuePausesAfter429(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api := &script{Service: func(n int, _ *http.Request) (*http.Response, error) {
			time.Sleep(time.Millisecond)
			if n == 1 {
				return answer(http.StatusTooManyRequests, "{}"), nil
			}
			return routerAnswer(), nil
		}}
		newTestClient(t, api, withSlots(1)).readAtOnce(t.Context(), t, 5).Wait()
		if got := api.Gaps()[0]; got < minQueuePause {
			t.Errorf("the next request came after %s, want at least %s", got, minQueuePause)
		}
	})
}

func TestMaxInFlight_RetriesOnly429ForMinutes(t *testing.T) {
	for name, c := range map[string]struct {
		slots, status int
		least, most   time.Duration
	}{
		"429":              {1, http.StatusTooManyRequests, throttlePatience, throttlePatience + 10*time.Second},
		"503":              {1, http.StatusServiceUnavailable, 0, 10 * time.Second},
		"429 and no limit": {0, http.StatusTooManyRequests, 0, 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				api := &script{Service: func(int, *http.Request) (*http.Response, error) { return answer(c.status, "{}", "Retry-After: 1"), nil }}
				began := time.Now()
				err := newTestClient(t, api, withSlots(c.slots)).SetRoutes(t.Context(), "r1")
				if took := time.Since(began); err == nil || took < c.least || took > c.most {
					t.Errorf("got %v after %s, want an error after %s to %s", err, took, c.least, c.most)
				}
			})
		})
	}
}
