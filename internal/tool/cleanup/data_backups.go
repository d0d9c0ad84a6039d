package cleanup

import (
	"cmp"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/volumes/block"
)

// keptByDefault is the reason for a backup that only --delete-backups deletes.
const keptByDefault = "backups are kept by default"

// keptBackups returns the reason for each backup that stays even if its volume is deleted, by ID. all are the backups of
// the project, because one that is not selected may need one that is.
func (s dataSelection) keptBackups(all []block.Backup) map[string]string {
	used := lists.Filter(all, func(b block.Backup) bool { return s.AtHand.whyNeedsCopy(b.ID, "it") != "" })
	reasons := map[string]string{}
	for _, b := range all {
		if why := s.AtHand.whyNeedsCopy(b.ID, "it"); why != "" {
			reasons[b.ID] = why
		} else if user := lists.First(used, func(user block.Backup) bool { return mayNeed(user, b) }); user != nil {
			reasons[b.ID] = "it may share data with backup " + cmp.Or(user.Name, user.ID) + ", which the cluster in your kubeconfig uses"
		} else if !s.DeleteBackups {
			reasons[b.ID] = keptByDefault
		}
	}
	return reasons
}

// mayNeed reports whether the deletion of another backup could damage b. An incremental backup needs earlier ones. On
// Ceph, the backups of a volume may share an RBD image, which the deletion of any of them removes
// (cinder/backup/drivers/ceph.py, _try_delete_base_image). Only the other drivers count objects.
func mayNeed(b, other block.Backup) bool {
	mayBeInCeph := !b.IsComplete() || b.NoObjects
	mayBeBase := b.Incremental && !other.DataAt.After(b.DataAt)
	return b.VolumeID == other.VolumeID && (mayBeInCeph || mayBeBase)
}

// addBackup adds a backup that is older than those of the family. whyKept is "" unless it outlives the volume.
func (f *volumeFamily) addBackup(b block.Backup, m dataMark, whyKept string) {
	f.Backups = append(f.Backups, volumeCopy{
		Kind: "backup", ID: b.ID, Name: b.Name, Mark: m, CreatorID: b.Metadata[block.MetadataClusterID],
		WhyKept: whyKept, Creating: b.Status == block.SnapshotCreating, NeverScheduled: b.NeverScheduled(),
	})
	completeFromSnapshot := b.SnapshotID != "" && b.IsComplete()
	if f.LastFromSnapshot == "" && completeFromSnapshot && whyKept == "" {
		f.LastFromSnapshot = b.ID
	}
}

// checkBackupsFinished keeps a family from which Cinder is still creating a backup that is kept.
func (f *volumeFamily) checkBackupsFinished() decision {
	if c := lists.First(f.Backups, func(c volumeCopy) bool { return c.Creating && c.WhyKept != "" }); c != nil {
		return keep("its " + c.String() + " is kept, and is still being created")
	}
	return mayDelete
}

// deletableBackups returns the backups that are deleted with the family.
func (f *volumeFamily) deletableBackups() []volumeCopy {
	return lists.Filter(f.Backups, func(c volumeCopy) bool { return c.WhyKept == "" })
}

// retainBackups returns the backups of a family that stay. They affect the exit code only with --delete-backups.
func (o *job) retainBackups(f *volumeFamily) []retained {
	exit := 0
	if o.DeleteBackups {
		exit = exitRemaining
	}
	var all []retained
	for _, c := range f.Backups {
		switch {
		case c.WhyKept != "" && c.WhyKept != keptByDefault:
			all = append(all, retained{What: c.String(), Why: c.WhyKept, Exit: exit})
		case !f.Decision.deletable:
			all = append(all, retainCopy(f, c, exit))
		case c.WhyKept == keptByDefault:
			all = append(all, retained{What: c.String(), Why: c.WhyKept + ". To delete the cluster's backups, run", Command: o.commandToDelete(c)})
		}
	}
	return all
}

// commandToDelete returns the command that deletes a backup after this run, with the other backups of its cluster. The
// openstack command is no substitute: incremental backups must be deleted in order, and on Ceph the deletion of one
// backup may erase another.
func (o *job) commandToDelete(backup volumeCopy) text.Command {
	next := Options{
		Target: o.Target, ClusterID: o.ClusterID, ClusterName: o.ClusterName, ByName: o.ByName, VolumeCluster: o.VolumeCluster,
		KeepAddresses: o.KeepAddresses, DeleteBackups: true,
	}
	if o.DeleteVolumes && o.ClusterID != "" && backup.CreatorID != backup.Mark.ID {
		// Only the volume shows that the backup was handed over.
		next.ClusterID, next.ClusterName, next.ByName, next.VolumeCluster = backup.CreatorID, "", false, ""
	}
	return next.command()
}

// warnOfCopies returns the warning for the deletion of these families, or "" if no snapshot or backup is deleted.
func warnOfCopies(deleted []*volumeFamily) string {
	var snapshots, backups int
	for _, f := range deleted {
		snapshots += len(f.Snapshots)
		backups += len(f.deletableBackups())
	}
	var copies []string
	if snapshots > 0 {
		copies = append(copies, step.Count(snapshots, "snapshot"))
	}
	if backups > 0 {
		copies = append(copies, step.Count(backups, "backup"))
	}
	if len(copies) == 0 {
		return ""
	}
	return "A backup tool such as Velero may still need the " + strings.Join(copies, " and ") + " that these steps delete."
}
