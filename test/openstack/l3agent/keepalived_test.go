//go:build linux

package l3agent_test

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// onKeepalived are the steps for an HA router. Its routes are keepalived's, and version 2.3.3
// never removes one that has no_track, which Neutron writes. A new next hop goes before the older
// ones, and one that is there already stays where it is. These steps hold the runbook to that:
// when they find no stale route any more, keepalived is mended, and the steps of the other kinds
// apply.
func onKeepalived(c *cluster) {
	for _, remedy := range []struct {
		name string
		try  func(*testing.T, *cluster)
	}{
		{"the operator deletes the stale route", deleteStaleRoutes},
		{"a member disables and enables the router", restartRouter},
	} {
		c.step("a pod CIDR moves to another address", func(t *testing.T, c *cluster) {
			c.replace(t, secondAddress)
			podsToPods(t, c)
		})
		c.step("back at its first address it gets no packets", func(t *testing.T, c *cluster) {
			c.replace(t, firstAddress)
			staysSilent(t, c.ask)
			c.wantStale(t, secondAddress)
		})
		c.step(remedy.name, func(t *testing.T, c *cluster) {
			begun := time.Now()
			remedy.try(t, c)
			podsToPods(t, c)
			t.Logf("pods answer %.0f s after the remedy began", time.Since(begun).Seconds())
			c.untilNoStaleRoutes(t)
		})
	}
	c.step("the route of a deleted node stays in the kernel", func(t *testing.T, c *cluster) {
		c.leave()
		time.Sleep(holdTime)
		c.wantStale(t, firstAddress)
	})
}

func (c *cluster) wantStale(t *testing.T, nextHop string) {
	t.Helper()
	if got := c.staleRoutes(t); len(got) != 1 || !strings.HasSuffix(got[0], " via "+nextHop) {
		t.Fatalf("got stale routes %v, want the one via %s", got, nextHop)
	}
}

func deleteStaleRoutes(t *testing.T, c *cluster) {
	for _, route := range c.staleRoutes(t) {
		// Not del, which fails on the standby: it has no routes.
		_, err := c.cloud.Hosts.IP(t.Context(), c.cloud.Net.RouterID, slices.Concat([]string{"route", "flush"}, strings.Fields(route))...)
		check(t, err)
	}
}

// restartRouter enables the router only when it has stopped forwarding: the agents would
// otherwise see no change.
func restartRouter(t *testing.T, c *cluster) {
	check(t, c.cloud.EnableRouter(t.Context(), c.cloud.Net.RouterID, false))
	c.untilNoStaleRoutes(t)
	check(t, c.cloud.EnableRouter(t.Context(), c.cloud.Net.RouterID, true))
}
