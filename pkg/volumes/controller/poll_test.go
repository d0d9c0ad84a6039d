package controller

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"underlay/pkg/volumes/block"
)

// TestPoll_SlowList: of a large project, whose newest volumes
// come last, many calls may wait at once.
func TestPoll_SlowList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		created := time.Now().Add(10 * time.Second)
		pages := 0
		p := newPoller(resource[block.Volume]{
			name: "volume", id: func(v block.Volume) string { return v.ID },
			get: func(_ context.Context, id string) (block.Volume, error) {
				if time.Now().Before(created) {
					return block.Volume{ID: id, Status: block.StatusCreating}, nil
				}
				return block.Volume{ID: id, Status: block.StatusAvailable}, nil
			},
			list: func(ctx context.Context, _ string, _ int) ([]block.Volume, string, error) {
				pages++
				select {
				case <-ctx.Done():
					return nil, "", context.Cause(ctx)
				case <-time.After(12 * time.Second):
					return nil, "more", nil
				}
			},
		})
		began := time.Now()
		ended := make(chan error)
		for _, id := range []string{"a", "b", "c", "d"} {
			go func() {
				_, err := p.await(t.Context(), id, func(v block.Volume) bool { return v.Status == block.StatusAvailable })
				ended <- err
			}()
		}
		for range 4 {
			if err := <-ended; err != nil {
				t.Error(err)
			}
		}
		if took := time.Since(began); took > 45*time.Second || pages > 4 {
			t.Errorf("took %v and %d pages", took, pages)
		}
	})
}
