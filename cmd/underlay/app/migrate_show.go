package app

import (
	"fmt"
	"io"
	"strings"

	"github.com/fatih/color"
	rbacv1 "k8s.io/api/rbac/v1"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/config"
	"underlay/pkg/migration"
)

// migrationForecast lists the cloud objects that Underlay takes over, and the changes to them.
type migrationForecast struct {
	ClusterName string             `json:"clusterName,omitempty"`
	Services    []migrationService `json:"services"`
	Routes      []string           `json:"routes"`
	// RoutesOff is why Underlay does not manage pod routes in this cluster.
	RoutesOff string `json:"routesLeftOut,omitempty"`
	// ServicesOff is the same for load balancers.
	ServicesOff string         `json:"servicesLeftOut,omitempty"`
	Volumes     []volumeStatus `json:"volumes,omitempty"`
	// Unread is the error if the cloud could not be read.
	Unread string `json:"unread,omitempty"`
	// RouteWarnings are about routes that stay although a setting speaks against them.
	RouteWarnings []string `json:"routeWarnings,omitempty"`
	// stops and unchecked go to the top of the plan.
	stops, unchecked []string
}

// migrationService is one Service with the load balancer that is taken over.
type migrationService struct {
	Service  string   `json:"service"`
	Balancer string   `json:"loadBalancer"`
	Steps    []string `json:"steps"`
	Notices  []string `json:"notices,omitempty"`
	Error    string   `json:"error,omitempty"`
}

func (f *migrationForecast) fill(name string, predicted *plannedChanges, statuses []serviceStatus) {
	f.ClusterName, f.RoutesOff, f.ServicesOff = name, predicted.noRoutes, predicted.noService
	for _, s := range predicted.routes {
		f.Routes = append(f.Routes, s.String())
	}
	for _, problem := range predicted.unrouted {
		f.Routes = append(f.Routes, "cannot be routed: "+problem.Err.Error())
	}
	f.RouteWarnings = predicted.routeWarnings
	balancers := map[string]string{}
	for _, s := range statuses {
		balancers[s.Service] = s.Balancer
	}
	for _, p := range predicted.services {
		one := migrationService{Service: p.Service.String(), Balancer: balancers[p.Service.String()], Steps: []string{}, Notices: p.Notices}
		for _, s := range p.Steps {
			one.Steps = append(one.Steps, s.String())
		}
		if p.Err != nil {
			one.Error = p.Err.Error()
		}
		f.Services = append(f.Services, one)
	}
}

func accountName(subject rbacv1.Subject) string {
	if subject.Namespace != "" {
		return subject.Kind + " " + subject.Namespace + "/" + subject.Name
	}
	return subject.Kind + " " + subject.Name
}

// writeJSON writes the plan for programs; its keys are stable.
func (m *migrationPlan) writeJSON(out io.Writer) error { return writeIndented(out, m) }

// exitError returns the exit code of a dry run as an error.
func (m *migrationPlan) exitError() error {
	found := false
	for _, part := range m.Parts {
		if part.moves() || len(part.Problems) > 0 {
			return &ExitError{Code: exitMigrate}
		}
		found = found || part.State != stateNone
	}
	if !found {
		return &ExitError{Code: 1}
	}
	return nil
}

func (m *migrationPlan) show(out io.Writer, p *page) {
	m.showStops(out, p)
	for i, part := range m.Parts {
		if i > 0 {
			line(out, "")
		}
		part.show(out, p)
	}
}

// printNextStep prints how to continue.
func (m *migrationPlan) printNextStep(out io.Writer, p *page) {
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
		line(out, "")
		p.print(out, "Nothing was changed. Correct the problems above and run the command again.")
	default:
		line(out, "")
		p.print(out, "Nothing was changed. Add --apply to move.")
	}
}

// paragraph prints a heading with its lines; nothing without lines.
func paragraph(out io.Writer, p *page, heading string, ink color.Attribute, lines []string) {
	if len(lines) == 0 {
		return
	}
	line(out, "  %s", p.paint(heading, ink, color.Bold))
	for _, text := range lines {
		p.hang(out, "    - ", text)
	}
}

func (part *migrationPart) show(out io.Writer, p *page) {
	line(out, "%s: %s", p.paint(title(part.program), color.Bold), part.State)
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

func (o *migrationObject) show(out io.Writer, p *page) {
	line(out, "  %s %s  %s", o.Kind, p.paint(o.Object, color.Bold), strings.Join(o.Images, ", "))
	if o.State == stateUnderlay {
		line(out, "    It runs Underlay.")
		return
	}
	if o.Kind == migration.StaticPod {
		p.hang(out, "    ", "Its manifest is in the static Pod directory (/etc/kubernetes/manifests with kubeadm) on "+strings.Join(o.Nodes, ", ")+". Change these lines there, one node after the other:")
	}
	for _, e := range o.Edits {
		if e.What != "" {
			p.hang(out, "    # ", e.What, color.Faint)
		}
		for _, text := range e.Old {
			line(out, "    %s", p.paint("- "+text, color.FgRed))
		}
		for _, text := range e.New {
			line(out, "    %s", p.paint("+ "+text, color.FgGreen))
		}
	}
	if o.Manager != "" {
		p.hang(out, "    ", "It belongs to "+o.Manager+". To make the change permanent:")
		line(out, "      %s", o.Lasting)
	}
}

func (c *migrationConfig) show(out io.Writer, p *page) {
	verdict, ink := "can be used", color.FgGreen
	if !c.Usable {
		verdict, ink = "cannot be used", color.FgRed
	}
	line(out, "  cloud.conf of %s: %s", c.From, p.paint(verdict, ink))
	for _, problem := range c.Problems {
		if problem.Severity == config.Note && problem.Advice == "" {
			continue
		}
		p.hang(out, "    - ", problem.Severity.String()+": "+problem.Error(), severityInk[problem.Severity])
	}
}

func (f *migrationForecast) show(out io.Writer, p *page) {
	if f.Unread != "" {
		p.hang(out, "  ", "Changes in the cloud could not be determined: "+f.Unread, color.FgYellow)
		return
	}
	if f.Volumes != nil {
		attached := 0
		for i := range f.Volumes {
			attached += min(len(f.Volumes[i].AttachedTo), 1)
		}
		line(out, "  It takes over %s, %d attached. None of them changes.", step.Count(len(f.Volumes), "volume"), attached)
		return
	}
	line(out, "  In the cloud, as cluster %s", f.ClusterName)
	for _, s := range f.Services {
		text := "Service " + s.Service + ": "
		switch {
		case s.Balancer != "":
			text += "load balancer " + s.Balancer + " is taken over in place"
		case s.Error == "":
			text += "no load balancer yet"
		}
		p.hang(out, "    - ", strings.TrimSuffix(text, ": "))
		for _, todo := range s.Steps {
			p.hang(out, "        ", todo)
		}
		for _, notice := range s.Notices {
			p.hang(out, "        ", "Note: "+notice, color.FgYellow)
		}
		if s.Error != "" {
			p.hang(out, "        ", "Error: "+s.Error, color.FgRed)
		}
	}
	if f.ServicesOff != "" {
		line(out, "    - Load balancers: none, %s", f.ServicesOff)
	}
	switch {
	case f.RoutesOff != "":
		line(out, "    - Pod routes: none, %s", f.RoutesOff)
	case len(f.Routes) == 0:
		line(out, "    - Pod routes: taken over, nothing changes")
	default:
		line(out, "    - Pod routes: %s", fmt.Sprint(step.Count(len(f.Routes), "step")))
		for _, text := range f.Routes {
			p.hang(out, "        ", text)
		}
	}
	for _, warning := range lists.Abridged(f.RouteWarnings, 3) {
		p.hang(out, "        ", "Note: "+warning, color.FgYellow)
	}
}
