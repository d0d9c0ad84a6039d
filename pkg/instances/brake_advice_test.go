package instances_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
)

// The brake holds because the servers may still be running, so the event must not suggest removing their Nodes.
func TestBrake_EventSuggestsNoCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisks(t)
		for n := range 5 {
			d.joined(fmt.Sprint("live", n), ready(v1.ConditionTrue))
		}
		for n := range 4 {
			s, _ := d.joined(fmt.Sprint("lost", n), ready(v1.ConditionUnknown), holds(2))
			d.cloud.DeleteServer(s.ID)
		}
		if got := d.passes(4); got != nil || d.count("NodeDeletionHeld") != 4 {
			t.Fatalf("removed %v with the events %v, want four held nodes", got, d.events)
		}
		for _, event := range d.events {
			if strings.Contains(event, "kubectl") || !strings.Contains(event, "#nodedeletionheld") {
				t.Fatalf("got %q, want the section of the manual and no command", event)
			}
		}
	})
}
