package loadbalancer_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
)

// ports makes P ports.
func ports(n int) []v1.ServicePort {
	var all []v1.ServicePort
	for i := range n {
		all = append(all, tcp(int32(80+i)))
	}
	return all
}

// The two lists of a resync may fall into any span of a test, or once more in one of over 50 seconds.
const resync = 2

// TestBudgets limits the number of all calls but polls for each stage of a Service's life. An earlier Service warms
// the caches, such as networks and the API version.
func TestBudgets(t *testing.T) {
	for _, p := range []int{1, 2, 5} {
		t.Run(fmt.Sprintf("%d ports", p), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 4)
				process := w.start()
				w.service("before", nil)
				w.settle(time.Minute)
				pass(time.Minute) // The next resync reads it again.

				w.cloud.ResetCalls()
				w.service("web", nil, ports(p)...)
				w.settle(time.Minute)
				pass(20 * time.Second)
				w.budget(8 + resync) // with the call that our own annotations cause

				for range 3 {
					w.cloud.ResetCalls()
					w.change("web", func(s *v1.Service) { s.Annotations["touched"] += "." })
					pass(10 * time.Second)
					w.budget(2 + resync)
				}

				w.cloud.ResetCalls()
				w.change("web", func(s *v1.Service) { s.Spec.Ports = append(s.Spec.Ports, tcp(8443)) })
				pass(time.Minute)
				w.budget(7 + 3 + resync) // pool, members, listener
				if got := len(w.balancer("web").Listeners); got != p+1 {
					t.Errorf("got %d listeners, want %d", got, p+1)
				}
				w.change("web", func(s *v1.Service) { s.Spec.Ports = s.Spec.Ports[:p] })
				pass(time.Minute)

				w.cloud.ResetCalls()
				w.delete("web")
				w.settle(time.Minute)
				w.budget(6 + resync)
				process.end()
			})
		})
	}
}

// TestBudget_NodeChurn: a write and a read per pool; lists and polls are shared.
func TestBudget_NodeChurn(t *testing.T) {
	for _, c := range []struct{ services, ports int }{{1, 1}, {1, 4}, {5, 2}, {10, 1}, {10, 3}} {
		t.Run(fmt.Sprintf("%d Services of %d ports", c.services, c.ports), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 3)
				process := w.start()
				for i := range c.services {
					w.service(fmt.Sprintf("web-%d", i), nil, ports(c.ports)...)
				}
				w.settle(2 * time.Minute)
				w.join(3) // from what creation left
				pass(time.Minute)
				for _, change := range []func(){func() { w.join(4) }, func() { w.leave(0) }} {
					w.cloud.ResetCalls()
					began := time.Now()
					change()
					pass(time.Minute)
					w.budget(2*c.services*c.ports + 9 + resync)
					w.wroteMembers(5 * c.services * c.ports)
					all := slices.DeleteFunc(w.cloud.Calls(), func(c simulator.Call) bool { return c.Method == http.MethodGet })
					last := all[len(all)-1].At.Sub(began)
					if most := time.Duration(c.ports)*5*time.Second + 5*time.Second; last > most {
						t.Errorf("took %v, want at most %v: Services are not served side by side", last, most)
					}
				}
				if got := len(w.balancer("web-0").Pools[0].Members); got != 4 {
					t.Errorf("got %d members, want 4", got)
				}
				process.end()
			})
		})
	}
}

// TestBudget_NodeFloatingIPs: they are not fixed addresses of any port, so a list of ports does not lack them.
func TestBudget_NodeFloatingIPs(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 2)
		process := w.start()
		w.changeNode(0, func(n *v1.Node) {
			n.Status.Addresses = append(n.Status.Addresses, v1.NodeAddress{Type: v1.NodeExternalIP, Address: "198.51.100.7"})
		})
		w.service("web", nil)
		w.settle(time.Minute)
		pass(6 * time.Minute)
		w.cloud.ResetCalls()
		w.change("web", touch)
		pass(10 * time.Second)
		w.budget(4)
		if got := w.cloud.Count("GET /v2.0/ports"); got > 0 {
			t.Errorf("ports were listed %d times, want none", got)
		}
		process.end()
	})
}

// TestRestart_WithinBudget: a new leader reads the project once, and the members of each pool.
func TestRestart_WithinBudget(t *testing.T) {
	skip.Large(t)
	for _, services := range []int{1, 10, 100} {
		t.Run(fmt.Sprintf("%d Services", services), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newFixture(t, 3)
				process := w.start()
				for i := range services {
					w.service(fmt.Sprintf("web-%d", i), nil, tcp(80), tcp(443))
				}
				w.settle(5 * time.Minute)
				process.end()
				w.cloud.ResetCalls()
				process = w.start()
				pass(time.Minute)
				w.budget(8 + 2*services + resync + census)
				w.readOnly()
				process.end()
			})
		})
	}
}

// TestBudget_Idle, whatever the number of Services. Those of the whole controller manager
// are counted in pkg/cloudprovider.
func TestBudget_Idle(t *testing.T) {
	skip.Large(t)
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 3)
		process := w.start()
		for i := range 50 {
			w.service(fmt.Sprintf("web-%d", i), nil)
		}
		w.settle(5 * time.Minute)
		pass(10 * time.Minute) // the first resync looks for more
		w.cloud.ResetCalls()
		pass(15 * time.Minute)
		w.atRest(15 * time.Minute)
		process.end()
	})
}

// atRest checks the calls of a time without changes: two lists for each resync,
// and every ten minutes networks and subnets.
func (f *fixture) atRest(d time.Duration) {
	f.t.Helper()
	if got, most := f.cloud.Count("*"), int(d/time.Minute)*7/2; got > most {
		f.t.Errorf("got %d calls in %v, want at most %d", got, d, most)
	}
	f.readOnly()
}

// TestHundredServicesAtOnce on a cloud whose amphorae take 75 seconds.
func TestHundredServicesAtOnce(t *testing.T) {
	skip.Large(t)
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 3)
		w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 75 * time.Second, Update: 2 * time.Second, Delete: 5 * time.Second})
		process := w.start()
		for i := range 100 {
			w.service(fmt.Sprintf("web-%d", i), nil)
		}
		w.settle(120 * time.Second)
		all := w.calls()
		polls := len(all) - len(slices.DeleteFunc(slices.Clone(all), isPoll))
		t.Logf("%d calls, %d of them polls", len(all), polls)
		if polls > 60 {
			t.Errorf("got %d polls for 100 Services that wait at the same time", polls)
		}
		process.end()
	})
}

// wroteMembers checks how many members Octavia had to create, update or delete since the last reset.
func (f *fixture) wroteMembers(want int) {
	f.t.Helper()
	if got := f.cloud.MembersWritten(); got != want {
		f.t.Errorf("got %d members written, want %d:\n%s", got, want, strings.Join(f.writes(), "\n"))
	}
}

// readOnly checks that nothing was written since the last reset.
func (f *fixture) readOnly() {
	f.t.Helper()
	if writes := f.writes(); len(writes) > 0 {
		f.t.Errorf("got writes:\n%s", strings.Join(writes, "\n"))
	}
}

// writes are the calls since the last reset that change something.
func (f *fixture) writes() []string {
	return slices.DeleteFunc(f.calls(), func(call string) bool { return strings.HasPrefix(call, "GET ") })
}

// census is the list of certificates that the first resync of a process makes.
const census = 1
