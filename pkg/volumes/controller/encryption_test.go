package controller_test

import (
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	simulator "underlay/sandbox/openstack"
)

// insisting sets the parameter requireEncryption, and the type unless that is "".
func insisting(r *csi.CreateVolumeRequest, volumeType string) *csi.CreateVolumeRequest {
	if r.Parameters["requireEncryption"] = "true"; volumeType != "" {
		r.Parameters["type"] = volumeType
	}
	return r
}

func newEncryptingCloud(t *testing.T) (*testCloud, *process) {
	w := newCloud(t, 0)
	w.cloud.AddVolumeType(simulator.VolumeTypeSpec{Name: "luks", Encrypted: true})
	w.cloud.AddVolumeType(simulator.VolumeTypeSpec{Name: "plain"})
	return w, w.start()
}

func TestEncrypted_NewVolume(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w, p := newEncryptingCloud(t)
		for _, volumeType := range []string{"", "plain"} {
			refused(w, p.CreateVolume, insisting(createRequest("pvc-1", 1), volumeType), codes.InvalidArgument, "does not encrypt")
		}
		r := createRequest("pvc-1", 1)
		r.Parameters["requireEncryption"] = "yes"
		refused(w, p.CreateVolume, r, codes.InvalidArgument, "true or false")
		if left := w.left(); len(left) > 0 {
			t.Errorf("left: %q", left)
		}
		if id := must(w, p.CreateVolume, insisting(createRequest("pvc-1", 1), "luks")).GetVolume().GetVolumeId(); !w.cloud.Volume(id).Encrypted {
			t.Error("the volume is not encrypted")
		}
		older := p.create("pvc-2", 1).GetVolumeId() // a response has named it, so it may hold data
		refused(w, p.CreateVolume, insisting(createRequest("pvc-2", 1), ""), codes.AlreadyExists, "encryption")
		w.want(older, "available")
	})
}

func TestEncrypted_ClonesAndRestores(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w, p := newEncryptingCloud(t)
		copies := func(volume string) (snapshot, backup string) {
			snapshot = p.snapshot("snapshot-"+volume, volume, nil).GetSnapshotId()
			p.ready(snapshot)
			backup = p.snapshot("backup-"+volume, volume, map[string]string{"type": "backup"}).GetSnapshotId()
			p.ready(backup)
			return snapshot, backup
		}
		plain := p.create("pvc-plain", 1).GetVolumeId()
		snapshot, plainBackup := copies(plain)
		for _, volumeType := range []string{"", "luks"} {
			for _, r := range []*csi.CreateVolumeRequest{fromVolume("pvc-1", 1, plain), fromSnapshot("pvc-1", 1, snapshot), fromSnapshot("pvc-1", 1, plainBackup)} {
				refused(w, p.CreateVolume, insisting(r, volumeType), codes.InvalidArgument, "the source must be encrypted")
			}
		}
		must(w, p.DeleteSnapshot, &csi.DeleteSnapshotRequest{SnapshotId: snapshot})
		p.delete(plain)
		refused(w, p.CreateVolume, insisting(fromSnapshot("pvc-1", 1, plainBackup), "luks"), codes.InvalidArgument, "no encryption key")

		secret := must(w, p.CreateVolume, insisting(createRequest("pvc-secret", 1), "luks")).GetVolume().GetVolumeId()
		snapshot, backup := copies(secret)
		p.delete(must(w, p.CreateVolume, insisting(fromVolume("pvc-2", 1, secret), "")).GetVolume().GetVolumeId())
		p.delete(must(w, p.CreateVolume, insisting(fromSnapshot("pvc-3", 1, snapshot), "luks")).GetVolume().GetVolumeId())
		must(w, p.DeleteSnapshot, &csi.DeleteSnapshotRequest{SnapshotId: snapshot})
		p.delete(secret)
		must(w, p.CreateVolume, insisting(fromSnapshot("pvc-4", 1, backup), "luks"))
	})
}

func TestEncrypted_NoMigrationToAnotherType(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w, p := newEncryptingCloud(t)
		id := must(w, p.CreateVolume, insisting(createRequest("pvc-1", 1), "luks")).GetVolume().GetVolumeId()
		refused(w, p.ControllerModifyVolume, &csi.ControllerModifyVolumeRequest{
			VolumeId: id, MutableParameters: map[string]string{"type": "plain", "migrationPolicy": "on-demand"},
		}, codes.FailedPrecondition, "must stay encrypted", "openstack volume set --property cinder.csi.openstack.org/encryption= "+id)
	})
}
