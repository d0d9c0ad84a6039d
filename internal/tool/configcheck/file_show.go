package configcheck

import (
	"fmt"
	"io"
	"strings"

	"github.com/fatih/color"

	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/internal/tool/report"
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
	fmt.Fprintf(&p.text, "%s %s\n", p.Paint(problem.Severity.String()+":", ink, color.Bold), p.Paint(place, color.Bold))
	if problem.Excerpt != "" {
		fmt.Fprintf(&p.text, "%s%s\n", indent, p.Paint("| "+problem.Excerpt, color.Faint))
	}
	p.paragraph(sentence(problem.Message), "")
	if problem.Advice != "" {
		p.paragraph(sentence(problem.Advice), "→ ")
	}
	p.text.WriteString("\n")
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

// paragraph writes words in lines of the page's width, after a bullet.
func (p *configPage) paragraph(words, bullet string) {
	column := 0
	for i, word := range strings.Fields(text.Line(words)) {
		length := len([]rune(word))
		switch {
		case i == 0:
			p.text.WriteString(indent + bullet)
			column = len(indent) + len([]rune(bullet))
		case p.Width > 0 && column+1+length > p.Width:
			p.text.WriteString("\n" + indent + strings.Repeat(" ", len([]rune(bullet))))
			column = len(indent) + len([]rune(bullet))
		default:
			p.text.WriteString(" ")
			column++
		}
		p.text.WriteString(word)
		column += length
	}
	p.text.WriteString("\n")
}

func (p *configPage) summary(file string, checked config.Report) {
	errs, warnings, notes := checked.Count(config.Error), checked.Count(config.Warning), checked.Count(config.Note)
	counts := []string{step.Count(errs, "error"), step.Count(warnings, "warning"), step.Count(notes, "note")}
	verdict, ink := "can be used", color.FgGreen
	if errs > 0 {
		verdict, ink = "cannot be used", color.FgRed
	}
	report.Line(&p.text, "%s %s: %s.", file, p.Paint(verdict, ink, color.Bold), strings.Join(counts, ", "))
}

// settings writes the effective settings, one aligned table for all sections.
func (p *configPage) settings(settings []config.Setting) {
	if len(settings) == 0 {
		return
	}
	keys, values := 0, 0
	for _, s := range settings {
		keys, values = max(keys, len([]rune(s.Key))), max(values, min(len([]rune(s.Value)), 48))
	}
	fmt.Fprintf(&p.text, "\n%s\n", p.Paint("Effective settings", color.Bold))
	section := ""
	for _, s := range settings {
		if title := (config.Problem{Section: s.Section, Subsection: s.Subsection}).Place(); title != section {
			section = title
			report.Line(&p.text, "\n%s", title)
		}
		origin := p.Paint(s.Origin.String(), color.Faint)
		report.Line(&p.text, "  %-*s  %-*s  %s", keys, s.Key, values, s.Value, origin)
	}
}
