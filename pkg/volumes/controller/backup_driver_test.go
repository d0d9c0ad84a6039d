package controller

import (
	"testing"

	"underlay/pkg/volumes/block"
)

func TestDriverFor(t *testing.T) {
	chunked := func(volume, zone string) block.Backup {
		return block.Backup{VolumeID: volume, AvailabilityZone: zone, Status: block.SnapshotAvailable}
	}
	ceph := func(volume, zone string) block.Backup {
		return block.Backup{VolumeID: volume, AvailabilityZone: zone, Status: block.SnapshotAvailable, NoObjects: true}
	}
	for name, test := range map[string]struct {
		backups backupList
		want    backupDriver
	}{
		"another zone":                   {backupList{chunked("own", "b")}, driverUnknown},
		"the newest of the zone":         {backupList{chunked("own", "a"), ceph("other", "a")}, driverCeph},
		"no zone":                        {backupList{chunked("other", "")}, driverChunked},
		"no zones, and two drivers":      {backupList{ceph("other", ""), chunked("third", "")}, driverCeph},
		"no zones, and the volume's own": {backupList{chunked("own", ""), ceph("other", "")}, driverChunked},
		"with and without a zone":        {backupList{ceph("other", ""), chunked("other", "a")}, driverChunked},
	} {
		if got := test.backups.driverFor(block.Volume{ID: "own", AvailabilityZone: "a"}, "a"); got != test.want {
			t.Errorf("%s: got %d, want %d", name, got, test.want)
		}
	}
}
