package scenario_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/test/internal/testcluster"
)

// timeSingleService reports how long a new Service with one port waits for its address, and lists its calls. It does so
// three times, because the controller manager learns from each load balancer how long the next one takes. The figures
// depend on the machine, so they are not limited.
func timeSingleService(t *testing.T, s *balancerSuite) {
	for i := range 3 {
		name := fmt.Sprint("single-", i)
		s.on.proxy.Reset()
		began := time.Now()
		s.Serve(name, nil, testcluster.TCP(80))
		for len(s.Service(name).Status.LoadBalancer.Ingress) == 0 {
			if time.Since(began) > octaviaTime {
				t.Fatalf("Service %s has no address after %s", name, octaviaTime)
			}
			time.Sleep(50 * time.Millisecond) // Until would poll too rarely for this measurement.
		}
		took := time.Since(began)
		s.UntilEnsured(name, 1)
		var calls []string
		for _, call := range s.on.proxy.Calls() {
			calls = append(calls, call.Pattern)
		}
		t.Logf("Service %s has its address after %.1f s, with %d calls:\n%s", name, took.Seconds(), len(calls), strings.Join(calls, "\n"))
		s.Forget(name)
	}
}

// joinFiveServices counts the calls for a node that joins five Services of two ports each. The number
// of polls depends on how fast Octavia is, so they are reported and not limited.
func joinFiveServices(t *testing.T, s *balancerSuite) {
	const services, pools = 5, 10
	for i := range services {
		s.Serve(fmt.Sprint("web-", i), nil, testcluster.TCP(80), testcluster.TCP(443))
	}
	for i := range services {
		s.Address(fmt.Sprint("web-", i))
		s.UntilEnsured(fmt.Sprint("web-", i), 1)
	}
	nodes, err := s.Client.CoreV1().Nodes().List(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	next := len(nodes.Items) + 1
	s.untilMembers(pools * len(nodes.Items))
	// The next check for drift reads what has just been created, which is not the node's cost.
	s.on.proxy.Reset()
	calm, counted := time.Now(), 0
	s.Until(octaviaTime, "a check for drift has ended", func(context.Context) bool {
		if now := len(s.on.proxy.Calls()); now != counted {
			calm, counted = time.Now(), now
		}
		return s.on.proxy.Count("GET /v2.0/floatingips") > 0 && time.Since(calm) > 3*time.Second
	})

	s.on.proxy.Reset()
	began := time.Now()
	s.JoinAll(next, next)
	s.untilMembers(pools * next)
	s.Settled(octaviaTime)
	calls, seen := s.on.proxy.Calls(), map[string]int{}
	writes := 0
	for _, call := range calls {
		seen[fmt.Sprint(call.Pattern, " ", call.Status)]++
		projectBusy := call.Status == http.StatusServiceUnavailable
		if call.Method != http.MethodGet && strings.Contains(call.Pattern, "/lbaas/") && !projectBusy {
			writes++
		}
	}
	t.Logf("%d calls in %.0f s: %v", len(calls), time.Since(began).Seconds(), seen)
	if writes != pools {
		t.Errorf("got %d writes to Octavia, want one for each of %d pools", writes, pools)
	}
}

// untilMembers waits until all load balancers are ACTIVE and have so many members together.
func (s *balancerSuite) untilMembers(want int) {
	s.Until(octaviaTime, fmt.Sprintf("the pools have %d members", want), func(ctx context.Context) bool {
		var list struct {
			Pools []struct{ Members []struct{} }
		}
		if s.on.client.Do(ctx, http.MethodGet, balancing, "/v2/lbaas/pools", nil, &list) != nil {
			return false
		}
		got := 0
		for _, pool := range list.Pools {
			got += len(pool.Members)
		}
		if got != want {
			return false
		}
		all, err := s.on.balancers(ctx)
		return err == nil && !slices.ContainsFunc(all, func(b balancer) bool { return b.Status != "ACTIVE" })
	})
}
