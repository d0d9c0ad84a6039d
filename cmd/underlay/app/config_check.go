package app

import (
	"fmt"
	"io"
	"strings"

	"github.com/fatih/color"
	"github.com/spf13/cobra"

	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/internal/tool/report"
	"underlay/pkg/config"
	"underlay/pkg/preflight"
)

// The exit codes of `underlay config check`.
const (
	exitWarnings = 1 // warnings, with --strict
	exitErrors   = 2 // errors, or arguments that cannot be used
)

// NewConfigCommand returns `underlay config`, which inspects a cloud.conf.
func NewConfigCommand() *cobra.Command {
	command := &cobra.Command{
		Use:   "config",
		Short: "Inspect a cloud.conf",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	command.AddCommand(newConfigCheckCommand())
	return command
}

func newConfigCheckCommand() *cobra.Command {
	var strict bool
	var output string
	var cloud cloudCheck
	command := &cobra.Command{
		Use:   "check FILE",
		Short: "Check a cloud.conf and show the effective settings, or with --cloud what will work",
		Long: `Check reads FILE as the controller manager and the CSI driver do, with the
OS_* environment and clouds.yaml for what it leaves out. It reports every
problem at once, then the effective settings and where each one comes from.
Secrets are masked. FILE may be - for standard input. Only --cloud makes API calls.

If FILE refers to a file by its path in the cluster's Pods, such as
clouds-file=/etc/config/clouds.yaml, that file is also searched for next to FILE.

With --cloud it reads the cloud with these credentials, and says what will work
there: roles, access rules, extensions, router, pod routes, external network,
providers, quotas, and the security group rules for pods and NodePorts. It needs no
cluster and writes nothing. Each check is "ok", "warning", "fails", "unknown" (no
answer) or "skipped", and each lack comes with its fix. Without FILE it takes the
credentials of --os-cloud, OS_CLOUD or an openrc. JSON has the checks under "cloud".

Exit code: 0 the file can be used; 1 it has warnings, and --strict is given;
2 it has errors, or a check of the cloud fails or is unknown.`,
		Example: "  underlay config check /etc/kubernetes/cloud.conf\n  underlay config check --strict --output json cloud.conf\n" +
			"  underlay config check --cloud --cluster-cidr 10.244.0.0/16 cloud.conf",
		Args: func(cmd *cobra.Command, args []string) error {
			if err := cloud.checkArgs(cmd, args); err != nil {
				return &ExitError{Code: exitErrors, Err: err}
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			write, ok := map[string]func(io.Writer, string, config.Report) error{"text": writeReport, "json": writeReportJSON}[output]
			if !ok {
				return &ExitError{Code: exitErrors, Err: fmt.Errorf("unknown output format %q: use text or json", output)}
			}
			if cloud.on {
				return cloud.run(cmd, args, output, strict)
			}
			checked := readConfig(cmd.InOrStdin(), args[0])
			if err := write(cmd.OutOrStdout(), args[0], checked); err != nil {
				return fmt.Errorf("write report: %w", err)
			}
			return verdict(checked, strict)
		},
	}
	command.Flags().BoolVar(&strict, "strict", false, "exit with 1 when there are warnings")
	command.Flags().StringVarP(&output, "output", "o", "text", "text or json")
	cloud.flags(command)
	command.SetFlagErrorFunc(func(_ *cobra.Command, err error) error { return &ExitError{Code: exitErrors, Err: err} })
	return command
}

func readConfig(stdin io.Reader, file string) config.Report {
	if file == "-" {
		env := config.OSEnv()
		env.Dir, env.InspectOnly = ".", true
		_, checked := config.Read(stdin, "stdin", env)
		return checked
	}
	return config.Inspect(file)
}

func verdict(checked config.Report, strict bool) error {
	switch {
	case checked.Count(config.Error) > 0:
		return &ExitError{Code: exitErrors}
	case strict && checked.Count(config.Warning) > 0:
		return &ExitError{Code: exitWarnings}
	default:
		return nil
	}
}

// checkDocument is the report for programs; its keys are stable.
type checkDocument struct {
	File     string             `json:"file"`
	Errors   int                `json:"errors"`
	Warnings int                `json:"warnings"`
	Notes    int                `json:"notes"`
	Problems []config.Problem   `json:"problems"`
	Settings []config.Setting   `json:"settings"`
	Cloud    []preflight.Result `json:"cloud,omitempty"`
}

func reportDocument(file string, checked config.Report, cloud []preflight.Result) checkDocument {
	return checkDocument{
		file, checked.Count(config.Error), checked.Count(config.Warning), checked.Count(config.Note),
		append([]config.Problem{}, checked.Problems...), append([]config.Setting{}, checked.Settings...), cloud,
	}
}

func writeReportJSON(out io.Writer, file string, checked config.Report) error {
	return report.WriteJSON(out, reportDocument(file, checked, nil))
}

// configPage collects the text of a report.
type configPage struct {
	*report.Page
	text strings.Builder
}

func writeReport(out io.Writer, file string, checked config.Report) error {
	p := &configPage{Page: report.NewPage(out)}
	for _, problem := range checked.Problems {
		p.problem(file, problem)
	}
	p.summary(file, checked)
	p.settings(checked.Settings)
	_, err := io.WriteString(out, p.text.String())
	return err
}

var severityInk = map[config.Severity]color.Attribute{
	config.Error: color.FgRed, config.Warning: color.FgYellow, config.Note: color.FgCyan,
}

const indent = "    "

func (p *configPage) problem(file string, problem config.Problem) {
	ink := severityInk[problem.Severity]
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
