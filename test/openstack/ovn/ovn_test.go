//go:build linux

// Package ovn_test sends packets through a real OpenStack: Neutron with ML2/OVN and
// Octavia's provider ovn, as make test-ovn starts them. Servers are network namespaces,
// and so are the addresses of pods on them; all that is between them is the cloud's.
// The tests TestAmphora_… need real amphorae as well, as make test-amphora starts them.
package ovn_test

import (
	"fmt"
	"net/netip"
	"os"
	"testing"
	"time"

	"underlay/internal/testing/skip"
	"underlay/test/internal/hosts"
	"underlay/test/internal/packets"
	"underlay/test/internal/tenant"
)

// openCloud makes the tenant's network, or ends the test where there is no OpenStack with OVN.
func openCloud(t *testing.T) *packets.Cloud {
	t.Helper()
	if os.Getenv(packets.Namespaces) == "" || os.Getenv(hosts.Variable) != "" || skip.Meant("ovn") {
		skip.Missing(t, "ovn", "needs an OpenStack with OVN; `make test-ovn` starts one")
	}
	return packets.OpenCloud(t, "")
}

// TestOVN_PodPath needs nothing of ours: it shows that this cloud drops what clouds drop.
func TestOVN_PodPath(t *testing.T) {
	c := openCloud(t)
	var pods []packets.Pod
	var servers []tenant.Server
	for i, name := range []string{"server-1", "server-2"} {
		server, err := c.Client.Boot(t.Context(), name, c.Net.ID)
		if err != nil {
			t.Fatal(err)
		}
		if err := c.SetGroups(t.Context(), server.Port.ID, c.Group); err != nil {
			t.Fatal(err)
		}
		on := packets.NewHost(t, name, server.ID)
		on.Serve(t, packets.PodPort)
		pods = append(pods, packets.NewPod(t, on, netip.MustParsePrefix(fmt.Sprintf("10.244.%d.0/24", i+1))))
		servers = append(servers, server)
	}
	route := func(i int) tenant.Route {
		return tenant.Route{Destination: pods[i].Address.String() + "/32", NextHop: servers[i].Address}
	}
	pair := func(i int, pairs ...tenant.Pair) {
		t.Helper()
		if err := c.SetPairs(t.Context(), servers[i].Port.ID, pairs); err != nil {
			t.Fatal(err)
		}
	}
	first, second := pods[0], pods[1]
	answer := first.Address.String() + " asked server-2"
	ask := func() (string, error) { return first.Asks(second.Address) }

	packets.Becomes(t, packets.Soon, servers[0].Address+" asked server-2", func() (string, error) {
		return first.Ask("tcp", netip.Addr{}, fmt.Sprintf("%s:%d", servers[1].Address, packets.PodPort))
	})
	t.Run("without routes and address pairs no packet of a pod arrives", func(t *testing.T) { packets.Becomes(t, packets.Soon, "", ask) })
	t.Run("port security drops what has a route and no address pair", func(t *testing.T) {
		if err := c.AddRoutes(t.Context(), c.Net.RouterID, route(0), route(1)); err != nil {
			t.Fatal(err)
		}
		packets.Becomes(t, packets.Soon, "", ask)
		pair(0, tenant.Pair{Address: first.Address.String()})
		packets.Becomes(t, packets.Soon, "", ask) // the other port drops it
	})
	t.Run("with both it arrives", func(t *testing.T) {
		pair(1, tenant.Pair{Address: second.Address.String()})
		packets.Becomes(t, packets.Soon, answer, ask)
		if err := c.SetRoutes(t.Context(), c.Net.RouterID, nil); err != nil {
			t.Fatal(err)
		}
		packets.Becomes(t, packets.Soon, "", ask)
		begun := time.Now()
		if err := c.AddRoutes(t.Context(), c.Net.RouterID, route(0), route(1)); err != nil {
			t.Fatal(err)
		}
		packets.Becomes(t, packets.Soon, answer, ask)
		t.Logf("%.1f s from the request for the routes to an answer", time.Since(begun).Seconds())
	})
	t.Run("a rule with a remote group lets servers in, and no pods", func(t *testing.T) {
		forbidPods(t, c)
		packets.Becomes(t, packets.Soon, "", ask)
		packets.Becomes(t, packets.Soon, servers[0].Address+" asked server-2", func() (string, error) {
			return first.Ask("tcp", netip.Addr{}, fmt.Sprintf("%s:%d", servers[1].Address, packets.PodPort))
		})
	})
}

// forbidPods removes the rule that lets pods in by their range.
func forbidPods(t *testing.T, c *packets.Cloud) {
	t.Helper()
	groups, err := c.Groups(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, group := range groups {
		for _, rule := range group.Rules {
			if group.ID != c.Group || rule.RemoteCIDR != packets.PodsCIDR.String() {
				continue
			}
			if err := c.DeleteRule(t.Context(), rule.ID); err != nil {
				t.Fatal(err)
			}
			return
		}
	}
	t.Fatalf("no rule lets %s in", packets.PodsCIDR)
}
