package storage_test

import (
	"context"
	"fmt"
	"testing"

	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

// crowd is how many objects of each kind the tests of lists have: pages of 2 end with it, those of 3 do not.
const crowd = 4

// hasLength returns a function that checks the result of a list.
func hasLength[T any](found []T, err error) func(t *testing.T, name string, want int) {
	return func(t *testing.T, name string, want int) {
		t.Helper()
		if err != nil || len(found) != want {
			t.Errorf("%s: got %d and %v, want %d", name, len(found), err, want)
		}
	}
}

// allPages reads a list in pages that are larger than the cloud allows.
func allPages[T any](ctx context.Context, volumeID string, read func(context.Context, string, string, int) ([]T, string, error)) (all []T, err error) {
	for marker := ""; ; {
		var page []T
		page, marker, err = read(ctx, volumeID, marker, 100)
		if all = append(all, page...); marker == "" {
			return all, err
		}
	}
}

func TestLists_OperatorSettings(t *testing.T) {
	for _, size := range []int{0, 1, 2, 3} {
		for _, noFilters := range []bool{false, true} {
			t.Run(fmt.Sprintf("pages of %d, no filters %v", size, noFilters), func(t *testing.T) {
				options := simulator.Options{Paging: simulator.Paging{CinderMaxLimit: size, CinderNoFilters: noFilters}}
				if size > 0 {
					options.MaxPage = 1 + size // the root disk takes a place
				}
				onCloud(t, options, checkLists)
			})
		}
	}
}

func checkLists(t *testing.T, w *testCloud) {
	t.Helper()
	ctx := t.Context()
	w.AddGroupType("together")
	kind := w.AddVolumeType(simulator.VolumeTypeSpec{Name: "shared", Multiattach: true})
	shared, other := w.AddVolume(simulator.VolumeSpec{Name: "shared", Type: "shared"}), w.AddVolume(simulator.VolumeSpec{Name: "other"})
	must[block.Snapshot](t)(w.CreateSnapshot(ctx, block.SnapshotRequest{Name: "other", VolumeID: shared}))
	var group string
	var members []string
	for i := range crowd {
		w.AddVolumeType(simulator.VolumeTypeSpec{Name: fmt.Sprint("type-", i)})
		w.AttachVolumeOutOfBand(w.server, w.AddVolume(simulator.VolumeSpec{Name: "same"}))
		members = append(members, w.AddVolume(simulator.VolumeSpec{Name: "member", Type: "shared"}))
		w.AttachVolumeOutOfBand(w.Boot(fmt.Sprint("node-", i)).ID, shared)
		must[block.Snapshot](t)(w.CreateSnapshot(ctx, block.SnapshotRequest{Name: "same", VolumeID: other}))
		must[block.Backup](t)(w.CreateBackup(ctx, block.BackupRequest{Name: "same", VolumeID: other}))
		group = must[block.Group](t)(w.CreateGroup(ctx, block.Group{Name: "same", Type: "together", VolumeTypes: []string{kind}})).ID
		done()
	}
	check(t, w.SetGroupVolumes(ctx, group, members, nil))
	var taken block.GroupSnapshot
	for range crowd {
		done()
		taken = must[block.GroupSnapshot](t)(w.CreateGroupSnapshot(ctx, "group", group))
	}
	done()
	for range crowd {
		w.FailNextVolumeWork(simulator.ExtendVolume, "no room")
		w.SetVolumeStatus(other, "available")
		check(t, w.ExtendVolume(ctx, other, 2))
		done()
	}

	hasLength(w.VolumesNamed(ctx, "same"))(t, "volumes", crowd)
	hasLength(allPages(ctx, "", func(ctx context.Context, _, marker string, limit int) ([]block.Volume, string, error) {
		return w.VolumePage(ctx, marker, limit)
	}))(t, "pages of volumes", 2*crowd+2)
	hasLength(w.SnapshotsNamed(ctx, "same"))(t, "snapshots", crowd)
	hasLength(allPages(ctx, other, w.SnapshotPage))(t, "pages of snapshots", crowd)
	hasLength(w.BackupsNamed(ctx, "same"))(t, "backups", crowd)
	hasLength(allPages(ctx, other, w.BackupPage))(t, "pages of backups", crowd)
	hasLength(w.AllGroups(ctx))(t, "all groups", crowd)
	hasLength(w.GroupsNamed(ctx, "same"))(t, "groups", crowd)
	hasLength(w.GroupSnapshotsNamed(ctx, "group"))(t, "group snapshots", crowd)
	hasLength(w.SnapshotsOfGroup(ctx, taken.ID))(t, "snapshots of a group", crowd)
	hasLength(w.Attachments(ctx, shared))(t, "attachments", crowd)
	hasLength(w.ServerVolumes(ctx, w.server))(t, "volumes of a server", crowd)
	hasLength(w.Messages(ctx, other))(t, "messages", crowd)
	hasLength(w.Zones(ctx))(t, "zones", 1)
	must[block.Type](t)(w.Type(ctx, "shared")) // the newest come first
}

func TestLists_PageWithAFormerConsistencyGroup(t *testing.T) {
	onCloud(t, simulator.Options{Paging: simulator.Paging{CinderMaxLimit: 2}}, func(t *testing.T, w *testCloud) {
		w.AddGroupType("together")
		wanted := block.Group{Type: "together", VolumeTypes: []string{w.AddVolumeType(simulator.VolumeTypeSpec{Name: "fast"})}}
		var newest block.Group
		for range crowd {
			newest = must[block.Group](t)(w.CreateGroup(t.Context(), wanted))
			done()
		}
		w.HideFromLists(newest.ID)
		hasLength(w.AllGroups(t.Context()))(t, "groups", crowd-1)
	})
}
