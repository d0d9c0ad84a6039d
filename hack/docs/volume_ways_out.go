package main

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

const waysOutHead = `
## Ways out

When a state has blocked a request for the time below, the driver records the way out as an [event](events.md), with the real IDs. It never runs these commands itself. The time counts from Cinder's last change of the object, or else from the first request. Times for copying data are for 10 GiB: 20 minutes, and one more for each GiB.
`

// wayOut is a row of the table.
type wayOut struct {
	state  string
	remedy verdict.Remedy
}

// waysOut writes the remedies. States with the same remedy share a row.
func waysOut(b *bytes.Buffer) {
	b.WriteString(waysOutHead)
	header(b, "State", "After", "Way out")
	rows := slices.DeleteFunc(slices.Concat(statusWaysOut(), otherWaysOut()), func(w wayOut) bool { return w.remedy.Text == "" })
	for len(rows) > 0 {
		r := rows[0].remedy
		var states []string
		rows = slices.DeleteFunc(rows, func(w wayOut) bool {
			if w.remedy == r {
				states = append(states, w.state)
			}
			return w.remedy == r
		})
		after := "at once"
		if r.Patience > 0 {
			after = fmt.Sprintf("%d min", r.Patience/time.Minute)
		}
		row(b, strings.Join(states, ", "), after, cell(r.Text))
	}
}

func statusWaysOut() []wayOut {
	var rows []wayOut
	for _, s := range block.Statuses() {
		rows = append(rows, wayOut{"volume `" + string(s) + "` without attachments", verdict.OfVolume(block.Volume{ID: "VOLUME", Status: s, SizeGiB: 10})})
		if s == block.StatusAvailable || s == block.StatusInUse || s == block.StatusDetaching || s == block.StatusErrorExtending {
			attached := block.Volume{ID: "VOLUME", Status: s, Attachments: []block.Attachment{{ID: "ATTACHMENT", ServerID: "SERVER"}}}
			rows = append(rows, wayOut{"attached volume `" + string(s) + "`", verdict.OfVolume(attached)})
		} else {
			rows[len(rows)-1].state = "volume `" + string(s) + "`"
		}
	}
	for _, s := range []block.Status{block.StatusAvailable, block.StatusAttaching} {
		rows = append(rows, wayOut{"volume `" + string(s) + "` that only Nova lists at a server", verdict.OfMapping(block.Volume{ID: "VOLUME", Status: s}, "SERVER")})
	}
	for _, s := range []block.ServerStatus{block.ServerBuild, block.ServerError, block.ServerSuspended, block.ServerRescue} {
		rows = append(rows, wayOut{"server `" + string(s) + "`", verdict.OfServer(block.Server{ID: "SERVER", Status: s})})
	}
	rows = append(rows,
		wayOut{"server locked", verdict.OfServer(block.Server{ID: "SERVER", Locked: true})},
		wayOut{"server in a task", verdict.OfServer(block.Server{ID: "SERVER", TaskState: "TASK"})},
		wayOut{"hypervisor down", verdict.OfServer(block.Server{ID: "SERVER", Status: block.ServerActive, HostStatus: "DOWN"})},
	)
	for _, s := range block.SnapshotStatuses() {
		if s != block.SnapshotRestoring {
			rows = append(rows, wayOut{"snapshot `" + string(s) + "`", verdict.OfSnapshot(block.Snapshot{ID: "SNAPSHOT", Status: s, SizeGiB: 10})})
		}
		if s != block.SnapshotBackingUp {
			rows = append(rows, wayOut{"backup `" + string(s) + "`", verdict.OfBackup(block.Backup{ID: "BACKUP", Status: s, SizeGiB: 10})})
		}
	}
	for _, s := range []block.SnapshotStatus{block.SnapshotCreating, block.SnapshotDeleting, block.SnapshotErrorDeleting} {
		rows = append(rows, wayOut{"group snapshot `" + string(s) + "`", verdict.OfGroupSnapshot(block.GroupSnapshot{ID: "GROUP-SNAPSHOT", Status: s})})
	}
	for _, s := range []block.Status{"updating", block.StatusError} {
		rows = append(rows, wayOut{"group `" + string(s) + "`", verdict.OfGroup(block.Group{ID: "GROUP", Status: s})})
	}
	return rows
}

func otherWaysOut() []wayOut {
	return []wayOut{
		{"a quota is used up", verdict.QuotaUsedUp()},
		{"a volume is larger than the limit for one; other quotas are named alike", verdict.QuotaTooLow("per-volume-gigabytes")},
		{"a write is denied", verdict.Denied()},
		{"a write fails again and again", verdict.CloudFails()},
		{"Cinder gives up again and again", verdict.CinderFails()},
		{"Cinder refuses for no visible reason", verdict.CinderRefuses("VOLUME")},
		{"no backup service answers", verdict.NoBackupService()},
		{"volumes depend on a volume or snapshot", verdict.DeleteVolumesFirst("VOLUME")},
		{"a volume has snapshots", verdict.DeleteCopiesFirst("snapshot", "SNAPSHOT")},
		{"a volume has a group snapshot", verdict.DeleteGroupSnapshotFirst("GROUP-SNAPSHOT")},
		{"a backup has incremental ones", verdict.DeleteCopiesFirst("backup", "BACKUP")},
		{"a deletion is undone for no visible reason", verdict.NotDeleted("volume", "VOLUME")},
		{"the deletion of a group snapshot is undone", verdict.GroupSnapshotNotDeleted("GROUP-SNAPSHOT")},
		{"a group is in the way", verdict.LeaveGroup("GROUP", "VOLUME")},
		{"a change needs a detached volume", verdict.StopPods()},
		{"Cinder gives a retype up", verdict.ChangeClass()},
		{"Nova rejects an attachment", verdict.NovaRefuses()},
		{"an attachment fails again and again", verdict.AttachFails("SERVER")},
		{"the server takes no more disks", verdict.ServerFull("SERVER")},
		{"the guest does not release the disk", verdict.GuestKeepsDisk("SERVER")},
		{"Nova refuses to detach for no visible reason", verdict.DetachRefused("SERVER", "VOLUME")},
		{"Cinder keeps an attachment that Nova does not know", verdict.OrphanStays("VOLUME", "ATTACHMENT")},
	}
}
