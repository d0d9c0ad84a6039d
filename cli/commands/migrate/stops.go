package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/fatih/color"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"underlay/cli/commands/plan"
	"underlay/cli/connect"
	"underlay/cli/leftovers"
	"underlay/cli/migration"
	"underlay/cli/report"
	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/pkg/instances"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/spec"
)

// findStops finds what works and would stop with Underlay's controller manager. One check that fails stops no other.
func (f *forecast) findStops(ctx context.Context, s *connect.Cluster, predicted *plan.Changes) {
	note := func(stops []string, err error) {
		f.stops = append(f.stops, stops...)
		if err != nil {
			f.unchecked = append(f.unchecked, err.Error())
		}
	}
	f.stops = closingNodes(predicted.Unrouted, s.Nodes)
	note(nodeAddressStops(ctx, s.Cloud, s.Nodes, instances.Options{Networking: s.Config.Networking, Region: s.Config.Global.Region}))
	note(readRouteStops(ctx, s, predicted.Routes))
	note(readServiceStops(ctx, s, predicted.Services))
	f.unchecked = append(f.unchecked, unknownServiceAnnotations(predicted.Services)...)
}

func readRouteStops(ctx context.Context, s *connect.Cluster, steps []step.Step) ([]string, error) {
	if len(steps) == 0 {
		return nil, nil
	}
	ports := s.Snapshot.Ports(ctx)
	if ports.Err != nil {
		return nil, fmt.Errorf("list ports: %w", ports.Err)
	}
	pods := s.Snapshot.Pods(ctx, metav1.NamespaceAll, nil)
	if pods.Err != nil {
		return nil, pods.Err
	}
	return routeStops(steps, ports.Value, pods.Value), nil
}

func readServiceStops(ctx context.Context, s *connect.Cluster, previews []loadbalancer.Preview) (stops []string, unread error) {
	if len(previews) == 0 {
		return nil, nil
	}
	listeners, pools := s.Snapshot.Listeners(ctx, ""), s.Snapshot.Pools(ctx, "")
	actual := leftovers.Project{Listeners: listeners.Value, Pools: pools.Value}
	if err := cmp.Or(listeners.Err, pools.Err); err != nil {
		unread = fmt.Errorf("list listeners and pools: %w", err)
	}
	for _, preview := range previews {
		if cloud.Forbidden(preview.Err) || errors.Is(preview.Err, cloud.ErrUnavailable) { // may hold only here and now
			unread = fmt.Errorf("plan Service %s: %w", preview.Service, preview.Err)
			preview.Err = nil
		}
		service := lists.Find(s.Services, func(service *v1.Service) bool { return spec.ServiceOf(service) == preview.Service })
		stops = append(stops, serviceStops(service, preview, actual, s.Nodes)...)
	}
	return stops, unread
}

// collectStops adds what would stop with a part, and what could not be checked. A stop makes the move need --force.
func (m *movePlan) collectStops(part *programMove) {
	if !part.moves() {
		return
	}
	m.Stops = append(m.Stops, part.unsupported...)
	for _, refused := range part.Refused {
		m.Stops = append(m.Stops, "A volume would not be mounted again. "+refused)
	}
	m.Stops = append(m.Stops, part.readOnlyWriters...)
	m.Stops = append(m.Stops, part.refusedClasses...)
	unchecked := func(why string) { m.Unchecked = append(m.Unchecked, title(part.program)+": "+why) }
	for _, why := range lists.Unique(part.unchecked) {
		unchecked(why)
	}
	switch {
	case slices.ContainsFunc(part.Configs, func(c checkedConfig) bool { return !c.Usable }):
		m.Stops = append(m.Stops, title(part.program)+": Underlay would not start with its cloud.conf.")
	case part.Cloud == nil:
		unchecked("the cloud was not read; see below")
	case part.program == migration.Driver: // it changes nothing in the cloud
	default:
		if part.Cloud.Unread != "" {
			unchecked(part.Cloud.Unread)
		}
		for _, why := range part.Cloud.unchecked {
			unchecked(why)
		}
		if len(part.Cloud.stops) > 0 {
			m.Stops = append(m.Stops, part.Cloud.stops...)
			part.Warnings = append(part.Warnings, "Something that works would stop: see the list at the top.")
		}
	}
}

// moves reports whether some object of the part does not run Underlay yet.
func (p *programMove) moves() bool { return p.State == stateOld || p.State == stateUnderway }

// showStops prints the answer to the operator's first question.
func (m *movePlan) showStops(out io.Writer, p *report.Page) {
	if !slices.ContainsFunc(m.Parts, (*programMove).moves) {
		return
	}
	list := func(heading string, ink color.Attribute, sentences []string) {
		p.Hang(out, "", heading, ink, color.Bold)
		for _, sentence := range sentences {
			p.Hang(out, "  - ", sentence)
		}
		report.Line(out, "")
	}
	if len(m.Stops) > 0 {
		list("This works now, and would stop after the move:", color.FgRed, m.Stops)
	}
	if len(m.Unchecked) > 0 {
		list("It is not known whether all that works would go on. Not checked:", color.FgYellow, m.Unchecked)
	}
	if len(m.Stops)+len(m.Unchecked) == 0 {
		list("Nothing that works would stop.", color.FgGreen, nil)
	}
	if refused := m.refusedIfRecreated(); len(refused) > 0 {
		list("These Services keep working, but could not be created again after the move:", color.FgYellow, refused)
	}
}

// refusedIfRecreated returns a sentence for each Service that Underlay would refuse if it were new.
func (m *movePlan) refusedIfRecreated() (sentences []string) {
	for _, part := range m.Parts {
		for _, s := range ptr.Deref(part.Cloud, forecast{}).Services {
			if s.ErrorIfRecreated != "" {
				sentences = append(sentences, "Service "+s.Service+": "+s.ErrorIfRecreated)
			}
		}
	}
	return sentences
}
