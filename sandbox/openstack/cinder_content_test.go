package openstack_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	simulator "underlay/sandbox/openstack"
)

// onDriver runs a test on Ceph or on a chunked backup driver, with a volume that holds "monday".
func onDriver(t *testing.T, ceph bool, test func(s *storage, volume string)) {
	t.Helper()
	t.Run(fmt.Sprint("ceph=", ceph), func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			s := newStorage(t, simulator.Options{})
			s.SetCeph(ceph)
			volume := s.create(`{"size":1}`)
			s.WriteVolume(volume, "monday")
			test(s, volume)
		})
	})
}

// finished makes a snapshot or backup of a volume, and waits for the result.
func (s *storage) finished(kind, volume, more string) string {
	s.t.Helper()
	id := s.make(kind+"s", kind, `{"volume_id":"`+volume+`"`+more+`}`)
	time.Sleep(time.Second)
	return id
}

func (s *storage) backupOfSnapshot(volume, more string) string {
	s.t.Helper()
	return s.finished("backup", volume, `,"snapshot_id":"`+s.finished("snapshot", volume, "")+`"`+more)
}

func (s *storage) deleteBackup(id string) {
	s.t.Helper()
	s.want(s.do("DELETE", "/backups/"+id, ""), 202)
	time.Sleep(time.Second)
}

// wantRestored restores a backup into an empty volume of a type, and compares its status and content.
func (s *storage) wantRestored(backup, kind, want string) {
	s.t.Helper()
	target := s.create(`{"size":2,"volume_type":"` + kind + `"}`)
	s.want(s.do("POST", "/backups/"+backup+"/restore", `{"restore":{"volume_id":"`+target+`"}}`), 202)
	time.Sleep(time.Second)
	if got := strings.TrimSpace(s.status(target) + " " + s.ReadVolume(target)); got != want {
		s.t.Errorf("restored: got %q, want %q", got, want)
	}
}

func TestContent_CopiedAfterTheResponse(t *testing.T) {
	for _, ceph := range []bool{false, true} {
		onDriver(t, ceph, func(s *storage, volume string) {
			snapshot := s.finished("snapshot", volume, "")
			backup := s.make("backups", "backup", `{"volume_id":"`+volume+`"}`)
			s.WriteVolume(volume, "tuesday")
			s.wait(volume, "available")
			s.WriteVolume(volume, "wednesday")
			for source, want := range map[string]string{
				`"snapshot_id":"` + snapshot: "monday", `"backup_id":"` + backup: "tuesday", `"source_volid":"` + volume: "wednesday",
			} {
				if got := s.ReadVolume(s.create(`{` + source + `"}`)); got != want {
					s.t.Errorf("%s: got %q, want %q", source, got, want)
				}
			}
		})
	}
}

func TestCeph_BackupsOfSnapshotsShareAnImage(t *testing.T) {
	onDriver(t, true, func(s *storage, volume string) {
		monday := s.backupOfSnapshot(volume, "")
		s.WriteVolume(volume, "wednesday")
		failed := s.backupOfSnapshot(volume, "")
		if got := s.Backups()[1]; got.Status != "error" || !strings.Contains(got.FailReason, "RBD image already exists") {
			s.t.Errorf("the second backup: got %+v", got)
		}
		s.wantRestored(monday, "", "available monday")
		s.deleteBackup(failed)
		s.wantRestored(monday, "", "error_restoring")
		wednesday := s.backupOfSnapshot(volume, "")
		s.wantRestored(monday, "", "available wednesday")
		s.deleteBackup(monday)
		s.wantRestored(wednesday, "", "error_restoring")
	})
}

func TestCeph_IncrementalBackupErasesSharedImage(t *testing.T) {
	onDriver(t, true, func(s *storage, volume string) {
		monday := s.backupOfSnapshot(volume, "")
		s.deleteBackup(s.finished("backup", volume, ""))
		s.wantRestored(monday, "", "available monday")
		s.finished("backup", volume, `,"incremental":true`)
		s.wantRestored(monday, "", "error_restoring")
	})
}

func TestCeph_RestoreIntoNewVolumeIsCorrupt(t *testing.T) {
	for _, ceph := range []bool{false, true} {
		onDriver(t, ceph, func(s *storage, volume string) {
			s.AddVolumeType(simulator.VolumeTypeSpec{Name: "luks", Encrypted: true})
			encrypted := s.create(`{"size":1,"volume_type":"luks"}`)
			s.WriteVolume(encrypted, "monday")
			for kind, backup := range map[string]string{"": s.backupOfSnapshot(volume, ""), "luks": s.finished("backup", encrypted, "")} {
				got := s.ReadVolume(s.create(`{"volume_type":"` + kind + `","backup_id":"` + backup + `"}`))
				if corrupt := got != "monday"; corrupt != ceph {
					s.t.Errorf("type %q: got %q", kind, got)
				}
				s.wantRestored(backup, kind, "available monday")
			}
			s.wantRestored(s.Backups()[1].ID, "", "error_restoring") // encrypted, into another type
		})
	}
}

func TestCeph_GroupSnapshotIsNotSimultaneous(t *testing.T) {
	for ceph, want := range map[bool]string{false: "tuesday tuesday", true: "monday tuesday"} {
		onDriver(t, ceph, func(s *storage, first string) {
			second := s.create(`{"size":1}`)
			group := s.make("groups", "group", `{"group_type":"default_cgsnapshot_type","volume_types":["__DEFAULT__"]}`)
			time.Sleep(time.Second)
			s.want(s.do("PUT", "/groups/"+group, `{"group":{"add_volumes":"`+first+`,`+second+`"}}`), 202)
			time.Sleep(time.Second)
			s.make("group_snapshots", "group_snapshot", `{"group_id":"`+group+`"}`)
			time.Sleep(75 * time.Millisecond)
			s.WriteVolume(first, "tuesday")
			s.WriteVolume(second, "tuesday")
			time.Sleep(time.Second)
			var got []string
			for _, part := range s.Snapshots() {
				got = append(got, s.ReadVolume(s.create(`{"snapshot_id":"`+part.ID+`"}`)))
			}
			if strings.Join(got, " ") != want {
				s.t.Errorf("got %q, want %s", got, want)
			}
		})
	}
}

func TestChunked_ParentOfSmallerSnapshotEndsChain(t *testing.T) {
	onDriver(t, false, func(s *storage, volume string) {
		snapshot := s.finished("snapshot", volume, "")
		s.want(s.do("POST", "/volumes/"+volume+"/action", `{"os-extend":{"new_size":2}}`), 202)
		s.wait(volume, "available")
		s.finished("backup", volume, `,"snapshot_id":"`+snapshot+`"`)
		s.backupOfSnapshot(volume, `,"incremental":true`)
		if got := s.Backups(); got[0].SizeGiB != 2 || got[1].Status != "error" {
			s.t.Errorf("got %+v, want a backup of 2 GiB and a failed one", got)
		}
	})
}

func TestChunked_EndOfOneRestoreCancelsAnother(t *testing.T) {
	for ceph, want := range map[bool]string{false: "error ", true: "available monday"} {
		onDriver(t, ceph, func(s *storage, volume string) {
			backup := s.finished("backup", volume, "")
			s.make("volumes", "volume", `{"backup_id":"`+backup+`"}`)
			time.Sleep(100 * time.Millisecond)
			second := s.make("volumes", "volume", `{"backup_id":"`+backup+`"}`)
			time.Sleep(time.Second)
			if got := s.Volume(second); got.Status+" "+s.ReadVolume(second) != want || got.Metadata["src_backup_id"] != backup {
				s.t.Errorf("got %+v, want %q and src_backup_id", got, want)
			}
		})
	}
}

func TestBackups_GigabytesQuota(t *testing.T) {
	onDriver(t, false, func(s *storage, volume string) {
		s.SetVolumeQuota("", "backup_gigabytes", 1)
		s.finished("backup", volume, "")
		if got := s.want(s.do("POST", "/backups", `{"backup":{"volume_id":"`+volume+`"}}`), 413); !strings.Contains(got.text, "Backup gigabytes") {
			s.t.Errorf("got %s", got.text)
		}
	})
}
