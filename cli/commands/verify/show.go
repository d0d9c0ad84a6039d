package verify

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/fatih/color"

	"underlay/cli/finding"
	"underlay/cli/report"
	"underlay/cli/verify"
	"underlay/internal/advice"
	"underlay/internal/step"
	"underlay/internal/text"
)

// showReport prints what follows the checks: causes, notes and the result.
func showReport(out io.Writer, result *verify.Report, took time.Duration) {
	p := report.NewPage(out)
	if p.Width == 0 {
		p.Width = report.NarrowWidth
	}
	for _, f := range slices.Concat(result.Findings, result.Warnings) {
		report.Line(out, "")
		title := f.Check
		if len(f.Nodes) > 0 {
			title += ": " + verify.Names(f.Nodes)
		}
		p.Hang(out, "", title, color.Bold)
		for i, evidence := range f.Evidence {
			lead := "  Seen:  "
			if i > 0 {
				lead = "         "
			}
			if len(f.Nodes) == 1 { // the title names it
				evidence = strings.TrimPrefix(evidence, f.Nodes[0]+": ")
			}
			p.Hang(out, lead, evidence)
		}
		p.Fix(out, "  ", f.Cause, shortFix(f.Fix))
	}
	report.Line(out, "")
	for _, note := range result.Notes {
		p.Hang(out, "Note: ", note)
	}
	took = took.Round(time.Second)
	inState := map[verify.State]int{}
	for _, c := range result.Checks {
		inState[c.State]++
	}
	switch {
	case result.Result == verify.Passed && inState[verify.Warning] > 0:
		p.Hang(out, "", fmt.Sprintf("No check failed; %s (%s).", step.Count(inState[verify.Warning], "warning"), took), report.InkWarning...)
	case result.Result == verify.Passed:
		p.Hang(out, "", fmt.Sprintf("All checks passed (%s).", took), report.InkOK...)
	case result.Result == verify.Failed:
		p.Hang(out, "", fmt.Sprintf("%s failed (%s).", step.Count(inState[verify.Failed], "check"), took), report.InkError...)
	default:
		p.Hang(out, "", fmt.Sprintf("The run is incomplete (%s).", took), report.InkWarning...)
	}
}

// shortFix leaves out part of a long fix, which has lines for each node. It shows a repair completely or not at all,
// because its last step may undo an earlier one, such as disabling the router.
func shortFix(fix []text.Command) []text.Command {
	const first, last = 7, 5
	if len(fix) <= first+last+1 {
		return fix
	}
	from, to := first, len(fix)-last
	if slices.ContainsFunc(fix, advice.IsCost) {
		if from, to = finding.CutAt(fix, first+last), len(fix); from == to {
			return fix
		}
	}
	gap := text.Commandf("# and %s more lines: see --output json", to-from)
	return slices.Concat(fix[:from], []text.Command{gap}, fix[to:])
}
