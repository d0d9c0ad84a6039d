package cleanup

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"underlay/cli/connect"
	"underlay/internal/owner"
	"underlay/internal/testing/tooltest"
	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

// Two clusters with the default name.
var (
	dead  = owner.Cluster{Name: "kubernetes", UID: green.UID}
	alive = owner.Cluster{Name: "kubernetes", UID: blue.UID}
)

func metadataOf(c owner.Cluster) map[string]string {
	metadata := map[string]string{block.MetadataCluster: c.Name}
	if c.UID != "" {
		metadata[block.MetadataClusterID] = c.UID
	}
	return metadata
}

// volumeOf adds a volume with the name and, if it has one, the ID of a cluster.
func (w *tenant) volumeOf(c owner.Cluster, name string) string {
	return w.Cloud.AddVolume(simulator.VolumeSpec{Name: name, Metadata: metadataOf(c)})
}

// overlay adds a stack whose servers have no pod CIDR in the cloud.
func (w *tenant) overlay(name string) *tooltest.Stack {
	s := w.AddStack(name, "192.168.12.0/24", "10.244", 1)
	w.dropRoutes(s)
	return s
}

func (w *tenant) dropRoutes(s *tooltest.Stack) {
	w.Cloud.SetRoutes(s.Router, nil)
	for _, server := range s.Servers {
		w.Cloud.SetAddressPairs(server.PortIDs[0])
	}
}

func TestCleanupVolumes_ByID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			options Options
			code    int
			left    []string
		}{
			"the ID alone lists them": {Options{ClusterID: dead.UID}, 0, []string{"attached", "ours", "renamed", "theirs"}},
			"the ID":                  {Options{ClusterID: dead.UID, DeleteVolumes: true}, 0, []string{"attached", "theirs"}},
			"the ID and the name":     {Options{ClusterID: dead.UID, VolumeCluster: dead.Name, DeleteVolumes: true}, 0, []string{"attached", "renamed", "theirs"}},
			"the name":                {Options{VolumeCluster: dead.Name, DeleteVolumes: true}, exitRemaining, []string{"attached", "ours", "renamed", "theirs"}},
		} {
			w := newBubbleTenant(t, simulator.Options{})
			w.Cloud.SetVolumePace(simulator.VolumePace{})
			w.volumeOf(dead, "ours")
			w.volumeOf(owner.Cluster{Name: "other", UID: dead.UID}, "renamed")
			w.volumeOf(alive, "theirs")
			w.Cloud.AttachVolumeOutOfBand(w.overlay("next").Servers[0].ID, w.volumeOf(alive, "attached"))
			c.options.Yes = true
			if code, out := w.cleanup(c.options); code != c.code || !slices.Equal(w.VolumeNames(), c.left) || !strings.Contains(out, "volume ours") {
				t.Errorf("%s: got exit code %d, the volumes %v and\n%s", name, code, w.VolumeNames(), out)
			}
		}
	})
}

// An earlier release hands a volume over without changing the ID that its creator wrote.
func TestCleanupVolumes_HandedOverWithFormerID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		w.Cloud.SetVolumePace(simulator.VolumePace{})
		id := w.volumeOf(dead, "moved")
		if _, err := connect.Storage(w.Client()).CreateSnapshot(t.Context(), block.SnapshotRequest{Name: "daily", VolumeID: id, Metadata: metadataOf(dead)}); err != nil {
			t.Fatal(err)
		}
		w.markVolume(id, block.MetadataCluster, alive.UID)
		w.markVolume(id, block.MetadataHandedOverTo, "pv-"+id)
		if _, out := w.cleanup(Options{ClusterID: dead.UID, DeleteVolumes: true, Yes: true}); len(w.VolumeNames()) != 1 || strings.Contains(out, "delete") {
			t.Errorf("the old cluster: got\n%s", out)
		}
		if code, out := w.cleanup(Options{ClusterID: alive.UID, DeleteVolumes: true, Yes: true}); code != 0 || len(w.VolumeNames()) != 0 {
			t.Errorf("the new cluster: got exit code %d and\n%s", code, out)
		}
	})
}

func TestCleanupVolumes_NameYieldsToSecondCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, c := range map[string]struct {
			prepare func(*tenant)
			// sign is why the volume stays, or "".
			sign string
		}{
			"nothing else": {func(*tenant) {}, ""},
			"a bastion":    {func(w *tenant) { w.overlay("bastion") }, ""},
			"a VPN server": {func(w *tenant) {
				w.Cloud.SetAddressPairs(w.overlay("vpn").Servers[0].PortIDs[0], simulator.AddressPairState{IPAddress: "10.8.0.0/24"})
			}, ""},
			"nodes with unusual pod CIDRs": {func(w *tenant) { w.AddStack("next", "192.168.12.0/24", "10.8", 2) }, "next-0"},
			"its own newer volume":         {func(w *tenant) { w.volumeOf(dead, "newer") }, ""},
			"its own load balancer":        {func(w *tenant) { s := w.overlay("old"); w.serviceWithMembers(s, dead, "web"); w.Die(s) }, ""},
			"a cluster with another name": {func(w *tenant) {
				s := w.AddStack("next", "192.168.12.0/24", "10.244", 1)
				w.serviceWithMembers(s, alive, "web")
				w.Cloud.AttachVolumeOutOfBand(s.Servers[0].ID, w.Volume("theirs", "next"))
			}, ""},
			"an attached volume": {func(w *tenant) {
				w.Cloud.AttachVolumeOutOfBand(w.overlay("next").Servers[0].ID, w.volumeOf(unmarked, "theirs"))
			}, "next-0"},
			"a load balancer":               {func(w *tenant) { w.serviceWithMembers(w.overlay("next"), alive, "web") }, alive.UID},
			"a load balancer without an ID": {func(w *tenant) { w.serviceWithMembers(w.overlay("next"), unmarked, "web") }, "running"},
			"a node with a pod CIDR":        {func(w *tenant) { w.AddStack("next", "192.168.12.0/24", "10.244", 1) }, "next-0"},
			"volumes of two IDs":            {func(w *tenant) { w.volumeOf(dead, "newer"); w.volumeOf(alive, "theirs") }, "that name"},
		} {
			for _, id := range []string{dead.UID, ""} {
				w := newBubbleTenant(t, simulator.Options{})
				w.Cloud.SetVolumePace(simulator.VolumePace{})
				w.volumeOf(unmarked, "older")
				c.prepare(w)
				code, out := w.cleanup(Options{ClusterID: id, VolumeCluster: dead.Name, DeleteVolumes: true, Yes: true})
				kept, words := slices.Contains(w.VolumeNames(), "older"), strings.Join(strings.Fields(out), " ")
				if kept != (c.sign != "") || kept != (code == exitRemaining) || !strings.Contains(words, c.sign) {
					t.Errorf("%s, with the ID %q: got exit code %d and\n%s", name, id, code, out)
				}
			}
		}
	})
}

func TestCleanup_ListShowsIDsOfVolumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		w.volumeOf(unmarked, "older")
		w.volumeOf(dead, "newer")
		for _, o := range []Options{{}, {JSON: true}} {
			if _, out := w.cleanup(o); !strings.Contains(out, dead.UID) {
				t.Errorf("got\n%s", out)
			}
		}
	})
}
