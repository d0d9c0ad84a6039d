package verify

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"underlay/cli/verify"
	"underlay/internal/text"
)

func TestVerify_LogShowsLongWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		d := newCheckDisplay(&out)
		d.update([]verify.Check{{Name: "volume", State: verify.Running, Detail: "creating"}})
		time.Sleep(quietPeriod * 3 / 2)
		synctest.Wait()
		d.update([]verify.Check{{Name: "volume", State: verify.Passed, Detail: "read"}})
		d.close()
		if got, want := out.String(), "running  volume          creating\nok       volume          read\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestVerify_LongFix(t *testing.T) {
	const router = "5e306822-bf1a-4d00-9b7f-722d87606e96"
	var fix []text.Command
	for i := range 11 {
		fix = append(fix, text.Commandf("sudo ip netns exec qrouter-%s ip route flush 10.244.%s.0/24 via 192.168.11.198", router, i))
	}
	fix = append(fix, "openstack router set --disable "+router, "sleep 20", "openstack router set --enable "+router)
	var out bytes.Buffer
	showReport(&out, &verify.Report{Findings: []verify.Finding{{Fix: fix}}}, 0)
	for line := range strings.Lines(out.String()) {
		if len(line) > 81 {
			t.Errorf("wider than 80 columns: %s", line)
		}
	}
	if !strings.Contains(out.String(), "--enable "+router) || !strings.Contains(out.String(), "and 2 more lines") {
		t.Errorf("got\n%s", &out)
	}
}

func TestDisplay_RedrawsOnTerminal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		d := newCheckDisplay(&out)
		d.live = true
		d.update([]verify.Check{{Name: "probes", State: verify.Running}, {Name: "cleanup", State: verify.Waiting}})
		d.update([]verify.Check{{Name: "probes", State: verify.Passed}, {Name: "cleanup", State: verify.Running}})
		d.close()
		if got := out.String(); strings.Count(got, "\x1b[K\n") != 4 || strings.Count(got, "\r\x1b[2A") != 1 {
			t.Errorf("got %q, want two rows, and the same two again", got)
		}
	})
}

func TestShortFix_KeepsRepairsWhole(t *testing.T) {
	repair := []text.Command{"# cost: all traffic stops", "# rebuild:", "disable", "sleep 20", "enable"}
	got := shortFix(slices.Repeat(repair, 5))
	if want := append(slices.Repeat(repair, 3), "# and 10 more lines: see --output json"); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
