package e2e

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
	simulator "underlay/sandbox/openstack"
)

// A node of another cluster has the route for the pod CIDR that the first node gets.
func TestRoutes_ConflictWithOtherCluster(t *testing.T) {
	skip.Slow(t)
	const cidr, address = "10.244.0.0/24", "192.168.11.250"
	w := newCluster(t, sandbox.Options{})
	other := w.Cloud.AddServer(simulator.ServerSpec{Name: "production", Networks: []simulator.NIC{{NetworkID: w.NetworkID, FixedIPs: []string{address}}}})
	w.Cloud.SetAddressPairs(other.PortIDs[0], simulator.AddressPairState{IPAddress: cidr})
	w.Foreign(cidr, address)
	before := w.routes()
	w.Lead(quick...)
	w.JoinAll(1, 1)

	w.Until(time.Minute, "the condition and an event name the other route", func(ctx context.Context) bool {
		events, err := w.Client.CoreV1().Events("").List(ctx, metav1.ListOptions{FieldSelector: "reason=ForeignNextHop"})
		return err == nil && len(events.Items) > 0 && slices.ContainsFunc(w.node("node-1").Status.Conditions, func(c corev1.NodeCondition) bool {
			return c.Type == corev1.NodeNetworkUnavailable && c.Status == corev1.ConditionTrue && strings.Contains(c.Message, cidr+" to "+address)
		})
	})
	t.Log(w.node("node-1").Status.Conditions)
	if router, port := w.writes(); port > 0 || !maps.Equal(w.routes(), before) {
		t.Errorf("got the routes %v after %d router writes and %d port writes, want only the other cluster's", w.routes(), router, port)
	}

	w.Cloud.DeleteServer(other.ID)
	w.Until(time.Minute, "the node's route has replaced the other one", func(context.Context) bool {
		now := w.routes()
		return len(now) == 1 && !maps.Equal(now, before) && kubetest.Condition(w.node("node-1"), corev1.NodeNetworkUnavailable) == corev1.ConditionFalse
	})
}
