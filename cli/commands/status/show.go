package status

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/fatih/color"

	explaincmd "underlay/cli/commands/explain"
	"underlay/cli/connect"
	"underlay/cli/explain"
	"underlay/cli/finding"
	"underlay/cli/report"
	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/volumes/block"
)

// show prints the tables. Below them it prints the faults as explain does, and as narrow.
func (r *Report) show(out io.Writer, p *report.Page, target connect.Options) {
	narrow := &report.Page{Colored: p.Colored, Width: min(cmp.Or(p.Width, report.NarrowWidth), report.NarrowWidth)}
	r.showCannotStart(out, narrow)
	showServices(out, p, r.Services)
	showOrphans(out, p, r.Orphans, target)
	report.Line(out, "")
	showNodes(out, p, r.Nodes)
	showPodNetwork(out, narrow, &r.PodNetwork)
	showVolumes(out, p, r.Volumes)
	showOutages(out, narrow, p.Paint("Not serving", color.FgRed, color.Bold), lists.Filter(r.Outages, r.hasOtherCause))
	showOutages(out, narrow, p.Paint("Warnings", color.FgYellow, color.Bold), lists.Filter(r.Warnings, r.hasOtherCause))
	explaincmd.ShowWarnings(out, narrow, r.Events, explaincmd.KindService)
	showNotChecked(out, narrow, r.NotChecked, target)
	if r.CertificatesNotChecked != "" {
		report.Line(out, "")
		narrow.Print(out, "Orphaned certificates are not listed, because the request to Barbican failed: %s", r.CertificatesNotChecked)
	}
}

func (r *Report) showCannotStart(out io.Writer, p *report.Page) {
	explaincmd.ShowStartupFailures(out, p, lists.Map(r.CannotStart, Outage.printable))
}

// hasOtherCause reports whether a fault is not already printed as a reason why Underlay cannot start, or as a step of the
// pod network.
func (r *Report) hasOtherCause(o Outage) bool {
	return !slices.ContainsFunc(r.CannotStart, func(shown Outage) bool { return shown.Cause == o.Cause }) && !repeatsSteps(&r.PodNetwork, o)
}

func showNotChecked(out io.Writer, p *report.Page, hops []string, target connect.Options) {
	if len(hops) == 0 {
		return
	}
	report.Line(out, "")
	p.Print(out, "Not checked: %s. To see which requests failed or were not permitted, run:", finding.Labels(hops))
	p.Command(out, "  ", target.Suggest("underlay explain"))
}

func showOutages(out io.Writer, p *report.Page, heading report.Styled, all []Outage) {
	if len(all) == 0 {
		return
	}
	report.Line(out, "\n%s", heading)
	p.Findings(out, lists.Map(all, Outage.printable))
}

func (o Outage) printable() finding.Finding {
	f := finding.Finding{Check: o.Hop, Evidence: []string{o.Evidence}, Cause: o.Cause, Fix: o.FixLines, Affects: o.Affects}
	if o.State != explain.None {
		f.State = string(o.State)
	}
	return f
}

func showServices(out io.Writer, p *report.Page, all []Service) {
	if len(all) == 0 {
		report.Line(out, "No Services of type LoadBalancer were found.")
		return
	}
	t := &report.Table{Head: []string{"SERVICE", "ADDRESSES", "LISTENERS", "MEMBERS", "LOAD BALANCER"}}
	for _, s := range all {
		t.Add(report.Plain(s.Service), report.Plain(orDash(s.Addresses)), report.Plain(orDash(s.Listeners)), s.membersCell(), s.statusCell())
	}
	t.Write(out, p)
	for _, s := range all {
		s.showRemarks(out, p)
	}
}

// showRemarks prints what does not fit into the table.
func (s *Service) showRemarks(out io.Writer, p *report.Page) {
	lead := s.Service + ": "
	if s.Refused != "" {
		p.Hang(out, lead, s.Refused, report.InkError...)
	}
	if len(s.Failed) > 0 {
		p.Hang(out, lead, "these components are in ERROR: "+strings.Join(s.Failed, ", "), report.InkError...)
	}
	if s.Exposed {
		p.Hang(out, lead, "the Service is internal, but can be reached from outside at "+s.FloatingIP, report.InkError...)
	} else if s.FloatingIP != "" {
		p.Hang(out, lead, "the Service is internal, but has floating IP "+s.FloatingIP+", which only some clients can use", report.InkWarning...)
	}
}

// membersCell returns "2/3", in red if no member is healthy.
func (s *Service) membersCell() report.Cell {
	text := fmt.Sprintf("%d/%d", s.Healthy, s.Members)
	switch {
	case s.Balancer == "":
		return report.Plain("-")
	case s.Operating == Unknown:
		return report.Cell{Text: Unknown, Ink: report.InkWarning}
	case s.ScaledToZero:
		return report.Plain(text)
	case s.Healthy == 0:
		return report.Cell{Text: text, Ink: report.InkError}
	case s.Healthy < s.Members:
		return report.Cell{Text: text, Ink: report.InkWarning}
	default:
		return report.Cell{Text: text, Ink: report.InkOK}
	}
}

// statusCell returns the operating status, and the provisioning status if that is not ACTIVE.
func (s *Service) statusCell() report.Cell {
	switch {
	case s.Provisioning == Unknown:
		return report.Cell{Text: Unknown, Ink: report.InkWarning}
	case s.Balancer == "" && s.Refused != "":
		return report.Cell{Text: "rejected", Ink: report.InkError}
	case s.Balancer == "" && len(s.Faults) > 0 && len(s.Addresses) > 0:
		return report.Cell{Text: "missing", Ink: report.InkError}
	case s.Balancer == "":
		return report.Cell{Text: "not created", Ink: report.InkWarning}
	case s.Provisioning == "ERROR":
		return report.Cell{Text: "ERROR", Ink: report.InkError}
	case s.Provisioning != "ACTIVE":
		return report.Cell{Text: s.Provisioning + ", " + s.Operating, Ink: report.InkWarning}
	case len(s.Failed) > 0:
		return report.Cell{Text: "components in ERROR", Ink: report.InkError}
	case s.ScaledToZero && len(s.Faults) == 0:
		return report.Plain("scaled to zero")
	case s.Operating == "ERROR":
		return report.Cell{Text: "unhealthy members", Ink: report.InkError}
	case slices.ContainsFunc(s.Faults, func(f Fault) bool { return f.State == explain.Broken }):
		return report.Cell{Text: "not serving", Ink: report.InkError}
	case len(s.Faults) > 0:
		return report.Cell{Text: "degraded", Ink: report.InkError}
	case s.Operating == "ONLINE", s.Operating == "NO_MONITOR":
		return report.Cell{Text: s.Operating, Ink: report.InkOK}
	default:
		return report.Cell{Text: s.Operating, Ink: report.InkWarning}
	}
}

func showNodes(out io.Writer, p *report.Page, all []Node) {
	if len(all) == 0 {
		report.Line(out, "No nodes were found.")
		return
	}
	t := &report.Table{Head: []string{"NODE", "READY", "POD CIDR", "ROUTE"}}
	for _, n := range all {
		ready, cidr := report.Cell{Text: "yes", Ink: report.InkOK}, n.CIDR
		if !n.Ready {
			ready = report.Cell{Text: "no", Ink: report.InkError}
		}
		if cidr == "" {
			cidr = "-"
		}
		t.Add(report.Plain(n.Node), ready, report.Plain(cidr), n.routeCell())
	}
	t.Write(out, p)
}

func (n *Node) routeCell() report.Cell {
	switch {
	case n.CIDR == "":
		return report.Plain("-")
	case n.RoutesOff:
		return report.Plain("off")
	case n.NextHop == Unknown:
		return report.Cell{Text: Unknown, Ink: report.InkWarning}
	case n.Mark != "":
		return report.Cell{Text: n.Mark + ", via " + n.NextHop, Ink: report.InkError}
	case n.OK:
		return report.Cell{Text: "ok, via " + n.NextHop, Ink: report.InkOK}
	case n.NextHop != "":
		return report.Cell{Text: "wrong next hop " + n.NextHop, Ink: report.InkError}
	default:
		return report.Cell{Text: "none", Ink: report.InkWarning}
	}
}

func orDash(texts []string) string {
	if len(texts) == 0 {
		return "-"
	}
	return strings.Join(texts, " ")
}

// showOrphans prints the orphans, and the command that removes them with the flags that find this cluster.
func showOrphans(out io.Writer, p *report.Page, all []Orphan, target connect.Options) {
	if len(all) == 0 {
		return
	}
	t := &report.Table{Head: []string{"ORPHAN", "SERVICE", "NAME", "ID"}}
	for _, o := range all {
		t.Add(report.Cell{Text: o.Kind, Ink: report.InkWarning}, report.Plain(cmp.Or(o.Service, "-")), report.Plain(o.Name), report.Cell{Text: o.ID, Untruncated: true})
	}
	report.Line(out, "")
	t.Write(out, p)
	p.Print(out, "Found %s whose Service no longer exists. Recreate the Service, or clean up with:", step.Count(len(all), "resource"))
	p.Command(out, "  ", target.Suggest("underlay cleanup --orphans"))
}

func showVolumes(out io.Writer, p *report.Page, all []Volume) {
	if len(all) == 0 {
		return
	}
	report.Line(out, "")
	t := &report.Table{Head: []string{"VOLUME", "PVC", "SIZE", "STATUS", "ATTACHED TO"}}
	for i := range all {
		one := &all[i]
		t.Add(report.Plain(one.Name), report.Plain(cmp.Or(one.Claim, "-")), report.Plain(one.size()), one.statusCell(), report.Plain(orDash(one.AttachedTo)))
	}
	t.Write(out, p)
}

// size is "-" for a volume that is gone.
func (one *Volume) size() string {
	if one.SizeGiB == 0 {
		return "-"
	}
	return fmt.Sprintf("%d GiB", one.SizeGiB)
}

// statusCell returns the status of the volume with its color.
func (one *Volume) statusCell() report.Cell {
	switch {
	case one.Status == string(block.StatusAvailable), one.Status == string(block.StatusInUse):
		return report.Cell{Text: one.Status, Ink: report.InkOK}
	case one.Status == string(block.StatusGone), strings.HasPrefix(one.Status, "error"):
		return report.Cell{Text: one.Status, Ink: report.InkError}
	default:
		return report.Cell{Text: one.Status, Ink: report.InkWarning}
	}
}
