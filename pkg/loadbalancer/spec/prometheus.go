package spec

import (
	"net/netip"
	"strconv"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

// prometheusIntent holds the settings of the listener that serves the load balancer's metrics.
type prometheusIntent struct {
	port   setting[int] // 0 if no listener is requested
	ranges setting[[]netip.Prefix]
}

func (s annotationScope) readPrometheusIntent(service *v1.Service) prometheusIntent {
	result := prometheusIntent{port: s.integer(promPort, 0), ranges: s.cidrs(promRanges)}
	switch {
	case result.port.key == "" && result.ranges.key != "":
		s.reject(result.ranges.key, "", "has no effect without prometheus-port", "set prometheus-port too, or remove it")
	case result.port.value > 0 && len(result.ranges.value) == 0:
		s.reject(result.port.key, strconv.Itoa(result.port.value), "needs prometheus-source-ranges: metrics are not public by default", "list the ranges that may read them, such as 10.0.0.0/8; 0.0.0.0/0 allows all")
	}
	for _, p := range service.Spec.Ports {
		if int(p.Port) == result.port.value && isTCP(p) {
			s.reject(result.port.key, strconv.Itoa(result.port.value), "is a port of the Service", "choose another one")
		}
	}
	return result
}

// buildMetricsListeners returns the desired Prometheus listener as a list of one, or nil if the listener is not
// requested or not supported.
func (r *resolver) buildMetricsListeners() []tree.Listener {
	if r.prometheus.port.value == 0 {
		return nil
	}
	if !r.caps.Has(tree.PrometheusListeners) {
		r.warn(SettingNotSupported, "%s", r.noEffectMessage(promPort, r.prometheus.port.key))
		return nil
	}
	l := tree.Listener{
		Name: owner.PartName("listener", len(r.ports), r.balancerName), Tags: []string{r.balancerName},
		Protocol: tree.Prometheus, Port: r.prometheus.port.value,
	}
	ranges := rangesIntent(r.prometheus.ranges)
	l.Settings.AllowedCIDRs = lists.Map(ranges.prefixesForFamilies(r.vipFamilies...), netip.Prefix.String)
	switch {
	case len(l.Settings.AllowedCIDRs) == 0:
		r.reject(Prefix+promRanges, "", "has no range in an IP family of the load balancer", "add a range in an IP family of the load balancer")
	case r.hasVIPSecurityGroups() && ranges.blocksSomeClients(r.vipFamilies...):
		r.reject(Prefix+promRanges, "", "cannot be used together with security groups on the VIP port", "restrict the sources in those groups and use 0.0.0.0/0 (and ::/0) here, or remove them with an empty "+vipGroups)
	case r.hasVIPSecurityGroups(), r.needsEmptyAllowedCIDRs(ranges):
		l.Settings.AllowedCIDRs = []string{}
	}
	r.preserveNames(&l)
	return []tree.Listener{l}
}
