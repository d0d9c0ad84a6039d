package verdict

import (
	"google.golang.org/grpc/codes"

	"underlay/pkg/volumes/block"
)

// usable are the statuses in which an attached volume can be used on its server. They include error_attaching: a volume
// lists only its working attachments (cinder/api/v2/views/volumes.py, _get_attachments), so if it lists this server,
// the failed attachment belongs to another one.
var usable = volumeIn(block.StatusInUse, block.StatusAttaching, block.StatusReserved, block.StatusExtending, block.StatusRetyping,
	block.StatusUploading, block.StatusBackingUp, block.StatusMaintenance, block.StatusErrorExtending, block.StatusErrorBackingUp, block.StatusErrorAttaching)

var publishRows = []Row{
	{Question: Publish, Status: volumeIn(block.StatusGone, block.StatusDeleting), Verdict: refuse(codes.NotFound, "the volume does not exist")},
	{Question: Publish, Server: []ServerState{ServerGone}, Verdict: refuse(codes.NotFound, "Nova has no server with this ID: the node's server no longer exists")},
	{Question: Publish, Status: usable, Attachment: []AttachmentState{AttachedHere}, Verdict: done("it is attached to the server")},
	{Question: Publish, Status: volumeIn(block.StatusErrorAttaching), Attachment: []AttachmentState{OnlyInNova, OnlyInCinder},
		Verdict: remove("an earlier attachment to the server failed: remove it")},
	{Question: Publish, Status: volumeIn(block.StatusReserved, block.StatusAttaching), Attachment: []AttachmentState{OnlyInCinder},
		Verdict: remove("it is reserved for an attachment that Nova does not have: remove that")},
	{Question: Publish, Status: volumeIn(block.StatusInUse), Attachment: []AttachmentState{OnlyInCinder},
		Verdict: remove("Nova does not have the attachment, so the server has no such disk: remove it, then attach the volume")},
	{Question: Publish, Attachment: []AttachmentState{AttachedElsewhere}, Holder: []ServerState{ServerGone},
		Verdict: remove("the server that it is attached to was deleted: remove the orphaned attachment")},
	{Question: Publish, Attachment: []AttachmentState{AttachedElsewhere}, Holder: []ServerState{HypervisorDown},
		Verdict: refuse(codes.FailedPrecondition, "the volume is attached to a server whose hypervisor is not responding; Nova detaches it when the hypervisor is back or the server is evacuated")},
	{Question: Publish, Attachment: []AttachmentState{AttachedElsewhere}, Holder: []ServerState{ServerStuck},
		Verdict: refuse(codes.FailedPrecondition, "the volume is attached to a server in a state in which Nova cannot detach volumes")},
	{Question: Publish, Status: volumeIn(block.StatusReserved, block.StatusAttaching), Attachment: []AttachmentState{AttachedElsewhere}, Holder: []ServerState{ServerReady, ServerBuilding, ServerOffloaded},
		Verdict: refuse(codes.FailedPrecondition, "another server is attaching the volume, or was shelved with it, and the access mode or the volume type allows only one server at a time")},
	{Question: Publish, Status: volumeIn(block.StatusDetaching), Verdict: wait("it is being detached; it is attached after that")},
	{Question: Publish, Status: volumeIn(block.StatusReserved, block.StatusAttaching), Verdict: wait("it is being attached to a server that Cinder does not show yet")},
	{Question: Publish, Attachment: []AttachmentState{AttachedElsewhere},
		Verdict: refuse(codes.FailedPrecondition, "the volume is attached to another server, and its access mode or its type allows only one at a time")},
	{Question: Publish, Status: volumeIn(block.StatusAvailable, block.StatusInUse), Attachment: []AttachmentState{NotAttached, SharedElsewhere}, Server: []ServerState{ServerBuilding},
		Verdict: refuse(codes.Aborted, "the server is being built; the volume is attached after that")},
	{Question: Publish, Status: volumeIn(block.StatusAvailable, block.StatusInUse), Attachment: []AttachmentState{NotAttached, SharedElsewhere}, Server: []ServerState{ServerStuck},
		Verdict: refuse(codes.FailedPrecondition, "the server is in a state in which Nova cannot attach volumes")},
	{Question: Publish, Status: volumeIn(block.StatusAvailable, block.StatusInUse), Attachment: []AttachmentState{NotAttached, SharedElsewhere}, Server: []ServerState{HypervisorDown},
		Verdict: refuse(codes.Aborted, "the hypervisor of the server is not responding")},
	{Question: Publish, Status: volumeIn(block.StatusAvailable), Attachment: []AttachmentState{NotAttached}, Verdict: act("the volume is free")},
	{Question: Publish, Status: volumeIn(block.StatusInUse), Attachment: []AttachmentState{SharedElsewhere}, Verdict: act("the volume may be attached to several servers")},
	{Question: Publish, Status: volumeIn(block.StatusAvailable, block.StatusInUse), Attachment: []AttachmentState{AttachedHere, SharedElsewhere, OnlyInNova, OnlyInCinder},
		Verdict: wait("Cinder and Nova do not agree yet on where the volume is")},
	{Question: Publish, Status: volumeIn(block.StatusInUse),
		Verdict: refuse(codes.FailedPrecondition, "the volume is in use, and Cinder does not show by which server")},
	{Question: Publish, Status: volumeIn(block.StatusCreating, block.StatusExtending), Verdict: wait("it is attached when it is ready")},
	{Question: Publish, Status: busy, Verdict: refuse(codes.Aborted, "another operation is using the volume (backup, upload, retype, transfer); it is attached after that")},
	{Question: Publish, Status: volumeIn(block.StatusErrorExtending),
		Verdict: refuse(codes.FailedPrecondition, "an earlier extension failed; the data is unchanged, and your OpenStack administrator has to reset the volume's state to available")},
	{Question: Publish, Status: volumeIn(block.StatusError, block.StatusErrorDeleting, block.StatusErrorRestoring, block.StatusErrorBackingUp,
		block.StatusErrorManaging, block.StatusErrorAttaching, block.StatusErrorDetaching),
		Verdict: refuse(codes.FailedPrecondition, "the volume is in an error status, in which it cannot be attached; your OpenStack administrator can find the cause and reset it")},
	unknownStatus(Publish),
}

var unpublishRows = []Row{
	{Question: Unpublish, Status: volumeIn(block.StatusGone), Verdict: done("the volume does not exist")},
	{Question: Unpublish, Attachment: []AttachmentState{OnlyInCinder},
		Verdict: remove("Nova does not have this attachment or this server: remove Cinder's attachment")},
	{Question: Unpublish, Attachment: []AttachmentState{NotAttached, AttachedElsewhere, SharedElsewhere}, Verdict: done("it is not attached to the server")},
	{Question: Unpublish, Server: []ServerState{ServerGone}, Attachment: []AttachmentState{OnlyInNova, AttachRequested}, Verdict: done("the server was deleted, and Cinder has no attachment")},
	{Question: Unpublish, Attachment: []AttachmentState{AttachRequested}, Verdict: wait("the response to an attach request was lost, and Nova may still attach it")},
	{Question: Unpublish, Status: volumeIn(block.StatusErrorAttaching, block.StatusErrorDetaching), Attachment: []AttachmentState{OnlyInNova},
		Verdict: act("Nova still has a failed attachment: detach it")},
	{Question: Unpublish, Server: []ServerState{ServerOffloaded}, Attachment: []AttachmentState{OnlyInNova},
		Verdict: act("the server is shelved and its volumes are reserved for it: Nova releases them")},
	{Question: Unpublish, Attachment: []AttachmentState{OnlyInNova}, Verdict: wait("it is being attached to the server, or is about to be detached")},
	{Question: Unpublish, Server: []ServerState{ServerGone}, Attachment: []AttachmentState{AttachedHere},
		Verdict: remove("the server was deleted: remove the orphaned attachment")},
	{Question: Unpublish, Server: []ServerState{ServerStuck}, Attachment: []AttachmentState{AttachedHere},
		Verdict: refuse(codes.FailedPrecondition, "the server is in a state in which Nova cannot detach volumes")},
	{Question: Unpublish, Server: []ServerState{ServerBuilding}, Attachment: []AttachmentState{AttachedHere}, Verdict: refuse(codes.Aborted, "the server is being built; the volume is detached after that")},
	{Question: Unpublish, Server: []ServerState{HypervisorDown}, Attachment: []AttachmentState{AttachedHere},
		Verdict: refuse(codes.Unavailable, "the hypervisor of the server is not responding; Nova detaches the volume when the hypervisor is back or the server is evacuated")},
	{Question: Unpublish, Status: volumeIn(block.StatusDetaching), Attachment: []AttachmentState{AttachedHere}, Verdict: wait("it is being detached")},
	{Question: Unpublish, Status: volumeIn(block.StatusReserved, block.StatusAttaching), Attachment: []AttachmentState{AttachedHere},
		Verdict: wait("it is being attached to another server; Cinder handles one operation at a time")},
	{Question: Unpublish, Status: volumeIn(block.StatusMaintenance, block.StatusRetyping, block.StatusExtending), Attachment: []AttachmentState{AttachedHere},
		Verdict: wait("Cinder is working on it; it can be detached after that")},
	{Question: Unpublish, Status: volumeIn(block.StatusBackingUp, block.StatusUploading), Attachment: []AttachmentState{AttachedHere},
		Verdict: refuse(codes.Aborted, "it is being read for a backup or an image; it can be detached after that")},
	{Question: Unpublish, Verdict: act("it is attached to the server; Nova refuses if it cannot detach it")},
}
