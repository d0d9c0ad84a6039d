package controller_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"underlay/internal/lists"
	"underlay/pkg/volumes/controller"
)

// modelSnapshot is a VolumeSnapshot in a history.
type modelSnapshot struct {
	name string
	// id is the first that the driver returned, which external-snapshotter keeps.
	id      string
	sizeGiB int64
	// contents is what the volume held between the first CreateSnapshot and the first that succeeded.
	contents []string
	// readers counts the claims that are being created from it.
	readers                 int
	taking, ready, deleting bool
	// zone is the parameter availability of its class, or "".
	zone string
	// needsAdministrator is true if an incident may have left its snapshot in backing-up.
	needsAdministrator bool
	// damaged is true if an earlier release has erased or overwritten its data.
	damaged bool
}

func (r *historyRun) readySnapshots() []*modelSnapshot {
	return lists.Filter(r.snapshots, func(s *modelSnapshot) bool { return s.ready && !s.deleting })
}

func (r *historyRun) addSnapshot() *modelSnapshot {
	s := &modelSnapshot{name: fmt.Sprintf("snapshot-%03d", len(r.snapshots))}
	r.snapshots = append(r.snapshots, s)
	return s
}

func (r *historyRun) takeSnapshot(step historyStep) {
	r.take(step, map[string]string{"type": "snapshot"})
}

func (r *historyRun) takeFullBackup(step historyStep) {
	r.take(step, r.backupClass(step, false))
}

func (r *historyRun) takeIncrementalBackup(step historyStep) {
	r.take(step, r.backupClass(step, true))
}

const offSiteZone = "off-site"

func (r *historyRun) backupClass(step historyStep, incremental bool) map[string]string {
	parameters := map[string]string{"type": "backup", "incremental": strconv.FormatBool(incremental)}
	if r.twoZones && step.variant%5 < 2 {
		parameters["availability"] = offSiteZone
	}
	return parameters
}

// take calls CreateSnapshot until the snapshot is ready, has failed, or is deleted. The application usually writes as
// soon as a call has succeeded.
func (r *historyRun) take(step historyStep, parameters map[string]string) {
	if c := pickTarget(step, r.boundClaims()); c != nil {
		r.takeOf(c, step, parameters)
	}
}

func (r *historyRun) takeOf(c *modelClaim, step historyStep, parameters map[string]string) {
	s, current := r.addSnapshot(), len(c.contents)-1
	s.taking, s.zone = true, parameters["availability"]
	c.readers++
	r.request(fmt.Sprintf("take %s of %s with %v", s.name, c.name, parameters), func() {
		defer func() { s.taking, c.readers = false, c.readers-1 }()
		request := &csi.CreateSnapshotRequest{Name: s.name, SourceVolumeId: c.id, Parameters: parameters}
		for backoff := time.Second; !s.ready && !s.deleting; backoff = min(2*backoff, 30*time.Second) {
			answer, err := sidecarCall(r, "take "+s.name, r.finalRetries, (*controller.Service).CreateSnapshot, request)
			if err != nil {
				r.checkRefusal("take "+s.name, err)
				r.checkNothingTemporary(s)
				return
			}
			if s.id == "" {
				s.id, s.sizeGiB, s.contents = answer.GetSnapshot().GetSnapshotId(), answer.GetSnapshot().GetSizeBytes()/gib, slices.Clone(c.contents[current:])
				r.logf("  %s is %s, and holds one of %q", s.name, s.id, s.contents)
				if step.variant%4 != 0 {
					r.writeTo(c)
				}
			}
			r.recordAnswer(s, c, answer.GetSnapshot())
			if !s.ready {
				r.sleep(backoff)
			}
		}
	})
}

func (r *historyRun) recordAnswer(s *modelSnapshot, c *modelClaim, answer *csi.Snapshot) {
	if answer.GetSnapshotId() != s.id || answer.GetSourceVolumeId() != c.id {
		r.violate("%s was %s of %s, and is now %s of %s", s.name, s.id, c.id, answer.GetSnapshotId(), answer.GetSourceVolumeId())
	}
	if s.ready = answer.GetReadyToUse(); s.ready {
		r.logf("  %s is ready", s.name)
		r.checkNothingTemporary(s)
		r.checkParentZone(s)
	}
}

func (r *historyRun) checkParentZone(s *modelSnapshot) {
	for _, b := range r.w.cloud.Backups() {
		if b.ID != s.id || b.ParentID == "" {
			continue
		}
		if parent := lists.Find(r.snapshots, func(other *modelSnapshot) bool { return other.id == b.ParentID }); parent != nil && parent.zone != s.zone {
			r.violate("%s in zone %q is based on %s in zone %q", s.name, s.zone, parent.name, parent.zone)
		}
	}
}

// checkNothingTemporary looks for other volumes and snapshots that are named after a VolumeSnapshot.
func (r *historyRun) checkNothingTemporary(s *modelSnapshot) {
	if r.ended {
		return
	}
	for _, v := range r.w.cloud.Volumes() {
		if strings.Contains(v.Name, s.name) {
			r.violate("%s has finished, and volume %s is %s", s.name, v.Name, v.Status)
		}
	}
	for _, other := range r.w.cloud.Snapshots() {
		if other.Name == s.name && other.ID != s.id && !s.needsAdministrator {
			r.violate("%s has finished, and snapshot %s is %s", s.name, other.ID, other.Status)
		}
	}
}

func (r *historyRun) provisionFrom(s *modelSnapshot, moreGiB int) *modelClaim {
	s.readers++
	return r.provision(s.name, fromSnapshot("", s.sizeGiB+int64(moreGiB), s.id), s.damaged, func() []string {
		s.readers--
		return s.contents
	})
}

func (r *historyRun) restore(step historyStep) {
	if ready := r.readySnapshots(); len(ready) > 0 {
		r.provisionFrom(ready[step.target%len(ready)], step.variant%2)
	}
}

func (r *historyRun) restoreTwice(step historyStep) {
	r.restore(step)
	r.sleep(step.pause % (3 * time.Second))
	r.restore(step)
}

// deleteSnapshot deletes a VolumeSnapshot in any state. It stays while a claim is created from it, and until a
// CreateSnapshot has succeeded or had a final error.
func (r *historyRun) deleteSnapshot(step historyStep) {
	remaining := lists.Filter(r.snapshots, func(s *modelSnapshot) bool { return !s.deleting })
	if len(remaining) == 0 {
		return
	}
	s := remaining[step.target%len(remaining)]
	s.deleting = true
	r.request("delete "+s.name, func() {
		r.await(func() bool { return !s.taking && s.readers == 0 })
		for again := s.id != ""; again && !r.ended; again = r.hasEmptyRecord(s) {
			_, _ = sidecarCall(r, "delete "+s.name, -1, (*controller.Service).DeleteSnapshot, &csi.DeleteSnapshotRequest{SnapshotId: s.id})
			r.sleep(10 * time.Second)
		}
	})
}
