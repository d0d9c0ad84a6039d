package verdict

import (
	"slices"

	"google.golang.org/grpc/codes"

	"underlay/pkg/volumes/block"
)

// table has all rules. For each question, the first row that matches applies.
var table = slices.Concat(createRows, sourceRows, deleteRows, publishRows, unpublishRows, expandRows, modifyRows, snapshotRows, groupRows)

func act(reason string) Verdict  { return Verdict{Action: Act, Reason: reason} }
func wait(reason string) Verdict { return Verdict{Action: Wait, Reason: reason} }
func done(reason string) Verdict { return Verdict{Action: Done, Reason: reason} }
func remove(reason string) Verdict {
	return Verdict{Action: Clear, Reason: reason}
}

func refuse(code codes.Code, reason string) Verdict {
	return Verdict{Action: Refuse, Code: code, Reason: reason}
}

// volumeIn returns the Status list of a row that matches volumes in these statuses.
func volumeIn(statuses ...block.Status) []string {
	names := make([]string, len(statuses))
	for i, s := range statuses {
		names[i] = string(s)
	}
	return names
}

// snapshotIn returns the Status list of a row that matches snapshots, backups or group snapshots in these statuses.
func snapshotIn(statuses ...block.SnapshotStatus) []string {
	names := make([]string, len(statuses))
	for i, s := range statuses {
		names[i] = string(s)
	}
	return names
}

// transient are statuses that end by themselves within seconds or minutes.
var transient = volumeIn(block.StatusCreating, block.StatusReserved, block.StatusAttaching, block.StatusDetaching, block.StatusExtending)

// busy are statuses during another operation on the volume, which takes longer the larger the
// volume is.
var busy = volumeIn(block.StatusMaintenance, block.StatusBackingUp, block.StatusRestoringBackup, block.StatusDownloading,
	block.StatusUploading, block.StatusRetyping, block.StatusManaging, block.StatusAwaitingTransfer)

// unknownStatus returns the last row of every question, which matches a status that the driver does not know. The RPC
// changes nothing and returns Aborted, so that the sidecar retries.
func unknownStatus(q Question) Row {
	return Row{Question: q, Verdict: refuse(codes.Aborted, "the driver does not recognize this status; the next attempt checks it again")}
}

var createRows = []Row{
	{Question: CreateVolume, Status: volumeIn(block.StatusGone), Verdict: act("no volume has this name: create it")},
	{Question: CreateVolume, Status: volumeIn(block.StatusCreating, block.StatusDownloading, block.StatusRestoringBackup, block.StatusManaging),
		Verdict: wait("the volume is being created")},
	{Question: CreateVolume, Status: volumeIn(block.StatusError, block.StatusErrorRestoring, block.StatusErrorManaging),
		Verdict: remove("Cinder could not create the volume: delete it and return the reason")},
	{Question: CreateVolume, Status: volumeIn(block.StatusDeleting), Verdict: wait("an earlier volume of this name is being deleted; it is created after that")},
	{Question: CreateVolume, Status: volumeIn(block.StatusErrorDeleting),
		Verdict: refuse(codes.Aborted, "Cinder could not delete an earlier volume of this name; your OpenStack administrator has to delete it")},
	{Question: CreateVolume, Status: volumeIn(block.StatusAwaitingTransfer), Verdict: refuse(codes.Aborted, "the volume is being transferred to another project")},
	{Question: CreateVolume, Status: volumeIn(block.StatusAvailable, block.StatusReserved, block.StatusAttaching, block.StatusDetaching, block.StatusInUse,
		block.StatusMaintenance, block.StatusBackingUp, block.StatusUploading, block.StatusRetyping, block.StatusExtending,
		block.StatusErrorExtending, block.StatusErrorBackingUp, block.StatusErrorAttaching, block.StatusErrorDetaching),
		Verdict: done("the volume exists")},
	unknownStatus(CreateVolume),
}

var sourceRows = []Row{
	{Question: SourceVolume, Status: volumeIn(block.StatusAvailable, block.StatusInUse), Verdict: act("the volume can be cloned")},
	{Question: SourceVolume, Status: volumeIn(block.StatusGone, block.StatusDeleting), Verdict: refuse(codes.NotFound, "the volume to clone does not exist")},
	{Question: SourceVolume, Status: transient, Verdict: wait("the status of the volume to clone is changing")},
	{Question: SourceVolume, Status: busy, Verdict: refuse(codes.Aborted, "another operation is using the volume to clone; it is cloned after that")},
	{Question: SourceVolume, Status: volumeIn(block.StatusError, block.StatusErrorDeleting, block.StatusErrorExtending, block.StatusErrorRestoring,
		block.StatusErrorBackingUp, block.StatusErrorManaging, block.StatusErrorAttaching, block.StatusErrorDetaching),
		Verdict: refuse(codes.InvalidArgument, "the volume to clone is in an error status, which Cinder does not clone from")},
	unknownStatus(SourceVolume),

	{Question: SourceSnapshot, Status: snapshotIn(block.SnapshotAvailable), Verdict: act("it can be restored")},
	{Question: SourceSnapshot, Status: snapshotIn(block.SnapshotGone, block.SnapshotDeleting), Verdict: refuse(codes.NotFound, "the snapshot to restore does not exist")},
	{Question: SourceSnapshot, Status: snapshotIn(block.SnapshotCreating), Verdict: wait("the snapshot to restore is being taken")},
	{Question: SourceSnapshot, Status: snapshotIn(block.SnapshotBackingUp, block.SnapshotRestoring), Verdict: wait("another operation is reading the snapshot to restore")},
	{Question: SourceSnapshot, Status: snapshotIn(block.SnapshotError, block.SnapshotErrorDeleting),
		Verdict: refuse(codes.InvalidArgument, "the snapshot to restore is in an error status: its data is not reliable")},
	unknownStatus(SourceSnapshot),
}

var deleteRows = []Row{
	{Question: DeleteVolume, Status: volumeIn(block.StatusGone), Verdict: done("the volume does not exist")},
	{Question: DeleteVolume, Status: volumeIn(block.StatusDeleting), Verdict: wait("Cinder is deleting it")},
	{Question: DeleteVolume, Attachment: []AttachmentState{AttachedHere, AttachedElsewhere, SharedElsewhere, OnlyInCinder}, Holder: []ServerState{ServerGone},
		Verdict: remove("the server that it is attached to was deleted: remove the orphaned attachment")},
	{Question: DeleteVolume, Status: volumeIn(block.StatusDetaching), Verdict: wait("it is being detached")},
	{Question: DeleteVolume, Attachment: []AttachmentState{AttachedHere, AttachedElsewhere, SharedElsewhere, OnlyInCinder},
		Verdict: refuse(codes.FailedPrecondition, "the volume is attached to a server; it is deleted after it is detached")},
	{Question: DeleteVolume, Status: volumeIn(block.StatusAvailable, block.StatusError, block.StatusErrorRestoring, block.StatusErrorExtending, block.StatusErrorManaging),
		Verdict: act("Cinder deletes volumes in this status")},
	{Question: DeleteVolume, Status: volumeIn(block.StatusErrorDeleting),
		Verdict: refuse(codes.FailedPrecondition, "Cinder could not delete the volume, and lets only your OpenStack administrator try again (reset its state)")},
	{Question: DeleteVolume, Status: volumeIn(block.StatusCreating, block.StatusExtending), Verdict: wait("Cinder deletes it only when it is ready")},
	{Question: DeleteVolume, Status: volumeIn(block.StatusReserved, block.StatusAttaching, block.StatusInUse, block.StatusErrorAttaching, block.StatusErrorDetaching),
		Verdict: refuse(codes.FailedPrecondition, "the volume is attached, or is being attached, to a server that Cinder does not show; it is deleted after it is detached")},
	{Question: DeleteVolume, Status: busy, Verdict: refuse(codes.FailedPrecondition, "another operation is using the volume (backup, upload, retype, transfer); it is deleted after that")},
	{Question: DeleteVolume, Status: volumeIn(block.StatusErrorBackingUp),
		Verdict: refuse(codes.FailedPrecondition, "a backup of the volume failed, and only your OpenStack administrator can reset its state")},
	unknownStatus(DeleteVolume),
}

var expandRows = []Row{
	{Question: Expand, Status: volumeIn(block.StatusAvailable, block.StatusInUse), Verdict: act("Cinder extends volumes in this status")},
	{Question: Expand, Status: volumeIn(block.StatusGone, block.StatusDeleting), Verdict: refuse(codes.NotFound, "the volume does not exist")},
	{Question: Expand, Status: transient, Verdict: wait("the volume's status is changing")},
	{Question: Expand, Status: busy, Verdict: refuse(codes.Aborted, "another operation is using the volume; it is extended after that")},
	{Question: Expand, Status: volumeIn(block.StatusErrorExtending), Attachment: []AttachmentState{NotAttached},
		Verdict: remove("an earlier extension failed and left the data unchanged: ask Cinder to reset the volume to available")},
	{Question: Expand, Status: volumeIn(block.StatusErrorExtending),
		Verdict: refuse(codes.FailedPrecondition, "an earlier extension failed; the data is unchanged, and your OpenStack administrator has to reset the volume's state to in-use")},
	{Question: Expand, Status: volumeIn(block.StatusError, block.StatusErrorDeleting, block.StatusErrorRestoring, block.StatusErrorBackingUp,
		block.StatusErrorManaging, block.StatusErrorAttaching, block.StatusErrorDetaching),
		Verdict: refuse(codes.FailedPrecondition, "the volume is in an error status, in which Cinder does not extend it")},
	unknownStatus(Expand),
}

var modifyRows = []Row{
	{Question: Modify, Status: volumeIn(block.StatusAvailable, block.StatusInUse), Verdict: act("Cinder retypes volumes in this status")},
	{Question: Modify, Status: volumeIn(block.StatusGone, block.StatusDeleting), Verdict: refuse(codes.NotFound, "the volume does not exist")},
	{Question: Modify, Status: volumeIn(block.StatusRetyping), Verdict: wait("its type is being changed")},
	{Question: Modify, Status: transient, Verdict: wait("the volume's status is changing")},
	{Question: Modify, Status: busy, Verdict: refuse(codes.Aborted, "another operation is using the volume; it is modified after that")},
	{Question: Modify, Status: volumeIn(block.StatusError, block.StatusErrorDeleting, block.StatusErrorExtending, block.StatusErrorRestoring,
		block.StatusErrorBackingUp, block.StatusErrorManaging, block.StatusErrorAttaching, block.StatusErrorDetaching),
		Verdict: refuse(codes.FailedPrecondition, "the volume is in an error status, in which Cinder does not retype it")},
	unknownStatus(Modify),
}
