package cleanup

import (
	"cmp"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/volumes/block"
)

// keptBackups returns the reason for each backup that stays even if its volume is deleted, by ID. all are the backups of
// the project, because one that is not selected may need one that is.
func (s dataSelection) keptBackups(all []block.Backup) map[string]string {
	used := lists.Filter(all, func(b block.Backup) bool { return s.AtHand.whyNeedsCopy(b.ID, "it") != "" })
	reasons := map[string]string{}
	for _, b := range all {
		if s.KeepBackups {
			reasons[b.ID] = "you passed --keep-backups"
		} else if why := s.AtHand.whyNeedsCopy(b.ID, "it"); why != "" {
			reasons[b.ID] = why
		} else if user := lists.First(used, func(user block.Backup) bool { return mayNeed(user, b) }); user != nil {
			reasons[b.ID] = "it may share data with backup " + cmp.Or(user.Name, user.ID) + ", which the cluster in your kubeconfig uses"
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
		Kind: "backup", ID: b.ID, Name: b.Name, Mark: m,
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

// retainBackups returns the backups that stay whether or not the family does.
func (o *job) retainBackups(f *volumeFamily, exit int) []retained {
	if o.KeepBackups {
		exit = 0
	}
	kept := lists.Filter(f.Backups, func(c volumeCopy) bool { return c.WhyKept != "" })
	return lists.Map(kept, func(c volumeCopy) retained { return retained{What: c.String(), Why: c.WhyKept, Exit: exit} })
}

// warnOfCopies returns the warning for the deletion of these families, or "" if no snapshot or backup is deleted.
func warnOfCopies(deleted []*volumeFamily) string {
	var snapshots, backups int
	for _, f := range deleted {
		snapshots += len(f.Snapshots)
		backups += len(f.deletableBackups())
	}
	var copies []string
	var hint string
	if snapshots > 0 {
		copies = append(copies, step.Count(snapshots, "snapshot"))
	}
	if backups > 0 {
		copies, hint = append(copies, step.Count(backups, "backup")), " To keep the backups, add --keep-backups."
	}
	if len(copies) == 0 {
		return ""
	}
	return "A backup tool such as Velero may still need the " + strings.Join(copies, " and ") + " that these steps delete." + hint
}
