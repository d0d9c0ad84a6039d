package controller_test

import (
	"slices"
	"strings"
	"time"

	"underlay/internal/lists"
	simulator "underlay/sandbox/openstack"
)

// Incidents of the backup service, and what the cloud's administrator does about them.

// beginCopy starts a restore or a backup for an incident to interrupt, and waits until Cinder is probably copying.
func (r *historyRun) beginCopy(step historyStep) {
	if step.variant%3 == 0 {
		r.takeIncrementalBackup(step)
	} else {
		r.restore(step)
	}
	r.sleep(time.Duration(3+step.target%r.backupSeconds) * time.Second)
}

// restartBackupService interrupts all copies. Some minutes later the administrator resets what is stuck.
func (r *historyRun) restartBackupService(step historyStep) {
	r.beginCopy(step)
	r.w.cloud.RestartBackupService()
	r.cinderFailures++
	r.markStuckSnapshots()
	stuck := r.restoreTargets("creating")
	r.request("restart cinder-backup, and reset what is stuck later", func() {
		r.sleep(3 * time.Minute)
		for _, v := range stuck {
			if r.w.status(v.ID) == "creating" {
				r.reset(v, "available")
			}
		}
		r.resetStuckSnapshots()
	})
}

// resetStatus makes a volume available whose restore has failed or has not finished.
func (r *historyRun) resetStatus(step historyStep) {
	r.beginCopy(step)
	if all := r.restoreTargets("creating", "restoring-backup", "error_restoring"); len(all) > 0 {
		r.reset(all[step.target%len(all)], "available")
	}
}

func (r *historyRun) restoreTargets(statuses ...string) []simulator.VolumeState {
	return lists.Filter(r.w.cloud.Volumes(), func(v simulator.VolumeState) bool {
		return strings.HasPrefix(v.Description, "Restore") && slices.Contains(statuses, v.Status)
	})
}

func (r *historyRun) reset(v simulator.VolumeState, status string) {
	r.logf("the administrator resets %s from %q to %s", v.Name, v.Status, status)
	r.w.cloud.SetVolumeStatus(v.ID, status)
	r.wasReset = true
}

// backUpDuringOutage backs up all PVCs at once while Cinder's scheduler has no backup service.
func (r *historyRun) backUpDuringOutage(step historyStep) {
	for range 2 {
		r.createEmpty(step)
	}
	r.sleep(time.Minute)
	r.logf("the backup service is absent")
	r.w.cloud.SetBackupService(false)
	r.outage = true
	r.cinderFailures++
	for _, c := range r.boundClaims() {
		r.takeOf(c, step, map[string]string{"type": "backup", "incremental": "true"})
	}
	for range 300 {
		r.markStuckSnapshots()
		r.sleep(time.Second)
	}
	r.w.cloud.SetBackupService(true)
	r.outage = false
	r.sleep(10 * time.Second)
	r.markStuckSnapshots()
	r.logf("the backup service is back")
	r.checkDetachable()
	r.resetStuckSnapshots()
}

// checkDetachable counts and resets the volumes whose status a failed backup has changed. Nova neither attaches nor
// detaches them. The history detaches all volumes at its end.
func (r *historyRun) checkDetachable() {
	var affected []string
	for _, v := range r.w.cloud.Volumes() {
		usable := "available"
		if len(v.Attachments) > 0 {
			usable = "in-use"
		}
		if v.Status != usable && slices.Contains([]string{"", "available", "in-use"}, v.Status) && strings.HasPrefix(v.Name, "pvc-") {
			affected = append(affected, v.Name)
			r.reset(v, usable)
		}
	}
	if len(affected) > 1 {
		r.violate("after the outage, %s cannot be attached or detached", strings.Join(affected, " and "))
	}
}

// stuckSnapshots returns those in backing-up that no backup reads. During an outage none will.
func (r *historyRun) stuckSnapshots() []simulator.SnapshotState {
	return lists.Filter(r.w.cloud.Snapshots(), func(n simulator.SnapshotState) bool {
		isRead := slices.ContainsFunc(r.w.cloud.Backups(), func(b simulator.BackupState) bool { return b.SnapshotID == n.ID && b.Status == "creating" })
		return n.Status == "backing-up" && (r.outage || !isRead)
	})
}

func (r *historyRun) markStuckSnapshots() {
	for _, n := range r.stuckSnapshots() {
		lists.Find(r.snapshots, func(s *modelSnapshot) bool { return s.name == n.Name }).needsAdministrator = true
	}
}

func (r *historyRun) resetStuckSnapshots() {
	r.await(func() bool { return !r.outage })
	for _, n := range r.stuckSnapshots() {
		r.logf("the administrator resets snapshot %s", n.Name)
		r.w.cloud.SetSnapshotStatus(n.ID, "available")
	}
}

// hasEmptyRecord reports whether a backup that never started is left. Its record may outlive the VolumeSnapshot.
func (r *historyRun) hasEmptyRecord(s *modelSnapshot) bool {
	return slices.ContainsFunc(r.w.cloud.Backups(), func(b simulator.BackupState) bool {
		return b.ID == s.id && strings.HasPrefix(b.FailReason, "Service not found")
	})
}
