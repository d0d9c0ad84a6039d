package controller_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
)

// A schedule takes a backup every night, within Cinder's default quota. The sidecar repeats deletions that fail.
func TestIncrementalBackups_Expire(t *testing.T) {
	for retention, parameters := range map[int]map[string]string{5: {}, 7: {"maxIncrementalBackups": "2"}} {
		parameters["type"], parameters["incremental"] = "backup", "true"
		t.Run(fmt.Sprint("keep ", retention), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := newCloud(t, 1)
				w.cloud.SetVolumeQuota(w.cloud.ProjectID(), "backups", 10)
				p := w.start()
				volume := p.create("data", 1).GetVolumeId()
				var kept, expired []string
				for night := range 16 {
					request := &csi.CreateSnapshotRequest{Name: fmt.Sprint("night-", night), SourceVolumeId: volume, Parameters: parameters}
					must(w, p.CreateSnapshot, request)
					time.Sleep(time.Minute)
					if kept = append(kept, must(w, p.CreateSnapshot, request).GetSnapshot().GetSnapshotId()); len(kept) > retention {
						kept, expired = kept[1:], append(expired, kept[0])
					}
					for range len(expired) {
						expired = slices.DeleteFunc(expired, func(id string) bool {
							_, err := once(w, p.DeleteSnapshot, &csi.DeleteSnapshotRequest{SnapshotId: id})
							return err == nil
						})
					}
					time.Sleep(24 * time.Hour)
				}
				p.wantEvent("SnapshotNotDeleted", "retention policy")
			})
		})
	}
}
