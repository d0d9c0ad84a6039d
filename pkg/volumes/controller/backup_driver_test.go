package controller_test

import (
	"strconv"
	"testing"
	"time"

	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

func (p *process) createIn(name, zone string) string {
	p.w.t.Helper()
	return must(p.w, p.CreateVolume, inTopology(createRequest(name, 1), zone)).GetVolume().GetVolumeId()
}

// wantSource takes a backup, and checks whether it was created from a "snapshot" or a temporary "volume".
func (p *process) wantSource(name, volume string, parameters map[string]string, want string) {
	p.w.t.Helper()
	if got := p.storedBackup(p.backUp(name, volume, parameters)); (got.SnapshotID != "") != (want == "snapshot") {
		p.w.t.Errorf("backup %q was not created from a %s", name, want)
	}
}

func TestBackupSource_ZonesOnZed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := withVolumeZones(t, "a", "b", "c")
		w.cloud.SetCinderRelease(simulator.CinderZed)
		p := w.start()
		p.wantSource("the first", p.createIn("a-1", "a"), fullBackup, "volume")
		w.cloud.SetCeph(true)
		p.wantSource("in a zone with Ceph", p.createIn("b-1", "b"), fullBackup, "volume")
		p.wantSource("in a zone without backups", p.createIn("c-1", "c"), incrementalBackup, "volume")
		w.cloud.SetCeph(false)
		p.wantSource("in the first zone", p.createIn("a-2", "a"), fullBackup, "snapshot")
	})
}

func TestBackupSource_DeletedVolumeOnZed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := withVolumeZones(t, "a")
		w.cloud.SetCinderRelease(simulator.CinderZed)
		p := w.start()
		old := p.createIn("old", "a")
		p.backUp("old", old, fullBackup)
		p.delete(old)
		p.wantSource("new", p.createIn("new", "a"), fullBackup, "snapshot")
	})
}

func TestBackupSource_Parameter(t *testing.T) {
	onPosix(t, func(_ *testCloud, p *process, volume string) {
		p.backUp("monday", volume, fullBackup)
		p.wantSource("tuesday", volume, map[string]string{"type": "backup", "temporaryVolume": "true"}, "volume")
	})
}

func TestBackupSource_AfterTimeoutInCinder(t *testing.T) {
	onPosix(t, func(w *testCloud, p *process, volume string) {
		p.backUp("monday", volume, fullBackup)
		w.cloud.FailNextVolumeWork(simulator.CreateBackup, "Timed out waiting for a reply to message ID 7")
		p.snapshot("tuesday", volume, fullBackup)
		time.Sleep(time.Minute)
		p.wantSource("wednesday", volume, fullBackup, "volume")
		p.wantSource("thursday", volume, fullBackup, "volume")
	})
}

func TestBackupSource_ReadsFewVolumes(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := withVolumeZones(t, "a", "b")
		w.cloud.SetCinderRelease(simulator.CinderZed)
		p := w.start()
		for i := range 100 {
			if _, err := p.client.CreateBackup(t.Context(), block.BackupRequest{VolumeID: p.createIn(strconv.Itoa(i), "a")}); err != nil {
				t.Fatal(err)
			}
		}
		volume := p.createIn("distant", "b")
		w.cloud.ResetCalls()
		p.snapshot("monday", volume, fullBackup)
		if _, reads := w.calls(); len(reads) > 70 {
			t.Errorf("got %d reads of volumes", len(reads))
		}
	})
}

// Release 0.7.0 based the backup for zone b on one in zone a.
func TestIncrementalBackup_EndsChainOfTwoZones(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := withVolumeZones(t, "a", "b")
		p := w.start()
		volume := p.createIn("data", "a")
		p.oldBackup("local", volume, false)
		if _, err := p.client.CreateBackup(t.Context(), block.BackupRequest{Name: "mixed", VolumeID: volume, Incremental: true, AvailabilityZone: "b"}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		offSite := map[string]string{"type": "backup", "incremental": "true", "availability": "b"}
		for _, want := range []bool{false, true} {
			if got := p.storedBackup(p.backUp("incremental: "+strconv.FormatBool(want), volume, offSite)).Incremental; got != want {
				t.Errorf("incremental: got %t, want %t", got, want)
			}
		}
	})
}

// Cinder skips a backup that is being restored, and bases the new one on the backup before it.
func TestIncrementalBackup_SkippedParent(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := withVolumeZones(t, "a", "b")
		p := w.start()
		volume, offSite := p.createIn("data", "a"), map[string]string{"type": "backup", "incremental": "true", "availability": "b"}
		p.oldBackup("local", volume, false)
		if err := p.client.RestoreBackup(t.Context(), p.backUp("monday", volume, offSite), p.createIn("target", "a")); err != nil {
			t.Fatal(err)
		}
		if p.storedBackup(p.backUp("tuesday", volume, offSite)).Incremental {
			t.Error("the backup for zone b is based on the one in zone a")
		}
	})
}
