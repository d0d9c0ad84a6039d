package ovn_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"underlay/test/internal/api"
	"underlay/test/internal/packets"
	"underlay/test/internal/proxy"
)

// counted puts a proxy between the product and the cloud. Call it before the product starts.
func counted(t *testing.T, c *packets.Cloud) *proxy.Proxy {
	t.Helper()
	direct, err := api.Login(t.Context(), http.DefaultClient, api.Account(c.Account))
	if err != nil {
		t.Fatal(err)
	}
	endpoints := map[string]string{}
	for _, service := range []string{"identity", "network", "compute", "load-balancer", "key-manager"} {
		endpoints[service] = direct.Endpoint(service)
	}
	between, err := proxy.New(endpoints)
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(between)
	t.Cleanup(server.Close)
	c.Account.AuthURL = server.URL + "/identity/v3"
	return between
}

// periodic are the reads that recur at rest, too.
var periodic = []string{"GET /v2.0/lbaas/loadbalancers", "GET /v2.0/floatingips", "GET /v2.0/ports", "GET /v2.0/routers/{id}"}

// TestAmphora_JoinCost counts all calls from the moment that the 30th node joins five Services of two
// ports until the product is quiet. How many polls and periodic reads fall into that time depends on how
// fast Octavia is, so they are reported and not limited.
func TestAmphora_JoinCost(t *testing.T) {
	const nodes, services, budget = 30, 5, 35
	c := openAmphoraCloud(t)
	between := counted(t, c)
	l := &lab{suite: newSuiteWith(t, c, "", packets.PodsCIDR), t: t, proxies: map[int32]bool{}}
	l.Lead()
	l.JoinAll(1, nodes-1)
	l.Settled(settleTime)
	for i := range services {
		l.create(fmt.Sprint("web-", i), nil, 80, 443)
	}
	for i := range services {
		l.Address(fmt.Sprint("web-", i))
	}
	l.settled()
	quiet := func(what string, done func() bool) {
		count, since := 0, time.Now()
		l.Until(settleTime, what, func(context.Context) bool {
			if now := len(between.Calls()); now != count {
				count, since = now, time.Now()
			}
			return done() && time.Since(since) > 10*time.Second
		})
	}
	checks := func() int { return between.Count("GET /v2.0/floatingips") }
	between.Reset()
	quiet("a check for drift has ended", func() bool { return checks() > 0 })

	between.Reset()
	l.JoinAll(nodes, nodes)
	const write = "PUT /v2.0/lbaas/pools/{id}/members"
	quiet("the node is in all pools", func() bool { return between.Count(write) >= 2*services })
	l.settled()
	before := checks()
	quiet("the next check for drift has ended", func() bool { return checks() > before })

	seen, polls, recurring, others := map[string]int{}, 0, 0, 0
	for _, call := range between.Calls() {
		seen[fmt.Sprint(call.Pattern, " ", call.Status)]++
		switch {
		case (call.Is("GET /v2.0/lbaas/loadbalancers") || call.Is("GET /v2.0/lbaas/loadbalancers/{id}")) && call.Query.Has("fields"):
			polls++
		case slices.Contains(periodic, call.Pattern):
			recurring++
		default:
			others++
		}
	}
	t.Logf("%d calls, %d periodic reads and %d polls: %v", others, recurring, polls, seen)
	if got := between.Count(write); others > budget || got != 2*services || seen[write+" 202"] != got {
		t.Errorf("got %d calls and %d writes of members, want at most %d, and %d writes that are accepted", others, got, budget, 2*services)
	}
}
