// Package verdict has the decision table of the CSI controller service: the state of a volume, of
// its attachment and of the servers decides whether to act, to wait, to remove something failed, or
// to refuse.
//
// A Remedy is the way out of a state that does not end by itself.
//
// The table is data, and the decision is a pure function that covers every state, also a status
// that is unknown here. docs/developing/volume-decisions.md is generated from it.
package verdict

import (
	"slices"

	"google.golang.org/grpc/codes"

	"underlay/internal/hypervisor"
	"underlay/pkg/volumes/block"
)

// Question is what an RPC needs to know about one object.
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

// Questions returns all questions in the order of the documentation.
func Questions() []Question {
	return []Question{
		CreateVolume, SourceVolume, SourceSnapshot, DeleteVolume, Publish, Unpublish, Expand, Modify,
		CreateSnapshot, CreateBackup, SnapshotVolume, DeleteSnapshot, CreateGroupSnapshot, GroupSnapshotVolumes, DeleteGroupSnapshot,
	}
}

// Attachment is where a volume is attached, relative to the server that the RPC names.
type Attachment string

// The possible attachments.
const (
	// NotAttached: Cinder shows no attachment.
	NotAttached Attachment = "nowhere"
	// AttachedHere: Cinder shows an attachment to the server.
	AttachedHere Attachment = "here"
	// AttachedElsewhere: Cinder shows attachments to other servers only, and the volume allows one at a
	// time.
	AttachedElsewhere Attachment = "elsewhere"
	// Shared: Cinder shows attachments to other servers only, and the volume allows several at a
	// time.
	Shared Attachment = "shared elsewhere"
	// Pending: Nova lists the volume as attached to the server, Cinder shows no attachment to it.
	Pending Attachment = "with Nova only"
	// Stale: Cinder has an attachment to the server that Nova does not know.
	Stale Attachment = "with Cinder only"
	// AttachRequested: the response to an attach request was lost, and neither Nova nor Cinder shows an
	// attachment.
	AttachRequested Attachment = "asked for"
)

// Attachments returns all possible attachments.
func Attachments() []Attachment {
	return []Attachment{NotAttached, AttachedHere, AttachedElsewhere, Shared, Pending, Stale, AttachRequested}
}

// Server is the state of a server as far as it matters for attachments. Nova is asked only if the
// rest does not decide.
type Server string

// The possible states of a server.
const (
	// ServerUnchecked: Nova was not asked.
	ServerUnchecked Server = ""
	// ServerReady: Nova can attach and detach volumes.
	ServerReady Server = "able"
	// Building: the server is being built.
	Building Server = "building"
	// Offloaded: the server is shelved and on no hypervisor. Nova attaches and detaches at once and
	// keeps the volumes reserved; Cinder does not show for which server.
	Offloaded Server = "shelved"
	// Stuck: the server is in ERROR or another state in which Nova neither attaches nor detaches.
	Stuck Server = "stuck"
	// Down: the hypervisor of the server does not respond.
	Down Server = "hypervisor down"
	// Gone: Nova responds with 404.
	Gone Server = "gone"
)

// Servers returns all possible states of a server.
func Servers() []Server {
	return []Server{ServerUnchecked, ServerReady, Building, Offloaded, Stuck, Down, Gone}
}

// Classify returns the state of a server (nova/compute/api.py, attach_volume and detach_volume,
// check_instance_state). The zero value is ServerUnchecked.
func Classify(s block.Server) Server {
	switch s.Status {
	case "":
		return ServerUnchecked
	case block.ServerGone, block.ServerDeleted:
		return Gone
	case block.ServerBuild:
		return Building
	case block.ServerShelvedOffloaded:
		return Offloaded
	case block.ServerError, block.ServerSuspended, block.ServerRescue:
		return Stuck
	default:
		if hypervisor.IsDown(s.HostStatus) {
			return Down
		}
		return ServerReady
	}
}

// Facts describe the observed state. The zero value of a field means that it was not read.
type Facts struct {
	// Status is the status of the volume, snapshot, backup or group snapshot.
	Status string
	// Attachment is set for Publish, Unpublish, DeleteVolume and Expand.
	Attachment Attachment
	// Server is the state of the server that the RPC names, Holder that of another one that has the
	// volume.
	Server, Holder Server
}

// Action is the next step of an RPC.
type Action string

// The possible steps.
const (
	// Done: the object is in the requested state.
	Done Action = "done"
	// Act: make the request that the RPC is for.
	Act Action = "act"
	// Wait: the state is changing by itself; check it again after that.
	Wait Action = "wait"
	// Clear: remove a failed or orphaned object, then check again.
	Clear Action = "clear"
	// Refuse: return Code and Reason.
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

// Row is one rule. A nil list matches anything.
type Row struct {
	Question   Question
	Status     []string
	Attachment []Attachment
	Server     []Server
	Holder     []Server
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

// Rows returns the rules of a question in the order in which they are tried.
func Rows(q Question) []Row {
	var rows []Row
	for _, r := range table {
		if r.Question == q {
			rows = append(rows, r)
		}
	}
	return rows
}
