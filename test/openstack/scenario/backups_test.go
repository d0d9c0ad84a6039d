package scenario_test

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"underlay/internal/testing/skip"
)

// storageBackend is the environment variable with the test bed's default backend of Cinder: ceph or files.
const storageBackend = "UNDERLAY_OPENSTACK_STORAGE"

// oneBackup is how long Cinder may take for a backup or a restore.
const oneBackup = 10 * time.Minute

// backupDriver is one of Cinder's.
type backupDriver struct {
	name string
	// zone is that of its service; "" for the zone of the volumes.
	zone string
}

func (d backupDriver) isCeph() bool { return d.name == "ceph" }

// backupDrivers are those of the test bed, the default first.
func backupDrivers() []backupDriver {
	if os.Getenv(storageBackend) == "ceph" {
		return []backupDriver{{name: "ceph"}, {name: "posix", zone: "posix"}}
	}
	return []backupDriver{{name: "posix"}}
}

// backupSuite is a volumeSuite with one node, whose backups go to one driver.
type backupSuite struct {
	*volumeSuite
	driver backupDriver
}

// backupScenarios are independent of each other. Each gets an attached volume with an ext4 filesystem, and deletes the
// backups that it takes.
var backupScenarios = []struct {
	name  string
	short bool
	run   func(s *backupSuite, volume string)
}{
	{"three backups with changes and a deletion between them", true, (*backupSuite).threeBackups},
	{"a backup from a snapshot survives the deletion of the next", true, (*backupSuite).earlierBackups},
	{"an overwritten backup is refused", false, (*backupSuite).overwritten},
	{"three incremental backups", false, (*backupSuite).incrementals},
	{"backups before and after an expansion", false, (*backupSuite).expanded},
	{"an encrypted volume", false, (*backupSuite).encryptedVolume},
	{"a volume on another backend", false, (*backupSuite).otherBackend},
	{"the access rules of 0.5.0", false, (*backupSuite).releasedRules},
}

// TestBackupDrivers compares restored volumes with what their source had. With -short it runs two scenarios, on the
// cloud's default backup driver.
func TestBackupDrivers(t *testing.T) {
	t.Parallel()
	drivers := backupDrivers()
	if testing.Short() {
		drivers = drivers[:1]
	}
	for _, driver := range drivers {
		t.Run(driver.name, func(t *testing.T) {
			t.Parallel()
			who := account(t)
			if os.Getenv(storageBackend) == "" || os.Getenv(devices) == "" {
				skip.Missing(t, "openstack", "needs the test bed with Cinder and -loop-devices")
			}
			on := newTenant(t, http.DefaultClient, who)
			on.bootAll(t, 1)
			controller := csi.NewControllerClient(startDriver(t, on, on.restricted(t, driverRules(t))))
			for _, scenario := range backupScenarios {
				if testing.Short() && !scenario.short {
					continue
				}
				t.Run(scenario.name, func(t *testing.T) {
					s := &backupSuite{driver: driver, volumeSuite: &volumeSuite{
						T: t, ControllerClient: controller, on: on, nodes: []string{on.booted["node-1"].ServerID},
						mark: fmt.Sprintf("scenario-%d-", time.Now().UnixNano()), timeout: oneBackup,
					}}
					s.play(scenario.run)
				})
			}
		})
	}
}

// play runs a scenario on a new volume, and checks that the project has nothing more afterwards.
func (s *backupSuite) play(scenario func(s *backupSuite, volume string)) {
	s.Cleanup(func() { s.sweep(s.T) })
	before := s.inventory()
	volume := ask(s.volumeSuite, s.CreateVolume, s.wanted("source", 1, nil)).GetVolume().GetVolumeId()
	ask(s.volumeSuite, s.ControllerPublishVolume, s.publish(volume, s.nodes[0]))
	s.run("mkfs.ext4", "-q", s.devicePath(volume))
	s.change(volume)
	scenario(s, volume)
	s.deleteVolume(volume)
	if after := s.inventory(); !slices.Equal(after, before) {
		s.Errorf("got %v in Cinder, want %v as before", after, before)
	}
}

// inventory lists the project's backups, snapshots and volumes, whatever their names.
func (s *backupSuite) inventory() (paths []string) {
	s.Helper()
	for _, kind := range []string{"backups", "snapshots", "volumes"} {
		list := map[string][]struct{ ID string }{}
		s.on.must(s.T, http.MethodGet, blocks, "/"+kind, nil, &list)
		for _, one := range list[kind] {
			paths = append(paths, "/"+kind+"/"+one.ID)
		}
	}
	slices.Sort(paths)
	return paths
}

// savedBackup is a backup, and what its volume had when it was requested.
type savedBackup struct {
	name, id string
	data     checksums
}

func (b savedBackup) sizeGiB() int64 { return int64(len(b.data)) * chunkSize / gib }

// dataOf reads a volume that is about to be backed up.
func (s *backupSuite) dataOf(volume string) checksums {
	s.Helper()
	data := s.checksums(volume)
	if !data.hasGap() {
		s.Fatalf("got the chunks %08x, want data after an empty one", data)
	}
	return data
}

// backUp takes a backup with the CSI driver. It changes the volume as soon as CreateSnapshot has succeeded, which is when
// a database would be unfrozen.
func (s *backupSuite) backUp(volume, name string, parameters map[string]string) savedBackup {
	s.Helper()
	request := &csi.CreateSnapshotRequest{SourceVolumeId: volume, Name: s.mark + name, Parameters: map[string]string{"type": "backup"}}
	maps.Copy(request.Parameters, parameters)
	if s.driver.zone != "" {
		request.Parameters["availability"] = s.driver.zone
	}
	before, data := s.inventory(), s.dataOf(volume)
	taken := ask(s.volumeSuite, s.CreateSnapshot, request).GetSnapshot()
	s.change(volume)
	id := taken.GetSnapshotId()
	for deadline := time.Now().Add(oneBackup); !taken.GetReadyToUse(); taken = ask(s.volumeSuite, s.CreateSnapshot, request).GetSnapshot() {
		if time.Now().After(deadline) {
			s.Fatalf("%s: got %v, want it ready", name, taken)
		}
		time.Sleep(time.Second)
	}
	if taken.GetSnapshotId() != id || taken.GetSourceVolumeId() != volume {
		s.Errorf("%s: got %v, want backup %s of volume %s", name, taken, id, volume)
	}
	if got, want := s.inventory(), slices.Sorted(slices.Values(append(before, "/backups/"+id))); !slices.Equal(got, want) {
		s.Errorf("%s is ready: got %v in Cinder, want %v", name, got, want)
	}
	return savedBackup{name: name, id: id, data: data}
}

func (s *backupSuite) restoreRequest(backup savedBackup, size int64) *csi.CreateVolumeRequest {
	return s.wanted(fmt.Sprint("restored-", time.Now().UnixNano()), size, &csi.VolumeContentSource{Type: &csi.VolumeContentSource_Snapshot{
		Snapshot: &csi.VolumeContentSource_SnapshotSource{SnapshotId: backup.id},
	}})
}

// restores checks a backup in a volume of its own size.
func (s *backupSuite) restores(backup savedBackup) {
	s.Helper()
	s.restoresInto(backup, backup.sizeGiB())
}

// restoresInto checks a backup in a volume of that many GiB.
func (s *backupSuite) restoresInto(backup savedBackup, size int64) {
	s.Helper()
	s.restoresAs(backup, size, size)
}

// restoresAs requests a volume from a backup, and expects one of size GiB. It compares each byte, and checks the filesystem.
func (s *backupSuite) restoresAs(backup savedBackup, requested, size int64) {
	s.Helper()
	request := s.restoreRequest(backup, requested)
	volume := ask(s.volumeSuite, s.CreateVolume, request).GetVolume().GetVolumeId()
	if again := ask(s.volumeSuite, s.CreateVolume, request).GetVolume(); again.GetVolumeId() != volume {
		s.Errorf("restore %s again: got %v, want volume %s", backup.name, again, volume)
	}
	ask(s.volumeSuite, s.ControllerPublishVolume, s.publish(volume, s.nodes[0]))
	if got, want := s.checksums(volume), backup.data.grownTo(size); !slices.Equal(got, want) {
		s.Errorf("restored %s: got the chunks\n%08x, want\n%08x", backup.name, got, want)
	}
	s.run("e2fsck", "-fn", s.devicePath(volume))
	s.deleteVolume(volume)
}

func (s *backupSuite) deleteVolume(volume string) {
	s.Helper()
	s.unpublish(volume, s.nodes[0])
	ask(s.volumeSuite, s.DeleteVolume, &csi.DeleteVolumeRequest{VolumeId: volume})
}

func (s *backupSuite) deleteBackups(backups ...savedBackup) {
	s.Helper()
	for _, backup := range backups {
		ask(s.volumeSuite, s.DeleteSnapshot, &csi.DeleteSnapshotRequest{SnapshotId: backup.id})
	}
}

// shownBackup is what Cinder tells of a backup.
type shownBackup struct {
	Status      string
	Incremental bool   `json:"is_incremental"`
	Objects     int    `json:"object_count"`
	Snapshot    string `json:"snapshot_id"`
}

func (s *backupSuite) showBackup(backup savedBackup) shownBackup {
	s.Helper()
	var answer struct{ Backup shownBackup }
	s.on.must(s.T, http.MethodGet, blocks, "/backups/"+backup.id, nil, &answer)
	return answer.Backup
}

func (s *backupSuite) threeBackups(volume string) {
	first := s.backUp(volume, "first", nil)
	if got := s.showBackup(first); (got.Objects == 0) != s.driver.isCeph() {
		s.Fatalf("got %+v, which is not a backup of the driver %s", got, s.driver.name)
	}
	second := s.backUp(volume, "second", nil)
	if slices.Equal(first.data, second.data) {
		s.Fatal("the volume has not changed between two backups")
	}
	if got := s.showBackup(second); (got.Snapshot == "") != s.driver.isCeph() {
		s.Errorf("got %+v, want a temporary volume only on Ceph", got)
	}
	s.restores(second)
	s.deleteBackups(second)
	third := s.backUp(volume, "third", nil)
	s.restores(first)
	s.deleteBackups(first)
	s.deleteVolume(volume)
	s.restores(third)
	s.deleteBackups(third)
}

// incremental are the parameters of a class whose backups are incremental where that is safe.
var incremental = map[string]string{"incremental": "true"}

func (s *backupSuite) incrementals(volume string) {
	var backups []savedBackup
	var got []bool
	for _, name := range []string{"first", "second", "third"} {
		backup := s.backUp(volume, name, incremental)
		backups, got = append(backups, backup), append(got, s.showBackup(backup).Incremental)
	}
	if want := []bool{false, !s.driver.isCeph(), !s.driver.isCeph()}; !slices.Equal(got, want) {
		s.Errorf("which are incremental: got %v, want %v", got, want)
	}
	for _, backup := range slices.Backward(backups) {
		s.restores(backup)
		s.deleteBackups(backup)
	}
}

// expanded uses incremental backups, which Cinder cannot base on a backup of a smaller volume.
func (s *backupSuite) expanded(volume string) {
	small := s.backUp(volume, "small", incremental)
	ask(s.volumeSuite, s.ControllerExpandVolume, &csi.ControllerExpandVolumeRequest{VolumeId: volume, CapacityRange: &csi.CapacityRange{RequiredBytes: 2 * gib}})
	s.grown(volume, s.nodes[0], 2*gib)
	s.run("resize2fs", "-f", s.devicePath(volume))
	large := s.backUp(volume, "large", incremental)
	s.restores(large)
	s.restoresInto(small, 2)
	s.deleteBackups(large, small)
}

// encryptedVolume compares the stored bytes, which nothing here decrypts. On Ceph they are longer than the volume by a
// LUKS header.
func (s *backupSuite) encryptedVolume(string) {
	defer s.withKeys()()
	s.backUpAndRestoreType(encrypted)
}

// otherBackend has the Ceph driver back up a volume that it cannot copy as a diff.
func (s *backupSuite) otherBackend(string) {
	if !s.driver.isCeph() {
		s.Skip("only the Ceph driver depends on the backend of the volume")
	}
	s.backUpAndRestoreType(filesType)
}

// backUpAndRestoreType checks a backup of a new volume of that type, up to its last byte.
func (s *backupSuite) backUpAndRestoreType(volumeType string) {
	create := func(request *csi.CreateVolumeRequest) string {
		request.Parameters = map[string]string{"type": volumeType}
		volume := ask(s.volumeSuite, s.CreateVolume, request).GetVolume().GetVolumeId()
		ask(s.volumeSuite, s.ControllerPublishVolume, s.publish(volume, s.nodes[0]))
		return volume
	}
	source := create(s.wanted(volumeType, 1, nil))
	size := s.sizeOf(source)
	s.run("mkfs.ext4", "-q", "-F", s.devicePath(source))
	s.writeLastBlock(source)
	backup := s.backUp(source, volumeType, nil)
	s.deleteVolume(source)
	restored := create(s.restoreRequest(backup, 1))
	if got := s.checksumsUpTo(restored, size); !slices.Equal(got, backup.data) {
		s.Errorf("got the chunks\n%08x, want\n%08x", got, backup.data)
	}
	s.deleteVolume(restored)
	s.deleteBackups(backup)
}
