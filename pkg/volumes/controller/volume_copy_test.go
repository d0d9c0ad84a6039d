package controller_test

import (
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"

	simulator "underlay/sandbox/openstack"
)

func TestDeleteSnapshot_BackupsDenied(t *testing.T) {
	for name, tc := range map[string]struct {
		restart, hasBackup bool
		want               codes.Code
	}{
		"the same process":                {hasBackup: true},
		"a new process, and no backups":   {restart: true},
		"a new process, and some backups": {restart: true, hasBackup: true, want: codes.Unavailable},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newCloud(t, 0)
				p := w.start()
				v := p.create("pvc-1", 1).GetVolumeId()
				r := &csi.DeleteSnapshotRequest{SnapshotId: p.snapshot("snapshot-1", v, nil).GetSnapshotId()}
				var backup string
				if tc.hasBackup {
					backup = p.snapshot("snapshot-2", v, map[string]string{"type": "backup"}).GetSnapshotId()
					p.ready(backup)
				}
				w.cloud.AddFault(simulator.Fault{Match: "GET /backups*", Status: 403})
				w.cloud.SetVolumePace(simulator.VolumePace{Snapshot: 90 * time.Second})
				refused(w, p.DeleteSnapshot, r, codes.DeadlineExceeded)
				time.Sleep(time.Minute)
				if tc.restart {
					p = w.start()
				}
				for range 2 {
					refused(w, p.DeleteSnapshot, r, tc.want)
				}
				if tc.hasBackup { // it is still there
					refused(w, p.DeleteSnapshot, &csi.DeleteSnapshotRequest{SnapshotId: backup}, codes.Unavailable, "allowed to read backups")
				}
			})
		})
	}
}
