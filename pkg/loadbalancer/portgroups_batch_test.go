package loadbalancer_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

const writePort = "PUT /v2.0/ports/*"

// slowPorts is a Neutron whose port updates take a second.
var slowPorts = simulator.LatencyProfile{
	Read: 20 * time.Millisecond, Write: 50 * time.Millisecond, Calls: map[string]time.Duration{writePort: time.Second},
}

// serveMany creates Services that are named by a prefix and a number.
func (f *fixture) serveMany(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint(prefix, i))
		f.service(names[i], nil, tcp(int32(100+i)))
	}
	return names
}

// Each Service puts its group on the port of a new node, before it writes its members.
func TestPortGroups_PodsDoNotWaitForNewNodes(t *testing.T) {
	for nodes, most := range map[int]struct {
		wait   time.Duration
		writes int // of each port
	}{1: {5 * time.Second, 5}, 6: {8 * time.Second, 10}} {
		t.Run(fmt.Sprint(nodes, " nodes join"), func(t *testing.T) {
			if nodes > 1 {
				skip.Slow(t)
			}
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 2, configured("manage-security-groups=true"))
				p := w.start()
				defer p.end()
				others := w.serveMany("web-", 52)
				var direct []string
				for i := range 8 {
					direct = append(direct, fmt.Sprint("direct-", i))
					w.pods(direct[i], "10.244.0.2", "10.244.1.2")
					w.service(direct[i], withoutNodePorts)
				}
				w.settle(5 * time.Minute)
				pass(time.Minute)
				w.cloud.SetLatency(slowPorts)

				w.cloud.ResetCalls()
				for i := range nodes {
					w.join(2 + i)
				}
				pass(2 * time.Second)
				for _, name := range direct {
					w.pods(name, "10.244.1.2")
				}
				w.within(most.wait, "the ended pods stop being members", func() bool {
					return !slices.ContainsFunc(direct, func(name string) bool { return !w.hasOneMember(name) })
				})
				pass(30 * time.Second)
				if got := w.cloud.Count(writePort); got > most.writes*nodes {
					t.Errorf("got %d writes of ports, want at most %d for each new node", got, most.writes)
				}
				t.Logf("%d writes of ports", w.cloud.Count(writePort))
				for _, name := range others {
					if wrong := w.flaw(name) + w.groupFlaw(name); wrong != "" {
						t.Errorf("%s: %s", name, wrong)
					}
				}
			})
		})
	}
}

func TestPortGroups_CreateBudget(t *testing.T) {
	const nodes = 20
	life(t, nodes, []string{"manage-security-groups=true"}, nil, func(t *testing.T, w *fixture, _ *process) {
		pass(time.Minute)
		w.cloud.ResetCalls()
		w.service("new", nil, tcp(81), tcp(82))
		w.settle(time.Minute)
		pass(10 * time.Second)
		w.budget(nodes + 16 + resync + 1) // a resync lists the groups, too
	})
}

// groupRefuser answers as Neutron does to a port update with a group that does not fit the port.
type groupRefuser struct {
	next  http.RoundTripper
	group atomic.Pointer[string]
}

func (g *groupRefuser) RoundTrip(r *http.Request) (*http.Response, error) {
	group := g.group.Load()
	if group == nil || r.Method != http.MethodPut || !strings.Contains(r.URL.Path, "/ports/") {
		return g.next.RoundTrip(r)
	}
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	if !bytes.Contains(body, []byte(*group)) {
		return g.next.RoundTrip(r)
	}
	const answer = `{"NeutronError": {"type": "SecurityGroupConflict", "message": "Cannot apply both stateful and stateless groups"}}`
	return &http.Response{
		StatusCode: http.StatusConflict, Header: http.Header{"Content-Type": {"application/json"}},
		Body: io.NopCloser(strings.NewReader(answer)), Request: r,
	}, nil
}

func TestPortGroups_RefusedGroupHoldsNoOther(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2, configured("manage-security-groups=true"))
		refuser := &groupRefuser{}
		w.through = func(next http.RoundTripper) http.RoundTripper {
			refuser.next = next
			return refuser
		}
		p := w.start()
		defer p.end()
		others := w.serveMany("web-", 12)
		w.service("odd", nil)
		w.settle(3 * time.Minute)
		for _, group := range w.cloud.SecurityGroups() {
			if strings.HasSuffix(group.Name, "-shop-odd") {
				refuser.group.Store(&group.ID)
			}
		}
		w.cloud.SetLatency(slowPorts)

		w.join(2)
		pass(15 * time.Second)
		if w.groupFlaw("odd") == "" {
			t.Error("the refused group is on the port")
		}
		for _, name := range others {
			if wrong := w.flaw(name) + w.groupFlaw(name); wrong != "" {
				t.Errorf("%s: %s", name, wrong)
			}
		}
	})
}

func TestPortGroups_NoWriteAfterStop(t *testing.T) {
	life(t, 2, []string{"manage-security-groups=true"}, nil, func(t *testing.T, w *fixture, p *process) {
		w.cloud.AddFault(simulator.Fault{Match: writePort, Status: http.StatusTooManyRequests, RetryAfter: 20 * time.Second, Times: 1})
		w.join(2)
		pass(5 * time.Second)
		p.end()
		pass(time.Minute)
		if got := w.cloud.Count(writePort); got != 1 {
			t.Errorf("got %d writes of the port, want only the one before the stop", got)
		}
	})
}
