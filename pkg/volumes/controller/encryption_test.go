package controller_test

import (
	"maps"
	"testing"
	"time"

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
			p.refusedWithoutWrites(insisting(createRequest("pvc-1", 1), volumeType), codes.InvalidArgument, "does not encrypt")
		}
		copied := createRequest("pvc-3", 1)
		maps.Copy(copied.Parameters, map[string]string{"encrypted": "true", "requireEncryption": "false"})
		refused(w, p.CreateVolume, copied, codes.InvalidArgument, `encrypted: "true"`, "does not encrypt")
		copied.Parameters["type"] = "luks"
		p.delete(must(w, p.CreateVolume, copied).GetVolume().GetVolumeId())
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
		attached := p.create("pvc-4", 1).GetVolumeId()
		if err := p.client.SetMetadata(t.Context(), attached, map[string]string{"cinder.csi.openstack.org/encryption": "required"}); err != nil {
			t.Fatal(err)
		}
		p.attach(attached, w.cloud.Boot("worker").ID)
		refused(w, p.CreateVolume, insisting(createRequest("pvc-4", 1), ""), codes.AlreadyExists, "encryption")
		w.want(attached, "in-use")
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
		refused(w, p.CreateVolume, insisting(fromSnapshot("pvc-1", 1, plainBackup), "luks"), codes.FailedPrecondition, allowUnencrypted)
		p.consent(allowUnencrypted) // the class still applies
		p.refusedWithoutWrites(insisting(fromSnapshot("pvc-1", 1, plainBackup), "luks"), codes.InvalidArgument, "the source must be encrypted")

		secret := must(w, p.CreateVolume, insisting(createRequest("pvc-secret", 1), "luks")).GetVolume().GetVolumeId()
		snapshot, backup := copies(secret)
		p.delete(must(w, p.CreateVolume, insisting(fromVolume("pvc-2", 1, secret), "")).GetVolume().GetVolumeId())
		p.delete(must(w, p.CreateVolume, insisting(fromSnapshot("pvc-3", 1, snapshot), "luks")).GetVolume().GetVolumeId())
		must(w, p.DeleteSnapshot, &csi.DeleteSnapshotRequest{SnapshotId: snapshot})
		p.delete(secret)
		must(w, p.CreateVolume, insisting(fromSnapshot("pvc-4", 1, backup), "luks"))
	})
}

// A class may come to require encryption after a response has named the restored volume.
func TestEncrypted_KeepsReturnedRestore(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		request := fromSnapshot("restored", 1, p.backUp("monday", volume, fullBackup))
		id := must(w, p.CreateVolume, request).GetVolume().GetVolumeId()
		refused(w, p.CreateVolume, insisting(request, ""), codes.AlreadyExists, "encryption")
		w.want(id, "available")
	})
}

func withType(r *csi.CreateVolumeRequest, volumeType string) *csi.CreateVolumeRequest {
	r.Parameters["type"] = volumeType
	return r
}

// waysToRestore are the conditions in which the driver takes two steps, or one.
var waysToRestore = map[string]func(*testCloud){
	"two steps": func(*testCloud) {},
	"Train":     func(w *testCloud) { w.cloud.SetCinderRelease(simulator.CinderTrain) },
	"denied":    (*testCloud).denyRestore,
}

func TestEncrypted_PlainBackupWithEncryptingType(t *testing.T) {
	for name, arrange := range waysToRestore {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w, p := newEncryptingCloud(t)
				arrange(w)
				backup := p.backUp("monday", p.create("plain", 1).GetVolumeId(), fullBackup)
				request := withType(fromSnapshot("restored", 1, backup), "luks")
				p.refusedWithoutWrites(request, codes.FailedPrecondition, "a StorageClass without encryption", allowUnencrypted)
				p.consent(allowInexact)
				refused(w, p.CreateVolume, request, codes.FailedPrecondition, allowUnencrypted)
				p.wantRestored(backup, "monday")
				p.consent(allowUnencrypted)
				if got := w.cloud.ReadVolume(must(w, p.CreateVolume, request).GetVolume().GetVolumeId()); got != "monday" {
					t.Errorf("restored %q", got)
				}
				p.wantEvent("RestoredDataUncertain", "without encrypting it")
			})
		})
	}
}

// Once the restore has finished, the volume no longer shows that its type encrypts.
func TestEncrypted_PlainBackupAfterRestart(t *testing.T) {
	for name, arrange := range waysToRestore {
		for _, volumeType := range []string{"luks", "plain"} {
			for calls, killed := 1, true; killed && calls < 200; calls++ {
				inBubble(t, func(t *testing.T) {
					w, p := newEncryptingCloud(t)
					arrange(w)
					request := withType(fromSnapshot("restored", 2, p.backUp("monday", p.create("plain", 1).GetVolumeId(), fullBackup)), volumeType)
					p.connection.killAfter(calls)
					_, _ = once(w, p.CreateVolume, request)
					killed = p.connection.dead()
					time.Sleep(time.Minute)
					answer, err := once(w, w.start().CreateVolume, request)
					restored, left := w.cloud.ReadVolume(answer.GetVolume().GetVolumeId()) == "monday", len(w.named("restored")) > 0
					if want := volumeType == "plain"; restored != want || left != want {
						t.Errorf("%s, type %s, killed after %d calls: got %v with %+v", name, volumeType, calls, err, w.named("restored"))
					}
				})
			}
		}
	}
}

// Before microversion 3.64, only its volume shows that a backup is encrypted.
func TestEncrypted_OnlyBackupOnOlderCloud(t *testing.T) {
	for _, required := range []string{"true", "false"} {
		inBubble(t, func(t *testing.T) {
			w := newCloud(t, 0, func(o *simulator.Options) { o.MaxVolumeMicroversion = "3.60" })
			w.cloud.AddVolumeType(simulator.VolumeTypeSpec{Name: "luks", Encrypted: true})
			p := w.start()
			volume := must(w, p.CreateVolume, withType(createRequest("secret", 1), "luks")).GetVolume().GetVolumeId()
			request := withType(fromSnapshot("restored", 1, p.backUp("monday", volume, fullBackup)), "luks")
			request.Parameters["requireEncryption"] = required
			p.delete(must(w, p.CreateVolume, request).GetVolume().GetVolumeId())
			p.delete(volume)
			refused(w, p.CreateVolume, request, codes.FailedPrecondition, allowUnencrypted)
			p.consent(allowUnencrypted)
			id := must(w, p.CreateVolume, request).GetVolume().GetVolumeId()
			if !w.cloud.Volume(id).Encrypted || w.cloud.ReadVolume(id) != "monday" || p.hasEvent("RestoredDataUncertain") {
				t.Errorf("got %+v with the events %q", w.cloud.Volume(id), p.events)
			}
		})
	}
}

func TestEncrypted_MigrationNeedsConfirmation(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w, p := newEncryptingCloud(t)
		w.cloud.AddVolumeType(simulator.VolumeTypeSpec{Name: "fast-luks", Encrypted: true})
		id := must(w, p.CreateVolume, withType(createRequest("pvc-1", 1), "luks")).GetVolume().GetVolumeId()
		retype := func(id, to, policy string) *csi.ControllerModifyVolumeRequest {
			return &csi.ControllerModifyVolumeRequest{VolumeId: id, MutableParameters: map[string]string{"type": to, "migrationPolicy": policy}}
		}
		refused(w, p.ControllerModifyVolume, retype(id, "plain", "never"), codes.FailedPrecondition, "gave up")
		for _, to := range []string{"fast-luks", "luks"} { // one confirmation is for one retype
			refused(w, p.ControllerModifyVolume, retype(id, to, "on-demand"), codes.FailedPrecondition,
				"must stay encrypted", "volumes.md#resizing-and-retyping")
			if err := p.client.SetMetadata(t.Context(), id, map[string]string{"cinder.csi.openstack.org/encryption": ""}); err != nil {
				t.Fatal(err)
			}
			must(w, p.ControllerModifyVolume, retype(id, to, "on-demand"))
		}
		must(w, p.ControllerModifyVolume, retype(id, "fast-luks", "never"))
		must(w, p.ControllerModifyVolume, retype(p.create("pvc-2", 1).GetVolumeId(), "luks", "on-demand"))
	})
}
