package spec

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/tree"
)

// Status returns the load balancer status of the Service, with its addresses in the order of its IP families. The
// status is empty while there is no address to publish. In particular, an external Service that owns its load balancer
// does not publish its private VIP while it waits for a floating IP.
func (intent Intent) Status(desired tree.Desired, actual tree.Actual) *v1.LoadBalancerStatus {
	if actual.Balancer != nil && intent.hostname != "" {
		return &v1.LoadBalancerStatus{Ingress: []v1.LoadBalancerIngress{{Hostname: intent.hostname}}}
	}
	intent = intent.withEffectiveProtocols(desired, actual)
	status := &v1.LoadBalancerStatus{}
	for _, address := range intent.addressesToPublish(desired, actual) {
		status.Ingress = append(status.Ingress, intent.buildIngress(address))
	}
	return status
}

// Address returns the first IP address of the Service, even if its status has a hostname instead. It returns "" while
// there is no address.
func (intent Intent) Address(desired tree.Desired, actual tree.Actual) string {
	return cmp.Or(intent.addressesToPublish(desired, actual)...)
}

// addressesToPublish returns the load balancer's VIPs, in the order of the Service's IP families. For an external
// Service, the floating IP replaces the IPv4 VIP. It returns nil while a Service that owns its load balancer waits for
// its floating IP.
func (intent Intent) addressesToPublish(desired tree.Desired, actual tree.Actual) []string {
	if actual.Balancer == nil {
		return nil
	}
	var all []string
	public := attachedFloatingIPAddress(desired, actual)
	for _, vip := range actual.Balancer.VIPs() {
		switch {
		case vip.Address == "":
		case intent.internal || ips.FamilyOf(vip.Address) != v1.IPv4Protocol:
			all = append(all, vip.Address)
		case public == "" && desired.FloatingIP != nil && desired.FloatingIP.NetworkID != "" && actual.Owned:
			return nil
		default:
			all = append(all, cmp.Or(public, vip.Address))
		}
	}
	slices.SortStableFunc(all, func(a, b string) int { return intent.familyRank(a) - intent.familyRank(b) })
	// Omit addresses of an IP family that the Service no longer has, because the members of that family are removed.
	if firstUnwanted := slices.IndexFunc(all, func(a string) bool { return intent.familyRank(a) == len(intent.families) }); firstUnwanted > 0 {
		all = all[:firstUnwanted]
	}
	return all
}

// familyRank returns the index of the address's family in the Service's IP families. Other families rank last.
func (intent Intent) familyRank(address string) int {
	if i := slices.Index(intent.families, ips.FamilyOf(address)); i >= 0 {
		return i
	}
	return len(intent.families)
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

// buildIngress returns the status entry for one address. kube-proxy normally sends traffic for that address directly to
// the pods, bypassing the load balancer. With the PROXY protocol, the pods would then miss the header, and with TLS
// termination, clients would get plain HTTP. In these cases, the entry prevents the bypass with IP mode Proxy or a
// hostname, unless the Service specifies an IP mode.
func (intent Intent) buildIngress(address string) v1.LoadBalancerIngress {
	proxied := slices.ContainsFunc(intent.ports, func(p port.Port) bool { return p.PoolProtocol == tree.Proxy || p.PoolProtocol == tree.ProxyV2 })
	if proxied && intent.config.EnableIngressHostname && intent.ipMode == "" {
		return v1.LoadBalancerIngress{Hostname: dnsLabel(address) + "." + strings.TrimPrefix(intent.config.IngressHostnameSuffix, ".")}
	}
	mode := v1.LoadBalancerIPModeVIP
	if intent.ipMode == "proxy" || (proxied || port.AnyTerminatesTLS(intent.ports)) && intent.ipMode == "" {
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

// withEffectiveProtocols returns a copy of the intent with the protocols and IP mode from which to build the Service's
// status. They can differ from what the annotations request, for example if a protocol was set directly in Octavia.
func (intent Intent) withEffectiveProtocols(desired tree.Desired, actual tree.Actual) Intent {
	intent = intent.withManualSettingsFromActual(actual)
	intent.ports = slices.Clone(intent.ports)
	needsProxy := false
	for _, p := range lists.Pointers(intent.ports) {
		l := desired.Balancer.Listener(p.Key)
		if l != nil && l.Pool != nil && len(p.Secrets) == 0 {
			p.ListenerProtocol = l.Protocol
			p.PoolProtocol = l.Pool.Protocol
		}
		needsProxy = needsProxy || p.PoolProtocol.IsProxy() || len(p.Secrets) > 0
	}
	if intent.manualSettings.HasServiceWideValue(setting.IPMode) && !needsProxy {
		intent.ipMode = "vip"
	}
	return intent
}
