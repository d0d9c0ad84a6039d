package scenario_test

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// backUpFromSnapshot takes a backup as 0.5.0 and kubernetes/cloud-provider-openstack do, and expects a status. Cinder's
// Ceph driver keeps all such backups of a volume in one image.
func (s *backupSuite) backUpFromSnapshot(volume, name, want string) savedBackup {
	s.Helper()
	data := s.dataOf(volume)
	metadata := object{"cinder.csi.openstack.org/cluster": "scenario"}
	var created struct{ Snapshot, Backup struct{ ID string } }
	snapshot := object{"name": s.mark + name, "volume_id": volume, "force": true, "metadata": metadata}
	s.on.must(s.T, http.MethodPost, blocks, "/snapshots", object{"snapshot": snapshot}, &created)
	s.awaitStatus("snapshot", created.Snapshot.ID, "available")
	s.change(volume)
	backup := object{"name": s.mark + name, "volume_id": volume, "snapshot_id": created.Snapshot.ID, "force": true, "metadata": metadata}
	if s.driver.zone != "" {
		backup["availability_zone"] = s.driver.zone
	}
	s.on.must(s.T, http.MethodPost, blocks, "/backups", object{"backup": backup}, &created, atMicroversion)
	if got := s.awaitStatus("backup", created.Backup.ID, "available", "error"); got != want {
		s.Fatalf("backup %s: got %s, want %s", name, got, want)
	}
	s.awaitStatus("snapshot", created.Snapshot.ID, "available")
	s.deleteByHand("snapshot", created.Snapshot.ID)
	return savedBackup{name: name, id: created.Backup.ID, data: data}
}

// deleted stands for the status of something that Cinder no longer has.
const deleted = "deleted"

// awaitStatus waits until a snapshot or a backup has one of the statuses.
func (s *backupSuite) awaitStatus(kind, id string, statuses ...string) string {
	s.Helper()
	return until(s.T, kind+" "+id, func(ctx context.Context) (string, error) {
		answer := map[string]struct{ Status string }{}
		err := s.on.client.Do(ctx, http.MethodGet, blocks, "/"+kind+"s/"+id, nil, &answer)
		if err != nil && gone(err) == nil {
			return deleted, nil
		}
		return answer[kind].Status, err
	}, func(got string, _ error) bool { return slices.Contains(statuses, got) })
}

// deleteByHand deletes a snapshot or a backup without the CSI driver.
func (s *backupSuite) deleteByHand(kind, id string) {
	s.Helper()
	s.on.must(s.T, http.MethodDelete, blocks, "/"+kind+"s/"+id, nil, nil)
	s.awaitStatus(kind, id, deleted)
}

// refused expects a restore to fail with a reason, and to leave no volume.
func (s *backupSuite) refused(backup savedBackup, reason string) {
	s.Helper()
	before := s.inventory()
	_, err := try(s.volumeSuite, s.CreateVolume, s.restoreRequest(backup, backup.sizeGiB()))
	if status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), reason) {
		s.Errorf("restore %s: got %v, want a refusal with %q", backup.name, err, reason)
	}
	if after := s.inventory(); !slices.Equal(after, before) {
		s.Errorf("restore %s: got %v in Cinder, want %v as before", backup.name, after, before)
	}
}

// stays expects the CSI driver to refuse the deletion of a backup, and to name the one that it would erase.
func (s *backupSuite) stays(backup, erased savedBackup) {
	s.Helper()
	_, err := try(s.volumeSuite, s.DeleteSnapshot, &csi.DeleteSnapshotRequest{SnapshotId: backup.id})
	if status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), erased.id) {
		s.Errorf("delete %s: got %v, want a refusal that names backup %s", backup.name, err, erased.id)
	}
}

func (s *backupSuite) earlierBackups(volume string) {
	first := s.backUpFromSnapshot(volume, "first", "available")
	var second savedBackup
	if s.driver.isCeph() {
		second = s.backUpFromSnapshot(volume, "second", "error")
		s.stays(second, first)
	} else {
		second = s.backUpFromSnapshot(volume, "second", "available")
		s.deleteBackups(second)
	}
	s.restores(first)
	s.deleteBackups(first, second)
}

// overwritten repeats what users of 0.5.0 were advised to do with a failed backup.
func (s *backupSuite) overwritten(volume string) {
	if !s.driver.isCeph() {
		s.Skip("only the Ceph driver overwrites backups")
	}
	first := s.backUpFromSnapshot(volume, "first", "available")
	s.deleteByHand("backup", s.backUpFromSnapshot(volume, "second", "error").id)
	third := s.backUpFromSnapshot(volume, "third", "available")
	s.refused(first, "overwrote it with the later backup")
	s.stays(first, third)
	fourth := s.backUp(volume, "fourth", incremental)
	s.restores(fourth)
	s.deleteBackups(fourth)
	s.restores(third)
	s.deleteBackups(third, first)
}

// releasedRules uses a credential that may not restore into an existing volume. What it refuses is restored with the current
// access rules, as the refusal advises.
func (s *backupSuite) releasedRules(volume string) {
	current := s.ControllerClient
	rules := readRules(s.T, "testdata/access-rules-csi-0.5.0.json")
	s.ControllerClient = csi.NewControllerClient(startDriver(s.T, s.on, s.on.restricted(s.T, rules)))
	earlier := s.backUpFromSnapshot(volume, "earlier", "available")
	latest := s.backUp(volume, "new", nil)
	all := []savedBackup{latest, earlier}
	if s.driver.isCeph() {
		s.refused(earlier, "/restore")
	} else {
		s.restoresAs(earlier, earlier.sizeGiB(), earlier.sizeGiB()+1) // a volume that is a file would otherwise be too short
		s.restoresAs(latest, latest.sizeGiB(), latest.sizeGiB()+1)
		if latest = s.backUp(volume, "incremental", incremental); !s.showBackup(latest).Incremental {
			s.Fatal("the backup is a full one")
		}
		all = slices.Insert(all, 0, latest)
	}
	s.refused(latest, "/restore")
	s.ControllerClient = current
	s.restores(latest)
	s.deleteBackups(all...)
}
