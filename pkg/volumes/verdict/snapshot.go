package verdict

import (
	"google.golang.org/grpc/codes"

	"underlay/pkg/volumes/block"
)

var snapshotRows = []Row{
	{Question: CreateSnapshot, Status: snapshotIn(block.SnapshotGone), Verdict: act("no snapshot has this name: take it")},
	{Question: CreateSnapshot, Status: snapshotIn(block.SnapshotError), Verdict: remove("Cinder could not take it: delete it and return the reason")},
	{Question: CreateSnapshot, Status: snapshotIn(block.SnapshotErrorDeleting),
		Verdict: refuse(codes.FailedPrecondition, "Cinder could not delete an earlier snapshot of this name; your OpenStack administrator has to delete it")},
	{Question: CreateSnapshot, Status: snapshotIn(block.SnapshotDeleting), Verdict: wait("an earlier snapshot of this name is being deleted; it is taken after that")},
	{Question: CreateSnapshot, Status: snapshotIn(block.SnapshotAvailable, block.SnapshotBackingUp, block.SnapshotRestoring), Verdict: done("it was taken and can be used")},
	{Question: CreateSnapshot, Status: snapshotIn(block.SnapshotCreating), Verdict: wait("it is being taken; it is returned when it can be used")},
	unknownStatus(CreateSnapshot),

	{Question: CreateBackup, Status: snapshotIn(block.SnapshotGone), Verdict: act("no backup has this name: create it")},
	{Question: CreateBackup, Status: snapshotIn(block.SnapshotError),
		Verdict: refuse(codes.FailedPrecondition, "Cinder could not create it; delete its VolumeSnapshot and create a new one")},
	{Question: CreateBackup, Status: snapshotIn(block.SnapshotErrorDeleting),
		Verdict: refuse(codes.FailedPrecondition, "Cinder could not delete an earlier backup of this name; your OpenStack administrator has to delete it")},
	{Question: CreateBackup, Status: snapshotIn(block.SnapshotDeleting), Verdict: wait("an earlier backup of this name is being deleted; it is created after that")},
	{Question: CreateBackup, Status: snapshotIn(block.SnapshotAvailable, block.SnapshotBackingUp, block.SnapshotRestoring), Verdict: done("it exists and can be used")},
	{Question: CreateBackup, Status: snapshotIn(block.SnapshotCreating), Verdict: done("it is being created from a snapshot; it is not ready to use yet")},
	unknownStatus(CreateBackup),

	{Question: SnapshotVolume, Status: volumeIn(block.StatusAvailable, block.StatusInUse), Verdict: act("Cinder takes snapshots in this status")},
	{Question: SnapshotVolume, Status: volumeIn(block.StatusGone, block.StatusDeleting), Verdict: refuse(codes.NotFound, "the volume does not exist")},
	{Question: SnapshotVolume, Status: transient, Verdict: wait("the volume's status is changing")},
	{Question: SnapshotVolume, Status: busy, Verdict: refuse(codes.Aborted, "another operation is using the volume; a snapshot is taken after that")},
	{Question: SnapshotVolume, Status: volumeIn(block.StatusError, block.StatusErrorDeleting, block.StatusErrorExtending, block.StatusErrorRestoring,
		block.StatusErrorBackingUp, block.StatusErrorManaging, block.StatusErrorAttaching, block.StatusErrorDetaching),
		Verdict: refuse(codes.FailedPrecondition, "the volume is in an error status, in which Cinder cannot take a snapshot")},
	unknownStatus(SnapshotVolume),

	{Question: DeleteSnapshot, Status: snapshotIn(block.SnapshotGone), Verdict: done("the snapshot does not exist")},
	{Question: DeleteSnapshot, Status: snapshotIn(block.SnapshotDeleting), Verdict: wait("Cinder is deleting it")},
	{Question: DeleteSnapshot, Status: snapshotIn(block.SnapshotAvailable, block.SnapshotError), Verdict: act("Cinder deletes snapshots in this status")},
	{Question: DeleteSnapshot, Status: snapshotIn(block.SnapshotCreating), Verdict: wait("Cinder deletes it only when it is ready")},
	{Question: DeleteSnapshot, Status: snapshotIn(block.SnapshotBackingUp, block.SnapshotRestoring),
		Verdict: refuse(codes.FailedPrecondition, "it is being read for a backup or a restore; it is deleted after that")},
	{Question: DeleteSnapshot, Status: snapshotIn(block.SnapshotErrorDeleting),
		Verdict: refuse(codes.FailedPrecondition, "Cinder could not delete it, and lets only your OpenStack administrator try again (reset its state)")},
	unknownStatus(DeleteSnapshot),
}

var groupRows = []Row{
	{Question: CreateGroupSnapshot, Status: snapshotIn(block.SnapshotGone), Verdict: act("no group snapshot has this name: take it")},
	{Question: CreateGroupSnapshot, Status: snapshotIn(block.SnapshotError), Verdict: remove("Cinder could not take it: delete it and return the reason")},
	{Question: CreateGroupSnapshot, Status: snapshotIn(block.SnapshotErrorDeleting),
		Verdict: refuse(codes.FailedPrecondition, "Cinder could not delete an earlier group snapshot of this name; your OpenStack administrator has to delete it")},
	{Question: CreateGroupSnapshot, Status: snapshotIn(block.SnapshotDeleting), Verdict: wait("an earlier group snapshot of this name is being deleted; it is taken after that")},
	{Question: CreateGroupSnapshot, Status: snapshotIn(block.SnapshotAvailable), Verdict: done("it was taken and can be used")},
	{Question: CreateGroupSnapshot, Status: snapshotIn(block.SnapshotCreating), Verdict: wait("it is being taken; its snapshots are returned when they can be used")},
	unknownStatus(CreateGroupSnapshot),

	{Question: GroupSnapshotVolumes, Status: volumeIn(block.StatusAvailable, block.StatusInUse), Verdict: act("Cinder takes snapshots in this status")},
	{Question: GroupSnapshotVolumes, Status: volumeIn(block.StatusGone, block.StatusDeleting), Verdict: refuse(codes.NotFound, "a volume does not exist")},
	{Question: GroupSnapshotVolumes, Status: transient, Verdict: wait("a volume's status is changing")},
	{Question: GroupSnapshotVolumes, Status: busy, Verdict: refuse(codes.Aborted, "another operation is using a volume; the snapshot is taken after that")},
	{Question: GroupSnapshotVolumes, Status: volumeIn(block.StatusError, block.StatusErrorDeleting, block.StatusErrorExtending, block.StatusErrorRestoring,
		block.StatusErrorBackingUp, block.StatusErrorManaging, block.StatusErrorAttaching, block.StatusErrorDetaching),
		Verdict: refuse(codes.FailedPrecondition, "a volume is in an error status, in which Cinder cannot take a snapshot")},
	unknownStatus(GroupSnapshotVolumes),

	{Question: DeleteGroupSnapshot, Status: snapshotIn(block.SnapshotGone), Verdict: done("the group snapshot does not exist")},
	{Question: DeleteGroupSnapshot, Status: snapshotIn(block.SnapshotDeleting), Verdict: wait("Cinder is deleting it")},
	{Question: DeleteGroupSnapshot, Status: snapshotIn(block.SnapshotAvailable, block.SnapshotError), Verdict: act("Cinder deletes group snapshots in this status")},
	{Question: DeleteGroupSnapshot, Status: snapshotIn(block.SnapshotCreating), Verdict: wait("Cinder deletes it only when it is ready")},
	{Question: DeleteGroupSnapshot, Status: snapshotIn(block.SnapshotErrorDeleting),
		Verdict: refuse(codes.FailedPrecondition, "Cinder could not delete it, and lets only your OpenStack administrator try again (reset its state)")},
	unknownStatus(DeleteGroupSnapshot),
}
