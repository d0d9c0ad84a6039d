package configcheck

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/fatih/color"

	"underlay/cli/connect"
	"underlay/cli/finding"
	"underlay/cli/locate"
	"underlay/cli/preflight"
	"underlay/cli/report"
	"underlay/internal/step"
	"underlay/pkg/config"
	"underlay/pkg/openstack"
)

func (c *Command) checkCloud(ctx context.Context, conf *config.Config) []preflight.Result {
	o := c.Preflight
	o.Config = conf
	o.Connect = func(cloud config.Global) (*openstack.Client, error) {
		return openstack.New(cloud, locate.ClientOptions(conf, nil))
	}
	if preflight.OnlyNamedClouds(conf) {
		return preflight.Check(ctx, nil, nil, o)
	}
	client, err := o.Connect(conf.Global)
	if err != nil {
		return []preflight.Result{{Check: "login", State: preflight.Fails, Detail: err.Error()}}
	}
	results := preflight.Check(ctx, client, connect.Storage(conf, client), o)
	for _, r := range results {
		for i, line := range r.Fix {
			r.Fix[i] = c.Target.Suggest(line)
		}
	}
	return results
}

// showEndpoints says where the credentials are about to be sent.
func showEndpoints(out io.Writer, conf *config.Config) {
	report.Line(out, "")
	if !preflight.OnlyNamedClouds(conf) {
		report.Line(out, "Reading the cloud at %s", conf.Global.AuthURL)
	}
	for _, name := range slices.Sorted(maps.Keys(conf.Clouds)) {
		report.Line(out, "Reading the cloud %s at %s", name, conf.Clouds[name].AuthURL)
	}
}

var resultInk = map[preflight.State]color.Attribute{
	preflight.OK: color.FgGreen, preflight.Warning: color.FgYellow, preflight.Fails: color.FgRed, preflight.Unknown: color.FgYellow, preflight.Skipped: color.Faint,
}

// The widths of the columns before a result's detail.
const stateWidth, checkWidth = 8, 18

func showResults(out io.Writer, p *report.Page, all []preflight.Result) {
	if len(all) == 0 {
		return
	}
	if p.Width == 0 {
		p.Width = report.NarrowWidth
	}
	report.Line(out, "")
	for _, f := range findingsOf(all) {
		showFinding(out, p, f)
	}
	count := func(state preflight.State) int { return preflight.Count(all, state) }
	report.Line(out, "")
	p.Print(out, "%d ok, %s, %d failed, %d unknown, %d skipped. Nothing was changed.",
		count(preflight.OK), step.Count(count(preflight.Warning), "warning"), count(preflight.Fails), count(preflight.Unknown), count(preflight.Skipped))
}

// findingsOf returns one finding for all checks that need a fix for the same cause, and one for each other check.
func findingsOf(results []preflight.Result) []finding.Finding {
	var all finding.Set
	for _, r := range results {
		key := r.Check
		if len(r.Fix) > 0 {
			key = string(r.State) + ": " + r.Detail
		}
		all.Add(key, finding.Finding{Check: r.Check, State: string(r.State), Cause: r.Detail, Fix: r.Fix, Affects: []string{r.Check}})
	}
	return all.All()
}

// showFinding begins the cause on a line of its own if the names of the checks are wider than their column.
func showFinding(out io.Writer, p *report.Page, f finding.Finding) {
	state := p.Paint(fmt.Sprintf("%-*s", stateWidth, f.State), resultInk[preflight.State(f.State)])
	margin := strings.Repeat(" ", stateWidth+checkWidth)
	checks, cause := strings.Join(f.Affects, ", "), p.Wrap(margin, f.Cause)
	if report.Length(checks) < checkWidth {
		report.Line(out, "%s%-*s%s", state, checkWidth, checks, report.Styled(cause[len(margin):]))
	} else {
		report.Line(out, "%s%s", state, report.Styled(p.Wrap(margin[:stateWidth], checks)[stateWidth:]))
		report.Line(out, "%s", report.Styled(cause))
	}
	for _, line := range f.Fix {
		p.Command(out, indent, line)
	}
}
