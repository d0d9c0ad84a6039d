package spec

import (
	"net/netip"
	"strconv"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/spec/internal/listener"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/source"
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
// requested or not supported.
func (builder *listenerBuilder) buildMetricsListeners() []tree.Listener {
	r := builder.resolver
	if r.prometheus.port.Value == 0 {
		return nil
	}
	if !r.caps.Has(tree.PrometheusListeners) {
		r.report.Warn(problem.SettingNotSupported, "%s", problem.NoEffect(r.caps, setting.PromPort, r.prometheus.port.Key))
		return nil
	}
	l := tree.Listener{
		Name: owner.PartName("listener", len(r.ports), r.balancerName), Tags: []string{r.balancerName},
		Protocol: tree.Prometheus, Port: r.prometheus.port.Value,
	}
	ranges := source.Ranges(r.prometheus.ranges)
	l.Settings.AllowedCIDRs = lists.Map(ranges.ForFamilies(r.vipFamilies...), netip.Prefix.String)
	switch {
	case len(l.Settings.AllowedCIDRs) == 0:
		r.report.Reject(setting.Prefix+setting.PromRanges, "", "has no range in an IP family of the load balancer", "add a range in an IP family of the load balancer")
	case r.hasVIPSecurityGroups() && ranges.BlocksSomeClients(r.vipFamilies...):
		r.report.Reject(setting.Prefix+setting.PromRanges, "", "cannot be used together with security groups on the VIP port", "restrict the sources in those groups and use 0.0.0.0/0 (and ::/0) here, or remove them with an empty "+setting.VIPGroups)
	case r.hasVIPSecurityGroups(), r.needsEmptyAllowedCIDRs(ranges):
		l.Settings.AllowedCIDRs = []string{}
	}
	listener.KeepNames(builder.listeners, &l)
	return []tree.Listener{l}
}
