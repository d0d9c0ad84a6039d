package controller_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	simulator "underlay/sandbox/openstack"
)

// attempt is one call of a sidecar.
type attempt func() error

func retry[Q, A any](w *testCloud, call func(context.Context, Q) (A, error), request Q) attempt {
	return func() error {
		_, err := once(w, call, request)
		return err
	}
}

// repeatFor repeats a call until it succeeds, as the sidecars do with the chart's flags. It returns the last error.
func repeatFor(limit time.Duration, call attempt) (err error) {
	for began := time.Now(); time.Since(began) < limit; time.Sleep(30 * time.Second) {
		if err = call(); err == nil {
			break
		}
	}
	return err
}

// acceptedWrites counts the calls that have changed something in Cinder or Nova, by pattern.
func (tc *testCloud) acceptedWrites() (byPattern map[string]int, most int) {
	byPattern = map[string]int{}
	for _, call := range tc.cloud.Calls() {
		if call.Method != http.MethodGet && call.Service != "identity" && call.Status < http.StatusBadRequest {
			byPattern[call.Pattern]++
			most = max(most, byPattern[call.Pattern])
		}
	}
	return byPattern, most
}

// refusedCase prepares a request that fails again and again, and returns its call. The project has one volume of 1 GiB.
type refusedCase struct {
	// because is part of the error.
	because string
	// attempts is how often an hour the driver may try again, because only that shows whether the cause has ended.
	attempts int
	prepare  func(w *testCloud, p *process, volume string) attempt
}

// paused is refusedCase.attempts for the longest pause after a failure.
const paused = 6

func withQuota(resource string, limit int, prepare func(*testCloud, *process, string) attempt) func(*testCloud, *process, string) attempt {
	return func(w *testCloud, p *process, volume string) attempt {
		call := prepare(w, p, volume)
		w.cloud.SetVolumeQuota("", resource, limit)
		return call
	}
}

func withStatus(match string, status int, prepare func(*testCloud, *process, string) attempt) func(*testCloud, *process, string) attempt {
	return func(w *testCloud, p *process, volume string) attempt {
		call := prepare(w, p, volume)
		w.cloud.AddFault(simulator.Fault{Match: match, Status: status})
		return call
	}
}

func withFailing(work simulator.VolumeWork, prepare func(*testCloud, *process, string) attempt) func(*testCloud, *process, string) attempt {
	return func(w *testCloud, p *process, volume string) attempt {
		call := prepare(w, p, volume)
		return func() error {
			w.cloud.FailNextVolumeWork(work, "the backend is away")
			return call()
		}
	}
}

func creating(w *testCloud, p *process, _ string) attempt {
	return retry(w, p.CreateVolume, createRequest("new", 1))
}

func cloning(w *testCloud, p *process, volume string) attempt {
	return retry(w, p.CreateVolume, fromVolume("new", 1, volume))
}

func restoringSnapshot(w *testCloud, p *process, volume string) attempt {
	return retry(w, p.CreateVolume, fromSnapshot("new", 1, p.snapshot("source", volume, nil).GetSnapshotId()))
}

func restoringBackup(w *testCloud, p *process, volume string) attempt {
	return retry(w, p.CreateVolume, fromSnapshot("new", 1, p.backUp("source", volume, fullBackup)))
}

func snapshotting(w *testCloud, p *process, volume string) attempt {
	return retry(w, p.CreateSnapshot, aCopy("snapshot", volume))
}

func snapshottingGroup(w *testCloud, p *process, volume string) attempt {
	w.cloud.AddGroupType("consistent")
	return retry(w, p.CreateVolumeGroupSnapshot, groupOf("new", volume))
}

func backingUp(w *testCloud, p *process, volume string) attempt {
	return retry(w, p.CreateSnapshot, aCopy("backup", volume))
}

func backingUpDirectly(w *testCloud, p *process, volume string) attempt {
	p.backUp("shows the driver", volume, fullBackup)
	return backingUp(w, p, volume)
}

func backingUpToCeph(w *testCloud, p *process, volume string) attempt {
	w.cloud.SetCeph(true)
	return backingUpDirectly(w, p, volume)
}

func expanding(w *testCloud, p *process, volume string) attempt {
	return retry(w, p.ControllerExpandVolume, &csi.ControllerExpandVolumeRequest{VolumeId: volume, CapacityRange: &csi.CapacityRange{RequiredBytes: 2 * gib}})
}

func retyping(w *testCloud, p *process, volume string) attempt {
	w.cloud.AddVolumeType(simulator.VolumeTypeSpec{Name: "fast"})
	return retry(w, p.ControllerModifyVolume, &csi.ControllerModifyVolumeRequest{VolumeId: volume, MutableParameters: map[string]string{"type": "fast"}})
}

func attaching(w *testCloud, p *process, volume string) attempt {
	return retry(w, p.ControllerPublishVolume, publish(volume, w.nodes[0]))
}

var refusedCases = map[string]refusedCase{
	"create: quota":  {"quota", 0, withQuota("volumes", 1, creating)},
	"create: policy": {"403", 0, withStatus("POST /volumes", http.StatusForbidden, creating)},
	"create: unknown zone": {"zone", 0, func(w *testCloud, p *process, _ string) attempt {
		r := createRequest("new", 1)
		r.Parameters["availability"] = "moon"
		return retry(w, p.CreateVolume, r)
	}},
	"create: ReadWriteMany without multiattach": {"multiattach", 0, func(w *testCloud, p *process, _ string) attempt {
		w.cloud.AddVolumeType(simulator.VolumeTypeSpec{Name: "fast"})
		r := createRequest("new", 1)
		r.Parameters["type"], r.VolumeCapabilities = "fast", []*csi.VolumeCapability{raw(several)}
		return retry(w, p.CreateVolume, r)
	}},
	"create: backend fails": {"backend", paused, withFailing(simulator.CreateVolume, creating)},
	"create: no encryption": {"encrypt", 0, func(w *testCloud, p *process, _ string) attempt {
		r := createRequest("new", 1)
		r.Parameters["requireEncryption"] = "true"
		return retry(w, p.CreateVolume, r)
	}},

	"clone: backend fails": {"backend", paused, withFailing(simulator.CreateVolume, cloning)},
	"clone: quota":         {"quota", 0, withQuota("gigabytes", 1, cloning)},

	"restore snapshot: quota":         {"quota", 0, withQuota("volumes", 1, restoringSnapshot)},
	"restore snapshot: backend fails": {"backend", paused, withFailing(simulator.CreateVolume, restoringSnapshot)},
	"restore backup: backend fails":   {"restore", paused, withFailing(simulator.RestoreBackup, restoringBackup)},
	"restore backup: quota":           {"quota", 0, withQuota("volumes", 1, restoringBackup)},
	"restore backup: no backup service": {"backup", paused, func(w *testCloud, p *process, volume string) attempt {
		defer w.cloud.SetBackupService(false)
		return restoringBackup(w, p, volume)
	}},
	"restore backup: no quota to extend": {"quota", 0, withQuota("gigabytes", 3, func(w *testCloud, p *process, volume string) attempt {
		w.cloud.SetCeph(true)
		return retry(w, p.CreateVolume, fromSnapshot("new", 5, p.backUp("source", volume, fullBackup)))
	})},

	"snapshot: backend fails": {"backend", paused, withFailing(simulator.CreateSnapshot, snapshotting)},
	"snapshot: quota":         {"quota", 0, withQuota("snapshots", 0, snapshotting)},

	"backup: quota for backups":          {"quota", 0, withQuota("backups", 1, backingUpDirectly)},
	"backup: quota for their gigabytes":  {"quota", 0, withQuota("backup_gigabytes", 0, backingUp)},
	"backup: quota for snapshots":        {"quota", 0, withQuota("snapshots", 0, backingUp)},
	"backup: no room for a volume":       {"temporary volume", 0, withQuota("volumes", 1, backingUpToCeph)},
	"backup: no gigabytes for a volume":  {"temporary volume", 0, withQuota("gigabytes", 2, backingUpToCeph)},
	"backup: quota of the volume type":   {"temporary volume", 2, withStatus("POST /volumes", http.StatusRequestEntityTooLarge, backingUpToCeph)},
	"backup: policy":                     {"403", 1, withStatus("POST /backups", http.StatusForbidden, backingUp)},
	"backup: policy, without a volume":   {"403", 1, withStatus("POST /backups", http.StatusForbidden, backingUpDirectly)},
	"backup: backend fails for snapshot": {"backend", paused, withFailing(simulator.CreateSnapshot, backingUp)},
	"backup: backend fails for volume":   {"backend", paused, withFailing(simulator.CreateVolume, backingUpToCeph)},
	"backup: backend fails for the backup": {"backend", 0, func(w *testCloud, p *process, volume string) attempt {
		w.cloud.FailNextVolumeWork(simulator.CreateBackup, "the backend is away")
		p.snapshot("backup", volume, aCopy("backup", volume).GetParameters())
		time.Sleep(time.Minute)
		return backingUp(w, p, volume)
	}},
	"backup: no backup service on Train": {"cinder-backup", paused, func(w *testCloud, p *process, volume string) attempt {
		w.cloud.SetCinderRelease(simulator.CinderTrain)
		defer w.cloud.SetBackupService(false)
		return backingUpDirectly(w, p, volume)
	}},
	"backup: no backup service": {"no backup service has taken", 0, func(w *testCloud, p *process, volume string) attempt {
		first := p.create("first", 1).GetVolumeId()
		w.cloud.SetVolumeQuota("", "volumes", 2)
		p.unscheduledBackup("failed", first, fullBackup)
		return backingUp(w, p, volume)
	}},

	"group snapshot: grouping fails": {"group", paused, withFailing(simulator.CreateGroup, snapshottingGroup)},
	"group snapshot: backend fails":  {"group snapshot", 2 * paused, withFailing(simulator.CreateGroupSnapshot, snapshottingGroup)}, // the volume joins and leaves

	"expand: quota":         {"limit", 0, withQuota("gigabytes", 1, expanding)},
	"expand: backend fails": {"error_extending", 0, withFailing(simulator.ExtendVolume, expanding)},

	"modify: backend fails": {"gave up", paused, withFailing(simulator.RetypeVolume, retyping)},
	"modify: policy":        {"403", 0, withStatus("POST /volumes/*/action", http.StatusForbidden, retyping)},
	"modify: volume has a snapshot": {"snapshot", 0, func(w *testCloud, p *process, volume string) attempt {
		p.snapshot("daily", volume, nil)
		return retyping(w, p, volume)
	}},

	"attach: held by another server": {"attached", 0, func(w *testCloud, p *process, volume string) attempt {
		p.attach(volume, w.cloud.Boot("other").ID)
		return attaching(w, p, volume)
	}},
	"attach: policy":           {"403", 0, withStatus("POST /servers/*/os-volume_attachments", http.StatusForbidden, attaching)},
	"attach: hypervisor fails": {"gave up", 12, withFailing(simulator.AttachVolume, attaching)},
}

func TestRefusedRequests_WriteNothing(t *testing.T) {
	for name, c := range refusedCases {
		t.Run(name, func(t *testing.T) {
			onPosix(t, func(w *testCloud, p *process, volume string) {
				call := c.prepare(w, p, volume)
				_ = repeatFor(30*time.Minute, call)
				w.cloud.ResetCalls()
				if err := repeatFor(time.Hour, call); err == nil || !strings.Contains(err.Error(), c.because) {
					w.t.Errorf("got %v, want an error with %q", err, c.because)
				}
				if writes, most := w.acceptedWrites(); most > c.attempts {
					w.t.Errorf("the writes of one hour are %v, want at most %d of each", writes, c.attempts)
				}
			})
		})
	}
}

func TestRefusedRequests_BackupStartsWhenThereIsRoom(t *testing.T) {
	for resource, limit := range map[string]int{"volumes": 1, "gigabytes": 2, "backups": 1} {
		onPosix(t, func(w *testCloud, p *process, volume string) {
			call := withQuota(resource, limit, backingUpToCeph)(w, p, volume)
			_ = repeatFor(time.Hour, call)
			w.cloud.SetVolumeQuota("", resource, limit+1)
			if err := call(); err != nil {
				w.t.Errorf("%s: %v", resource, err)
			}
		})
	}
}

func TestRefusedRequests_AttachStartsAfresh(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		for range 3 {
			_ = withFailing(simulator.AttachVolume, attaching)(w, p, volume)()
		}
		refused(w, p.ControllerPublishVolume, publish(volume, w.nodes[0]), codes.Aborted, "gave up", "the next attempt is at")
		p.detach(volume, w.nodes[0])
		p.attach(volume, w.nodes[0])
	})
}

func TestRefusedRequests_BackupQuotaFillsDuringSnapshot(t *testing.T) {
	onCeph(t, func(w *testCloud, p *process, volume string) {
		w.cloud.ResetCalls()
		time.AfterFunc(time.Second, func() { w.cloud.SetVolumeQuota("", "backups", 0) })
		refused(w, p.CreateSnapshot, aCopy("backup", volume), codes.FailedPrecondition, "quota")
		if w.cloud.Count("POST /volumes") > 0 {
			w.t.Error("the volume was copied")
		}
	})
}
