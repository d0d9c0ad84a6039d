package spec

import (
	"fmt"
	"net/netip"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/source"
)

// describeClientLimit returns the value of tree.Desired.ClientLimit. admitPorts must have run.
func (r *resolver) describeClientLimit() string {
	var places []string
	limited := lists.Filter(lists.Pointers(r.ports), func(p *port.Port) bool {
		_, manual := r.manualSettings.ValueForPort(p.Key, stored.SourceRanges)
		return r.ipv4Restriction.appliesTo(p) && !manual
	})
	switch {
	case len(limited) == 0 || !r.listenersCanRestrictClients() && !r.managedGroupEnforcesRanges():
	case r.publicIPv4Network() != "":
		places = append(places, "its public IPv4 address")
	case r.anyNodePublic || r.checksPublicNodePorts():
		places = append(places, "the public addresses of its nodes")
	}
	if len(places) > 0 && len(limited) < len(r.ports) {
		ports := lists.Map(limited, func(p *port.Port) string { return p.Key.String() })
		places[0] += " (ports " + strings.Join(lists.Abridged(ports, 5), ", ") + ")"
	}
	if !r.hasSourceRanges && r.restrictsIPv6() {
		places = append(places, "its global IPv6 address")
	}
	if len(places) == 0 || r.facts.NoSecurityGroups {
		return ""
	}
	all := lists.Map(source.Ranges{}.ForFamilies(r.vipFamilies...), netip.Prefix.String)
	return fmt.Sprintf("the Service is internal, so Underlay allows only private ranges, the project's subnets and the cluster's pods at %s; "+
		"to choose the clients, set %s, with %s for all", strings.Join(places, " and at "), source.Field, strings.Join(all, " and "))
}

// LimitsClients reports whether the last reconcile limited the clients of an IP family on some port of the Service, beyond what
// its source ranges request.
func LimitsClients(service *v1.Service, family v1.IPFamily) bool {
	last := Input{Service: service}.lastApplied()
	if family == v1.IPv4Protocol {
		return source.RestrictsIPv4(&last)
	}
	return last.GlobalIPv6.Is(stored.Confined) || last.ConfinedPorts.HasValue()
}
