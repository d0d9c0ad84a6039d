package controller_test

import (
	"slices"
	"time"

	"underlay/internal/lists"
	"underlay/pkg/volumes/block"
	simulator "underlay/sandbox/openstack"
)

// The steps before the upgrade. Release 0.5.0 and the driver in kubernetes/cloud-provider-openstack back up straight from
// a snapshot, and delete whatever they are asked to.

// awaitCinder lets Cinder finish any work.
func (r *historyRun) awaitCinder(err error) {
	if err != nil {
		r.w.t.Fatal(err)
	}
	r.sleep(time.Minute)
}

func (r *historyRun) takeOldBackup(step historyStep) {
	ctx, client, c := r.w.t.Context(), r.driver.client, r.claims[0]
	metadata := map[string]string{block.MetadataCluster: cluster}
	incremental := step.variant%2 == 0 && len(r.readySnapshots()) > 0
	s := r.addSnapshot()
	snapshot, err := client.CreateSnapshot(ctx, block.SnapshotRequest{Name: s.name, VolumeID: c.id, Metadata: metadata})
	r.awaitCinder(err)
	backup, err := client.CreateBackup(ctx, block.BackupRequest{
		Name: s.name, VolumeID: c.id, SnapshotID: snapshot.ID, Incremental: incremental, Metadata: metadata,
	})
	r.awaitCinder(err)
	r.awaitCinder(client.DeleteSnapshot(ctx, snapshot.ID))
	s.id, s.sizeGiB, s.contents = backup.ID, c.sizeGiB, []string{c.contents[len(c.contents)-1]}
	s.ready = slices.ContainsFunc(r.w.cloud.Backups(), func(b simulator.BackupState) bool { return b.ID == s.id && b.Status == "available" })
	r.logf("old release: %s is backup %s of %q, incremental %t, ready %t", s.name, s.id, s.contents[0], incremental, s.ready)
	r.writeTo(c)
}

// deleteOldBackup deletes a backup, unless Cinder refuses because of an incremental one.
func (r *historyRun) deleteOldBackup(step historyStep) {
	remaining := lists.Filter(r.snapshots, func(s *modelSnapshot) bool { return !s.deleting })
	slices.Reverse(remaining)
	if s := pickTarget(step, remaining); s != nil && r.driver.client.DeleteBackup(r.w.t.Context(), s.id) == nil {
		r.logf("old release: delete %s", s.name)
		s.deleting = true
		r.awaitCinder(nil)
		for _, other := range remaining {
			other.damaged = r.ceph // they all share the image that is now erased
		}
	}
}
