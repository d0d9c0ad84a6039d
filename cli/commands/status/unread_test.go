package status

import (
	"strings"
	"testing"
	"time"

	"underlay/internal/testing/tooltest"
)

func TestStatus_BeginsWithUnreadService(t *testing.T) {
	tooltest.InEachOutage(t, func(t *testing.T, w *tooltest.Living, _, want string) {
		var out strings.Builder
		err := run(t.Context(), Options{Target: w.Target()}, &out)
		if !strings.HasPrefix(out.String(), "This report is incomplete: "+want+"\n\n") {
			t.Errorf("got %v and\n%s", err, &out)
		}
	})
}

func TestStatus_RequestTimesOutBeforeCommand(t *testing.T) {
	tooltest.InEachOutage(t, func(t *testing.T, w *tooltest.Living, _, want string) {
		var out strings.Builder
		err := run(t.Context(), Options{Target: w.Target(), Patience: time.Hour}, &out)
		if !strings.HasPrefix(out.String(), "This report is incomplete: "+want+"\n\n") {
			t.Errorf("got %v and\n%s", err, &out)
		}
	})
}
