package spec

import (
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/listener"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// buildMetricsListeners returns the desired Prometheus listener as a list of one, or nil if the listener is not
// requested or not supported. Package clients adds its allowed CIDRs.
func (in *inputs) buildMetricsListeners(forListener *listener.Input) (all []tree.Listener, report problem.Report) {
	requested, name := in.intent.request.Metrics.Port, forListener.BalancerName
	if requested.Value == 0 {
		return nil, report
	}
	if !in.caps.Has(tree.PrometheusListeners) {
		report.Warn(problem.SettingNotSupported, "%s", problem.NoEffect(in.caps, setting.PromPort, requested.Key))
		return nil, report
	}
	l := tree.Listener{Name: owner.PartName("listener", len(in.intent.request.Ports), name), Tags: []string{name}, Protocol: tree.Prometheus, Port: requested.Value}
	listener.KeepNames(forListener, &l)
	return []tree.Listener{l}, report
}
