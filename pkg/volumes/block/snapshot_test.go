package block_test

import (
	"testing"

	"underlay/pkg/volumes/block"
)

func TestBackup_IsComplete(t *testing.T) {
	for status, want := range map[block.SnapshotStatus]bool{
		"available": true, "restoring": true, "creating": false, "deleting": false, "error": false, "": false,
	} {
		if got := (block.Backup{Status: status}).IsComplete(); got != want {
			t.Errorf("status %q: got %t, want %t", status, got, want)
		}
	}
}

func TestBackup_NeverScheduled(t *testing.T) {
	const noService = "Service not found for creating backup."
	for name, test := range map[string]struct {
		backup block.Backup
		want   bool
	}{
		"no backup service":       {block.Backup{Status: block.SnapshotError, FailReason: noService}, true},
		"failed while copying":    {block.Backup{Status: block.SnapshotError, FailReason: "Connection reset by peer"}, false},
		"failed without a reason": {block.Backup{Status: block.SnapshotError}, false},
		"status was reset":        {block.Backup{Status: block.SnapshotAvailable, FailReason: noService}, false},
	} {
		if got := test.backup.NeverScheduled(); got != test.want {
			t.Errorf("%s: got %t, want %t", name, got, test.want)
		}
	}
}

func TestBackup_SourceVolumeID(t *testing.T) {
	for name, backup := range map[string]block.Backup{
		"of the volume":         {VolumeID: "source"},
		"of a temporary volume": {VolumeID: "temporary", Metadata: map[string]string{block.MetadataSourceVolume: "source"}},
	} {
		if got := backup.SourceVolumeID(); got != "source" {
			t.Errorf("backup %s: got %q, want %q", name, got, "source")
		}
	}
}
