package status

import (
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/fatih/color"

	"underlay/cli/explain"
	"underlay/cli/report"
	"underlay/internal/text"
)

var podNetworkInks = map[explain.PodNetworkState][]color.Attribute{
	explain.TunnelCanBeTurnedOff: report.InkOK,
	explain.NoTunnel:             report.InkOK,
	explain.TrafficLost:          report.InkError,
}

// showsSteps reports whether the steps are printed. A cluster that keeps its tunnel gets only the summary. So does one
// without a network plugin, because the faults of its nodes have the same steps.
func showsSteps(v *explain.PodNetwork) bool { return !v.KeepsTunnel && v.Plugin != "" }

func showPodNetwork(out io.Writer, p *report.Page, v *explain.PodNetwork) {
	report.Line(out, "")
	if !showsSteps(v) || len(v.Steps) == 0 {
		report.Line(out, "Pod network: %s", p.Paint(v.Summary, podNetworkInks[v.State]...))
		return
	}
	p.Hang(out, "Pod network: ", v.Summary, podNetworkInks[v.State]...)
	for i, step := range v.Steps {
		report.Line(out, "")
		p.Hang(out, "  "+strconv.Itoa(i+1)+". ", strings.ToUpper(step.Evidence[:1])+step.Evidence[1:]+". "+step.Cause)
		for _, command := range step.Fix {
			p.Command(out, "       ", command)
		}
	}
}

// repeatsSteps reports whether the printed steps have the cause of a fault, or all of its commands.
func repeatsSteps(v *explain.PodNetwork, o Outage) bool {
	if !showsSteps(v) || len(v.Steps) == 0 {
		return false
	}
	if slices.ContainsFunc(o.Affects, func(object string) bool { return strings.HasPrefix(object, "service/") }) {
		return false // the steps do not name the Services that are affected
	}
	printed := map[text.Command]bool{}
	for _, step := range v.Steps {
		if strings.HasPrefix(o.Cause, step.Cause) {
			return true
		}
		for _, command := range step.Fix {
			printed[command] = true
		}
	}
	return len(o.FixLines) > 0 && !slices.ContainsFunc(o.FixLines, func(command text.Command) bool { return !printed[command] })
}
