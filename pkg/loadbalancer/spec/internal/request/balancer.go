package request

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/address"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/spec/internal/port"
)

// readClass returns the load balancer class that the Service specifies, or an empty class. It never returns nil.
func (r *reader) readClass(in Input) *config.LoadBalancerClass {
	name := r.Scope().Text(setting.Class, "")
	if name.Value == "" {
		return &config.LoadBalancerClass{}
	}
	if found := in.Classes[name.Value]; found != nil {
		return found
	}
	advice := fmt.Sprintf("cloud.conf has no class; add [LoadBalancerClass %q] to it", text.Short(name.Value))
	if known := slices.Sorted(maps.Keys(in.Classes)); len(known) > 0 {
		advice = "use " + config.Alternatives(known) + ", or add it to cloud.conf"
	}
	r.Reject(name.Key, name.Value, "is not a class in cloud.conf", advice)
	return &config.LoadBalancerClass{}
}

// readCreation reads the settings that are fixed when the load balancer is created.
func readCreation(s annotation.Scope, conf *config.LoadBalancer, class *config.LoadBalancerClass) address.Creation {
	result := address.Creation{
		Provider: s.Text(setting.Provider, ""),
		Flavor:   s.UUID(setting.FlavorID, cmp.Or(class.FlavorID, conf.FlavorID)),
		Zone:     s.Text(setting.Zone, cmp.Or(class.AvailabilityZone, conf.AvailabilityZone)),
	}
	result.Provider.Value = cmp.Or(result.Provider.Value, class.LBProvider, conf.LBProvider)
	if f := s.Text(setting.FlavorID, ""); f.Key != "" && f.Value == "" {
		result.Flavor.Value = "" // an empty annotation overrides the flavor in cloud.conf
	}
	return result
}

// readVIPGroups reads the security groups of the VIP port. If the annotation was removed, the list is empty.
func readVIPGroups(s annotation.Scope) setting.Value[[]string] {
	groups := s.UUIDs(setting.VIPGroups)
	if groups.Key == "" && s.WasApplied(setting.VIPGroups) {
		return setting.Value[[]string]{Value: []string{}, Key: setting.Prefix + setting.VIPGroups}
	}
	return groups
}

// Metrics holds the settings of the listener that serves the load balancer's metrics.
type Metrics struct {
	Port   setting.Value[int] // 0 if no listener is requested
	Ranges setting.Value[[]netip.Prefix]
}

func readMetrics(s annotation.Scope, service *v1.Service) Metrics {
	result := Metrics{Port: s.Int(setting.PromPort, 0), Ranges: s.CIDRs(setting.PromRanges)}
	switch {
	case result.Port.Key == "" && result.Ranges.Key != "":
		s.Reject(result.Ranges.Key, "", "has no effect without prometheus-port", "set prometheus-port too, or remove it")
	case result.Port.Value > 0 && len(result.Ranges.Value) == 0:
		s.Reject(result.Port.Key, strconv.Itoa(result.Port.Value), "needs prometheus-source-ranges: metrics are not public by default", "list the ranges that may read them, such as 10.0.0.0/8; 0.0.0.0/0 allows all")
	}
	for _, p := range service.Spec.Ports {
		if int(p.Port) == result.Port.Value && port.IsTCP(p) {
			s.Reject(result.Port.Key, strconv.Itoa(result.Port.Value), "is a port of the Service", "choose another one")
		}
	}
	return result
}
