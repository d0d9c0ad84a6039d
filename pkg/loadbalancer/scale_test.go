package loadbalancer_test

import (
	"fmt"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	kubetesting "k8s.io/client-go/testing"

	"underlay/internal/testing/skip"
)

// TestScale_FiveHundredServices holds the calls of a large cluster, phase by
// phase. docs/developing/performance.md#cluster-size has what the same costs the whole process.
func TestScale_FiveHundredServices(t *testing.T) {
	skip.Large(t)
	const services, nodes, ports = 500, 50, 2
	// lists is more than what many Services share while they wait for their turn at
	// 20 calls a second: a list is at most five seconds old, and one of 1,000 pools
	// has two pages.
	const lists = 200
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, nodes, on("198.18.0.0/16"))
		// Nobody reads the framework's events here, and they are a third of the work.
		w.kube.PrependReactor("*", "events", func(kubetesting.Action) (bool, runtime.Object, error) { return true, &v1.Event{}, nil })
		process := w.start()
		for i := range services {
			w.service(fmt.Sprintf("web-%d", i), nil, tcp(80), tcp(443))
		}
		w.settle(5 * time.Minute)
		pass(30 * time.Second)
		w.spent("all made", 2*services+lists, 2*services) // the load balancer and its floating IP

		w.cloud.ResetCalls()
		pass(4 * time.Minute)
		w.atRest(4 * time.Minute)
		w.cloud.ResetCalls()

		w.join(nodes)
		pass(2 * time.Minute)
		w.spent("a node joins", 2*services*ports+lists, services*ports)

		w.leave(0)
		pass(2 * time.Minute)
		w.spent("a node leaves", 2*services*ports+lists, services*ports)

		process.end()
		w.cloud.ResetCalls()
		process = w.start()
		pass(90 * time.Second)
		w.spent("restart", services*ports+20+census, 0)
		process.end()
	})
}

// spent checks the number of calls since its last call, and the number of writes among them, against limits.
func (f *fixture) spent(what string, calls, writes int) {
	f.t.Helper()
	all, polls := f.calls(), 0
	for _, call := range all {
		if isPoll(call) {
			polls++
		}
	}
	f.t.Logf("%-20s %4d calls, %4d of them writes, and %2d polls", what, len(all)-polls, len(f.writes()), polls)
	if len(all)-polls > calls || len(f.writes()) > writes {
		f.t.Errorf("%s: got %d calls and %d writes, want at most %d and %d", what, len(all)-polls, len(f.writes()), calls, writes)
	}
	f.cloud.ResetCalls()
}
