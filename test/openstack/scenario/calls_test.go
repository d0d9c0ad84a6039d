package scenario_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/skip"
	"underlay/test/internal/testcluster"
)

// TestBalancers_ListCalls lists every call to a real OpenStack, with the default settings and 24 nodes, while
// Services are deleted and a node joins and leaves. Polls, periodic reads and writes that Octavia refuses depend on the
// machine, so the figures are reported. The tests in pkg/loadbalancer limit the other calls.
func TestBalancers_ListCalls(t *testing.T) {
	skip.Large(t)
	const nodes, services, ports = 24, 5, 2
	on := newTenant(t, http.DefaultClient, account(t))
	if on.client.Endpoint(balancing) == "" {
		skip.Missing(t, "openstack", "this OpenStack has no Octavia")
	}
	s := &balancerSuite{on: on}
	on.openDoor(t)
	t.Cleanup(func() { s.sweep(t) })
	on.bootAll(t, nodes)
	s.World = newWorld(t, on)
	s.identify(t)
	s.Lead()
	s.JoinAll(1, nodes)
	s.Settled(octaviaTime)

	for _, count := range []int{2, 3, 2, 3} {
		name := fmt.Sprint("ports-", count)
		s.serveAll(count, name)
		s.logCalls(t, fmt.Sprintf("A new Service with %d ports is deleted", count), func() { s.forgetAll(t, name) })
	}

	var names []string
	for i := range services {
		names = append(names, fmt.Sprint("web-", i))
	}
	s.serveAll(ports, names...)
	s.logCalls(t, "A node joins five Services", func() {
		s.JoinAll(nodes+1, nodes+1)
		s.untilMembers(services * ports * (nodes + 1))
	})
	s.logCalls(t, "It leaves", func() {
		s.Remove(fmt.Sprint("node-", nodes+1))
		s.untilMembers(services * ports * nodes)
	})
	s.logCalls(t, "Five Services are deleted", func() { s.forgetAll(t, names...) })

	if left, err := on.balancers(t.Context()); err != nil || len(left) > 0 {
		t.Errorf("left load balancers: %+v (%v)", left, err)
	}
	var list struct{ FloatingIPs []floatingIP }
	if on.must(t, http.MethodGet, "network", "/v2.0/floatingips", nil, &list); len(list.FloatingIPs) > 0 {
		t.Errorf("left floating IPs: %+v", list.FloatingIPs)
	}
}

// serveAll creates Services with so many ports, and waits until they have addresses and the calls have ended.
func (s *balancerSuite) serveAll(ports int, names ...string) {
	all := []corev1.ServicePort{testcluster.TCP(80), testcluster.TCP(443), testcluster.TCP(8080)}
	for _, name := range names {
		s.Serve(name, nil, all[:ports]...)
	}
	for _, name := range names {
		s.Address(name)
	}
	s.untilQuiet()
}

// forgetAll deletes the Services at once, and waits until they are gone.
func (s *balancerSuite) forgetAll(t *testing.T, names ...string) {
	t.Helper()
	services := s.Client.CoreV1().Services(metav1.NamespaceDefault)
	for _, name := range names {
		if err := services.Delete(t.Context(), name, metav1.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	s.Until(octaviaTime, "the Services are gone", func(ctx context.Context) bool {
		list, err := services.List(ctx, metav1.ListOptions{})
		return err == nil && !slices.ContainsFunc(list.Items, func(v corev1.Service) bool { return slices.Contains(names, v.Name) })
	})
}

// untilQuiet waits until the product has made no call for five seconds.
func (s *balancerSuite) untilQuiet() {
	count, since := len(s.on.proxy.Calls()), time.Now()
	s.Until(octaviaTime, "the calls have ended", func(context.Context) bool {
		if now := len(s.on.proxy.Calls()); now != count {
			count, since = now, time.Now()
		}
		return time.Since(since) > 5*time.Second
	})
}

// logCalls logs how long work takes, and all calls from its start until the product is quiet.
func (s *balancerSuite) logCalls(t *testing.T, title string, work func()) {
	t.Helper()
	s.on.proxy.Reset()
	began := time.Now()
	work()
	took := time.Since(began)
	s.untilQuiet()
	var lines []string
	for _, call := range s.on.proxy.Calls() {
		line := fmt.Sprint(call.Pattern, " ", call.Status)
		if strings.Contains(call.Pattern, "/lbaas/loadbalancers") && call.Query.Has("fields") {
			line += " (poll)"
		}
		lines = append(lines, line)
	}
	t.Logf("%s: %d calls, %.1f s\n%s", title, len(lines), took.Seconds(), strings.Join(lines, "\n"))
}
