package demo

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/fatih/color"

	"underlay/cli/report"
	sandbox "underlay/sandbox/cluster"
)

// The inks of the demo; what they mean never rests on the color alone.
var (
	strong = []color.Attribute{color.Bold}
	link   = []color.Attribute{color.FgCyan, color.Underline}
	node   = []color.Attribute{color.FgCyan}
)

// screen also prints titles, changes and the router's table.
type screen struct{ *report.Screen }

func newScreen(out io.Writer, noColor bool) *screen { return &screen{report.NewScreen(out, noColor)} }

func (s *screen) title(name, subtitle, parts string) {
	s.Line("")
	s.Line(" " + s.Paint(strong, name) + "  " + subtitle)
	s.Line(" " + s.Paint(report.InkFaint, parts))
	s.Line("")
}

func (s *screen) section(title string) {
	rule := strings.Repeat("─", max(3, min(s.Width(), 100)-len(title)-6))
	s.Line("")
	s.Line(" " + s.Paint(report.InkFaint, "──") + " " + s.Paint(strong, title) + " " + s.Paint(report.InkFaint, rule))
	s.Line("")
}

// eventIndent is where the detail of a change begins.
const eventIndent = 45

// events writes one line a change, at the given time of the stage.
func (s *screen) events(at time.Duration, all []change) {
	for _, c := range all {
		ink, sign := report.InkOK, "+"
		if c.gone {
			ink, sign = report.InkError, "−"
		}
		s.Line(fmt.Sprintf("   %s  %s  %s %s  %s", s.Paint(report.InkFaint, fmt.Sprintf("%6s", report.Seconds(at))), s.Paint(node, fmt.Sprintf("%-7s", c.node)),
			s.Paint(ink, sign), fmt.Sprintf("%-21s", c.what), s.Cut(c.detail, eventIndent)))
	}
}

// routeTable shows the router's routes as `openstack router show` does, with
// the node that each leads to, and marks what has come and gone.
func (s *screen) routeTable(rows []row) {
	widths := []int{len("destination"), len("nexthop"), len("node")}
	for _, r := range rows {
		for i, cell := range []string{r.destination, r.nexthop, r.node} {
			widths[i] = max(widths[i], len(cell))
		}
	}
	border := "+"
	for _, width := range widths {
		border += strings.Repeat("-", width+2) + "+"
	}
	cells := func(a, b, c string) string {
		return fmt.Sprintf("| %-*s | %-*s | %-*s |", widths[0], a, widths[1], b, widths[2], c)
	}
	s.Line("")
	s.Line("   " + s.Paint(report.InkFaint, "$ openstack router show "+sandbox.RouterName+" -c routes"))
	for _, text := range []string{border, cells("destination", "nexthop", "node"), border} {
		s.Line("     " + text)
	}
	for _, r := range rows {
		text := string(r.mark) + " " + cells(r.destination, r.nexthop, r.node)
		switch r.mark {
		case '+':
			text = s.Paint(report.InkOK, text)
		case '-':
			text = s.Paint(report.InkError, text)
		}
		s.Line("   " + text)
	}
	s.Line("     " + border)
}
