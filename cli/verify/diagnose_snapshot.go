package verify

import (
	"errors"

	"underlay/internal/text"
)

const untrustedClassFix text.Command = "# do not rely on this class; upgrade the CSI driver, verify again, and take new snapshots"

func (d *diagnosis) diagnoseSnapshot() {
	err := d.snapshot.err
	if err == nil {
		return
	}
	f := Finding{Reason: SnapshotUnusable}
	switch refused := refusalOf(err); {
	case errors.Is(err, errImageTooOld):
		f = imageTooOldFinding()
	case errors.Is(err, errNoAccess):
		f = Finding{Reason: RefusedByRights, Cause: "These credentials may not read or delete " + d.snapshot.object + ".",
			Fix: []text.Command{"# use a kubeconfig with that permission"}}
	case refused != nil:
		f = d.refusalCause(refused, d.snapshot.object)
	case errors.Is(err, errIncremental):
		f.Reason = RestoredDataDiffers
		f.Cause = "The incremental backup did not restore the data that the volume had. Cinder skips zeroed blocks unless the CSI driver may restore into an existing volume."
		f.Fix = []text.Command{"# upgrade the CSI driver, add the access rule POST /**/backups/*/restore to its credential, and verify again"}
	case errors.Is(err, errDataDiffers):
		f.Reason = RestoredDataDiffers
		f.Cause = "The snapshot was ready, and did not restore the data that the volume had when it was taken."
		f.Fix = []text.Command{untrustedClassFix}
	case errors.Is(err, errNotMounted):
		f.Cause = "The snapshot was restored, and its volume was not attached or mounted. If the filesystem is damaged, the restore has corrupted it."
		f.Fix = []text.Command{"underlay status", "# if the filesystem is damaged:", untrustedClassFix}
	case errors.Is(err, errNoSnapshotController):
		f.Cause = "No snapshot controller handles VolumeSnapshots. It is a part of external-snapshotter, and is installed separately from the CSI driver."
		f.Fix = []text.Command{"kubectl get deployments -A | grep snapshot-controller"}
	case errors.Is(err, errTimedOut):
		f.Cause = "The step did not end in time: Cinder is slow or fails, or the CSI driver or its csi-snapshotter does not run."
		f.Fix = []text.Command{"underlay status", verifyCommand + text.Commandf(" --snapshot-timeout %s", 2*d.options.SnapshotTimeout)}
	default:
		f.Cause = "The step has failed, so snapshots of this class are not known to restore."
		f.Fix = []text.Command{"# follow the message above; if the CSI driver is older than this command, upgrade it", "underlay status"}
	}
	d.add(CheckSnapshot, nil, err.Error(), f)
}
