package explain

import (
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
)

// latestMessage is the latest message with one of the reasons, or "".
func latestMessage(events []v1.Event, reasons ...string) string {
	for i := range events {
		if slices.Contains(reasons, events[i].Reason) {
			return events[i].Reason + ": " + strings.Join(strings.Fields(events[i].Message), " ")
		}
	}
	return ""
}
