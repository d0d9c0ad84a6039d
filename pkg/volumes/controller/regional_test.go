package controller_test

import (
	"net/http"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

// withVolumeZones returns a cloud with the compute zones a, b and c, and a server in a.
func withVolumeZones(t *testing.T, zones ...string) *testCloud {
	t.Helper()
	return newCloud(t, 1, func(o *simulator.Options) { o.Zones, o.VolumeZones = []string{"a", "b", "c"}, zones })
}

func inTopology(r *csi.CreateVolumeRequest, zones ...string) *csi.CreateVolumeRequest {
	r.AccessibilityRequirements = topology(zones...)
	return r
}

func TestRegionalStorage_ServesEveryZone(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := withVolumeZones(t, "nova")
		p := w.start()
		source := must(w, p.CreateVolume, inTopology(createRequest("data", 1), "a")).GetVolume().GetVolumeId()
		p.attach(source, w.nodes[0])
		snapshot := must(w, p.CreateSnapshot, &csi.CreateSnapshotRequest{Name: "daily", SourceVolumeId: source, AccessibilityRequirements: topology("b")}).GetSnapshot()
		if got := snapshot.GetAccessibleTopology(); len(got) > 0 {
			t.Errorf("the snapshot is restricted to %v", got)
		}
		for _, r := range []*csi.CreateVolumeRequest{createRequest("data", 1), fromVolume("clone", 1, source), fromSnapshot("restored", 1, snapshot.GetSnapshotId())} {
			if got := must(w, w.start().CreateVolume, inTopology(r, "b", "c")).GetVolume().GetAccessibleTopology(); len(got) > 0 {
				t.Errorf("%s is restricted to %v", r.GetName(), got)
			}
		}
		if must(w, p.GetCapacity, &csi.GetCapacityRequest{AccessibleTopology: topology("b").GetRequisite()[0]}).GetAvailableCapacity() == 0 {
			t.Error("zone b has no capacity")
		}
		if p.hasEvent("VolumeZoneHasNoNode") || p.hasEvent("VolumeInOtherZone") {
			t.Error("got a warning about the zone")
		}
	})
}

// With --strict-topology the request has one zone, and the refusal makes the scheduler choose another node.
func TestRegionalStorage_NotInZoneOfServer(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := withVolumeZones(t, "a")
		p := w.start()
		w.cloud.AddFault(simulator.Fault{Match: "GET /servers/detail", Status: http.StatusServiceUnavailable})
		if _, err := once(w, p.CreateVolume, inTopology(createRequest("strict", 1), "b")); err == nil {
			t.Error("a volume was created although the servers could not be listed")
		}
		w.cloud.ClearFaults()
		p = w.start()
		refused(w, p.CreateVolume, inTopology(createRequest("strict", 1), "b"), codes.ResourceExhausted, "ignore-volume-az")
		got := must(w, p.CreateVolume, inTopology(createRequest("data", 1), "b", "a")).GetVolume().GetAccessibleTopology()
		if len(got) != 1 || got[0].GetSegments()[block.TopologyZone] != "a" {
			t.Errorf("got the topology %v, want zone a", got)
		}
		p.wantEvent("VolumeInOtherZone", `preferred zone "b"`, "does not offer")
	})
}

func TestCreate_WarnsOfZoneOfSource(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := withVolumeZones(t, "a", "b")
		p := w.start()
		source := must(w, p.CreateVolume, inTopology(createRequest("primary", 1), "a", "b")).GetVolume().GetVolumeId()
		if p.hasEvent("VolumeInOtherZone") {
			t.Error("got a warning for a volume in the preferred zone")
		}
		must(w, p.CreateVolume, inTopology(fromSnapshot("replica", 1, p.snapshot("base", source, nil).GetSnapshotId()), "b", "a"))
		p.wantEvent("VolumeInOtherZone", `zone "a"`, "zone of its source")
	})
}
