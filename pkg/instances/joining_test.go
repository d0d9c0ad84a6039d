package instances_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	simulator "underlay/sandbox/openstack"
)

// TestJoin_ByHostname: Nova derives a host name from the server's name, by which the kubelet registers.
// Nova before 2.90 does not report it, and a machine's system UUID may differ.
func TestJoin_ByHostname(t *testing.T) {
	for server, node := range map[string]string{"Worker Pool_1": "worker-pool-1", "pool-v1.26-a": "pool-v1-26-a", "Pool_v1.26": "pool-v1.26", "nœud-été 1": "nud-t-1"} {
		t.Run(server, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newLifecycleOn(t, simulator.Options{MaxMicroversion: "2.79"}, nil)
				c := startCluster(t, w)
				s := w.cloud.Boot(server)
				c.register(node, "4c4c4544-0000-2010-8020-80c04f202020")
				time.Sleep(20 * time.Minute)
				if got := c.get(node); got.Spec.ProviderID != "openstack:///"+s.ID {
					t.Errorf("provider ID %q, taints %v, events %v", got.Spec.ProviderID, got.Spec.Taints, w.events)
				}
			})
		})
	}
}

// TestJoin_NoTaint: its kubelet runs without --cloud-provider=external, and Kubernetes
// never asks for its provider ID.
func TestJoin_NoTaint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newLifecycle(t, nil)
		c := startCluster(t, w)
		s := w.cloud.Boot("n1")
		n := &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1", CreationTimestamp: metav1.Now()}}
		ready(v1.ConditionTrue)(n)
		systemUUID(s.ID)(n)
		n.Status.Addresses = []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: s.Addresses[0]}, {Type: v1.NodeHostName, Address: "n1"}}
		if _, err := c.api.CoreV1().Nodes().Create(c.ctx, n, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Minute)
		reported := func(event string) bool { return strings.Contains(event, "--cloud-provider=external") }
		if got := len(w.events) - len(slices.DeleteFunc(slices.Clone(w.events), reported)); got != 1 {
			t.Errorf("got %d events that name the flag in twenty minutes, want 1: %v", got, w.events)
		}
	})
}

// TestJoin_InSameSecond: the API server rounds creationTimestamp down to seconds, so a list of servers from that second
// can be older than the Node. Each failure doubles the framework's delay, and so does each update of the Node meanwhile.
func TestJoin_InSameSecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newLifecycle(t, nil)
		second := func(n *v1.Node) { n.CreationTimestamp = metav1.NewTime(time.Now().Truncate(time.Second)) }
		for _, name := range []string{"n1", "n2"} {
			time.Sleep(300 * time.Millisecond)
			s := w.cloud.Boot(name)
			if _, err := w.inst.InstanceMetadata(w.ctx, w.node(name, tainted, systemUUID(s.ID), second)); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}
