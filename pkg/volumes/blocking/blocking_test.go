package blocking_test

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"underlay/pkg/volumes/blocking"
)

func TestCalls_OneBlockedCallForEachKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls blocking.Calls[int]
		thaw := make(chan struct{})
		started := 0
		call := func() (int, error) {
			started++
			<-thaw
			return started, nil
		}
		for range 3 {
			if _, err := calls.Do("frozen", time.Second, call); !errors.Is(err, blocking.ErrTimeout) {
				t.Errorf("got %v, want a timeout", err)
			}
		}
		if _, err := calls.Do("other", time.Second, func() (int, error) { return 0, io.EOF }); !errors.Is(err, io.EOF) {
			t.Errorf("another key: got %v, want its own error", err)
		}
		close(thaw)
		synctest.Wait()
		if got, err := calls.Do("frozen", time.Second, call); got != 2 || err != nil {
			t.Errorf("got call %d and %v, want the second call", got, err)
		}
	})
}
