package address

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/tree"
)

// Published returns the load balancer's VIPs, in the order of the Service's IP families. For an external
// Service, the floating IP replaces the IPv4 VIP. It returns nil while a Service that owns its load balancer waits for
// its floating IP.
func Published(r Request, desired tree.Desired, actual tree.Actual) []string {
	if actual.Balancer == nil {
		return nil
	}
	var all []string
	public := attachedFloatingIPAddress(desired, actual)
	for _, vip := range actual.Balancer.VIPs() {
		switch {
		case vip.Address == "":
		case r.Internal || ips.FamilyOf(vip.Address) != v1.IPv4Protocol:
			all = append(all, vip.Address)
		case public == "" && desired.FloatingIP != nil && desired.FloatingIP.NetworkID != "" && actual.Owned:
			return nil
		default:
			all = append(all, cmp.Or(public, vip.Address))
		}
	}
	slices.SortStableFunc(all, func(a, b string) int { return r.familyRank(a) - r.familyRank(b) })
	// Omit addresses of an IP family that the Service no longer has, because the members of that family are removed.
	if firstUnwanted := slices.IndexFunc(all, func(a string) bool { return r.familyRank(a) == len(r.Families) }); firstUnwanted > 0 {
		all = all[:firstUnwanted]
	}
	return all
}

// familyRank returns the index of the address's family in the Service's IP families. Other families rank last.
func (r Request) familyRank(address string) int {
	if i := slices.Index(r.Families, ips.FamilyOf(address)); i >= 0 {
		return i
	}
	return len(r.Families)
}

// attachedFloatingIPAddress returns the floating IP that is attached to the VIP port, or "". If there are several, it
// prefers the requested address, and then the address in the Service's status.
func attachedFloatingIPAddress(desired tree.Desired, actual tree.Actual) string {
	all := lists.Map(lists.Filter(actual.FloatingIPs, actual.Balancer.Behind), func(f tree.FloatingIP) string { return f.Address })
	if desired.FloatingIP != nil && slices.Contains(all, desired.FloatingIP.Address) {
		return desired.FloatingIP.Address
	}
	if slices.Contains(all, desired.KnownAddress) {
		return desired.KnownAddress
	}
	return cmp.Or(all...)
}

// IngressStyle says how the Service's status presents an address.
type IngressStyle struct {
	// IPMode is the value of the ip-mode annotation, or "".
	IPMode string
	// ProxyProtocol and TerminatesTLS are true if any port does that.
	ProxyProtocol, TerminatesTLS bool
	// UseHostname and HostnameSuffix are the settings enable-ingress-hostname and ingress-hostname-suffix.
	UseHostname    bool
	HostnameSuffix string
}

// Ingress returns the status entry for one address. kube-proxy normally sends traffic for that address directly to
// the pods, bypassing the load balancer. With the PROXY protocol, the pods would then miss the header, and with TLS
// termination, clients would get plain HTTP. In these cases, the entry prevents the bypass with IP mode Proxy or a
// hostname, unless the Service specifies an IP mode.
func (s IngressStyle) Ingress(address string) v1.LoadBalancerIngress {
	if s.ProxyProtocol && s.UseHostname && s.IPMode == "" {
		return v1.LoadBalancerIngress{Hostname: dnsLabel(address) + "." + strings.TrimPrefix(s.HostnameSuffix, ".")}
	}
	mode := v1.LoadBalancerIPModeVIP
	if s.IPMode == "proxy" || (s.ProxyProtocol || s.TerminatesTLS) && s.IPMode == "" {
		mode = v1.LoadBalancerIPModeProxy
	}
	return v1.LoadBalancerIngress{IP: address, IPMode: &mode}
}

// dnsLabel formats an address for use in a DNS name. An IPv6 address is fully expanded and written with hyphens,
// because a DNS label cannot contain colons or begin with a hyphen.
func dnsLabel(text string) string {
	address, err := netip.ParseAddr(text)
	if err != nil || address.Is4() {
		return text
	}
	return strings.ReplaceAll(address.StringExpanded(), ":", "-")
}
