package controller_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

const scheduling = "schedule allocate volume: Could not find any available weighted backend."

func TestCreateVolume_ReadOnlyManyWithoutMultiattach(t *testing.T) {
	for volumeType, warned := range map[string]bool{"plain": true, "shared": false} {
		inBubble(t, func(t *testing.T) {
			w := newCloud(t, 1)
			w.cloud.AddVolumeType(simulator.VolumeTypeSpec{Name: volumeType, Multiattach: !warned})
			p, request := w.start(), createRequest("data", 1)
			p.create("for one node", 1)
			request.Parameters["type"] = volumeType
			request.VolumeCapabilities = []*csi.VolumeCapability{mount(csi.VolumeCapability_AccessMode_MULTI_NODE_READER_ONLY)}
			if must(w, p.CreateVolume, request); p.hasEvent("VolumeNotMultiattach") != warned {
				t.Errorf("type %s: got the events %q", volumeType, p.events)
			}
		})
	}
}

func TestCreate_WaitsForAvailable(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		began := time.Now()
		v := w.start().create("pvc-1", 2)
		w.want(v.GetVolumeId(), "available")
		if took := time.Since(began); took < 3*time.Second || took > 8*time.Second {
			t.Errorf("told after %v, and Cinder took 3 s", took)
		}
		want := map[string]string{
			block.MetadataCluster: cluster, "csi.storage.k8s.io/pvc/name": "claim", "csi.storage.k8s.io/pvc/namespace": "shop", "csi.storage.k8s.io/pv/name": "pvc-1",
			block.MetadataFilesystem: "ext4", block.MetadataAccessModes: "ReadWriteOnce",
		}
		if diff := cmp.Diff(want, w.cloud.Volume(v.GetVolumeId()).Metadata); diff != "" {
			t.Errorf("metadata (-want +got):\n%s", diff)
		}
		if v.GetCapacityBytes() != 2*gib || v.GetAccessibleTopology()[0].GetSegments()[block.TopologyZone] != "nova" {
			t.Errorf("told %v", v)
		}
	})
}

func TestCreate_FailedVolumeDeleted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		w.cloud.FailNextVolumeWork(simulator.CreateVolume, scheduling)
		refused(w, p.CreateVolume, createRequest("pvc-1", 1), codes.FailedPrecondition, scheduling)
		if left := w.left(); len(left) > 0 {
			t.Errorf("the answer was final, and there is %v", left)
		}
		p.create("pvc-1", 1) // the next attempt is recreated
	})
}

func TestCreate_UndeletableNotFinal(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		w.cloud.FailNextVolumeWork(simulator.CreateVolume, scheduling)
		w.cloud.FailNextVolumeWork(simulator.DeleteVolume, "")
		refused(w, p.CreateVolume, createRequest("pvc-1", 1), codes.Aborted, scheduling)
	})
}

func TestCreate_ExistingInError(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		w.cloud.AddVolume(simulator.VolumeSpec{Name: "pvc-1", Status: "error", Metadata: map[string]string{block.MetadataCluster: cluster}})
		refused(w, w.start().CreateVolume, createRequest("pvc-1", 1), codes.FailedPrecondition)
		if left := w.left(); len(left) > 0 {
			t.Errorf("there is %v", left)
		}
	})
}

func TestCreate_ExistingDeleting(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		old := p.create("pvc-1", 1).GetVolumeId()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := p.DeleteVolume(ctx, &csi.DeleteVolumeRequest{VolumeId: old})
		if status.Code(err) != codes.DeadlineExceeded {
			t.Fatalf("got %v, want DeadlineExceeded", err)
		}
		w.want(old, "deleting")
		if v := p.create("pvc-1", 1).GetVolumeId(); v == old || w.status(v) != "available" {
			t.Errorf("told %s, which is %s", v, w.status(v))
		}
		w.want(old, "gone")
	})
}

func TestCreate_OtherClusterNamesake(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		other := w.cloud.AddVolume(simulator.VolumeSpec{Name: "pvc-1", Status: "error", Metadata: map[string]string{block.MetadataCluster: "green"}})
		nobodys := w.cloud.AddVolume(simulator.VolumeSpec{Name: "pvc-1"})
		v := w.start().create("pvc-1", 1).GetVolumeId()
		if v == other || v == nobodys {
			t.Error("told a volume that is another's")
		}
		w.want(other, "error")
		w.want(nobodys, "available")
		if w.startAs("", nil).create("pvc-1", 1).GetVolumeId() == nobodys {
			t.Error("a cluster without a name got a volume without a cluster")
		}
	})
}

func TestCreate_DuplicateOldestWins(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		ours := map[string]string{block.MetadataCluster: cluster}
		var ids []string
		for range 3 {
			ids = append(ids, w.cloud.AddVolume(simulator.VolumeSpec{Name: "pvc-1", Metadata: ours}))
			time.Sleep(2 * time.Second)
		}
		w.cloud.AttachVolumeOutOfBand(w.nodes[0], ids[2])
		if v := p.create("pvc-1", 1).GetVolumeId(); v != ids[0] {
			t.Errorf("told %s, want the oldest", v)
		}
		w.want(ids[1], "gone")
		w.want(ids[2], "in-use") // somebody uses it
	})
}

func TestCreate_ExistingMustMatch(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1, func(o *simulator.Options) { o.Zones = []string{"a", "b"} })
		p := w.start()
		w.cloud.AddVolumeType(simulator.VolumeTypeSpec{Name: "fast"})
		w.cloud.AddVolumeType(simulator.VolumeTypeSpec{Name: "shared", Multiattach: true})
		existing := p.create("pvc-1", 5).GetVolumeId()
		snapshot := p.snapshot("snapshot-1", p.create("pvc-2", 1).GetVolumeId(), nil).GetSnapshotId()
		for what, change := range map[string]func(*csi.CreateVolumeRequest){
			"larger": func(r *csi.CreateVolumeRequest) { r.CapacityRange.RequiredBytes = 6 * gib },
			"smaller": func(r *csi.CreateVolumeRequest) {
				r.CapacityRange = &csi.CapacityRange{RequiredBytes: gib, LimitBytes: 4 * gib}
			},
			"another type": func(r *csi.CreateVolumeRequest) { r.Parameters["type"] = "fast" },
			"another zone": func(r *csi.CreateVolumeRequest) { r.Parameters["availability"] = "b" },
			"multiattach": func(r *csi.CreateVolumeRequest) {
				r.Parameters["type"], r.VolumeCapabilities = "shared", []*csi.VolumeCapability{raw(several)}
			},
			"from snapshot": func(r *csi.CreateVolumeRequest) {
				r.VolumeContentSource = fromSnapshot("pvc-1", 5, snapshot).GetVolumeContentSource()
			},
			"elsewhere": func(r *csi.CreateVolumeRequest) {
				r.AccessibilityRequirements = topology("b")
			},
		} {
			r := createRequest("pvc-1", 5)
			change(r)
			if _, err := once(w, p.CreateVolume, r); status.Code(err) != codes.AlreadyExists {
				t.Errorf("%s: got %v, want AlreadyExists", what, err)
			}
		}
		w.want(existing, "available")
		within := createRequest("pvc-1", 5)
		within.CapacityRange = &csi.CapacityRange{RequiredBytes: 3 * gib, LimitBytes: 5 * gib}
		must(w, p.CreateVolume, within)
	})
}

func topology(zones ...string) *csi.TopologyRequirement {
	r := &csi.TopologyRequirement{}
	for _, zone := range zones {
		r.Preferred = append(r.Preferred, &csi.Topology{Segments: map[string]string{block.TopologyZone: zone}})
	}
	r.Requisite = r.Preferred
	return r
}

// TestCreate_ZoneNotALabel: Kubernetes has such a zone as the label that the node makes of it, and Cinder by its name.
func TestCreate_ZoneNotALabel(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		zones := []string{"nova", "Failure domain 2"}
		w := newCloud(t, 1, func(o *simulator.Options) { o.Zones, o.VolumeZones = zones, zones })
		p := w.start()
		r := createRequest("labelled", 1)
		r.AccessibilityRequirements = topology("Failure-domain-2")
		for range 2 { // the second finds what the first has created
			v := must(w, p.CreateVolume, r).GetVolume()
			if got := w.cloud.Volume(v.GetVolumeId()).Zone; got != zones[1] {
				t.Errorf("made in %q, want %q", got, zones[1])
			}
			if got := v.GetAccessibleTopology()[0].GetSegments()[block.TopologyZone]; got != "Failure-domain-2" {
				t.Errorf("usable in %q, which no node is in", got)
			}
		}
		if room := must(w, p.GetCapacity, &csi.GetCapacityRequest{AccessibleTopology: topology("Failure-domain-2").Preferred[0]}); room.GetAvailableCapacity() == 0 {
			t.Error("no room in a zone that is there")
		}
	})
}

func TestZones(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1, func(o *simulator.Options) { o.Zones = []string{"a", "b", "c"}; o.VolumeZones = []string{"a", "b"} })
		p := w.start()
		in := func(name string, zones ...string) *csi.CreateVolumeRequest {
			r := createRequest(name, 1)
			r.AccessibilityRequirements = topology(zones...)
			return r
		}
		zoneOf := func(v *csi.Volume) string { return v.GetAccessibleTopology()[0].GetSegments()[block.TopologyZone] }
		if got := zoneOf(must(w, p.CreateVolume, in("preferred", "b", "a")).GetVolume()); got != "b" {
			t.Errorf("made in %s, want the preferred b", got)
		}
		if got := zoneOf(must(w, p.CreateVolume, in("known", "c", "a")).GetVolume()); got != "a" {
			t.Errorf("made in %s, want a: Cinder does not have c", got)
		}
		refused(w, p.CreateVolume, in("unknown", "c"), codes.ResourceExhausted, "ignore-volume-az", "[a b]")
		w.cloud.FailNextVolumeWork(simulator.CreateVolume, "no room in a") // there may be some in b
		refused(w, p.CreateVolume, in("full", "a"), codes.ResourceExhausted, "no room in a")

		// A volume that is created from a source stays in the source's zone.
		source := must(w, p.CreateVolume, in("source", "b")).GetVolume().GetVolumeId()
		snapshot := p.snapshot("snapshot-1", source, nil).GetSnapshotId()
		restore := fromSnapshot("restored", 1, snapshot)
		restore.AccessibilityRequirements = topology("a", "b")
		if got := zoneOf(must(w, p.CreateVolume, restore).GetVolume()); got != "b" {
			t.Errorf("restored in %s, want b, where the snapshot is", got)
		}
		apart := fromVolume("apart", 1, source)
		apart.AccessibilityRequirements = topology("a")
		refused(w, p.CreateVolume, apart, codes.ResourceExhausted, `"b"`)

		ignoring := w.start(func(o *controller.Options) {
			o.IgnoreVolumeZone, o.StorageClasses = true, &classOfClaims{allowedTopologies: true}
		})
		v := must(w, ignoring.CreateVolume, in("ignored", "c")).GetVolume()
		if zoneOf(v) != "c" || w.cloud.Volume(v.GetVolumeId()).Zone != "a" {
			t.Errorf("usable in %s and made in %s, want c, as asked, and Cinder's own choice", zoneOf(v), w.cloud.Volume(v.GetVolumeId()).Zone)
		}
		if near := must(w, ignoring.CreateVolume, in("near", "c", "b")).GetVolume().GetVolumeId(); w.cloud.Volume(near).Zone != "b" {
			t.Errorf("made in %s, want b, from where it is used", w.cloud.Volume(near).Zone)
		}
		w.cloud.FailNextVolumeWork(simulator.CreateVolume, "the type has no storage in b")
		if far := must(w, ignoring.CreateVolume, in("far", "b")).GetVolume().GetVolumeId(); w.cloud.Volume(far).Zone != "a" {
			t.Errorf("made in %s, want Cinder's own choice", w.cloud.Volume(far).Zone)
		}
		// The zone that a class names is Cinder's, whatever the zones of Kubernetes are.
		named := in("named", "c")
		named.Parameters["availability"] = "b"
		for range 2 {
			v = must(w, ignoring.CreateVolume, named).GetVolume()
			if zoneOf(v) != "c" || w.cloud.Volume(v.GetVolumeId()).Zone != "b" {
				t.Errorf("usable in %s and made in %s, want c, as asked, and b, as the class says", zoneOf(v), w.cloud.Volume(v.GetVolumeId()).Zone)
			}
		}
	})
}

func TestSizes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		sized := func(name string, required, limit int64) *csi.CreateVolumeRequest {
			r := createRequest(name, 1)
			r.CapacityRange = &csi.CapacityRange{RequiredBytes: required, LimitBytes: limit}
			return r
		}
		if got := must(w, p.CreateVolume, sized("rounded", gib+1, 0)).GetVolume().GetCapacityBytes(); got != 2*gib {
			t.Errorf("1 GiB and a byte became %d bytes, want 2 GiB", got)
		}
		refused(w, p.CreateVolume, sized("between", gib+1, 2*gib-1), codes.OutOfRange)
		refused(w, p.CreateVolume, sized("upside-down", 2*gib, gib), codes.OutOfRange)
		refused(w, p.CreateVolume, sized("negative", -1, 0), codes.InvalidArgument)
		none := createRequest("default", 1)
		none.CapacityRange = nil
		if got := must(w, p.CreateVolume, none).GetVolume().GetCapacityBytes(); got != gib {
			t.Errorf("no size became %d bytes, want 1 GiB", got)
		}
		source := p.create("source", 4).GetVolumeId()
		clone := fromVolume("clone", 1, source)
		clone.CapacityRange = nil
		if got := must(w, p.CreateVolume, clone).GetVolume().GetCapacityBytes(); got != 4*gib {
			t.Errorf("a clone of 4 GiB without a size became %d bytes", got)
		}
		small := fromVolume("small", 1, source)
		small.CapacityRange = &csi.CapacityRange{LimitBytes: 3 * gib}
		refused(w, p.CreateVolume, small, codes.OutOfRange, "4 GiB")
	})
}

func TestCreate_VolumeContext(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		r := createRequest("plain", 1)
		r.Parameters["mkfs-options"] = "-E nodiscard"
		r.Parameters["appendVolumeMetadata"] = `{"team": "blue", "csi.storage.k8s.io/pvc/name": "mine"}`
		plain := must(w, p.CreateVolume, r).GetVolume()
		if diff := cmp.Diff(map[string]string{"mkfs-options": "-E nodiscard"}, plain.GetVolumeContext()); diff != "" {
			t.Errorf("context (-want +got):\n%s", diff)
		}
		metadata := w.cloud.Volume(plain.GetVolumeId()).Metadata
		if metadata["team"] != "blue" || metadata["csi.storage.k8s.io/pvc/name"] != "claim" {
			t.Errorf("metadata %v", metadata)
		}
		r.Parameters["appendVolumeMetadata"] = `["no map"]`
		refused(w, p.CreateVolume, r, codes.InvalidArgument, "appendVolumeMetadata")

		snapshot := p.snapshot("snapshot-1", plain.GetVolumeId(), nil).GetSnapshotId()
		backup := p.snapshot("backup-1", plain.GetVolumeId(), map[string]string{"type": "backup"}).GetSnapshotId()
		for origin, request := range map[string]*csi.CreateVolumeRequest{
			block.OriginVolume: fromVolume("clone", 2, plain.GetVolumeId()), block.OriginSnapshot: fromSnapshot("restored", 2, snapshot),
			block.OriginBackup: fromSnapshot("from-backup", 2, backup),
		} {
			v := must(w, p.CreateVolume, request).GetVolume()
			if v.GetVolumeContext()[block.ContextOrigin] != origin || v.GetVolumeContext()[block.ContextResize] != "true" {
				t.Errorf("a volume from a %s has the context %v", origin, v.GetVolumeContext())
			}
			again := must(w, p.CreateVolume, request).GetVolume()
			if diff := cmp.Diff(v.GetVolumeContext(), again.GetVolumeContext()); diff != "" || again.GetVolumeId() != v.GetVolumeId() {
				t.Errorf("asked again, a volume from a %s is %s with (-first +again):\n%s", origin, again.GetVolumeId(), diff)
			}
		}
	})
}

// A restore replaces the volume's metadata with those of the backup's volume.
func TestCreate_OtherClusterBackup(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		other := w.startAs("green", nil)
		backup := other.snapshot("backup-1", other.create("theirs", 1).GetVolumeId(), map[string]string{"type": "backup"}).GetSnapshotId()
		p := w.start()
		p.ready(backup)
		r := fromSnapshot("pvc-1", 1, backup)
		r.Parameters["csi.storage.k8s.io/pvc/name"] = "mine"
		for range 2 {
			v := must(w, p.CreateVolume, r).GetVolume()
			created := w.named("pvc-1")
			if len(created) != 1 || created[0].ID != v.GetVolumeId() {
				t.Fatalf("told %s, and there are %+v", v.GetVolumeId(), created)
			}
			if m := created[0].Metadata; m[block.MetadataCluster] != cluster || m["csi.storage.k8s.io/pvc/name"] != "mine" {
				t.Errorf("its metadata are %v", m)
			}
		}
		w.cloud.FailNextVolumeWork(simulator.CreateVolume, "the backup is away")
		refused(w, p.CreateVolume, fromSnapshot("pvc-2", 1, backup), codes.FailedPrecondition, "the backup is away")
		if left := w.named("pvc-2"); len(left) > 0 {
			t.Errorf("there is %+v", left)
		}
	})
}

func TestCreate_UnusableSources(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		nothing := "4f1c6d4e-0000-4000-8000-000000000000"
		refused(w, p.CreateVolume, fromVolume("a", 1, nothing), codes.NotFound)
		refused(w, p.CreateVolume, fromSnapshot("b", 1, nothing), codes.NotFound)
		broken := w.cloud.AddVolume(simulator.VolumeSpec{Name: "broken", Status: "error"})
		refused(w, p.CreateVolume, fromVolume("c", 1, broken), codes.InvalidArgument)
		if got := len(w.cloud.Volumes()); got != 1 {
			t.Errorf("there are %d volumes, want the broken one alone", got)
		}
	})
}

// TestCreate_MultiattachHidden: only the volume shows multiattach, and one that cannot be shared is
// deleted.
func TestCreate_MultiattachHidden(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 2)
		p := w.start()
		w.cloud.AddVolumeType(simulator.VolumeTypeSpec{Name: "shared", Multiattach: true, Secret: true})
		w.cloud.AddVolumeType(simulator.VolumeTypeSpec{Name: "alone", Secret: true})
		before := w.left()
		r := createRequest("pvc-1", 1)
		r.VolumeCapabilities = []*csi.VolumeCapability{raw(several)}
		r.Parameters["type"] = "alone"
		refused(w, p.CreateVolume, r, codes.InvalidArgument, "alone")
		w.wantLeft(before)
		r.Parameters["type"] = "shared"
		must(w, p.CreateVolume, r)
	})
}

func TestCreate_ReadWriteManyBlockOnly(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 2)
		p := w.start()
		w.cloud.AddVolumeType(simulator.VolumeTypeSpec{Name: "shared", Multiattach: true})
		r := createRequest("pvc-1", 1)
		r.Parameters["type"] = "shared"
		r.VolumeCapabilities = []*csi.VolumeCapability{mount(several)}
		refused(w, p.CreateVolume, r, codes.InvalidArgument, "filesystem")
		r.VolumeCapabilities = []*csi.VolumeCapability{raw(several)}
		v := must(w, p.CreateVolume, r).GetVolume().GetVolumeId()
		for _, node := range w.nodes {
			request := publish(v, node)
			request.VolumeCapability = mount(several)
			refused(w, p.ControllerPublishVolume, request, codes.InvalidArgument, "filesystem")
			request.VolumeCapability = raw(several)
			must(w, p.ControllerPublishVolume, request)
		}
		delete(r.Parameters, "type")
		r.Name = "pvc-2"
		refused(w, p.CreateVolume, r, codes.InvalidArgument, "multiattach")
	})
}

func TestCreate_Quota(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		w.cloud.SetVolumeQuota("", "gigabytes", 5)
		p.create("pvc-1", 4)
		refused(w, p.CreateVolume, createRequest("pvc-2", 2), codes.ResourceExhausted)
		capacity := must(w, p.GetCapacity, &csi.GetCapacityRequest{})
		if got := capacity.GetAvailableCapacity(); got != gib {
			t.Errorf("%d bytes are left, want 1 GiB", got)
		}
		w.cloud.SetVolumeQuota("", "volumes", 1)
		if got := must(w, p.GetCapacity, &csi.GetCapacityRequest{}).GetAvailableCapacity(); got != 0 {
			t.Errorf("%d bytes are left, want none: there may be no more volumes", got)
		}
	})
}

func TestAffinity(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		first := p.create("first", 1).GetVolumeId()
		p.claims["shop/claim"] = map[string]string{
			"cinder.csi.openstack.org/affinity": "first", "cinder.csi.openstack.org/anti-affinity": " , ",
		}
		beside := p.create("beside", 1).GetVolumeId()
		p.claims["shop/claim"] = map[string]string{"cinder.csi.openstack.org/anti-affinity": first}
		away := p.create("away", 1).GetVolumeId()
		host := func(id string) string { return w.cloud.Volume(id).Host }
		if host(beside) != host(first) || host(away) == host(first) {
			t.Errorf("first is on %s, the one beside it on %s, the one away from it on %s", host(first), host(beside), host(away))
		}
	})
}

func TestCreate_Cancelled(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		p := w.start()
		w.cloud.SetVolumePace(simulator.VolumePace{Create: time.Hour})
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		_, err := p.CreateVolume(ctx, createRequest("pvc-1", 1))
		if status.Code(err) != codes.DeadlineExceeded || !strings.Contains(err.Error(), "still creating") {
			t.Errorf("got %v, want DeadlineExceeded that says that it is still being created", err)
		}
		if ctx.Err() != nil {
			t.Error("the answer came after the caller's time was over")
		}
	})
}

func TestClouds_ChosenBySecret(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w, other := newCloud(t, 1), newCloud(t, 1)
		second, before := other.start(), other.left()
		p := w.startAs(cluster, map[string]controller.Cloud{"second": second.client})
		r := createRequest("pvc-1", 1)
		r.Secrets = map[string]string{"cloud": "second"}
		v := must(w, p.CreateVolume, r).GetVolume().GetVolumeId()
		other.want(v, "available")
		p.create("pvc-2", 1)
		listed := must(w, p.ListVolumes, &csi.ListVolumesRequest{})
		rest := must(w, p.ListVolumes, &csi.ListVolumesRequest{StartingToken: listed.GetNextToken()})
		if len(listed.GetEntries()) != 1 || len(rest.GetEntries()) != 1 || rest.GetNextToken() != "" {
			t.Errorf("listed %v and then %v, want one of each cloud", listed, rest)
		}
		// This one has no secrets: it looks everywhere.
		if got := must(w, p.ControllerGetVolume, &csi.ControllerGetVolumeRequest{VolumeId: v}).GetVolume().GetVolumeId(); got != v {
			t.Errorf("got volume %s, want %s of the second cloud", got, v)
		}
		refused(w, p.ControllerGetVolume, &csi.ControllerGetVolumeRequest{VolumeId: "0aeb2c4d-5e6f-4a1b-8c2d-3e4f5a6b7c8d"}, codes.NotFound)
		// A sidecar that cannot read the Secret sends none.
		s := must(w, p.CreateSnapshot, &csi.CreateSnapshotRequest{Name: "s", SourceVolumeId: v, Secrets: r.Secrets}).GetSnapshot().GetSnapshotId()
		must(w, p.DeleteSnapshot, &csi.DeleteSnapshotRequest{SnapshotId: s})
		must(w, p.DeleteVolume, &csi.DeleteVolumeRequest{VolumeId: v})
		other.wantLeft(before)
		r.Secrets["cloud"] = "third"
		refused(w, p.CreateVolume, r, codes.InvalidArgument, "third", "second")
	})
}

// TestClouds_OneDown: a request without secrets is for the default cloud first.
func TestClouds_OneDown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		down := w.start()
		down.connection.calls, down.connection.lastCall = 1, 1
		p := w.startAs(cluster, map[string]controller.Cloud{"down": down.client})
		v := p.create("pvc-1", 1).GetVolumeId()
		p.attach(v, w.nodes[0])
		p.detach(v, w.nodes[0])
		p.delete(v)
		refused(w, p.DeleteVolume, &csi.DeleteVolumeRequest{VolumeId: v}, codes.Unavailable) // it may be in the other
	})
}

func TestToken_Renewed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 2, func(o *simulator.Options) { o.TokenTTL = 2 * time.Second })
		quick(w)
		(&lifecycle{w: w, p: w.start(), told: map[string]string{}}).live()
	})
}
