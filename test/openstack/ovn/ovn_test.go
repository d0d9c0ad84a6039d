// Package ovn_test sends packets through a real OpenStack: Neutron with ML2/OVN and
// Octavia's provider ovn, as make test-ovn starts them. Servers are network namespaces,
// and so are the addresses of pods on them; all that is between them is the cloud's.
// The tests TestAmphora_… need real amphorae as well, as make test-amphora starts them.
package ovn_test

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"underlay/test/internal/tenant"
)

// podPort is where everything that stands for a pod answers.
const podPort = 8080

// soon is more than a change takes until packets follow it, on a busy machine.
const soon = time.Minute

// pod is an address on a server that no subnet of the cloud has.
type pod struct {
	host
	address netip.Addr
}

// newPod gives a server the address of a pod.
func newPod(t *testing.T, on host, cidr netip.Prefix) pod {
	t.Helper()
	p := pod{host: on, address: cidr.Masked().Addr().Next()}
	on.ip(t, fmt.Sprintf("addr replace %s/%d dev lo", p.address, p.address.BitLen()))
	return p
}

// asks is a question of a pod to another address, at the port of pods.
func (p pod) asks(to netip.Addr) (string, error) {
	return p.ask("tcp", p.address, netip.AddrPortFrom(to, podPort).String())
}

// becomes waits until an answer is what is wanted; "" is that none comes.
func becomes(t *testing.T, within time.Duration, want string, ask func() (string, error)) {
	t.Helper()
	var got string
	var err error
	for until := time.Now().Add(within); time.Now().Before(until); time.Sleep(100 * time.Millisecond) {
		if got, err = ask(); got == want && (err == nil) == (want != "") {
			return
		}
	}
	t.Fatalf("after %s: got %q (%v), want %q", within, got, err, want)
}

// TestThePathOfPods needs nothing of ours: it shows that this cloud drops what clouds drop.
func TestThePathOfPods(t *testing.T) {
	c, there := openCloud(t)
	if !there {
		return
	}
	var pods []pod
	var servers []tenant.Server
	for i, name := range []string{"server-1", "server-2"} {
		server, err := c.Client.Boot(t.Context(), name, c.net.ID)
		if err != nil {
			t.Fatal(err)
		}
		if err := c.SetGroups(t.Context(), server.Port.ID, c.group); err != nil {
			t.Fatal(err)
		}
		on := newHost(t, name, server.ID)
		on.serve(t, podPort)
		pods = append(pods, newPod(t, on, netip.MustParsePrefix(fmt.Sprintf("10.244.%d.0/24", i+1))))
		servers = append(servers, server)
	}
	route := func(i int) tenant.Route {
		return tenant.Route{Destination: pods[i].address.String() + "/32", NextHop: servers[i].Address}
	}
	pair := func(i int, pairs ...tenant.Pair) {
		t.Helper()
		if err := c.SetPairs(t.Context(), servers[i].Port.ID, pairs); err != nil {
			t.Fatal(err)
		}
	}
	first, second := pods[0], pods[1]
	answer := first.address.String() + " asked server-2"
	ask := func() (string, error) { return first.asks(second.address) }

	becomes(t, soon, servers[0].Address+" asked server-2", func() (string, error) {
		return first.ask("tcp", netip.Addr{}, fmt.Sprintf("%s:%d", servers[1].Address, podPort))
	})
	t.Run("without routes and address pairs no packet of a pod arrives", func(t *testing.T) { becomes(t, soon, "", ask) })
	t.Run("port security drops what has a route and no address pair", func(t *testing.T) {
		if err := c.AddRoutes(t.Context(), c.net.RouterID, route(0), route(1)); err != nil {
			t.Fatal(err)
		}
		becomes(t, soon, "", ask)
		pair(0, tenant.Pair{Address: first.address.String()})
		becomes(t, soon, "", ask) // the other port drops it
	})
	t.Run("with both it arrives", func(t *testing.T) {
		pair(1, tenant.Pair{Address: second.address.String()})
		becomes(t, soon, answer, ask)
		if err := c.SetRoutes(t.Context(), c.net.RouterID, nil); err != nil {
			t.Fatal(err)
		}
		becomes(t, soon, "", ask)
		begun := time.Now()
		if err := c.AddRoutes(t.Context(), c.net.RouterID, route(0), route(1)); err != nil {
			t.Fatal(err)
		}
		becomes(t, soon, answer, ask)
		t.Logf("%.1f s from the request for the routes to an answer", time.Since(begun).Seconds())
	})
	t.Run("a rule with a remote group lets servers in, and no pods", func(t *testing.T) {
		c.forbidPods(t)
		becomes(t, soon, "", ask)
		becomes(t, soon, servers[0].Address+" asked server-2", func() (string, error) {
			return first.ask("tcp", netip.Addr{}, fmt.Sprintf("%s:%d", servers[1].Address, podPort))
		})
	})
}

// forbidPods removes the rule that lets pods in by their range.
func (c *cloud) forbidPods(t *testing.T) {
	t.Helper()
	groups, err := c.Groups(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, group := range groups {
		for _, rule := range group.Rules {
			if group.ID != c.group || rule.RemoteCIDR != podsCIDR.String() {
				continue
			}
			if err := c.DeleteRule(t.Context(), rule.ID); err != nil {
				t.Fatal(err)
			}
			return
		}
	}
	t.Fatalf("no rule lets %s in", podsCIDR)
}
