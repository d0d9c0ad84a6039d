package configcheck

import (
	"fmt"
	"io"
	"strings"

	"github.com/fatih/color"

	"underlay/cli/report"
	"underlay/internal/step"
	"underlay/pkg/config"
)

// configPage collects the text of a report.
type configPage struct {
	*report.Page
	text strings.Builder
}

// showFile prints the problems and, unless the checks of the cloud follow, the settings.
func (c *Command) showFile(out io.Writer, file string, checked config.Report) error {
	p := &configPage{Page: report.NewPage(out)}
	for _, problem := range checked.Problems {
		p.problem(file, problem)
	}
	p.summary(file, checked)
	if !c.Cloud {
		p.settings(checked.Settings)
	}
	_, err := io.WriteString(out, p.text.String())
	return err
}

// SeverityInk has the color of each severity of a problem in cloud.conf.
var SeverityInk = map[config.Severity]color.Attribute{
	config.Error: color.FgRed, config.Warning: color.FgYellow, config.Note: color.FgCyan,
}

const indent = "    "

func (p *configPage) problem(file string, problem config.Problem) {
	ink := SeverityInk[problem.Severity]
	place := strings.TrimSuffix(problem.Place(), ":")
	if place == "" {
		place = file
	}
	p.Line(&p.text, "%s %s", p.Paint(problem.Severity.String()+":", ink, color.Bold), p.Paint(place, color.Bold))
	if problem.Excerpt != "" {
		p.Line(&p.text, "%s%s", indent, p.Paint("| "+problem.Excerpt, color.Faint))
	}
	p.Hang(&p.text, indent, sentence(problem.Message))
	if problem.Advice != "" {
		p.Hang(&p.text, indent+"→ ", sentence(problem.Advice))
	}
	p.Line(&p.text, "")
}

// sentence capitalizes text, unless that would change a name, and ends it with punctuation.
func sentence(text string) string {
	first, _, _ := strings.Cut(text, " ")
	if strings.Trim(first, "abcdefghijklmnopqrstuvwxyz") == "" {
		text = strings.ToUpper(text[:1]) + text[1:]
	}
	if strings.HasSuffix(text, "?") || strings.HasSuffix(text, "…") {
		return text
	}
	return text + "."
}

func (p *configPage) summary(file string, checked config.Report) {
	errs, warnings, notes := checked.Count(config.Error), checked.Count(config.Warning), checked.Count(config.Note)
	counts := []string{step.Count(errs, "error"), step.Count(warnings, "warning"), step.Count(notes, "note")}
	verdict, ink := "can be used", color.FgGreen
	if errs > 0 {
		verdict, ink = "cannot be used", color.FgRed
	}
	p.Line(&p.text, "%s %s: %s.", file, p.Paint(verdict, ink, color.Bold), strings.Join(counts, ", "))
}

// settings writes the effective settings, one aligned table for all sections.
func (p *configPage) settings(settings []config.Setting) {
	if len(settings) == 0 {
		return
	}
	keys, values, origins := 0, 0, 0
	for _, s := range settings {
		keys, values = max(keys, len([]rune(s.Key))), max(values, min(len([]rune(s.Value)), 48))
		origins = max(origins, report.Length(s.Origin.String()))
	}
	if p.Width > 0 {
		values = min(values, max(p.Width-keys-origins-3*len(gap), shortValue))
	}
	p.Line(&p.text, "\n%s", p.Paint("Effective settings", color.Bold))
	section := ""
	for _, s := range settings {
		if title := (config.Problem{Section: s.Section, Subsection: s.Subsection}).Place(); title != section {
			section = title
			p.Line(&p.text, "\n%s", title)
		}
		p.setting(s, keys, values)
	}
}

// gap stands before each column. shortValue is the width that most values fit.
const gap, shortValue = "  ", 12

// setting prints a row with columns of these widths. What does not fit gets a line of its own.
func (p *configPage) setting(s config.Setting, keys, values int) {
	key, origin := fmt.Sprintf("%s%-*s%s", gap, keys, s.Key, gap), s.Origin.String()
	row := fmt.Sprintf("%s%-*s%s", key, values, s.Value, gap)
	if p.Width == 0 || report.Length(row+origin) <= p.Width {
		p.Line(&p.text, "%s%s", row, p.Paint(origin, color.Faint))
		return
	}
	p.Hang(&p.text, key, s.Value)
	margin := min(len(key)+values+len(gap), p.Width-report.Length(origin))
	p.Line(&p.text, "%s%s", strings.Repeat(" ", max(margin, 0)), p.Paint(origin, color.Faint))
}
