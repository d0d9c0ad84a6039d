//go:build linux

package ovn_test

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"underlay/internal/testing/skip"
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
		if endpoint := direct.Endpoint(service); endpoint != "" {
			endpoints[service] = endpoint
		}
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

func TestAmphora_JoinCost(t *testing.T) { joinCost(t, openAmphoraCloud(t), "", writeMembers) }

func TestOVN_JoinCost(t *testing.T) {
	skip.Large(t)
	joinCost(t, openCloud(t), "lb-provider=ovn", createMember)
}

// joinCost counts all calls from the moment that the 30th node joins five Services of two
// ports until the product is quiet. How many polls and periodic reads fall into that time depends on how
// fast Octavia is, so they are reported and not limited. The same holds for writes that its project lock refuses.
// write is the call that has to add the node. The pools have no limit, so that each of them takes it.
func joinCost(t *testing.T, c *packets.Cloud, keys, write string) {
	const nodes, services, budget = 30, 5, 35
	between := counted(t, c)
	l := &lab{suite: newSuiteWith(t, c, keys+"\nmax-member-nodes=0", packets.PodsCIDR), t: t, proxies: map[int32]bool{}}
	l.Lead()
	l.JoinAll(1, nodes-1)
	l.Settled(settleTime)
	for i := range services {
		l.create(fmt.Sprint("web-", i), nil, 80, 443)
	}
	for i := range services {
		l.AddressWithin(createTime, fmt.Sprint("web-", i))
	}
	l.settled()
	checks := func() int { return between.Count("GET /v2.0/floatingips") }
	between.Reset()
	l.untilQuiet(between, "a check for drift has ended", func() bool { return checks() > 0 })

	between.Reset()
	l.JoinAll(nodes, nodes)
	l.untilQuiet(between, "the node is in all pools", func() bool { return costOf(between).accepted >= 2*services })
	t.Logf("until the node is in all pools: %s", costOf(between))
	l.settled()
	before := checks()
	l.untilQuiet(between, "the next check for drift has ended", func() bool { return checks() > before })

	got := costOf(between)
	t.Logf("with the next check for drift: %s", got)
	if got.accepted != 2*services || got.accepted+got.locked != between.Count(write) {
		t.Errorf("got %d accepted writes of members among %d, want %d and no refusal but 503", got.accepted, between.Count(write), 2*services)
	}
	if calls := got.accepted + got.others; calls > budget {
		t.Errorf("got %d calls besides polls, periodic reads and 503, want at most %d", calls, budget)
	}
}

// untilQuiet waits until a condition holds, and the product has made no call for ten seconds.
func (l *lab) untilQuiet(between *proxy.Proxy, what string, done func() bool) {
	l.t.Helper()
	count, since := 0, time.Now()
	l.Until(settleTime, what, func(context.Context) bool {
		if now := len(between.Calls()); now != count {
			count, since = now, time.Now()
		}
		return done() && time.Since(since) > 10*time.Second
	})
}

// createTime is enough for the 290 members of joinCost. On a slow machine, the provider ovn takes two seconds for each.
const createTime = 20 * time.Minute

const (
	writeMembers = "PUT /v2.0/lbaas/pools/{id}/members"
	createMember = "POST /v2.0/lbaas/pools/{id}/members"
	deleteMember = "DELETE /v2.0/lbaas/pools/{id}/members/{id}"
)

// cost counts calls by their purpose. accepted and locked are the writes of members that got 2xx and 503.
type cost struct {
	all, accepted, locked, polls, recurring, others int
	// kinds counts the same calls by pattern and status.
	kinds map[string]int
}

func costOf(between *proxy.Proxy) cost {
	c := cost{kinds: map[string]int{}}
	for _, call := range between.Calls() {
		c.all++
		c.kinds[fmt.Sprint(call.Pattern, " ", call.Status)]++
		readsBalancers := call.Is("GET /v2.0/lbaas/loadbalancers") || call.Is("GET /v2.0/lbaas/loadbalancers/{id}")
		writesMembers := slices.ContainsFunc([]string{writeMembers, createMember, deleteMember}, call.Is)
		switch {
		case writesMembers && call.Status/100 == 2:
			c.accepted++
		case writesMembers && call.Status == http.StatusServiceUnavailable:
			c.locked++
		case readsBalancers && call.Query.Has("fields"):
			c.polls++
		case slices.Contains(periodic, call.Pattern):
			c.recurring++
		default:
			c.others++
		}
	}
	return c
}

func (c cost) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "%d calls: %d writes of members, %d more that got 503, %d polls, %d periodic reads, %d others",
		c.all, c.accepted, c.locked, c.polls, c.recurring, c.others)
	for _, kind := range slices.Sorted(maps.Keys(c.kinds)) {
		fmt.Fprintf(&text, "\n%4d %s", c.kinds[kind], kind)
	}
	return text.String()
}
