package spec

import (
	"net/netip"
	"strconv"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/spec/internal/listener"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// prometheusIntent holds the settings of the listener that serves the load balancer's metrics.
type prometheusIntent struct {
	port   setting.Value[int] // 0 if no listener is requested
	ranges setting.Value[[]netip.Prefix]
}

func readPrometheusIntent(s annotation.Scope, service *v1.Service) prometheusIntent {
	result := prometheusIntent{port: s.Int(setting.PromPort, 0), ranges: s.CIDRs(setting.PromRanges)}
	switch {
	case result.port.Key == "" && result.ranges.Key != "":
		s.Reject(result.ranges.Key, "", "has no effect without prometheus-port", "set prometheus-port too, or remove it")
	case result.port.Value > 0 && len(result.ranges.Value) == 0:
		s.Reject(result.port.Key, strconv.Itoa(result.port.Value), "needs prometheus-source-ranges: metrics are not public by default", "list the ranges that may read them, such as 10.0.0.0/8; 0.0.0.0/0 allows all")
	}
	for _, p := range service.Spec.Ports {
		if int(p.Port) == result.port.Value && port.IsTCP(p) {
			s.Reject(result.port.Key, strconv.Itoa(result.port.Value), "is a port of the Service", "choose another one")
		}
	}
	return result
}

// buildMetricsListeners returns the desired Prometheus listener as a list of one, or nil if the listener is not
// requested or not supported. Package clients adds its allowed CIDRs.
func (in *inputs) buildMetricsListeners(forListener *listener.Input) (all []tree.Listener, report problem.Report) {
	requested, name := in.intent.prometheus.port, forListener.BalancerName
	if requested.Value == 0 {
		return nil, report
	}
	if !in.caps.Has(tree.PrometheusListeners) {
		report.Warn(problem.SettingNotSupported, "%s", problem.NoEffect(in.caps, setting.PromPort, requested.Key))
		return nil, report
	}
	l := tree.Listener{Name: owner.PartName("listener", len(in.intent.ports), name), Tags: []string{name}, Protocol: tree.Prometheus, Port: requested.Value}
	listener.KeepNames(forListener, &l)
	return []tree.Listener{l}, report
}
