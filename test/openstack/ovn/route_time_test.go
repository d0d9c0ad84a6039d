//go:build linux

package ovn_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"underlay/internal/nodestate"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	"underlay/test/internal/packets"
	"underlay/test/internal/tenant"
)

// TestOVN_RouteTime reports how long new nodes wait for their routes beside five Services. The time depends on the
// machine, so it is not limited: TestNewNode_RoutedAtOnce in pkg/cloudprovider does that in virtual time.
func TestOVN_RouteTime(t *testing.T) {
	skip.Large(t)
	const nodes, services, runs = 3, 5, 5
	l := &lab{suite: newSuiteWith(t, openCloud(t), "lb-provider=ovn", packets.PodsCIDR), t: t, proxies: map[int32]bool{}}
	l.Lead()
	l.JoinAll(1, nodes)
	l.Settled(settleTime)
	for i := range services {
		l.create(fmt.Sprint("web-", i), nil, 80, 443)
	}
	for i := range services {
		l.Address(fmt.Sprint("web-", i))
	}
	for n := nodes + 1; n <= nodes+runs; n++ {
		l.settled()
		name := fmt.Sprint("node-", n)
		changes, err := l.Client.CoreV1().Nodes().Watch(t.Context(), metav1.ListOptions{FieldSelector: "metadata.name=" + name})
		if err != nil {
			t.Fatal(err)
		}
		defer changes.Stop()
		timed := make(chan joinTimes, 1)
		go func() { timed <- timeJoin(changes) }()
		l.JoinAll(n, n)
		l.Until(settleTime, name+" is initialized and open", func(context.Context) bool { return len(timed) > 0 })
		got := <-timed
		t.Logf("%s after its registration: pod CIDR %.2f s, route, address pair and NetworkUnavailable=False %.2f s, initialized %.2f s",
			name, got.podCIDR.Seconds(), got.open.Seconds(), got.initialized.Seconds())

		all, err := l.cloud.Routes(t.Context(), l.cloud.Net.RouterID)
		podCIDR := l.node(t, name).Spec.PodCIDR
		if got.open == 0 || !slices.ContainsFunc(all, func(r tenant.Route) bool { return r.Destination == podCIDR }) {
			t.Errorf("got the routes %v (%v), want one for %s on an open node", all, err, podCIDR)
		}
	}
}

// joinTimes are the times from a Node's registration; 0 for what was not seen.
type joinTimes struct{ podCIDR, open, initialized time.Duration }

// timeJoin follows one Node until it can get pods, or the watch ends.
func timeJoin(changes watch.Interface) (times joinTimes) {
	var registered time.Time
	note := func(at *time.Duration, reached bool) {
		if reached && *at == 0 {
			*at = time.Since(registered)
		}
	}
	for change := range changes.ResultChan() {
		node, ok := change.Object.(*corev1.Node)
		if !ok {
			continue
		}
		if registered.IsZero() {
			registered = time.Now()
		}
		note(&times.podCIDR, node.Spec.PodCIDR != "")
		note(&times.open, kubetest.Condition(node, corev1.NodeNetworkUnavailable) == corev1.ConditionFalse)
		note(&times.initialized, !nodestate.Uninitialized(node))
		if times.open > 0 && times.initialized > 0 {
			break
		}
	}
	return times
}
