package explain

import (
	"fmt"
	"io"
	"slices"

	"github.com/fatih/color"

	"underlay/cli/connect"
	"underlay/cli/explain"
	"underlay/cli/finding"
	"underlay/cli/report"
	"underlay/cli/snapshot"
	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/internal/text"
)

const (
	// allClear ends the first line of a result without a fault. It mentions the APIs because packets can still be lost
	// for reasons that they do not show.
	allClear = ": nothing is broken, according to the APIs"
)

// showChain prints a line for each hop, marks the one to repair, and prints each cause with its fix.
func showChain(out io.Writer, p *report.Page, c *explain.Chain, unread []snapshot.Unread, target connect.Options) {
	p.Hang(out, "", headline(c, unread), color.Bold)
	if c.BrokenHop() != nil {
		ShowUnread(out, p, unread)
	}
	report.Line(out, "")
	states, hops := 0, 0
	for _, hop := range c.Hops {
		states, hops = max(states, len(hop.State)), max(hops, len(finding.Label(hop.Hop)))
	}
	at := c.BrokenHop()
	for i := range c.Hops {
		hop, mark, evidence := &c.Hops[i], " ", c.Hops[i].Evidence
		if hop == at {
			mark = ">"
		}
		if same := slices.IndexFunc(c.Hops[:i], func(h explain.Hop) bool { return h.Evidence == evidence }); same >= 0 && hop.State == explain.Unknown {
			evidence = "same error as for " + finding.Label(c.Hops[same].Hop)
		}
		p.State(out, fmt.Sprintf("%s %-*s  %-*s  ", mark, states, hop.State, hops, finding.Label(hop.Hop)), string(hop.State), evidence)
	}
	for i, fault := range faults(c) {
		report.Line(out, "")
		if fault.State == string(explain.None) {
			p.Hang(out, "", "Not checked: "+finding.Label(fault.Check), color.Bold)
		} else if i > 0 {
			p.Hang(out, "", "Another failed check: "+finding.Label(fault.Check), color.Bold)
		}
		p.Fix(out, "", fault.Cause, fault.Fix)
	}
	ShowWarnings(out, p, c.Warnings, "svc")
	ofStorage := c.Kind == explain.KindClaim || c.Kind == explain.KindVolume
	if at == nil && len(c.Unread()) == 0 && len(unread) == 0 && !ofStorage {
		suggestVerify(out, p, target)
	}
}

// suggestVerify prints which faults the APIs cannot show, and suggests `underlay verify`. It is used for a result without
// a fault.
func suggestVerify(out io.Writer, p *report.Page, target connect.Options) {
	report.Line(out, "")
	p.Hang(out, "", "The APIs do not reveal unapplied routes, node firewalls or MTU problems. To test with real traffic, run:", color.Faint)
	p.Command(out, "  ", target.Suggest("underlay verify"))
}

// faults returns one finding for each cause, with the fixes of all hops that have that cause. The cause of the hop to
// repair comes first.
func faults(c *explain.Chain) []finding.Finding {
	hops := lists.Pointers(c.Hops)
	if at := c.BrokenHop(); at != nil {
		hops = append([]*explain.Hop{at}, hops...)
	}
	var causes finding.Set
	for _, hop := range hops {
		if hop.Cause != "" {
			causes.Add(hop.Cause, finding.Finding{Check: hop.Hop, State: string(hop.State), Cause: hop.Cause, Fix: Commands(hop.Fix)})
		}
	}
	return causes.All()
}

// Commands converts the lines of a fix back to commands. That is safe because package cli/explain has already quoted
// them.
func Commands(fix []string) []text.Command {
	return lists.Map(fix, func(line string) text.Command { return text.Command(line) })
}

// headline returns the first line of the output, which summarizes the result.
func headline(c *explain.Chain, unread []snapshot.Unread) string {
	name := c.Kind + " " + c.Name
	waits := slices.IndexFunc(c.Hops, func(h explain.Hop) bool { return h.State == explain.Waiting })
	switch at := c.BrokenHop(); {
	case at != nil:
		return name + " is " + string(at.State) + ". Failed check: " + finding.Label(at.Hop)
	case len(unread) > 0:
		return name + incomplete + ": " + describeUnread(unread)
	case len(c.Unread()) > 0:
		return name + incomplete + firstUnknown(c.Hops)
	case waits >= 0:
		return name + " is waiting for an operation to finish: " + finding.Label(c.Hops[waits].Hop)
	case len(c.Unchecked) > 0:
		return name + ": no problem was found" + warningsHint(c.Warnings) + ". Not checked: " + finding.Labels(c.Unchecked)
	case len(c.Warnings) > 0:
		return name + ": no problem was found" + warningsHint(c.Warnings)
	}
	return name + allClear
}

// showOverview prints each finding with what it affects, its cause and its fix.
func showOverview(out io.Writer, p *report.Page, o *explain.Overview, unread []snapshot.Unread, target connect.Options) {
	name, nodes := "Cluster "+o.Name, step.Count(o.Checked[explain.KindNode], "node")+", "
	if target.Namespace != "" {
		name, nodes = "Namespace "+target.Namespace, ""
	}
	p.Hang(out, "", overviewHeadline(name, o, unread), color.Bold)
	if o.Has(explain.Broken, explain.Degraded) {
		ShowUnread(out, p, unread)
	}
	p.Print(out, "Checked: %s%s with a load balancer, %s", nodes,
		step.Count(o.Checked[explain.KindService], "Service"), step.Count(o.Checked[explain.KindClaim], "PVC"))
	p.Findings(out, lists.Map(o.Findings, printable))
	ShowWarnings(out, p, o.Warnings, "svc")
	if !o.Has(explain.Broken, explain.Degraded, explain.Unknown) && len(unread) == 0 {
		suggestVerify(out, p, target)
	}
}

// ShowStartupFailures prints why Underlay's pods cannot start, if there are any such findings.
func ShowStartupFailures(out io.Writer, p *report.Page, all []finding.Finding) {
	if len(all) == 0 {
		return
	}
	p.Hang(out, "", "Underlay cannot start", color.FgRed, color.Bold)
	p.Findings(out, all)
	report.Line(out, "")
}

func overviewHeadline(name string, o *explain.Overview, unread []snapshot.Unread) string {
	found := slices.DeleteFunc(slices.Clone(o.Findings), func(f explain.Finding) bool { return f.State != explain.Broken && f.State != explain.Degraded })
	switch {
	case len(found) == 1:
		return name + " has 1 problem"
	case len(found) > 1:
		return fmt.Sprintf("%s has %d problems, listed by severity", name, len(found))
	case len(unread) > 0:
		return name + incomplete + ": " + describeUnread(unread)
	case o.Has(explain.Unknown):
		return name + incomplete + firstUnknown(lists.Map(o.Findings, hopOf))
	case o.Has(explain.None):
		return name + ": no problem was found, but some checks were skipped"
	case len(o.Warnings) > 0:
		return name + ": no problem was found" + warningsHint(o.Warnings)
	case len(o.Findings) > 0:
		return name + ": no problem was found, and a change is in progress"
	}
	return name + allClear
}

func printable(f explain.Finding) finding.Finding {
	found := finding.Finding{Check: f.Hop, Evidence: []string{f.Evidence}, Cause: f.Cause, Fix: Commands(f.Fix), Affects: ObjectNames(f.Objects, "svc")}
	if f.State != explain.None {
		found.State = string(f.State)
	}
	return found
}

// ObjectNames returns the objects as KIND/NAME, which the command accepts as an argument, with Services first. service
// is the word to use for the kind Service, such as "svc".
func ObjectNames(objects []explain.ObjectState, service string) []string {
	names := []string{}
	for _, kind := range [][2]string{{explain.KindService, service}, {explain.KindClaim, KindClaim}, {explain.KindVolume, KindVolume}, {explain.KindNode, KindNode}} {
		for _, o := range objects {
			if o.Kind == kind[0] {
				names = append(names, kind[1]+"/"+o.Name)
			}
		}
	}
	return names
}
