package telemetry_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"underlay/internal/telemetry"
)

// notes keeps what was recorded.
type notes []string

func (n *notes) Event(_ runtime.Object, kind, reason, message string) {
	*n = append(*n, kind+" "+reason+" "+message)
}

func TestEvent_OncePerHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var recorded notes
		recorder := telemetry.NewDedupRecorder(&recorded, telemetry.EventLifetime)
		node := func(uid string) *v1.Node {
			return &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node-1", UID: types.UID(uid)}}
		}
		limit := telemetry.Event{Type: "Warning", Reason: "Limit"}
		recorder.Event(node("a"), limit, "router 1", "no room [req-1]")
		recorder.Event(node("a"), limit, "router 1", "no room [req-2]")
		recorder.Event(node("a"), limit, "router 2", "no room there")
		recorder.Event(node("b"), limit, "router 1", "no room for a namesake")
		time.Sleep(59 * time.Minute)
		recorder.Event(node("a"), limit, "router 1", "too early")
		time.Sleep(time.Minute)
		recorder.Event(node("a"), limit, "router 1", "still no room")
		recorder.Reset(node("a"), "Limit")
		recorder.Event(node("a"), limit, "", "no topic")
		recorder.Event(node("a"), limit, "", "again")
		recorder.Reset(node("a"), "Limit")
		if !recorder.Event(node("a"), limit, "", "after a reset") || recorder.Event(node("a"), limit, "", "again") {
			t.Error("an event is not told from one that was recorded")
		}
		want := []string{
			"Warning Limit no room [req-1]", "Warning Limit no room there",
			"Warning Limit no room for a namesake", "Warning Limit still no room",
			"Warning Limit no topic", "Warning Limit after a reset",
		}
		if !slices.Equal(recorded, want) {
			t.Errorf("got %q, want %q", recorded, want)
		}
		telemetry.NewDedupRecorder(nil, time.Hour).Event(node("a"), limit, "", "to nobody")
	})
}

func TestEvent_OneBoundedLine(t *testing.T) {
	var recorded notes
	message := "server a\n\x1b[0m" + strings.Repeat("b ", 100_000) + "is gone"
	telemetry.NewDedupRecorder(&recorded, time.Hour).Event(&v1.Node{}, telemetry.Event{Type: "Warning", Reason: "Gone"}, "", message)
	if got := recorded[0]; len(got) > 2000 || !strings.HasPrefix(got, `Warning Gone server a \x1b[0mb`) || !strings.HasSuffix(got, "is gone") {
		t.Errorf("got %d bytes: %.100q", len(got), got)
	}
}
