package controller_test

import (
	"maps"
	"slices"
	"testing"

	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

// upstreamParameters has, by object, the parameters of cinder-csi-plugin in kubernetes/cloud-provider-openstack. They are
// the same in v1.37.1 and on its main branch (8e2fa0012).
var upstreamParameters = map[string][]string{
	"StorageClass":                       {"appendVolumeMetadata", "availability", "mkfs-options", "type"},
	"VolumeSnapshotClass":                {"appendVolumeMetadata", "availability", "backup-max-duration-seconds-per-gb", "force-create", "incremental", "type"},
	"PersistentVolumeClaim (annotation)": {"cinder.csi.openstack.org/affinity", "cinder.csi.openstack.org/anti-affinity"},
}

func TestUpstreamParameters_DeclaredAndNotNew(t *testing.T) {
	for on, names := range upstreamParameters {
		for _, name := range names {
			if !slices.ContainsFunc(controller.Parameters, func(p controller.Parameter) bool { return p.On == on && p.Name == name && !p.Ours }) {
				t.Errorf("%s of a %s is unknown, or marked as new", name, on)
			}
		}
	}
}

func TestUpstreamParameters_TakeEffect(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 1)
		w.cloud.AddVolumeType(simulator.VolumeTypeSpec{Name: "plain"})
		p := w.start()
		r := createRequest("pvc-1", 1)
		maps.Copy(r.Parameters, map[string]string{"type": "plain", "availability": "nova", "mkfs-options": "-m 1", "appendVolumeMetadata": `{"team": "red"}`})
		created := must(w, p.CreateVolume, r).GetVolume()
		v := created.GetVolumeId()
		if got := w.cloud.Volume(v); got.Type != "plain" || got.Zone != "nova" || got.Metadata["team"] != "red" || created.GetVolumeContext()["mkfs-options"] != "-m 1" {
			t.Errorf("got %+v with the context %v", got, created.GetVolumeContext())
		}
		// force-create and the duration have no effect of their own: a backup of an attached volume always succeeds.
		p.attach(v, w.nodes[0])
		parameters := map[string]string{
			"type": "backup", "incremental": "true", "availability": "nova", "appendVolumeMetadata": `{"team": "blue"}`,
			"force-create": "true", "backup-max-duration-seconds-per-gb": "20",
		}
		p.ready(p.snapshot("first", v, parameters).GetSnapshotId())
		p.ready(p.snapshot("second", v, parameters).GetSnapshotId())
		if got := w.cloud.Backups(); len(got) != 2 || !got[1].Incremental || got[1].Metadata["team"] != "blue" {
			t.Errorf("got %+v", got)
		}
	})
}

// Templates write an empty value for a parameter that is not set.
func TestUpstreamParameters_EmptyMeansDefault(t *testing.T) {
	empty := func(on string) map[string]string {
		parameters := map[string]string{}
		for _, name := range upstreamParameters[on] {
			parameters[name] = ""
		}
		return parameters
	}
	inBubble(t, func(t *testing.T) {
		w := newCloud(t, 0)
		p := w.start()
		p.claims["shop/claim"] = empty("PersistentVolumeClaim (annotation)")
		r := createRequest("pvc-1", 1)
		maps.Copy(r.Parameters, empty("StorageClass"))
		v := must(w, p.CreateVolume, r).GetVolume().GetVolumeId()
		parameters := empty("VolumeSnapshotClass")
		p.ready(p.snapshot("snapshot", v, parameters).GetSnapshotId())
		if got := len(w.cloud.Backups()); got > 0 {
			t.Errorf("an empty type created %d backups", got)
		}
		parameters["type"] = "backup"
		p.ready(p.snapshot("first", v, parameters).GetSnapshotId())
		p.ready(p.snapshot("second", v, parameters).GetSnapshotId())
		if got := w.cloud.Backups(); len(got) != 2 || got[1].Incremental {
			t.Errorf("got %+v, want two full backups", got)
		}
	})
}
