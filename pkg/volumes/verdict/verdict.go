// Package verdict has the decision table of the CSI controller service. Given the state of a volume, of its attachment
// and of the servers involved, Decide returns a Verdict: the RPC is done, makes its request, waits, removes a failed
// object, or returns an error.
//
// The package also has the advice for users about states that may not end by themselves. Such advice is called a
// Remedy, and appears after "Fix:" in errors and events.
//
// The table is data, and Decide is a pure function that covers every state, including statuses that the driver does not
// know. docs/developing/volume-decisions.md is generated from the table.
package verdict

import (
	"slices"

	"google.golang.org/grpc/codes"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
)

// Question selects a section of the table. It names an RPC and the object whose state the RPC examines.
type Question string

// The questions, in the order of the documentation.
const (
	CreateVolume         Question = "CreateVolume: the volume of that name"
	SourceVolume         Question = "CreateVolume: the volume to clone"
	SourceSnapshot       Question = "CreateVolume: the snapshot or backup to restore"
	DeleteVolume         Question = "DeleteVolume: the volume"
	Publish              Question = "ControllerPublishVolume: the volume"
	Unpublish            Question = "ControllerUnpublishVolume: the volume"
	Expand               Question = "ControllerExpandVolume: the volume"
	Modify               Question = "ControllerModifyVolume: the volume"
	CreateSnapshot       Question = "CreateSnapshot: the snapshot of that name"
	CreateBackup         Question = "CreateSnapshot: the backup of that name"
	SnapshotVolume       Question = "CreateSnapshot: the volume"
	DeleteSnapshot       Question = "DeleteSnapshot: the snapshot or backup"
	CreateGroupSnapshot  Question = "CreateVolumeGroupSnapshot: the group snapshot of that name"
	DeleteGroupSnapshot  Question = "DeleteVolumeGroupSnapshot: the group snapshot"
	GroupSnapshotVolumes Question = "CreateVolumeGroupSnapshot: each volume"
)

// AttachmentState says where a volume is attached, relative to the server that the RPC names.
type AttachmentState string

// The attachment states. Their values appear in the documentation.
const (
	// NotAttached means that Cinder reports no attachment.
	NotAttached AttachmentState = "nowhere"
	// AttachedHere means that Cinder reports an attachment to the server.
	AttachedHere AttachmentState = "here"
	// AttachedElsewhere means that Cinder reports attachments only to other servers, and the volume allows one server
	// at a time.
	AttachedElsewhere AttachmentState = "elsewhere"
	// SharedElsewhere means that Cinder reports attachments only to other servers, and the volume allows several
	// servers at a time.
	SharedElsewhere AttachmentState = "shared elsewhere"
	// OnlyInNova means that Nova lists the volume as attached to the server, but Cinder reports no such attachment.
	OnlyInNova AttachmentState = "with Nova only"
	// OnlyInCinder means that Cinder has an attachment to the server, but Nova does not.
	OnlyInCinder AttachmentState = "with Cinder only"
	// AttachRequested means that the response to an attach request was lost, and neither Nova nor Cinder reports an
	// attachment yet.
	AttachRequested AttachmentState = "asked for"
)

// ServerState summarizes whether Nova can attach volumes to a server and detach them. The controller reads the server
// only if the state of the volume is not enough for a decision.
type ServerState string

// The server states. Their values appear in error messages and in the documentation.
const (
	// ServerUnchecked means that the server was not read from Nova.
	ServerUnchecked ServerState = ""
	// ServerReady means that Nova can attach and detach volumes.
	ServerReady ServerState = "able"
	// ServerBuilding means that the server is being built.
	ServerBuilding ServerState = "building"
	// ServerOffloaded means that the server is shelved and on no hypervisor. Nova attaches and detaches immediately.
	// The attached volumes stay in the status reserved, and do not list the server.
	ServerOffloaded ServerState = "shelved"
	// ServerStuck means that the server is in ERROR, or in another status in which Nova neither attaches nor detaches.
	ServerStuck ServerState = "stuck"
	// HypervisorDown means that the hypervisor of the server does not respond.
	HypervisorDown ServerState = "hypervisor down"
	// ServerGone means that the server was deleted.
	ServerGone ServerState = "gone"
)

// ServerStateOf returns the state of a server (nova/compute/api.py, attach_volume and detach_volume,
// check_instance_state). For the zero block.Server it returns ServerUnchecked.
func ServerStateOf(s block.Server) ServerState {
	switch s.Status {
	case "":
		return ServerUnchecked
	case block.ServerGone, block.ServerDeleted:
		return ServerGone
	case block.ServerBuild:
		return ServerBuilding
	case block.ServerShelvedOffloaded:
		return ServerOffloaded
	case block.ServerError, block.ServerSuspended, block.ServerRescue:
		return ServerStuck
	default:
		if cloud.IsHostDown(s.HostStatus) {
			return HypervisorDown
		}
		return ServerReady
	}
}

// Facts describe the observed state. The zero value of a field means that it was not read.
type Facts struct {
	// Status is the status of the volume, snapshot, backup or group snapshot.
	Status string
	// Attachment is set for Publish, Unpublish, DeleteVolume and Expand.
	Attachment AttachmentState
	// Server is the state of the server that the RPC names. Holder is the state of another server to which the volume
	// is attached, or for which it is reserved.
	Server, Holder ServerState
}

// Action is the next step of an RPC.
type Action string

// The possible steps.
const (
	// Done means that the object is in the requested state.
	Done Action = "done"
	// Act means that the RPC sends its request to the cloud, for example to create or attach the volume.
	Act Action = "act"
	// Wait means that the state is changing by itself. The RPC waits and then decides again.
	Wait Action = "wait"
	// Clear means that the RPC removes a failed or orphaned object and then decides again.
	Clear Action = "clear"
	// Refuse means that the RPC returns an error with the Code and Reason of the verdict.
	Refuse Action = "refuse"
)

// Verdict is the result of a decision.
type Verdict struct {
	Action Action
	// Code is the gRPC code if Action is Refuse, else codes.OK.
	Code codes.Code
	// Reason is the reason in one sentence, which can appear in an event.
	Reason string
}

// Row is one rule of the table: its Verdict applies if the facts match all of its lists. A nil list matches anything.
type Row struct {
	Question   Question
	Status     []string
	Attachment []AttachmentState
	Server     []ServerState
	Holder     []ServerState
	Verdict
}

func (r *Row) matches(q Question, f Facts) bool {
	return r.Question == q &&
		(r.Status == nil || slices.Contains(r.Status, f.Status)) &&
		(r.Attachment == nil || slices.Contains(r.Attachment, f.Attachment)) &&
		(r.Server == nil || slices.Contains(r.Server, f.Server)) &&
		(r.Holder == nil || slices.Contains(r.Holder, f.Holder))
}

// Decide returns the verdict of the first row that matches.
func Decide(q Question, f Facts) Verdict {
	for i := range table {
		if table[i].matches(q, f) {
			return table[i].Verdict
		}
	}
	// Unreachable: every question ends with a row that matches anything, which a test checks.
	return Verdict{Action: Refuse, Code: codes.Aborted, Reason: "the driver has no rule for this state"}
}
