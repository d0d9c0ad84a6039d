//go:build linux

package ovn_test

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"underlay/internal/lists"
	"underlay/internal/poll"
)

const (
	// giveUpTime is how long a client waits for a connection or an answer. HAProxy tries another member after five
	// seconds, so a request that is late can be told from one that fails.
	giveUpTime = 15 * time.Second
	// connectPause is the time between two new connections to a Service.
	connectPause = 200 * time.Millisecond
	// openConnections is the number of connections to a Service that stay open. Each sends one request a second.
	openConnections = 20
)

// attempt is one request.
type attempt struct {
	sent   time.Time
	took   time.Duration
	answer string
}

func timed(request func() string) attempt {
	sent := time.Now()
	answer := request()
	return attempt{sent: sent, took: time.Since(sent), answer: answer}
}

func (a attempt) hasFailed() bool { return a.answer == failed }

// isLost reports whether the request got no answer within requestTime.
func (a attempt) isLost() bool { return a.hasFailed() || a.took >= requestTime }

// longConnection is a connection that was open before the operation.
type longConnection struct {
	node string
	// ended is when the first request without an answer was sent, or zero.
	ended time.Time
}

// traffic is what the clients see during one operation. The maps have the names of Services as keys.
type traffic struct {
	// mayLoseUntil is set by an unplanned operation. Connections that are opened before then can be lost.
	mayLoseUntil time.Time

	clients sync.WaitGroup
	long    map[string][]*longConnection
	mu      sync.Mutex
	fresh   map[string][]attempt
}

// controlName is the key of the requests that pass no load balancer.
const controlName = "control"

// measure runs an operation under traffic. It logs what each Service loses, and checks that against the guarantees.
func (u *upkeep) measure(name string, operation func(*traffic)) {
	u.note("=== " + name)
	for _, m := range u.machines {
		m.cordoned, m.died = time.Time{}, time.Time{}
	}
	tr := &traffic{long: map[string][]*longConnection{}, fresh: map[string][]attempt{}}
	ctx, stop := context.WithCancel(u.t.Context())
	defer tr.clients.Wait()
	defer stop()
	u.operations++
	for _, s := range u.services {
		// OVN remembers the member of a connection that it has cut, and sends a later connection from the same address
		// and port there too. So the open connections of each operation come from an address of their own.
		long := u.otherClient(s.client, 100+u.operations)
		for range openConnections {
			request, hangUp := long.connect()
			defer hangUp()
			if tr.keepOpen(ctx, s.name, request) == failed {
				u.t.Fatalf("%s does not answer before the operation", s.name)
			}
		}
		tr.keepConnecting(ctx, s.name, s.client)
	}
	tr.keepConnecting(ctx, controlName, u.control)

	operation(tr)
	time.Sleep(afterTime)
	stop()
	tr.clients.Wait()

	load, err := os.ReadFile("/proc/loadavg")
	must(u.t, err)
	u.t.Logf("control: %s; load average %s", describe(tr.fresh[controlName]), strings.Fields(string(load))[:2])
	for _, s := range u.services {
		u.t.Logf("%s: new: %s", s.name, describe(tr.fresh[s.name]))
		u.checkNewConnections(tr, s)
		u.checkOpenConnections(tr, s)
	}
}

// keepConnecting opens connections at a fixed rate, however long they take.
func (tr *traffic) keepConnecting(ctx context.Context, name string, c client) {
	tr.clients.Go(func() {
		for poll.Sleep(ctx, connectPause) == nil {
			tr.clients.Go(func() {
				a := timed(c.request)
				tr.mu.Lock()
				defer tr.mu.Unlock()
				tr.fresh[name] = append(tr.fresh[name], a)
			})
		}
	})
}

// keepOpen sends requests over a connection until one fails, and returns the first answer.
func (tr *traffic) keepOpen(ctx context.Context, name string, request func() string) string {
	c := &longConnection{node: request()}
	tr.long[name] = append(tr.long[name], c)
	tr.clients.Go(func() {
		for poll.Sleep(ctx, time.Second) == nil {
			if a := timed(request); a.hasFailed() {
				c.ended = a.sent
				return
			}
		}
	})
	return c.node
}

// busiestNode returns the node that has open connections of the most Services.
func (tr *traffic) busiestNode() string {
	services := map[string]int{}
	for _, connections := range tr.long {
		for node := range byNode(connections) {
			services[node]++
		}
	}
	return slices.MaxFunc(slices.Sorted(maps.Keys(services)), func(a, b string) int { return services[a] - services[b] })
}

func byNode(connections []*longConnection) map[string][]*longConnection {
	all := map[string][]*longConnection{}
	for _, c := range connections {
		all[c.node] = append(all[c.node], c)
	}
	return all
}

// hasStalled reports whether a request of the control, sent at about the same time, was lost too.
func (tr *traffic) hasStalled(a attempt) bool {
	return slices.ContainsFunc(tr.fresh[controlName], func(c attempt) bool {
		return c.isLost() && c.sent.Sub(a.sent).Abs() < requestTime
	})
}

func (u *upkeep) checkNewConnections(tr *traffic, s measuredService) {
	unexpected := lists.Filter(tr.fresh[s.name], func(a attempt) bool {
		return a.isLost() && a.sent.After(tr.mayLoseUntil) && !tr.hasStalled(a)
	})
	if len(unexpected) > 0 {
		u.t.Errorf("%s: want no loss of these new connections: %s", s.name, describe(unexpected))
	}
}

// checkOpenConnections allows a connection to end when its node dies. If the provider cannot drain, it can also end when
// its node is cordoned.
func (u *upkeep) checkOpenConnections(tr *traffic, s measuredService) {
	var results []string
	nodes := byNode(tr.long[s.name])
	for _, node := range slices.Sorted(maps.Keys(nodes)) {
		m, causes := u.machines[node], map[string]int{}
		for _, c := range nodes[node] {
			// A request can be under way when the node changes.
			isAfter := func(t time.Time) bool { return !t.IsZero() && c.ended.Add(requestTime).After(t) }
			switch {
			case c.ended.IsZero():
				causes["stayed open"]++
			case isAfter(m.died):
				causes["ended with the node"]++
			case isAfter(m.cordoned) && !s.drains:
				causes[fmt.Sprintf("ended %.0f s after the cordon", c.ended.Sub(m.cordoned).Seconds())]++
			default:
				causes["ended without a cause"]++
				u.t.Errorf("%s: a connection through %s ended at %s", s.name, node, c.ended.Format(time.TimeOnly))
			}
		}
		for _, cause := range slices.Sorted(maps.Keys(causes)) {
			results = append(results, fmt.Sprintf("%d through %s %s", causes[cause], node, cause))
		}
	}
	u.t.Logf("%s: open: %s", s.name, strings.Join(results, ", "))
}

// describe says how many of the requests were lost, and when.
func describe(all []attempt) string {
	lost := lists.Filter(all, attempt.isLost)
	if len(lost) == 0 {
		slowest := slices.MaxFunc(all, func(a, b attempt) int { return int(a.took - b.took) })
		return fmt.Sprintf("lost 0 of %d, the slowest took %.1f s", len(all), slowest.took.Seconds())
	}
	slices.SortFunc(lost, func(a, b attempt) int { return a.sent.Compare(b.sent) })
	failures := len(lists.Filter(lost, attempt.hasFailed))
	return fmt.Sprintf("lost %d of %d (%d failed, %d late) from %s to %s", len(lost), len(all), failures, len(lost)-failures,
		lost[0].sent.Format(time.TimeOnly), lost[len(lost)-1].sent.Format(time.TimeOnly))
}
