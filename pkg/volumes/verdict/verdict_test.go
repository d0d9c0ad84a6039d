package verdict_test

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/verdict"
)

// statuses are those that a question is asked of.
func statuses(q verdict.Question) []string {
	var all []string
	onSnapshot := []verdict.Question{verdict.SourceSnapshot, verdict.CreateSnapshot, verdict.CreateBackup, verdict.DeleteSnapshot, verdict.CreateGroupSnapshot, verdict.DeleteGroupSnapshot}
	if slices.Contains(onSnapshot, q) {
		group := q == verdict.CreateGroupSnapshot || q == verdict.DeleteGroupSnapshot
		for _, s := range block.SnapshotStatuses() {
			if group && (s == block.SnapshotBackingUp || s == block.SnapshotRestoring) {
				continue // only single snapshots are copied
			}
			all = append(all, string(s))
		}
		return all
	}
	for _, s := range block.Statuses() {
		all = append(all, string(s))
	}
	return all
}

// each calls f with all facts of a question that can be told apart.
func each(q verdict.Question, f func(verdict.Facts)) {
	for _, status := range append(statuses(q), "a status of tomorrow") {
		for _, a := range verdict.AttachmentStates() {
			for _, s := range verdict.ServerStates() {
				for _, h := range verdict.ServerStates() {
					f(verdict.Facts{Status: status, Attachment: a, Server: s, Holder: h})
				}
			}
		}
	}
}

func TestVerdict_EveryState(t *testing.T) {
	for _, q := range verdict.Questions() {
		each(q, func(f verdict.Facts) {
			v := verdict.Decide(q, f)
			refuses := v.Action == verdict.Refuse
			if refuses != (v.Code != codes.OK) {
				t.Errorf("%s, %+v: %s with code %s", q, f, v.Action, v.Code)
			}
			if v.Code == codes.Internal || v.Code == codes.Unknown {
				t.Errorf("%s, %+v: refused with %s, which every sidecar takes for the end", q, f, v.Code)
			}
			if v.Reason == "" || strings.HasSuffix(v.Reason, ".") {
				t.Errorf("%s, %+v: the reason is %q", q, f, v.Reason)
			}
		})
	}
}

func TestVerdict_EveryStatusHasRow(t *testing.T) {
	for _, q := range verdict.Questions() {
		rows := verdict.Rows(q)
		last := rows[len(rows)-1]
		if last.Status != nil || last.Attachment != nil || last.Server != nil || last.Holder != nil {
			t.Errorf("%s: the last row is not for anything", q)
		}
		for _, status := range statuses(q) {
			f := verdict.Facts{Status: status, Attachment: verdict.NotAttached}
			if got := verdict.Decide(q, f); got == last.Verdict && q != verdict.Unpublish {
				t.Errorf("%s: status %s is taken for one that is not known", q, status)
			}
		}
		if got := verdict.Decide(q, verdict.Facts{Status: "a status of tomorrow", Attachment: verdict.AttachedHere, Holder: verdict.ServerReady}); got.Action == verdict.Clear {
			t.Errorf("%s: clears something away in a status that is not known", q)
		}
	}
}

func TestVerdict_EveryRowReached(t *testing.T) {
	for _, q := range verdict.Questions() {
		reached := map[string]bool{}
		each(q, func(f verdict.Facts) { reached[verdict.Decide(q, f).Reason] = true })
		for _, r := range verdict.Rows(q) {
			if !reached[r.Reason] {
				t.Errorf("%s: no state leads to %q", q, r.Reason)
			}
		}
	}
}

func TestVerdict_AttachedNeverDeleted(t *testing.T) {
	each(verdict.DeleteVolume, func(f verdict.Facts) {
		attached := slices.Contains([]verdict.AttachmentState{verdict.AttachedHere, verdict.AttachedElsewhere, verdict.SharedElsewhere, verdict.OnlyInCinder}, f.Attachment)
		if attached && verdict.Decide(verdict.DeleteVolume, f).Action == verdict.Act {
			t.Errorf("deleted with %+v", f)
		}
	})
}

// The actions that destroy something are allowed in these statuses only, and never in an unknown one.
func TestVerdict_DestructiveOnlyInListedStatuses(t *testing.T) {
	for _, test := range []struct {
		question verdict.Question
		action   verdict.Action
		allowed  []string
	}{
		{verdict.DeleteVolume, verdict.Act, []string{"available", "error", "error_restoring", "error_extending", "error_managing"}},
		{verdict.DeleteSnapshot, verdict.Act, []string{"available", "error"}},
		{verdict.DeleteGroupSnapshot, verdict.Act, []string{"available", "error"}},
		{verdict.CreateVolume, verdict.Clear, []string{"error", "error_restoring", "error_managing"}},
		{verdict.CreateSnapshot, verdict.Clear, []string{"error"}},
		{verdict.CreateGroupSnapshot, verdict.Clear, []string{"error"}},
		{verdict.CreateBackup, verdict.Clear, nil},
		{verdict.Expand, verdict.Clear, []string{"error_extending"}},
	} {
		each(test.question, func(f verdict.Facts) {
			if verdict.Decide(test.question, f).Action == test.action && !slices.Contains(test.allowed, f.Status) {
				t.Fatalf("%s: got %s with %+v", test.question, test.action, f)
			}
		})
	}
}

func TestVerdict_AttachedNeverReset(t *testing.T) {
	each(verdict.Expand, func(f verdict.Facts) {
		if f.Attachment != verdict.NotAttached && verdict.Decide(verdict.Expand, f).Action == verdict.Clear {
			t.Fatalf("reset to available with %+v", f)
		}
	})
}

func TestVerdict_BusyNeverDetached(t *testing.T) {
	for _, status := range []string{"reserved", "attaching", "detaching", "maintenance", "retyping", "extending", "backing-up", "uploading"} {
		got := verdict.Decide(verdict.Unpublish, verdict.Facts{Status: status, Attachment: verdict.AttachedHere})
		if got.Action != verdict.Wait && got.Action != verdict.Refuse {
			t.Errorf("%s: got %+v", status, got)
		}
	}
}

func TestVerdict_NoSecondAttachment(t *testing.T) {
	each(verdict.Publish, func(f verdict.Facts) {
		v := verdict.Decide(verdict.Publish, f)
		if f.Attachment == verdict.AttachedElsewhere && (v.Action == verdict.Act || v.Action == verdict.Done) {
			t.Errorf("attached with %+v", f)
		}
		free := f.Status == string(block.StatusAvailable) && f.Attachment == verdict.NotAttached
		shared := f.Status == string(block.StatusInUse) && f.Attachment == verdict.SharedElsewhere
		if v.Action == verdict.Act && !free && !shared {
			t.Errorf("asked for again with %+v", f)
		}
	})
}

func TestVerdict_LiveServerUntouched(t *testing.T) {
	for _, q := range []verdict.Question{verdict.Publish, verdict.Unpublish, verdict.DeleteVolume} {
		each(q, func(f verdict.Facts) {
			v := verdict.Decide(q, f)
			// Cinder tells of none that failed, and Nova has it at the server that asks for it.
			failed := f.Status == string(block.StatusErrorAttaching) && f.Attachment == verdict.OnlyInNova
			gone := f.Server == verdict.ServerGone || f.Holder == verdict.ServerGone || f.Attachment == verdict.OnlyInCinder
			if v.Action == verdict.Clear && !failed && !gone {
				t.Errorf("%s clears with %+v", q, f)
			}
		})
	}
}

func TestServers_Classified(t *testing.T) {
	tests := map[verdict.ServerState][]block.Server{
		verdict.ServerReady:     {{Status: block.ServerActive, HostStatus: "UP"}, {Status: block.ServerPaused}, {Status: block.ServerStopped}, {Status: block.ServerShelved}},
		verdict.ServerOffloaded: {{Status: block.ServerShelvedOffloaded, HostStatus: "UP"}},
		verdict.ServerBuilding:  {{Status: block.ServerBuild}},
		verdict.ServerStuck:     {{Status: block.ServerError, HostStatus: "DOWN"}, {Status: block.ServerSuspended}, {Status: block.ServerRescue}},
		verdict.HypervisorDown:  {{Status: block.ServerActive, HostStatus: "DOWN"}, {Status: block.ServerActive, HostStatus: "UNKNOWN"}},
		verdict.ServerGone:      {{Status: block.ServerGone}, {Status: block.ServerDeleted}},
	}
	for want, servers := range tests {
		for _, server := range servers {
			if got := verdict.ServerStateOf(server); got != want {
				t.Errorf("%+v: got %s, want %s", server, got, want)
			}
		}
	}
}
