package verdict

import (
	"slices"

	"google.golang.org/grpc/codes"

	"underlay/pkg/volumes/block"
)

// table has all rules. The first match of a question counts.
var table = slices.Concat(createRows, sourceRows, deleteRows, publishRows, unpublishRows, expandRows, modifyRows, snapshotRows, groupRows)

func act(because string) Verdict  { return Verdict{Action: Act, Reason: because} }
func wait(because string) Verdict { return Verdict{Action: Wait, Reason: because} }
func done(because string) Verdict { return Verdict{Action: Done, Reason: because} }
func remove(because string) Verdict {
	return Verdict{Action: Clear, Reason: because}
}

func refuse(code codes.Code, because string) Verdict {
	return Verdict{Action: Refuse, Code: code, Reason: because}
}

// in returns the names of volume statuses.
func in(statuses ...block.Status) []string {
	names := make([]string, len(statuses))
	for i, s := range statuses {
		names[i] = string(s)
	}
	return names
}

// of returns the names of statuses of snapshots, backups and group snapshots.
func of(statuses ...block.SnapshotStatus) []string {
	names := make([]string, len(statuses))
	for i, s := range statuses {
		names[i] = string(s)
	}
	return names
}

// transient are statuses that end by themselves within seconds or minutes.
var transient = in(block.StatusCreating, block.StatusReserved, block.StatusAttaching, block.StatusDetaching, block.StatusExtending)

// busy are statuses during another operation on the volume, which takes longer the larger the
// volume is.
var busy = in(block.StatusMaintenance, block.StatusBackingUp, block.StatusRestoringBackup, block.StatusDownloading,
	block.StatusUploading, block.StatusRetyping, block.StatusManaging, block.StatusAwaitingTransfer)

// unknown returns the last row of every question: a status that this version does not know. Nothing
// is done, and the code is not final.
func unknown(q Question) Row {
	return Row{Question: q, Verdict: refuse(codes.Aborted, "the driver does not recognize this status; the next attempt checks it again")}
}

var createRows = []Row{
	{Question: CreateVolume, Status: in(block.StatusGone), Verdict: act("no volume has this name: create it")},
	{Question: CreateVolume, Status: in(block.StatusCreating, block.StatusDownloading, block.StatusRestoringBackup, block.StatusManaging),
		Verdict: wait("the volume is being created")},
	{Question: CreateVolume, Status: in(block.StatusError, block.StatusErrorRestoring, block.StatusErrorManaging),
		Verdict: remove("Cinder could not create the volume: delete it and return the reason")},
	{Question: CreateVolume, Status: in(block.StatusDeleting), Verdict: wait("an earlier volume of this name is being deleted; it is created after that")},
	{Question: CreateVolume, Status: in(block.StatusErrorDeleting),
		Verdict: refuse(codes.Aborted, "Cinder could not delete an earlier volume of this name; your OpenStack administrator has to delete it")},
	{Question: CreateVolume, Status: in(block.StatusAwaitingTransfer), Verdict: refuse(codes.Aborted, "the volume is being transferred to another project")},
	{Question: CreateVolume, Status: in(block.StatusAvailable, block.StatusReserved, block.StatusAttaching, block.StatusDetaching, block.StatusInUse,
		block.StatusMaintenance, block.StatusBackingUp, block.StatusUploading, block.StatusRetyping, block.StatusExtending,
		block.StatusErrorExtending, block.StatusErrorBackingUp, block.StatusErrorAttaching, block.StatusErrorDetaching),
		Verdict: done("the volume exists")},
	unknown(CreateVolume),
}

var sourceRows = []Row{
	{Question: SourceVolume, Status: in(block.StatusAvailable, block.StatusInUse), Verdict: act("the volume can be cloned")},
	{Question: SourceVolume, Status: in(block.StatusGone, block.StatusDeleting), Verdict: refuse(codes.NotFound, "the volume to clone does not exist")},
	{Question: SourceVolume, Status: transient, Verdict: wait("the status of the volume to clone is changing")},
	{Question: SourceVolume, Status: busy, Verdict: refuse(codes.Aborted, "another operation is using the volume to clone; it is cloned after that")},
	{Question: SourceVolume, Status: in(block.StatusError, block.StatusErrorDeleting, block.StatusErrorExtending, block.StatusErrorRestoring,
		block.StatusErrorBackingUp, block.StatusErrorManaging, block.StatusErrorAttaching, block.StatusErrorDetaching),
		Verdict: refuse(codes.InvalidArgument, "the volume to clone is in an error status, which Cinder does not clone from")},
	unknown(SourceVolume),

	{Question: SourceSnapshot, Status: of(block.SnapshotAvailable), Verdict: act("it can be restored")},
	{Question: SourceSnapshot, Status: of(block.SnapshotGone, block.SnapshotDeleting), Verdict: refuse(codes.NotFound, "the snapshot to restore does not exist")},
	{Question: SourceSnapshot, Status: of(block.SnapshotCreating), Verdict: wait("the snapshot to restore is being taken")},
	{Question: SourceSnapshot, Status: of(block.SnapshotBackingUp, block.SnapshotRestoring), Verdict: wait("another operation is reading the snapshot to restore")},
	{Question: SourceSnapshot, Status: of(block.SnapshotError, block.SnapshotErrorDeleting),
		Verdict: refuse(codes.InvalidArgument, "the snapshot to restore is in an error status: its data is not reliable")},
	unknown(SourceSnapshot),
}

var deleteRows = []Row{
	{Question: DeleteVolume, Status: in(block.StatusGone), Verdict: done("the volume does not exist")},
	{Question: DeleteVolume, Status: in(block.StatusDeleting), Verdict: wait("Cinder is deleting it")},
	{Question: DeleteVolume, Attachment: []Attachment{AttachedHere, AttachedElsewhere, Shared, Stale}, Holder: []Server{Gone},
		Verdict: remove("the server that it is attached to was deleted: remove the orphaned attachment")},
	{Question: DeleteVolume, Status: in(block.StatusDetaching), Verdict: wait("it is being detached")},
	{Question: DeleteVolume, Attachment: []Attachment{AttachedHere, AttachedElsewhere, Shared, Stale},
		Verdict: refuse(codes.FailedPrecondition, "the volume is attached to a server; it is deleted after it is detached")},
	{Question: DeleteVolume, Status: in(block.StatusAvailable, block.StatusError, block.StatusErrorRestoring, block.StatusErrorExtending, block.StatusErrorManaging),
		Verdict: act("Cinder deletes volumes in this status")},
	{Question: DeleteVolume, Status: in(block.StatusErrorDeleting),
		Verdict: refuse(codes.FailedPrecondition, "Cinder could not delete the volume, and lets only your OpenStack administrator try again (reset its state)")},
	{Question: DeleteVolume, Status: in(block.StatusCreating, block.StatusExtending), Verdict: wait("Cinder deletes it only when it is ready")},
	{Question: DeleteVolume, Status: in(block.StatusReserved, block.StatusAttaching, block.StatusInUse, block.StatusErrorAttaching, block.StatusErrorDetaching),
		Verdict: refuse(codes.FailedPrecondition, "the volume is attached, or is being attached, to a server that Cinder does not show; it is deleted after it is detached")},
	{Question: DeleteVolume, Status: busy, Verdict: refuse(codes.FailedPrecondition, "another operation is using the volume (backup, upload, retype, transfer); it is deleted after that")},
	{Question: DeleteVolume, Status: in(block.StatusErrorBackingUp),
		Verdict: refuse(codes.FailedPrecondition, "a backup of the volume failed, and only your OpenStack administrator can reset its state")},
	unknown(DeleteVolume),
}

var expandRows = []Row{
	{Question: Expand, Status: in(block.StatusAvailable, block.StatusInUse), Verdict: act("Cinder extends volumes in this status")},
	{Question: Expand, Status: in(block.StatusGone, block.StatusDeleting), Verdict: refuse(codes.NotFound, "the volume does not exist")},
	{Question: Expand, Status: transient, Verdict: wait("the volume's status is changing")},
	{Question: Expand, Status: busy, Verdict: refuse(codes.Aborted, "another operation is using the volume; it is extended after that")},
	{Question: Expand, Status: in(block.StatusErrorExtending), Attachment: []Attachment{NotAttached},
		Verdict: remove("an earlier extension failed and left the data unchanged: ask Cinder to reset the volume to available")},
	{Question: Expand, Status: in(block.StatusErrorExtending),
		Verdict: refuse(codes.FailedPrecondition, "an earlier extension failed; the data is unchanged, and your OpenStack administrator has to reset the volume's state to in-use")},
	{Question: Expand, Status: in(block.StatusError, block.StatusErrorDeleting, block.StatusErrorRestoring, block.StatusErrorBackingUp,
		block.StatusErrorManaging, block.StatusErrorAttaching, block.StatusErrorDetaching),
		Verdict: refuse(codes.FailedPrecondition, "the volume is in an error status, in which Cinder does not extend it")},
	unknown(Expand),
}

var modifyRows = []Row{
	{Question: Modify, Status: in(block.StatusAvailable, block.StatusInUse), Verdict: act("Cinder retypes volumes in this status")},
	{Question: Modify, Status: in(block.StatusGone, block.StatusDeleting), Verdict: refuse(codes.NotFound, "the volume does not exist")},
	{Question: Modify, Status: in(block.StatusRetyping), Verdict: wait("its type is being changed")},
	{Question: Modify, Status: transient, Verdict: wait("the volume's status is changing")},
	{Question: Modify, Status: busy, Verdict: refuse(codes.Aborted, "another operation is using the volume; it is modified after that")},
	{Question: Modify, Status: in(block.StatusError, block.StatusErrorDeleting, block.StatusErrorExtending, block.StatusErrorRestoring,
		block.StatusErrorBackingUp, block.StatusErrorManaging, block.StatusErrorAttaching, block.StatusErrorDetaching),
		Verdict: refuse(codes.FailedPrecondition, "the volume is in an error status, in which Cinder does not retype it")},
	unknown(Modify),
}
