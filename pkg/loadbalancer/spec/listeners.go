package spec

import (
	"slices"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/listener"
	"underlay/pkg/loadbalancer/spec/internal/members"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// builtListeners are the desired listeners before they have members and allowed CIDRs.
type builtListeners struct {
	// pending is sorted by key.
	pending []members.Listener
	// ports holds the settings from which each port's listener was built, by the port's index.
	ports []port.Effective
}

// buildListeners returns the listener, pool and monitor of each port, and the listeners for metrics.
func (in *inputs) buildListeners() (built builtListeners, report problem.Report) {
	intent, forListener := in.intent, in.listener()
	merger := in.merger()
	metrics, report := in.buildMetricsListeners(forListener)
	for _, l := range append(merger.MetricsListeners(intent.request.Annotations.Invalid), metrics...) {
		built.pending = append(built.pending, members.Listener{Listener: l})
	}
	built.ports = make([]port.Effective, len(intent.request.Ports))
	for i, p := range lists.Pointers(intent.request.Ports) {
		if intent.request.Oversized && in.existing.ByKey[p.Key] == nil {
			continue
		}
		effective, problems := merger.Merge(p)
		build := listener.Build
		if intent.request.Oversized { // only the members are updated
			build, problems = listener.Unchanged, nil
		}
		l, ofListener := build(forListener, effective)
		report.Add(problem.Report{Problems: problems})
		if report.Add(ofListener); l == nil { // its certificate is missing
			continue
		}
		if forbidden := intent.request.Exemptions.CheckCertificates(&intent.request.Config, l, in.facts.Certificates); len(forbidden) > 0 {
			report.Add(problem.Report{Problems: forbidden})
			setting.OmitCertificates(l)
		}
		effective.ListenerProtocol, effective.PoolProtocol = l.Protocol, l.Pool.Protocol
		built.ports[i] = effective
		built.pending = append(built.pending, members.Listener{Listener: *l, Port: i, MonitorPort: effective.MonitorPort, Frozen: intent.request.Oversized})
	}
	slices.SortFunc(built.pending, func(a, b members.Listener) int { return a.Key().Compare(b.Key()) })
	for i := 1; i < len(built.pending); i++ {
		if key := built.pending[i].Key(); key == built.pending[i-1].Key() {
			report.Reject("spec.ports", key.String(), "is listed twice", "Octavia allows one listener per port and transport (TCP, UDP, SCTP); use another port")
		}
	}
	return built, report
}

// checkMonitors warns about the pools that lack the health monitor that they need. final holds the listeners of b.pending
// with their members.
func (b builtListeners) checkMonitors(caps tree.Capabilities, final []tree.Listener) (report problem.Report) {
	for i, l := range lists.Pointers(final) {
		if l.Pool != nil {
			report.Add(listener.CheckMonitor(caps, &b.ports[b.pending[i].Port], l.Pool))
		}
	}
	return report
}
