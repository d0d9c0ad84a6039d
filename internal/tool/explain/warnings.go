package explain

import (
	"cmp"
	"io"
	"strings"
	"time"

	"github.com/fatih/color"
	"k8s.io/apimachinery/pkg/util/duration"

	"underlay/internal/finding"
	"underlay/internal/step"
	"underlay/internal/tool/report"
	"underlay/pkg/explain"
)

// mostWarnings is how many different warnings are printed.
const mostWarnings = 10

// butWarnings continues a first line that has no fault to name.
func butWarnings(all []explain.Warning) string {
	if len(all) == 0 {
		return ""
	}
	return ", but see " + step.Count(len(all), "warning") + " below"
}

// ShowWarnings prints each message once, with its objects. service is the word for their kind.
func ShowWarnings(out io.Writer, p *report.Page, all []explain.Warning, service string) {
	words := map[string]string{explain.KindService: service, explain.KindClaim: KindClaim, explain.KindVolume: KindVolume}
	var messages finding.Set
	for _, w := range all {
		object := cmp.Or(words[w.Object.Kind], strings.ToLower(w.Object.Kind)) + "/" + w.Object.Name
		title := w.Reason + ", " + duration.ShortHumanDuration(max(time.Since(w.LastSeen), 0)) + " ago"
		messages.Add(w.Reason+w.Message, finding.Finding{Check: title, Cause: w.Message, Affects: []string{object}})
	}
	found := messages.All()
	for _, f := range found[:min(len(found), mostWarnings)] {
		report.Line(out, "")
		p.Hang(out, "Warning: ", f.Check+", on "+report.SomeOf(f.Affects), color.FgYellow)
		p.Hang(out, "  ", f.Cause)
	}
	if more := len(found) - mostWarnings; more > 0 {
		report.Line(out, "")
		p.Print(out, "Use --output json to see %s.", step.Count(more, "more warning"))
	}
}
