package explain

import (
	"cmp"
	"io"
	"strings"
	"time"

	"github.com/fatih/color"
	"k8s.io/apimachinery/pkg/util/duration"

	"underlay/cli/explain"
	"underlay/cli/finding"
	"underlay/cli/report"
	"underlay/internal/step"
)

// maxWarnings is the largest number of different warnings that are printed.
const maxWarnings = 10

// warningsHint returns the text that points to the warnings from the first line of a result without a fault.
func warningsHint(all []explain.Warning) string {
	if len(all) == 0 {
		return ""
	}
	return ", but see " + step.Count(len(all), "warning") + " below"
}

// ShowWarnings prints each message once, with the objects that it is about. service is the word to use for the kind
// Service, such as "svc".
func ShowWarnings(out io.Writer, p *report.Page, all []explain.Warning, service string) {
	words := map[string]string{explain.KindService: service, explain.KindClaim: KindClaim, explain.KindVolume: KindVolume}
	var messages finding.Set
	for _, w := range all {
		object := cmp.Or(words[w.Object.Kind], strings.ToLower(w.Object.Kind)) + "/" + w.Object.Name
		title := w.Reason + ", " + duration.ShortHumanDuration(max(time.Since(w.LastSeen), 0)) + " ago"
		messages.Add(w.Reason+w.Message, finding.Finding{Check: title, Cause: w.Message, Affects: []string{object}})
	}
	found := messages.All()
	for _, f := range found[:min(len(found), maxWarnings)] {
		report.Line(out, "")
		p.Hang(out, "Warning: ", f.Check+", on "+report.SomeOf(f.Affects), color.FgYellow)
		p.Hang(out, "  ", f.Cause)
	}
	if more := len(found) - maxWarnings; more > 0 {
		report.Line(out, "")
		p.Print(out, "Use --output json to see %s.", step.Count(more, "more warning"))
	}
}
