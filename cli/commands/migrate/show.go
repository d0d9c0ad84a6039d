package migrate

import (
	"fmt"
	"io"
	"strings"

	"github.com/fatih/color"
	rbacv1 "k8s.io/api/rbac/v1"

	"underlay/cli/commands/configcheck"
	"underlay/cli/migration"
	"underlay/cli/report"
	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/config"
)

func accountName(subject rbacv1.Subject) string {
	if subject.Namespace != "" {
		return subject.Kind + " " + subject.Namespace + "/" + subject.Name
	}
	return subject.Kind + " " + subject.Name
}

// writeJSON writes the plan for programs; its keys are stable.
func (m *movePlan) writeJSON(out io.Writer) error { return report.WriteJSON(out, m) }

// exitError returns the exit code of a dry run as an error.
func (m *movePlan) exitError() error {
	found := false
	for _, part := range m.Parts {
		if part.moves() || len(part.Problems) > 0 {
			return &report.ExitError{Code: exitChanges}
		}
		found = found || part.State != stateNone
	}
	if !found {
		return &report.ExitError{Code: 1}
	}
	return nil
}

func (m *movePlan) show(out io.Writer, p *report.Page) {
	m.showStops(out, p)
	for i, part := range m.Parts {
		if i > 0 {
			report.Line(out, "")
		}
		part.show(out, p)
	}
}

// printNextStep prints how to continue.
func (m *movePlan) printNextStep(out io.Writer, p *report.Page) {
	ready, blocked := 0, 0
	for _, part := range m.Parts {
		switch {
		case !part.moves():
		case len(part.Problems)+len(part.Warnings) > 0:
			blocked++
		default:
			ready++
		}
	}
	switch {
	case ready+blocked == 0:
	case blocked > 0:
		report.Line(out, "")
		p.Print(out, "Nothing was changed. Correct the problems above and run the command again.")
	case len(m.Unchecked) > 0:
		report.Line(out, "")
		p.Print(out, "Nothing was changed. Review the items under \"Not checked\" at the top, and then add --apply to move.")
	default:
		report.Line(out, "")
		p.Print(out, "Nothing was changed. Add --apply to move.")
	}
}

// paragraph prints a heading with its lines; nothing without lines.
func paragraph(out io.Writer, p *report.Page, heading string, ink color.Attribute, lines []string) {
	if len(lines) == 0 {
		return
	}
	report.Line(out, "  %s", p.Paint(heading, ink, color.Bold))
	for _, text := range lines {
		p.Hang(out, "    - ", text)
	}
}

func (part *programMove) show(out io.Writer, p *report.Page) {
	report.Line(out, "%s: %s", p.Paint(title(part.program), color.Bold), part.State)
	for _, o := range part.Objects {
		o.show(out, p)
	}
	for _, c := range part.Configs {
		c.show(out, p)
	}
	if part.Cloud != nil {
		part.Cloud.show(out, p)
	}
	paragraph(out, p, "Rights to grant", color.Reset, part.Rights)
	paragraph(out, p, "Refused afterwards", color.FgYellow, part.Refused)
	paragraph(out, p, "Good to know", color.Reset, part.Notes)
	paragraph(out, p, "Needs --force", color.FgYellow, part.Warnings)
	paragraph(out, p, "To correct first", color.FgRed, part.Problems)
}

func (o *objectMove) show(out io.Writer, p *report.Page) {
	report.Line(out, "  %s %s", o.Kind, p.Paint(o.Object, color.Bold))
	if len(o.Edits) == 0 { // or they name the image
		p.Hang(out, "    ", strings.Join(o.Images, ", "))
	}
	if o.State == stateUnderlay {
		report.Line(out, "    It runs Underlay.")
		return
	}
	if o.Kind == migration.StaticPod {
		p.Hang(out, "    ", "Its manifest is in the static Pod directory (/etc/kubernetes/manifests with kubeadm) on "+strings.Join(o.Nodes, ", ")+". Change these lines there, one node after the other:")
	}
	for _, e := range o.Edits {
		if e.What != "" {
			p.Hang(out, "    # ", e.What, color.Faint)
		}
		for _, text := range e.Old {
			showEdit(out, p, "- ", text, color.FgRed)
		}
		for _, text := range e.New {
			showEdit(out, p, "+ ", text, color.FgGreen)
		}
	}
	if o.Manager != "" {
		p.Hang(out, "    ", "It belongs to "+o.Manager+". To make the change permanent:")
		for _, line := range o.lastingLines("      ") {
			report.Line(out, "%s", line)
		}
	}
}

// showEdit prints a line of YAML after its sign. An image that does not fit goes on a line of its own, as YAML allows.
func showEdit(out io.Writer, p *report.Page, sign, yaml string, ink color.Attribute) {
	const indent = "    "
	lines := []string{yaml}
	if image, isImage := strings.CutPrefix(yaml, "image: "); isImage && report.Length(indent+sign+yaml) > p.Width {
		lines = []string{"image:", "  " + image}
	}
	for _, line := range lines {
		report.Line(out, indent+"%s", p.Paint(sign+line, ink))
	}
}

// lastingLines returns the advice in lines that fit a narrow page. A command is folded so that it runs as printed.
func (o *objectMove) lastingLines(indent string) []string {
	if !strings.HasPrefix(o.Lasting, "helm ") {
		return strings.Split((&report.Page{Width: report.NarrowWidth}).Wrap(indent, o.Lasting), "\n")
	}
	lines := report.FoldCommand(o.Lasting, report.NarrowWidth-len(indent))
	return lists.Map(lines, func(line string) string { return indent + line })
}

func (c *checkedConfig) show(out io.Writer, p *report.Page) {
	verdict, ink := "can be used", color.FgGreen
	if !c.Usable {
		verdict, ink = "cannot be used", color.FgRed
	}
	p.Hang(out, "  ", "cloud.conf of "+c.From+": "+verdict, ink)
	for _, problem := range c.Problems {
		if problem.Severity == config.Note && problem.Advice == "" {
			continue
		}
		p.Hang(out, "    - ", problem.Severity.String()+": "+problem.Error(), configcheck.SeverityInk[problem.Severity])
	}
}

func (f *forecast) show(out io.Writer, p *report.Page) {
	if f.Unread != "" {
		p.Hang(out, "  ", "Changes in the cloud could not be determined: "+f.Unread, color.FgYellow)
		return
	}
	if f.Volumes != nil {
		attached := 0
		for i := range f.Volumes {
			attached += min(len(f.Volumes[i].AttachedTo), 1)
		}
		report.Line(out, "  It takes over %s, %d attached. None of them changes.", step.Count(len(f.Volumes), "volume"), attached)
		return
	}
	report.Line(out, "  In the cloud, as cluster %s", f.ClusterName)
	for _, s := range f.Services {
		text := "Service " + s.Service + ": "
		switch {
		case s.Balancer != "":
			text += "load balancer " + s.Balancer + " is taken over in place"
		case s.Error == "":
			text += "no load balancer yet"
		}
		p.Hang(out, "    - ", strings.TrimSuffix(text, ": "))
		for _, todo := range s.Steps {
			p.Hang(out, "        ", todo)
		}
		for _, notice := range s.Notices {
			p.Hang(out, "        ", "Note: "+notice, color.FgYellow)
		}
		if s.Error != "" {
			p.Hang(out, "        ", "Error: "+s.Error, color.FgRed)
		}
	}
	if f.ServicesOff != "" {
		p.Hang(out, "    - ", "Load balancers: none, "+f.ServicesOff)
	}
	switch {
	case f.RoutesOff != "":
		p.Hang(out, "    - ", "Pod routes: none, "+f.RoutesOff)
	case len(f.Routes) == 0:
		report.Line(out, "    - Pod routes: taken over, nothing changes")
	default:
		report.Line(out, "    - Pod routes: %s", fmt.Sprint(step.Count(len(f.Routes), "step")))
		for _, text := range f.Routes {
			p.Hang(out, "        ", text)
		}
	}
	for _, warning := range lists.Abridged(f.RouteWarnings, 3) {
		p.Hang(out, "        ", "Note: "+warning, color.FgYellow)
	}
}
