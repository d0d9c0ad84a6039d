package instances_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/instances"
	simulator "underlay/sandbox/openstack"
)

// TestLabels_Resize: type and zone are those of the server as it is now.
func TestLabels_Resize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisks(t)
		s, node := d.joined("n1", func(n *v1.Node) {
			n.Labels = map[string]string{v1.LabelInstanceType: "m1.small", v1.LabelInstanceTypeStable: "m1.small", v1.LabelTopologyZone: "old"}
		})
		resize := func(flavor string) { // the same server, id and address, with another flavor
			d.cloud.DeleteServer(s.ID)
			d.cloud.AddServer(simulator.ServerSpec{ID: s.ID, Name: s.Name, Flavor: flavor, Networks: []simulator.NIC{{NetworkID: d.cloud.Nodes.ID, FixedIPs: s.Addresses}}})
			time.Sleep(10 * time.Minute)
			d.describe(node)
		}
		resize("m1.xlarge")
		want := map[string]string{v1.LabelInstanceType: "m1.xlarge", v1.LabelInstanceTypeStable: "m1.xlarge", v1.LabelTopologyZone: "nova"}
		for key, value := range want {
			if node.Labels[key] != value {
				t.Errorf("%s: got %q, want %q", key, node.Labels[key], value)
			}
		}
		if _, added := node.Labels[v1.LabelFailureDomainBetaZone]; added || d.writes != 1 {
			t.Errorf("labels %v after %d writes, want no new one, and one write", node.Labels, d.writes)
		}
		resize("m1 huge")
		if got := node.Labels[v1.LabelInstanceTypeStable]; got != "m1.xlarge" {
			t.Errorf("got %q for a name that is no label, want what was there", got)
		}
	})
}

// TestLabels_HostChanges: a new Node gets it from the framework; one that is
// there gets it with a refresh, when it has none and when the server was migrated.
func TestLabels_HostChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisks(t)
		s, node := d.joined("n1")
		refresh := func() string {
			time.Sleep(5 * time.Minute)
			return d.describe(node).AdditionalLabels[instances.HostLabel]
		}
		first := refresh()
		if first == "" || node.Labels[instances.HostLabel] != first || d.writes != 1 {
			t.Errorf("label %q after %d writes, want %q after one", node.Labels[instances.HostLabel], d.writes, first)
		}
		refresh()
		d.cloud.MoveServer(s.ID, "another-host")
		d.refuse = errors.New("the API server is away")
		second := refresh()
		if second == first || node.Labels[instances.HostLabel] != first || d.logged("Cannot update the node's labels") != 1 {
			t.Errorf("moved, and cannot be written: label %q, log %v", node.Labels[instances.HostLabel], d.log)
		}
		d.refuse = nil
		refresh()
		if node.Labels[instances.HostLabel] != second || d.writes != 3 {
			t.Errorf("label %q after %d writes, want %q after three", node.Labels[instances.HostLabel], d.writes, second)
		}
		fresh := d.node("fresh", providerID("openstack:///"+s.ID), tainted)
		if got := d.describe(fresh).AdditionalLabels[instances.HostLabel]; got != second || d.writes != 3 {
			t.Errorf("a new node: label %q, %d writes; want %q from the framework", got, d.writes, second)
		}
	})
}
