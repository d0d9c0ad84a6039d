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

func (s scope) prometheus(service *v1.Service) prometheusIntent {
	w := prometheusIntent{port: s.integer(promPort, 0), ranges: s.cidrs(promRanges)}
	switch {
	case w.port.key == "" && w.ranges.key != "":
		s.reject(w.ranges.key, "", "has no effect without prometheus-port", "set prometheus-port too, or remove it")
	case w.port.value > 0 && len(w.ranges.value) == 0:
		s.reject(w.port.key, strconv.Itoa(w.port.value), "needs prometheus-source-ranges: metrics are not public by default", "list the ranges that may read them, such as 10.0.0.0/8; 0.0.0.0/0 allows all")
	}
	for _, p := range service.Spec.Ports {
		if int(p.Port) == w.port.value && isTCP(p) {
			s.reject(w.port.key, strconv.Itoa(w.port.value), "is a port of the Service", "choose another one")
		}
	}
	return w
}

// metricsListener returns the desired Prometheus listener, or nil if it is not requested or not supported.
func (r *resolver) metricsListener() []tree.Listener {
	if r.prometheus.port.value == 0 {
		return nil
	}
	if !r.caps.Has(tree.PrometheusListeners) {
		r.notice(SettingNotSupported, "%s", r.noEffect(promPort, r.prometheus.port.key))
		return nil
	}
	l := tree.Listener{
		Name: owner.PartName("listener", len(r.ports), r.name), Tags: []string{r.name},
		Protocol: tree.Prometheus, Port: r.prometheus.port.value,
	}
	ranges := rangesIntent(r.prometheus.ranges)
	l.Settings.AllowedCIDRs = lists.Map(ranges.of(r.vipFamilies...), netip.Prefix.String)
	switch {
	case len(l.Settings.AllowedCIDRs) == 0:
		r.reject(Prefix+promRanges, "", "has no range in an IP family of the load balancer", "add a range in an IP family of the load balancer")
	case r.hasVIPGroups() && ranges.restricted(r.vipFamilies...):
		r.reject(Prefix+promRanges, "", "cannot be used together with security groups on the VIP port", "restrict the sources in those groups and use 0.0.0.0/0 (and ::/0) here, or remove them with an empty "+vipGroups)
	case r.hasVIPGroups(), r.openWithoutCIDRs(ranges):
		l.Settings.AllowedCIDRs = []string{}
	}
	r.keepNames(&l)
	return []tree.Listener{l}
}
