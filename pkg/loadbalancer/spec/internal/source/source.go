// Package source describes the source ranges of a Service, and recognizes the restrictions to internal clients that the
// controller has applied.
package source

import (
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/tree"
)

// Ranges holds the sorted source ranges of a Service. An empty list allows all clients.
type Ranges setting.Value[[]netip.Prefix]

// Field is the field of a Service that lists its source ranges.
const Field = "spec.loadBalancerSourceRanges"

// FromAllowedCIDRs converts the allowed CIDRs of a listener to source ranges.
func FromAllowedCIDRs(cidrs []string) Ranges {
	return Ranges{Value: access.Listed(cidrs)}
}

// Clients returns the clients that the source ranges admit.
func (r Ranges) Clients() access.Clients {
	if len(r.Value) == 0 {
		return access.All()
	}
	return r.Value
}

// BlocksSomeClients reports whether the ranges block some clients of the given IP families. Note that 0.0.0.0/0 alone
// blocks all IPv6 clients, and ::/0 alone blocks all IPv4 clients.
func (r Ranges) BlocksSomeClients(families ...v1.IPFamily) bool {
	return !r.Clients().HasAll(families...)
}

// ForFamilies returns the source ranges of the given IP families, or their /0 prefixes if the Service has no
// ranges. The result is empty if all ranges belong to another family. That allows no client, and must never be treated
// as allowing all.
func (r Ranges) ForFamilies(families ...v1.IPFamily) []netip.Prefix {
	return r.Clients().In(families...)
}

// CIDRs returns the result of ForFamilies in the format of a listener's allowed CIDRs.
func (r Ranges) CIDRs(families ...v1.IPFamily) []string {
	return lists.Map(r.ForFamilies(families...), netip.Prefix.String)
}

// HasIPv6Internet reports whether one of the ranges stands for the whole IPv6 internet.
func HasIPv6Internet(clients access.Clients) bool {
	return slices.ContainsFunc(clients, ips.IPv6Internet)
}

// ListsPrivateIPv4Ranges reports whether the clients look like the controller's restriction to internal IPv4 clients.
func ListsPrivateIPv4Ranges(clients access.Clients) bool {
	return !slices.ContainsFunc(ips.PrefixesOfFamily(neutron.PrivateRanges, v1.IPv4Protocol), func(p netip.Prefix) bool { return !slices.Contains(clients, p) })
}

// AllowsOnlyInternalIPv6Clients reports whether the listener's allowed CIDRs look like the controller's restriction to
// internal clients: they contain all private IPv6 ranges, but no internet-wide range. It is false for the Prometheus
// listener.
func AllowsOnlyInternalIPv6Clients(l *tree.Listener) bool {
	allowed := FromAllowedCIDRs(l.Settings.AllowedCIDRs)
	missing := func(p netip.Prefix) bool { return !slices.Contains(allowed.Value, p) }
	allowsPrivate := !slices.ContainsFunc(ips.PrefixesOfFamily(neutron.PrivateRanges, v1.IPv6Protocol), missing)
	return allowsPrivate && !HasIPv6Internet(allowed.Clients()) && l.Protocol != tree.Prometheus
}

// RestrictsIPv4 reports whether the settings say that the Service's ports allow only internal clients, except for those in
// OpenIPv4Ports.
func RestrictsIPv4(settings *stored.Settings) bool {
	return settings.OpenIPv4Ports.HasValue() && !settings.OpenIPv4Ports.Is(stored.Unrestricted)
}
