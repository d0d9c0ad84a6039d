package report

import (
	"fmt"
	"io"
	"strings"

	"github.com/fatih/color"

	"underlay/cli/finding"
	"underlay/internal/lists"
	"underlay/internal/text"
)

// stateInk is the color of a state on a terminal.
var stateInk = map[string][]color.Attribute{
	"ok": InkOK, "broken": {color.FgRed, color.Bold}, "affected": InkError,
	"degraded": InkWarning, "waiting": InkWarning, "unknown": InkWarning,
}

const (
	// mostFixLines is how many lines of one fix a list of findings shows.
	mostFixLines = 12
	// mostObjects is how many objects of one finding it names.
	mostObjects = 6
)

// State prints a text after a prefix that has a state, and gives the state its color.
func (p *Page) State(out io.Writer, lead, state, s string) {
	s = strings.TrimRight(p.Wrap(lead, s), " ")
	Line(out, "%s", Styled(strings.Replace(s, state, string(p.Paint(state, stateInk[state]...)), 1)))
}

// Fix prints a cause with the lines that repair it. Either may be empty.
func (p *Page) Fix(out io.Writer, indent, cause string, fix []text.Command) {
	if cause != "" {
		p.Hang(out, indent+"Cause: ", cause)
	}
	if len(fix) > 0 {
		Line(out, "%s", indent+"Fix:")
	}
	for _, command := range fix {
		p.Command(out, indent+"  ", command)
	}
}

// Findings prints a numbered list, each entry after an empty line. A finding without a state only has evidence.
func (p *Page) Findings(out io.Writer, all []finding.Finding) {
	for i, f := range lists.Pointers(all) {
		number := fmt.Sprintf("%d. ", i+1)
		lead := number + finding.Label(f.Check) + ": "
		if f.State != "" {
			lead = number + finding.Label(f.Check) + " (" + f.State + "): "
		}
		Line(out, "")
		p.State(out, lead, f.State, strings.Join(f.Evidence, "; "))
		indent := strings.Repeat(" ", len(number))
		if len(f.Affects) > 0 {
			p.Hang(out, indent+"Affects: ", SomeOf(f.Affects))
		}
		fix := f.Fix
		if shown := finding.CutAt(fix, mostFixLines); len(fix)-shown > 1 {
			fix = append(fix[:shown:shown], text.Commandf("# use --output json to see %s more lines", len(fix)-shown))
		}
		p.Fix(out, indent, f.Cause, fix)
	}
}

// SomeOf joins names, and counts those beyond a few.
func SomeOf(names []string) string {
	if more := len(names) - mostObjects; more > 1 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:mostObjects], ", "), more)
	}
	return strings.Join(names, ", ")
}
