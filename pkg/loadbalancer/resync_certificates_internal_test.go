package loadbalancer

import (
	"testing"
	"testing/synctest"
	"time"

	"underlay/pkg/loadbalancer/tree"
)

// A slow Barbican gets one request at a time, and its last result counts until the next one arrives.
func TestCertificateLister_SlowList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l certificateLister
		defer l.running.Wait()
		calls := 0
		list := func() []tree.Certificate {
			calls++
			time.Sleep(90 * time.Second)
			return make([]tree.Certificate, calls)
		}
		for round, want := range []int{0, 0, 1, 1, 1, 2} {
			if got := len(l.latest(t.Context(), list)); got != want {
				t.Errorf("round %d: got the result of call %d, want %d", round, got, want)
			}
			time.Sleep(resyncPeriod)
		}
	})
}
