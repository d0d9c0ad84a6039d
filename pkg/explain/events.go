package explain

import (
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
)

func latestFirst(events []v1.Event) {
	slices.SortStableFunc(events, func(a, b v1.Event) int { return seenAt(&b).Compare(seenAt(&a)) })
}

func seenAt(e *v1.Event) time.Time {
	at := e.LastTimestamp.Time
	if e.Series != nil && e.Series.LastObservedTime.After(at) {
		at = e.Series.LastObservedTime.Time
	}
	if e.EventTime.After(at) {
		at = e.EventTime.Time
	}
	return at
}

// latestMessage is the latest message with one of the reasons, or "".
func latestMessage(events []v1.Event, reasons ...string) string {
	for i := range events {
		if slices.Contains(reasons, events[i].Reason) {
			return events[i].Reason + ": " + strings.Join(strings.Fields(events[i].Message), " ")
		}
	}
	return ""
}
