// Package status is the command status: tables of what the Services, nodes and volumes of a cluster have in the cloud.
// It judges nothing itself. Its verdicts are those of package explain, on the same snapshot.
package status

import (
	"slices"
	"strings"

	explaincmd "underlay/cli/commands/explain"
	"underlay/cli/connect"
	"underlay/cli/explain"
	"underlay/internal/lists"
	"underlay/internal/text"
)

// Report is what status shows. Its JSON keys are stable.
type Report struct {
	// CannotStart is why the controller manager or the CSI controller has no ready pod.
	CannotStart []Outage `json:"cannotStart,omitempty"`

	Services []Service `json:"services"`
	Nodes    []Node    `json:"nodes"`
	// PodNetwork says whether pod traffic uses a tunnel, and whether it passes without one.
	PodNetwork explain.PodNetwork `json:"podNetwork"`
	Volumes    []Volume           `json:"volumes"`
	Orphans    []Orphan           `json:"orphans"`
	// Outages are the causes of lost packets, and Warnings the faults that are not known to lose any. Each has the
	// worst first.
	Outages  []Outage `json:"notServing"`
	Warnings []Outage `json:"warnings"`
	// Events are Underlay's warning events that are not the cause of a fault.
	Events []explain.Warning `json:"warningEvents,omitempty"`
	// NotChecked names the hops of explain that could not be read.
	NotChecked []string `json:"notChecked,omitempty"`
	// CertificatesNotChecked is the error of Barbican, without which Orphans has no certificates.
	CertificatesNotChecked string `json:"certificatesNotChecked,omitempty"`
}

// Unknown is the status of what could not be read.
const Unknown = "unknown"

// Fault is a hop of explain that is broken or degraded.
type Fault struct {
	Cause string `json:"cause"`
	// Fix is the fix if that is a single command; else "".
	Fix      text.Command  `json:"fix,omitempty"`
	State    explain.State `json:"state"`
	Hop      string        `json:"hop"`
	Evidence string        `json:"evidence"`
}

// Outage is a fault with the objects that it affects, such as "service/shop/web".
type Outage struct {
	Fault
	FixLines []text.Command `json:"fixLines"`
	Affects  []string       `json:"affects"`
}

func newFault(h explain.Hop) Fault {
	f := Fault{Cause: h.Cause, State: h.State, Hop: h.Hop, Evidence: h.Evidence}
	if len(h.Fix) == 1 && !strings.HasPrefix(h.Fix[0], "#") {
		f.Fix = text.Command(h.Fix[0])
	}
	return f
}

func newOutage(f explain.Finding) Outage {
	return Outage{
		Fault:    newFault(explain.Hop{Hop: f.Hop, State: f.State, Evidence: f.Evidence, Cause: f.Cause, Fix: f.Fix}),
		FixLines: explaincmd.Commands(f.Fix),
		Affects:  explaincmd.ObjectNames(f.Objects, explaincmd.KindService),
	}
}

// suggest completes every command, so that it reaches the same cluster and cloud.
func (r *Report) suggest(target connect.Options) {
	for _, outage := range slices.Concat(lists.Pointers(r.CannotStart), lists.Pointers(r.Outages), lists.Pointers(r.Warnings)) {
		outage.Fix = target.Suggest(outage.Fix)
		outage.FixLines = lists.Map(outage.FixLines, target.Suggest)
	}
	for _, service := range lists.Pointers(r.Services) {
		for _, fault := range lists.Pointers(service.Faults) {
			fault.Fix = target.Suggest(fault.Fix)
		}
	}
	for _, step := range lists.Pointers(r.PodNetwork.Steps) {
		step.Fix = append([]text.Command{}, lists.Map(step.Fix, target.Suggest)...)
	}
	for _, node := range lists.Pointers(r.Nodes) {
		node.Fault.Fix = target.Suggest(node.Fault.Fix)
	}
}
