package plan

import (
	"fmt"
	"io"

	"github.com/fatih/color"

	"underlay/cli/report"
	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer"
)

func (f *Changes) show(out io.Writer, p *report.Page) {
	number := 0
	list := func(steps []step.Step) {
		for _, s := range steps {
			number++
			p.Hang(out, fmt.Sprintf("%3d. ", number), s.String())
		}
	}
	switch {
	case f.RoutesOff != "":
		report.Line(out, "%s", p.Paint("Pod routes were skipped: "+f.RoutesOff+".", color.Faint))
	case len(f.Routes)+len(f.Unrouted)+len(f.RouteWarnings) > 0:
		report.Line(out, "%s", p.Paint("Routes", color.Bold))
		list(f.Routes)
		for _, warning := range f.RouteWarnings {
			p.Hang(out, "     ", "Note: "+warning, color.FgYellow)
		}
		for _, problem := range f.Unrouted {
			p.Hang(out, "     ", "Error: "+problem.Err.Error(), color.FgRed)
		}
	}
	if f.ServicesOff != "" {
		report.Line(out, "%s", p.Paint("Load balancers were skipped: "+f.ServicesOff+".", color.Faint))
	}
	for _, s := range f.Services {
		if len(s.Steps) == 0 && s.Err == nil && s.RecreationErr == nil && len(s.Notices) == 0 {
			continue
		}
		report.Line(out, "%s", p.Paint("Service "+s.Service.String(), color.Bold))
		list(s.Steps)
		for _, notice := range s.Notices {
			p.Hang(out, "     ", "Note: "+notice, color.FgYellow)
		}
		if s.RecreationErr != nil {
			p.Hang(out, "     ", "Could not be created again: "+s.RecreationErr.Error(), color.FgYellow)
		}
		if s.Err != nil {
			p.Hang(out, "     ", "Error: "+s.Err.Error(), color.FgRed)
		}
	}
	if f.assumed != "" {
		p.Hang(out, "", "This plan assumes settings that may differ from the controller manager's: "+f.assumed+". Pass its cloud.conf with --cloud-config.", color.FgYellow)
	}
	report.Line(out, "%s", f.summary())
}

func (f *Changes) summary() string {
	text := "Nothing would change."
	if n := f.stepCount(); n > 0 {
		text = step.Count(n, "step") + " would be taken. Nothing was changed."
	}
	if n := f.errorCount(); n > 0 {
		text += fmt.Sprintf(" %s cannot be configured as specified.", step.Count(n, "Service"))
	}
	if n := len(lists.Filter(f.Services, func(s loadbalancer.Preview) bool { return s.RecreationErr != nil })); n > 0 {
		text += fmt.Sprintf(" %s would be refused if deleted and created again.", step.Count(n, "Service"))
	}
	if n := len(f.Unrouted); n > 0 {
		text += fmt.Sprintf(" %s cannot be routed.", step.Count(n, "pod CIDR"))
	}
	return text
}

// writeJSON writes the forecast for programs; its keys are stable.
func (f *Changes) writeJSON(out io.Writer) error {
	type service struct {
		Service string   `json:"service"`
		Steps   []string `json:"steps"`
		Notices []string `json:"notices,omitempty"`
		Error   string   `json:"error,omitempty"`
		// ErrorIfRecreated is the error that the Service would get if it were deleted and created again.
		ErrorIfRecreated string `json:"errorIfRecreated,omitempty"`
	}
	texts := func(steps []step.Step) []string {
		all := []string{}
		for _, s := range steps {
			all = append(all, s.String())
		}
		return all
	}
	unrouted := []string{}
	for _, problem := range f.Unrouted {
		unrouted = append(unrouted, problem.Err.Error())
	}
	services := []service{}
	for _, s := range f.Services {
		entry := service{Service: s.Service.String(), Steps: texts(s.Steps), Notices: s.Notices}
		if s.Err != nil {
			entry.Error = s.Err.Error()
		}
		if s.RecreationErr != nil {
			entry.ErrorIfRecreated = s.RecreationErr.Error()
		}
		services = append(services, entry)
	}
	return report.WriteJSON(out, struct {
		Changes       int       `json:"changes"`
		Routes        []string  `json:"routes"`
		Unrouted      []string  `json:"unrouted"`
		RouteWarnings []string  `json:"routeWarnings,omitempty"`
		RoutesLeftOut string    `json:"routesLeftOut,omitempty"`
		Services      []service `json:"services"`
		LeftOut       string    `json:"servicesLeftOut,omitempty"`
		Assumed       string    `json:"settingsAssumed,omitempty"`
	}{f.stepCount(), texts(f.Routes), unrouted, f.RouteWarnings, f.RoutesOff, services, f.ServicesOff, f.assumed})
}
