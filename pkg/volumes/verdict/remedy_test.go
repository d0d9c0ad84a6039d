package verdict_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"underlay/internal/cloud"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// remedyOf returns the remedy for a status of the object that a question is about.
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
			for where, attachments := range map[verdict.AttachmentState][]block.Attachment{
				verdict.NotAttached: nil, verdict.AttachedHere: here, verdict.AttachedElsewhere: here,
			} {
				v := verdict.Decide(q, verdict.Facts{Status: status, Attachment: where})
				if v.Action != verdict.Wait && (v.Action != verdict.Refuse || v.Code == codes.NotFound) {
					continue
				}
				r := remedyOf(q, status, attachments)
				if !strings.Contains(r.Advice(verdict.BlocksWorkload), "`") || strings.Contains(r.Advice(verdict.BlocksWorkload), "%!") {
					t.Errorf("%s, %s, attached %s: the advice is %q", q, status, where, r.Advice(verdict.BlocksWorkload))
				}
				if v.Action == verdict.Wait && r.GracePeriod == 0 {
					t.Errorf("%s, %s, attached %s: waits for a state that is said never to end", q, status, where)
				}
			}
		}
	}
}

// A volume that is available in Cinder can be attached a second time.
func TestRemedy_AttachedVolumeIsNeverResetToAvailable(t *testing.T) {
	for _, status := range block.Statuses() {
		if r := remedyOf(verdict.Publish, string(status), []block.Attachment{{ID: "A", ServerID: "S"}}); strings.Contains(r.Advice(verdict.BlocksWorkload), "--state available") {
			t.Errorf("%s: %s", status, r.Advice(verdict.BlocksWorkload))
		}
		shared := block.Volume{ID: "ID", Status: status, Attachments: []block.Attachment{{ID: "A", ServerID: "other"}}}
		if got := verdict.OfAttachmentOnlyInNova(shared, "S").Advice(verdict.BlocksWorkload); strings.Contains(got, "--state available") {
			t.Errorf("%s, attached to another server: %s", status, got)
		}
	}
}

func TestRemedy_EveryBlockingServerHasACommand(t *testing.T) {
	for _, status := range []block.ServerStatus{block.ServerActive, block.ServerBuild, block.ServerError, block.ServerSuspended, block.ServerRescue} {
		for _, host := range []string{"", "UP", "DOWN", "UNKNOWN"} {
			s := block.Server{ID: "ID", Status: status, HostStatus: host}
			blocks := slices.Contains([]verdict.ServerState{verdict.ServerBuilding, verdict.ServerStuck, verdict.HypervisorDown}, verdict.ServerStateOf(s))
			if text := verdict.OfServer(s, block.Volume{}).Advice(verdict.BlocksWorkload); strings.Contains(text, " ID`") != blocks {
				t.Errorf("%+v: the advice is %q", s, text)
			}
		}
	}
}

// A command that lacks its object, or has it in the place of another, does harm or nothing.
func TestRemedy_CommandsNameTheirObjects(t *testing.T) {
	for command, r := range map[string]verdict.Remedy{
		"openstack volume show V":                         verdict.CinderRefuses("V"),
		"openstack volume snapshot show S":                verdict.NotDeleted("volume snapshot", "S"),
		"openstack volume backup show B":                  verdict.NotDeleted("volume backup", "B"),
		"volume group snapshot show G2":                   verdict.GroupSnapshotNotDeleted("G2"),
		"volume group snapshot show G":                    verdict.DeleteGroupSnapshotFirst("G"),
		"openstack volume show C":                         verdict.DeleteVolumesFirst("C"),
		"volume snapshot show C":                          verdict.DeleteCopiesFirst("snapshot", "C"),
		"volume group show G":                             verdict.LeaveGroup("G"),
		"openstack server event list S":                   verdict.AttachFails("S"),
		"openstack server remove volume S V":              verdict.OfAttachmentOnlyInNova(block.Volume{ID: "V", Status: block.StatusErrorDetaching}, "S"),
		"--state available --detached V":                  verdict.OfAttachmentOnlyInNova(block.Volume{ID: "V", Status: block.StatusReserved}, "S"),
		"openstack server reboot --hard S":                verdict.OfAttachmentOnlyInNova(block.Volume{ID: "V", Status: block.StatusAvailable}, "S"),
		"reset-state --type group --state available G":    verdict.OfGroup(block.Group{ID: "G", Status: block.StatusError}),
		"reset-state --type group --state available G2":   verdict.OfGroup(block.Group{ID: "G2", Status: block.StatusCreating}),
		"volume attachment delete A":                      verdict.OrphanNotDeleted("V", "A"),
		"volume attachment delete outside":                verdict.OfHolder(block.Volume{ID: "V"}, block.Attachment{ID: "outside"}),
		"volume service list --service cinder-backup":     verdict.NoBackupService(),
		"openstack limits show --absolute":                verdict.QuotaExceeded(),
		"openstack application credential create NAME":    verdict.Denied(),
		"openstack compute service list":                  verdict.CloudFails(),
		"--os-volume-api-version 3.3 volume message list": verdict.CinderFails(),
	} {
		if !strings.Contains(r.Advice(verdict.BlocksWorkload), command+"`") || strings.Contains(r.Advice(verdict.BlocksWorkload), "%!") {
			t.Errorf("got %q, want a command that ends with %q", r.Advice(verdict.BlocksWorkload), command)
		}
	}
}

// If the hypervisor is down, a deletion frees the volumes while the guest still writes to them.
func TestRemedy_ServerDeletionHasCondition(t *testing.T) {
	remedies := []verdict.Remedy{verdict.DetachRefused("S", "V"), verdict.GuestKeepsDisk("S")}
	for _, status := range block.Statuses() {
		remedies = append(remedies, verdict.OfAttachmentOnlyInNova(block.Volume{ID: "V", Status: status}, "S"))
	}
	for _, status := range []block.ServerStatus{block.ServerActive, block.ServerBuild, block.ServerError, block.ServerSuspended, block.ServerRescue} {
		remedies = append(remedies, verdict.OfServer(block.Server{ID: "S", Status: status}, block.Volume{}))
	}
	for _, r := range remedies {
		replaces := strings.Contains(r.Advice(verdict.BlocksWorkload), "replaced") || strings.Contains(r.Advice(verdict.BlocksWorkload), "delet")
		if replaces && !strings.Contains(r.Advice(verdict.BlocksWorkload), cloud.ServerDeletionWarning) || strings.Contains(r.Advice(verdict.BlocksWorkload), "%!") {
			t.Errorf("got %q", r.Advice(verdict.BlocksWorkload))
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
		if got := verdict.OfServer(s, block.Volume{}).Advice(verdict.BlocksWorkload); !strings.Contains(got, cloud.HypervisorAdvice) {
			t.Errorf("%+v: got %q", s, got)
		}
	}
}

// allRemedies returns the remedies that depend on a status, and those with a command that can affect Pods.
func allRemedies() []verdict.Remedy {
	const id = "0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11"
	all := []verdict.Remedy{verdict.GuestKeepsDisk(id), verdict.NovaRefuses(), verdict.AttachFails(id), verdict.ServerFull(id), verdict.DetachRefused(id, id)}
	for _, status := range block.Statuses() {
		for _, attachments := range [][]block.Attachment{nil, {{ID: id}}, {{ID: id, ServerID: id}}} {
			v := block.Volume{ID: id, Status: status, Attachments: attachments}
			all = append(all, verdict.OfVolume(v), verdict.OfAttachmentOnlyInNova(v, id), verdict.OfServer(block.Server{ID: id, HostStatus: "DOWN"}, v))
		}
	}
	for _, status := range []block.ServerStatus{block.ServerError, block.ServerRescue} {
		all = append(all, verdict.OfServer(block.Server{ID: id, Status: status}, block.Volume{}))
	}
	return all
}

func TestRemedy_PodsAreAffectedOnlyForBlockedWorkload(t *testing.T) {
	affectsOthers := regexp.MustCompile("server (reboot|evacuate|unrescue)|attachment delete|transfer request delete|kubectl cordon|(drain|unmount).*remove volume")
	for _, r := range allRemedies() {
		if got := r.Advice(verdict.BlocksRequest); affectsOthers.MatchString(got) {
			t.Errorf("got %q although no Pod waits", got)
		}
		got := r.Advice(verdict.BlocksWorkload)
		if affectsOthers.MatchString(got) && (!strings.Contains(got, "(cost: ") || !r.DependsOnImpact()) {
			t.Errorf("got %q, want a cost, and a remedy that depends on the impact", got)
		}
		if before, _, restarts := strings.Cut(got, "server reboot"); restarts && !strings.Contains(before, "drain") {
			t.Errorf("got %q, want a drain first", got)
		}
	}
}

// An event has 1024 bytes, and the cause needs some of them.
func TestRemedy_FitsIntoEvent(t *testing.T) {
	for _, r := range allRemedies() {
		if got := r.Advice(verdict.BlocksWorkload); len(got) > 800 {
			t.Errorf("got %d bytes: %s", len(got), got)
		}
	}
}

// The evacuation of a server is exempt, because it is safe only with all of its steps. A command counts as one word.
func TestRemedy_IsShort(t *testing.T) {
	command := regexp.MustCompile("`[^`]*`")
	reported := map[string]bool{}
	for _, r := range allRemedies() {
		got := command.ReplaceAllString(r.Advice(verdict.BlocksWorkload), "COMMAND")
		if words := len(strings.Fields(got)); words > 45 && r.Text != cloud.HypervisorAdvice && !reported[got] {
			reported[got] = true
			t.Errorf("got %d words: %s", words, got)
		}
	}
}

func TestRemedy_WithheldRepairNamesItsObject(t *testing.T) {
	volume := block.Volume{ID: "V", Status: block.StatusAwaitingTransfer}
	for want, r := range map[string]verdict.Remedy{
		"hard-reboot server S":    verdict.GuestKeepsDisk("S"),
		"rescue of server S":      verdict.OfServer(block.Server{ID: "S", Status: block.ServerRescue}, volume),
		"transfer of volume V":    verdict.OfVolume(volume),
		"delete attachment A":     verdict.OfHolder(volume, block.Attachment{ID: "A"}),
		"detach it from server S": verdict.OfHolder(volume, block.Attachment{ServerID: "S"}),
	} {
		if got := r.Advice(verdict.BlocksRequest); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q in it", got, want)
		}
	}
}
