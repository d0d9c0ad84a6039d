package verdict

// Questions returns all questions in the order of the documentation.
func Questions() []Question {
	return []Question{
		CreateVolume, SourceVolume, SourceSnapshot, DeleteVolume, Publish, Unpublish, Expand, Modify,
		CreateSnapshot, CreateBackup, SnapshotVolume, DeleteSnapshot, CreateGroupSnapshot, GroupSnapshotVolumes, DeleteGroupSnapshot,
	}
}

// AttachmentStates returns all values of AttachmentState.
func AttachmentStates() []AttachmentState {
	return []AttachmentState{NotAttached, AttachedHere, AttachedElsewhere, SharedElsewhere, OnlyInNova, OnlyInCinder, AttachRequested}
}

// ServerStates returns all values of ServerState.
func ServerStates() []ServerState {
	return []ServerState{ServerUnchecked, ServerReady, ServerBuilding, ServerOffloaded, ServerStuck, HypervisorDown, ServerGone}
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
