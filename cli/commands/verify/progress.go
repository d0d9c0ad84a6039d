package verify

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/fatih/color"

	"underlay/cli/report"
	"underlay/cli/verify"
)

var checkInk = map[verify.State][]color.Attribute{
	verify.Passed: report.InkOK, verify.Failed: {color.FgRed, color.Bold}, verify.Waiting: {color.Faint},
	verify.Running: report.InkWarning, verify.Warning: report.InkWarning,
}

// quietPeriod is how long a check runs before a log gets a line about it, and the time between two such lines.
const quietPeriod = 10 * time.Second

// checkDisplay shows the checks while they run. A terminal has a line for each that is redrawn; anything else gets a
// line for each result, and now and then one for what takes long.
type checkDisplay struct {
	out  io.Writer
	live bool
	done chan struct{}

	mu     sync.Mutex
	checks []verify.Check
	// since is when each check got its state, logged when its last line was printed.
	since, logged map[string]time.Time
	// drawn is how many lines the terminal shows.
	drawn int
}

func newCheckDisplay(out io.Writer) *checkDisplay {
	d := &checkDisplay{
		out: out, live: report.NewPage(out).Width > 0 && os.Getenv("TERM") != "dumb", done: make(chan struct{}),
		since: map[string]time.Time{}, logged: map[string]time.Time{},
	}
	go func() {
		for ticks := time.Tick(time.Second); ; {
			select {
			case <-ticks:
				d.update(nil)
			case <-d.done:
				return
			}
		}
	}()
	return d
}

// close ends the output.
func (d *checkDisplay) close() {
	close(d.done)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.checks = nil
}

// update shows the checks; with nil, that time has passed.
func (d *checkDisplay) update(checks []verify.Check) {
	d.mu.Lock()
	defer d.mu.Unlock()
	before := d.checks
	if checks != nil {
		d.checks = checks
	}
	for i, c := range d.checks {
		changed := before == nil || before[i].State != c.State
		if changed {
			d.since[c.Name], d.logged[c.Name] = time.Now(), time.Now()
		}
		if d.live || c.State == verify.Waiting {
			continue
		}
		hasNewResult := c.State != verify.Running && (changed || before[i] != c)
		takesLong := c.State == verify.Running && time.Since(d.logged[c.Name]) >= quietPeriod
		if hasNewResult || takesLong {
			d.logged[c.Name] = time.Now()
			report.Line(d.out, "%s%s", checkLead(c), c.Detail)
		}
	}
	if d.live && d.checks != nil {
		d.draw()
	}
}

func checkLead(c verify.Check) string { return fmt.Sprintf("%-7s  %-14s  ", c.State, c.Name) }

// draw replaces what it drew before. No line is as wide as the terminal, so each takes one row.
func (d *checkDisplay) draw() {
	p := report.NewPage(d.out)
	var screen strings.Builder
	if d.drawn > 0 {
		fmt.Fprintf(&screen, "\r\x1b[%dA", d.drawn)
	}
	for _, c := range d.checks {
		lead, clock := checkLead(c), ""
		if waited := time.Since(d.since[c.Name]); c.State == verify.Running && waited >= time.Second {
			clock = " (" + waited.Truncate(time.Second).String() + ")"
		}
		row := report.Shorten(lead+report.Shorten(c.Detail, max(2, p.Width-1-report.Length(lead+clock)))+clock, max(2, p.Width-1))
		screen.WriteString(strings.Replace(row, string(c.State), string(p.Paint(string(c.State), checkInk[c.State]...)), 1) + "\x1b[K\n")
	}
	d.drawn = len(d.checks)
	_, _ = io.WriteString(d.out, screen.String())
}
