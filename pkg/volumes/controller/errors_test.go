package controller_test

import (
	"strings"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
)

func TestQuota_WayOutNamesIt(t *testing.T) {
	create := func(p *process, _ string) error {
		_, err := once(p.w, p.CreateVolume, createRequest("pvc-2", 2))
		return err
	}
	extend := func(p *process, v string) error {
		_, err := once(p.w, p.ControllerExpandVolume, &csi.ControllerExpandVolumeRequest{VolumeId: v, CapacityRange: &csi.CapacityRange{RequiredBytes: 2 * gib}})
		return err
	}
	take := func(kind string) func(*process, string) error {
		return func(p *process, v string) error {
			_, err := once(p.w, p.CreateSnapshot, &csi.CreateSnapshotRequest{Name: "snapshot-1", SourceVolumeId: v, Parameters: map[string]string{"type": kind}})
			return err
		}
	}
	for _, tc := range []struct {
		quota string
		limit int
		call  func(p *process, volume string) error
	}{
		{"per_volume_gigabytes", 1, create}, {"per_volume_gigabytes", 1, extend}, {"gigabytes", 1, create}, {"gigabytes", 1, extend},
		{"volumes", 1, create}, {"snapshots", 0, take("snapshot")}, {"backups", 0, take("backup")},
	} {
		inBubble(t, func(t *testing.T) {
			w := newCloud(t, 0)
			p := w.start()
			v := p.create("pvc-1", 1).GetVolumeId()
			w.cloud.SetVolumeQuota(w.cloud.ProjectID(), tc.quota, tc.limit)
			want := "openstack quota set --" + strings.ReplaceAll(tc.quota, "_", "-") + " "
			if err := tc.call(p, v); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		})
	}
}
