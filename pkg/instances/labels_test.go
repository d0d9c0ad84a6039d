package instances_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/nodestate"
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
			return d.describe(node).AdditionalLabels[nodestate.HostLabel]
		}
		first := refresh()
		if first == "" || node.Labels[nodestate.HostLabel] != first || d.writes != 1 {
			t.Errorf("label %q after %d writes, want %q after one", node.Labels[nodestate.HostLabel], d.writes, first)
		}
		refresh()
		d.cloud.MoveServer(s.ID, "another-host")
		d.refuse = errors.New("the API server is away")
		second := refresh()
		if second == first || node.Labels[nodestate.HostLabel] != first || d.logged("Cannot update the node's labels") != 1 {
			t.Errorf("moved, and cannot be written: label %q, log %v", node.Labels[nodestate.HostLabel], d.log)
		}
		d.refuse = nil
		refresh()
		if node.Labels[nodestate.HostLabel] != second || d.writes != 3 {
			t.Errorf("label %q after %d writes, want %q after three", node.Labels[nodestate.HostLabel], d.writes, second)
		}
		fresh := d.node("fresh", providerID("openstack:///"+s.ID), tainted)
		if got := d.describe(fresh).AdditionalLabels[nodestate.HostLabel]; got != second || d.writes != 3 {
			t.Errorf("a new node: label %q, %d writes; want %q from the framework", got, d.writes, second)
		}
	})
}

// zonedNode is a Node with both zone labels, whose server can move between zones and hosts.
type zonedNode struct {
	*disks
	server simulator.Server
	node   *v1.Node
}

// addZonedNode adds a Node in zone nova, with the labels that earlier releases and upstream leave on it.
func (d *disks) addZonedNode(name string) *zonedNode {
	z := &zonedNode{disks: d}
	z.server, z.node = d.joined(name)
	z.setZone("nova")
	z.node.Labels[nodestate.HostLabel] = hostID(d, z.node)
	return z
}

func hostID(d *disks, node *v1.Node) string {
	time.Sleep(10 * time.Minute)
	uninitialized := node.DeepCopy()
	tainted(uninitialized)
	return d.describe(uninitialized).AdditionalLabels[nodestate.HostLabel]
}

func (z *zonedNode) setZone(zone string) {
	metav1.SetMetaDataLabel(&z.node.ObjectMeta, v1.LabelTopologyZone, zone)
	metav1.SetMetaDataLabel(&z.node.ObjectMeta, v1.LabelFailureDomainBetaZone, zone)
}

// move puts the server on a host in a zone. Nova shows no host ID for the host "".
func (z *zonedNode) move(zone, host string) {
	s := z.server
	z.cloud.DeleteServer(s.ID)
	z.cloud.AddServer(simulator.ServerSpec{ID: s.ID, Name: s.Name, Zone: zone, Networks: []simulator.NIC{{NetworkID: z.cloud.Nodes.ID, FixedIPs: s.Addresses}}})
	z.cloud.MoveServer(s.ID, host)
}

// wantZone restarts the controller, refreshes the Node twice, and checks its zone labels.
func (z *zonedNode) wantZone(t *testing.T, when, want string) {
	t.Helper()
	z.again()
	for range 2 {
		time.Sleep(10 * time.Minute)
		z.describe(z.node)
	}
	if labels := z.node.Labels; labels[v1.LabelTopologyZone] != want || labels[v1.LabelFailureDomainBetaZone] != want {
		t.Errorf("%s: got %v, want zone %s", when, labels, want)
	}
}

func TestLabels_OperatorsZoneStaysUntilServerChangesZone(t *testing.T) {
	for name, c := range map[string]struct {
		hasHostLabel bool
		hosts        [3]string
	}{
		"with a host label":    {true, [3]string{"", "second", "third"}},
		"without a host label": {false, [3]string{"first", "second", "third"}},
		"without host IDs":     {false, [3]string{}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				z := newDisks(t).addZonedNode("n1")
				if !c.hasHostLabel {
					delete(z.node.Labels, nodestate.HostLabel)
					z.move("nova", c.hosts[0])
				}
				z.setZone("rack-a")
				z.wantZone(t, "after the edit", "rack-a")
				z.move("nova", c.hosts[1])
				z.wantZone(t, "after a migration within the zone", "rack-a")
				z.move("east", c.hosts[2])
				z.wantZone(t, "after a move to another zone", "east")
				z.setZone("rack-b")
				z.wantZone(t, "after another edit", "rack-b")
			})
		})
	}
}

func TestLabels_ZoneFollowsServer(t *testing.T) {
	for name, move := range map[string]func(*testing.T, *zonedNode){
		"before the first refresh": func(_ *testing.T, z *zonedNode) { z.move("east", "second") },
		"together with another node": func(_ *testing.T, z *zonedNode) {
			z.addZonedNode("n2").move("east", "second")
			z.move("east", "second")
		},
		"while other nodes stay": func(_ *testing.T, z *zonedNode) {
			z.addZonedNode("n2")
			z.addZonedNode("n3").setZone("rack-a")
			z.move("east", "second")
		},
		"without host IDs": func(t *testing.T, z *zonedNode) {
			delete(z.node.Labels, nodestate.HostLabel)
			z.move("nova", "")
			z.wantZone(t, "before the move", "nova")
			z.move("east", "")
		},
		"while it is shelved": func(t *testing.T, z *zonedNode) {
			z.move("east", "")
			z.wantZone(t, "without a host", "nova")
			z.move("east", "second")
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				z := newDisks(t).addZonedNode("n1")
				move(t, z)
				z.wantZone(t, "after the move", "east")
			})
		})
	}
}

// Upstream never updates the host label, so an outdated one can be left from a migration within the zone.
func TestLabels_OperatorsZoneStaysAfterEarlierMigration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisks(t)
		migrated, other := d.addZonedNode("n1"), d.addZonedNode("n2")
		migrated.setZone("rack-a")
		other.setZone("rack-a")
		migrated.move("nova", "second")
		migrated.wantZone(t, "at the first refresh", "rack-a")
	})
}

// The Cluster Autoscaler balances only node groups with the same labels, apart from those that it is told to ignore.
func TestLabels_UnchangedNodeGetsNoNewLabel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := newDisks(t).addZonedNode("n1")
		if z.wantZone(t, "at rest", "nova"); z.writes > 0 {
			t.Errorf("got labels %v after %d writes, want no write", z.node.Labels, z.writes)
		}
		z.move("east", "second")
		if z.wantZone(t, "after a move", "east"); len(z.node.Labels) != 3 {
			t.Errorf("got labels %v, want only those for the zone and the host", z.node.Labels)
		}
	})
}

// An administrator adds the server's host to the aggregate of another zone.
func TestLabels_HostJoinsZone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := newDisks(t).addZonedNode("n1")
		for _, zone := range []string{"nova", "east"} {
			z.move(zone, "host")
			time.Sleep(10 * time.Minute)
			if z.describe(z.node); z.node.Labels[v1.LabelTopologyZone] != zone {
				t.Errorf("got %v, want zone %s", z.node.Labels, zone)
			}
		}
	})
}

// After a restart, a host that has joined another zone looks like a label that an operator has set.
func TestLabels_KeptZoneIsReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		z := newDisks(t).addZonedNode("n1")
		reports := func() []string {
			return slices.DeleteFunc(slices.Clone(z.events), func(e string) bool { return !strings.Contains(e, "NodeZoneLabelKept") })
		}
		delete(z.node.Labels, nodestate.HostLabel)
		z.move("nova", "")
		z.wantZone(t, "without a host ID", "nova")
		delete(z.node.Labels, "topology.openstack.org/server-zone")
		z.move("nova", "first")
		z.wantZone(t, "after a migration", "nova")
		z.move("east", "first")
		z.wantZone(t, "after the host has joined a zone", "nova")
		z.move("east", "third")
		z.wantZone(t, "after a migration within that zone", "nova")
		const section = "#a-zone-label-is-outdated"
		if got := reports(); len(got) != 1 || !strings.Contains(got[0], section) {
			t.Fatalf("got the events %q, want one with %q", got, section)
		}
		z.setZone("east")
		z.wantZone(t, "after the correction", "east")
		z.move("west", "second")
		z.wantZone(t, "after a move to another zone", "west")
		if got := reports(); len(got) != 1 {
			t.Errorf("got the events %q, want no second one", got)
		}
	})
}
