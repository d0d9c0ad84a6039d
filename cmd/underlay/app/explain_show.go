package app

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/fatih/color"

	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/internal/tool/report"
	"underlay/pkg/explain"
)

// stateInk is the color of a state on a terminal.
var stateInk = map[explain.State][]color.Attribute{
	explain.OK: report.InkOK, explain.Broken: {color.FgRed, color.Bold}, explain.Affected: report.InkError,
	explain.Degraded: report.InkWarning, explain.Waiting: report.InkWarning, explain.Unknown: report.InkWarning,
}

const (
	// mostFixLines is how many lines of one fix the overview shows.
	mostFixLines = 12
	// allClear ends the first line of a result without a fault. Packets can be lost all the same.
	allClear = ": nothing is broken that the APIs show"
	// unseenFaults follows a result without a fault.
	unseenFaults = "No API shows a route that a router has not applied, a firewall on a node or an MTU that is too large. To test with packets: underlay verify"
)

// showChain prints a line for each hop, marks the one to repair, and prints each cause with its fix.
func showChain(out io.Writer, p *report.Page, c *explain.Chain) {
	p.Hang(out, "", headline(c), color.Bold)
	report.Line(out, "")
	states, hops := 0, 0
	for _, hop := range c.Hops {
		states, hops = max(states, len(hop.State)), max(hops, len(hop.Hop))
	}
	at := c.BrokenHop()
	for i := range c.Hops {
		hop, mark, evidence := &c.Hops[i], " ", c.Hops[i].Evidence
		if hop == at {
			mark = ">"
		}
		if same := slices.IndexFunc(c.Hops[:i], func(h explain.Hop) bool { return h.Evidence == evidence }); same >= 0 && hop.State == explain.Unknown {
			evidence = "as " + c.Hops[same].Hop
		}
		showState(out, p, fmt.Sprintf("%s %-*s  %-*s  ", mark, states, hop.State, hops, hop.Hop), hop.State, evidence)
	}
	for i, fault := range faults(c) {
		report.Line(out, "")
		if i > 0 {
			p.Hang(out, "", "Also at: "+fault.Hop, color.Bold)
		}
		showFix(out, p, "", fault.Cause, fault.Fix)
	}
	if at == nil && len(c.Unread()) == 0 && c.Kind != explain.KindClaim && c.Kind != explain.KindVolume {
		report.Line(out, "")
		p.Hang(out, "", unseenFaults, color.Faint)
	}
}

// showState prints a text after a prefix that has a state.
func showState(out io.Writer, p *report.Page, lead string, state explain.State, text string) {
	text = strings.TrimRight(p.Wrap(lead, text), " ")
	report.Line(out, "%s", report.Styled(strings.Replace(text, string(state), string(p.Paint(string(state), stateInk[state]...)), 1)))
}

// faults returns a hop for each cause, that to repair first, with the fixes of all hops that have the cause.
func faults(c *explain.Chain) (all []explain.Hop) {
	hops := c.Hops
	if at := c.BrokenHop(); at != nil {
		hops = append([]explain.Hop{*at}, hops...)
	}
	for _, hop := range hops {
		at := slices.IndexFunc(all, func(h explain.Hop) bool { return h.Cause == hop.Cause })
		switch {
		case hop.Cause == "":
		case at < 0:
			all = append(all, hop)
		default:
			known := all[at].Fix
			all[at].Fix = slices.Concat(known, slices.DeleteFunc(slices.Clone(hop.Fix), func(command string) bool { return slices.Contains(known, command) }))
		}
	}
	return all
}

func showFix(out io.Writer, p *report.Page, indent, cause string, fix []string) {
	if cause != "" {
		p.Hang(out, indent+"Cause: ", cause)
	}
	if len(fix) > 0 {
		report.Line(out, "%s", indent+"Fix:")
	}
	for _, command := range fix {
		p.Command(out, indent+"  ", text.Command(command))
	}
}

// headline returns the first line of the output, which summarizes the result.
func headline(c *explain.Chain) string {
	name := c.Kind + " " + c.Name
	waits := slices.IndexFunc(c.Hops, func(h explain.Hop) bool { return h.State == explain.Waiting })
	switch at := c.BrokenHop(); {
	case at != nil:
		return name + " is " + string(at.State) + " at: " + at.Hop
	case len(c.Unread()) > 0:
		return name + ": no readable hop is broken. Could not read: " + strings.Join(c.Unread(), ", ")
	case waits >= 0:
		return name + " is waiting at: " + c.Hops[waits].Hop
	case len(c.Unchecked) > 0:
		return name + ": no fault was found. Not checked: " + strings.Join(c.Unchecked, ", ")
	}
	return name + allClear
}

// showOverview prints each finding with what it affects, its cause and its fix.
func showOverview(out io.Writer, p *report.Page, o *explain.Overview, namespace string) {
	name, nodes := "Cluster "+o.Name, step.Count(o.Checked[explain.KindNode], "node")+", "
	if namespace != "" {
		name, nodes = "Namespace "+namespace, ""
	}
	p.Hang(out, "", overviewHeadline(name, o), color.Bold)
	p.Print(out, "Checked: %s%s with a load balancer, %s", nodes,
		step.Count(o.Checked[explain.KindService], "Service"), step.Count(o.Checked[explain.KindClaim], "claim"))
	for i, f := range o.Findings {
		report.Line(out, "")
		number := fmt.Sprintf("%d. ", i+1)
		indent, lead := strings.Repeat(" ", len(number)), number+string(f.State)+" at "+f.Hop+": "
		if f.State == explain.None {
			lead = number + f.Hop + ": "
		}
		showState(out, p, lead, f.State, f.Evidence)
		if names := objectNames(f.Objects); names != "" {
			p.Hang(out, indent+"Affects: ", names)
		}
		fix := f.Fix
		if more := len(fix) - mostFixLines; more > 1 {
			fix = append(fix[:mostFixLines:mostFixLines], fmt.Sprintf("# --output json has %d more lines", more))
		}
		showFix(out, p, indent, f.Cause, fix)
	}
	if !o.Has(explain.Broken, explain.Degraded, explain.Unknown) {
		report.Line(out, "")
		p.Hang(out, "", unseenFaults, color.Faint)
	}
}

func overviewHeadline(name string, o *explain.Overview) string {
	found := slices.DeleteFunc(slices.Clone(o.Findings), func(f explain.Finding) bool { return f.State != explain.Broken && f.State != explain.Degraded })
	switch {
	case len(found) == 1:
		return name + " has 1 fault"
	case len(found) > 1:
		return fmt.Sprintf("%s has %d faults, the worst first", name, len(found))
	case len(o.Findings) > 0:
		return name + ": no fault was found, but not all could be checked"
	}
	return name + allClear
}

// objectNames names objects as the command takes them, Services first, and counts those beyond a few.
func objectNames(objects []explain.ObjectState) string {
	const most = 6
	var names []string
	for _, kind := range [][2]string{{explain.KindService, "svc/"}, {explain.KindClaim, "pvc/"}, {explain.KindVolume, "pv/"}, {explain.KindNode, "node/"}} {
		for _, o := range objects {
			if o.Kind == kind[0] {
				names = append(names, kind[1]+o.Name)
			}
		}
	}
	if more := len(names) - most; more > 1 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), more)
	}
	return strings.Join(names, ", ")
}
