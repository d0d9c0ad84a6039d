package verdict_test

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"underlay/internal/hypervisor"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// remedyOf returns the way out of a status of the object that a question is about.
func remedyOf(q verdict.Question, status string, attachments []block.Attachment) verdict.Remedy {
	switch q {
	case verdict.SourceSnapshot, verdict.CreateSnapshot, verdict.DeleteSnapshot:
		return verdict.OfSnapshot(block.Snapshot{ID: "ID", Status: block.SnapshotStatus(status)})
	case verdict.CreateBackup:
		return verdict.OfBackup(block.Backup{ID: "ID", Status: block.SnapshotStatus(status)})
	case verdict.CreateGroupSnapshot, verdict.DeleteGroupSnapshot:
		return verdict.OfGroupSnapshot(block.GroupSnapshot{ID: "ID", Status: block.SnapshotStatus(status)})
	default:
		return verdict.OfVolume(block.Volume{ID: "ID", Status: block.Status(status), Attachments: attachments})
	}
}

func TestRemedy_EveryWaitAndRefusalHasACommand(t *testing.T) {
	here := []block.Attachment{{ID: "A", ServerID: "S"}}
	for _, q := range verdict.Questions() {
		for _, status := range append(statuses(q), "a status of tomorrow") {
			for where, attachments := range map[verdict.Attachment][]block.Attachment{
				verdict.NotAttached: nil, verdict.AttachedHere: here, verdict.AttachedElsewhere: here,
			} {
				v := verdict.Decide(q, verdict.Facts{Status: status, Attachment: where})
				if v.Action != verdict.Wait && (v.Action != verdict.Refuse || v.Code == codes.NotFound) {
					continue
				}
				r := remedyOf(q, status, attachments)
				if !strings.Contains(r.Text, "`") || strings.Contains(r.Text, "%!") {
					t.Errorf("%s, %s, attached %s: the way out is %q", q, status, where, r.Text)
				}
				if v.Action == verdict.Wait && r.Patience == 0 {
					t.Errorf("%s, %s, attached %s: waits for a state that is said never to end", q, status, where)
				}
			}
		}
	}
}

// A volume that is available in Cinder can be attached a second time.
func TestRemedy_AttachedVolumeIsNeverResetToAvailable(t *testing.T) {
	for _, status := range block.Statuses() {
		if r := remedyOf(verdict.Publish, string(status), []block.Attachment{{ID: "A", ServerID: "S"}}); strings.Contains(r.Text, "--state available") {
			t.Errorf("%s: %s", status, r.Text)
		}
	}
}

func TestRemedy_EveryBlockingServerHasACommand(t *testing.T) {
	for _, status := range []block.ServerStatus{block.ServerActive, block.ServerBuild, block.ServerError, block.ServerSuspended, block.ServerRescue} {
		for _, host := range []string{"", "UP", "DOWN", "UNKNOWN"} {
			s := block.Server{ID: "ID", Status: status, HostStatus: host}
			blocks := slices.Contains([]verdict.Server{verdict.Building, verdict.Stuck, verdict.Down}, verdict.Classify(s))
			if text := verdict.OfServer(s).Text; strings.Contains(text, " ID`") != blocks {
				t.Errorf("%+v: the way out is %q", s, text)
			}
		}
	}
}

// A command that lacks its object, or has it in the place of another, does harm or nothing.
func TestRemedy_CommandsNameTheirObjects(t *testing.T) {
	for command, r := range map[string]verdict.Remedy{
		"openstack volume show V":                         verdict.CinderRefuses("V"),
		"openstack volume snapshot delete --force S":      verdict.NotDeleted("volume snapshot", "S"),
		"openstack volume backup show B":                  verdict.NotDeleted("volume backup", "B"),
		"volume group snapshot delete G":                  verdict.GroupSnapshotNotDeleted("G"),
		"volume group snapshot show G":                    verdict.DeleteGroupSnapshotFirst("G"),
		"openstack volume show C":                         verdict.DeleteVolumesFirst("C"),
		"volume snapshot show C":                          verdict.DeleteCopiesFirst("snapshot", "C"),
		"--remove-volumes V G":                            verdict.LeaveGroup("G", "V"),
		"openstack server event list S":                   verdict.AttachFails("S"),
		"openstack server remove volume S V":              verdict.OfMapping(block.Volume{ID: "V", Status: block.StatusReserved}, "S"),
		"openstack server reboot --hard S":                verdict.OfMapping(block.Volume{ID: "V", Status: block.StatusAvailable}, "S"),
		"reset-state --type group --state available G":    verdict.OfGroup(block.Group{ID: "G", Status: block.StatusError}),
		"reset-state --type group --state available G2":   verdict.OfGroup(block.Group{ID: "G2", Status: block.StatusCreating}),
		"volume attachment delete A":                      verdict.OrphanStays("V", "A"),
		"volume attachment delete outside":                verdict.OfHolder(block.Volume{ID: "V"}, block.Attachment{ID: "outside"}),
		"volume service list --service cinder-backup":     verdict.NoBackupService(),
		"openstack limits show --absolute":                verdict.QuotaUsedUp(),
		"openstack application credential create NAME":    verdict.Denied(),
		"openstack compute service list":                  verdict.CloudFails(),
		"--os-volume-api-version 3.3 volume message list": verdict.CinderFails(),
	} {
		if !strings.Contains(r.Text, command+"`") || strings.Contains(r.Text, "%!") {
			t.Errorf("got %q, want a command that ends with %q", r.Text, command)
		}
	}
}

// If the hypervisor is down, a deletion frees the volumes while the guest still writes to them.
func TestRemedy_ServerDeletionHasCondition(t *testing.T) {
	remedies := []verdict.Remedy{verdict.DetachRefused("S", "V"), verdict.GuestKeepsDisk("S")}
	for _, status := range block.Statuses() {
		remedies = append(remedies, verdict.OfMapping(block.Volume{ID: "V", Status: status}, "S"))
	}
	for _, status := range []block.ServerStatus{block.ServerActive, block.ServerBuild, block.ServerError, block.ServerSuspended, block.ServerRescue} {
		remedies = append(remedies, verdict.OfServer(block.Server{ID: "S", Status: status}))
	}
	for _, r := range remedies {
		replaces := strings.Contains(r.Text, "replace the node") || strings.Contains(r.Text, "delet")
		if replaces && !strings.Contains(r.Text, hypervisor.DeletionWarning) || strings.Contains(r.Text, "%!") {
			t.Errorf("got %q", r.Text)
		}
	}
	for _, q := range verdict.Questions() {
		for _, row := range verdict.Rows(q) {
			aboutServer := row.Server != nil || row.Holder != nil
			if aboutServer && row.Action == verdict.Refuse && strings.Contains(row.Reason, "delet") {
				t.Errorf("%s: got %q", q, row.Reason)
			}
		}
	}
}

func TestRemedy_HypervisorDownComesFirst(t *testing.T) {
	for _, s := range []block.Server{
		{Status: block.ServerError, HostStatus: "DOWN"},
		{Status: block.ServerSuspended, HostStatus: "UNKNOWN"},
		{Status: block.ServerActive, HostStatus: "UNKNOWN", Locked: true},
		{Status: block.ServerActive, TaskState: "powering-off"},
	} {
		if got := verdict.OfServer(s).Text; !strings.Contains(got, hypervisor.Advice(s.ID)) {
			t.Errorf("%+v: got %q", s, got)
		}
	}
}
