package cleanup

import (
	"cmp"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/volumes/block"
)

// keptByDefault is the reason that is reported for a backup if --delete-backups is not set.
const keptByDefault = "backups are kept by default"

// keptBackups returns the backups that are kept even if their volume is deleted, as a map from ID to reason. all must
// have every backup of the project, because an unselected backup may depend on a selected one.
func (s dataSelection) keptBackups(all []block.Backup) map[string]string {
	used := lists.Filter(all, func(b block.Backup) bool { return s.KubeCluster.reasonToKeepCopy(b.ID, "it") != "" })
	reasons := map[string]string{}
	for _, b := range all {
		if why := s.KubeCluster.reasonToKeepCopy(b.ID, "it"); why != "" {
			reasons[b.ID] = why
		} else if user := lists.First(used, func(user block.Backup) bool { return mayDependOn(user, b) }); user != nil {
			reasons[b.ID] = "it may share data with backup " + cmp.Or(user.Name, user.ID) + ", which the cluster in your kubeconfig uses"
		} else if !s.DeleteBackups {
			reasons[b.ID] = keptByDefault
		}
	}
	return reasons
}

// mayDependOn reports whether deleting other could damage b. An incremental backup depends on earlier backups. On Ceph,
// the backups of a volume may share an RBD image, and deleting any of them removes that image
// (cinder/backup/drivers/ceph.py, _try_delete_base_image). A backup may be in Ceph unless it has an object count, which
// only the other backup drivers set.
func mayDependOn(b, other block.Backup) bool {
	mayBeInCeph := !b.IsComplete() || b.NoObjects
	mayBeBase := b.Incremental && !other.DataAt.After(b.DataAt)
	return b.VolumeID == other.VolumeID && (mayBeInCeph || mayBeBase)
}

// addBackup adds a backup, which must be older than those already in the family. whyKept is the reason to keep it even
// if the volume is deleted, or "".
func (f *volumeFamily) addBackup(b block.Backup, owner dataOwner, whyKept string) {
	f.Backups = append(f.Backups, volumeCopy{
		Kind: "backup", ID: b.ID, Name: b.Name, Owner: owner, CreatorID: b.Metadata[block.MetadataClusterID],
		WhyKept: whyKept, Creating: b.Status == block.SnapshotCreating, NeverScheduled: b.NeverScheduled(),
	})
	completeFromSnapshot := b.SnapshotID != "" && b.IsComplete()
	if f.LastFromSnapshot == "" && completeFromSnapshot && whyKept == "" {
		f.LastFromSnapshot = b.ID
	}
}

// checkBackupsFinished keeps a family if one of its backups is to be kept and Cinder is still creating that backup.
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

// retainBackups returns the report entries for the backups of a family that are not deleted. They affect the exit code
// only with --delete-backups.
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
	if o.DeleteVolumes && o.ClusterID != "" && backup.CreatorID != backup.Owner.ID {
		// Only the volume shows that the backup was handed over.
		next.ClusterID, next.ClusterName, next.ByName, next.VolumeCluster = backup.CreatorID, "", false, ""
	}
	return next.command()
}

// copyDeletionWarning returns the warning to print before these families are deleted, or "" if they include no snapshot
// or backup to delete.
func copyDeletionWarning(deleted []*volumeFamily) string {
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
