package session

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"underlay/internal/cloud"
)

func TestAdmission_ByPriority(t *testing.T) {
	closed := make(chan struct{})
	close(closed)
	for name, c := range map[string]struct {
		priority cloud.Priority
		hurry    chan struct{}
		want     time.Duration
	}{
		"urgent":     {cloud.Urgent, nil, 2 * time.Second},
		"normal":     {cloud.Normal, nil, 2 * time.Second},
		"hurried":    {cloud.Background, closed, 2 * time.Second},
		"background": {cloud.Background, nil, 20 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := newAdmission(1, 1, 0)
				read := func(ctx context.Context) {
					if _, err := a.admit(httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)); err != nil {
						t.Error(err)
					}
				}
				var others sync.WaitGroup
				defer others.Wait()
				for range 20 {
					others.Go(func() { read(cloud.WithPriority(t.Context(), cloud.Background, nil)) })
				}
				synctest.Wait()
				began := time.Now()
				read(cloud.WithPriority(t.Context(), c.priority, c.hurry))
				if got := time.Since(began); got != c.want {
					t.Errorf("waited %v, want %v", got, c.want)
				}
			})
		})
	}
}

func TestWriteLimit_FollowsRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var limit writeLimit
		// send begins eight writes, and returns how many are under way at first.
		send := func(took time.Duration, refused bool) int {
			var begun atomic.Int32
			var all sync.WaitGroup
			defer all.Wait()
			for range 8 {
				all.Go(func() {
					done, _ := limit.begin(t.Context())
					begun.Add(1)
					time.Sleep(took)
					done(refused)
				})
			}
			synctest.Wait()
			return int(begun.Load())
		}
		want := func(when string, got, want int) {
			if got != want {
				t.Errorf("%s: got %d writes at once, want %d", when, got, want)
			}
		}
		want("at first", send(time.Second, true), 8)
		began := time.Now()
		want("after refusals", send(time.Minute, false), 1)
		if got := time.Since(began); got != time.Minute+7*slowWrite {
			t.Errorf("slow writes took %v", got)
		}
		for range 3 {
			send(time.Second, false)
		}
		want("after 32 successes", send(time.Second, false), 2)
		time.Sleep(limitLifetime)
		want("after an hour", send(time.Second, false), 8)
	})
}
