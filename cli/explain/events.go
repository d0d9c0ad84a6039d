package explain

import (
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
)

// latestMessage returns the reason and the message of the latest event that has one of the reasons, or "". The events
// must be sorted with the latest first.
func latestMessage(events []v1.Event, reasons ...string) string {
	for i := range events {
		if slices.Contains(reasons, events[i].Reason) {
			return describeEvent(&events[i])
		}
	}
	return ""
}

func describeEvent(e *v1.Event) string { return e.Reason + ": " + oneLine(e.Message) }

func oneLine(message string) string { return strings.Join(strings.Fields(message), " ") }
