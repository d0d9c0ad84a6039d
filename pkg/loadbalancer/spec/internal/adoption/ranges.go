package adoption

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/source"
	"underlay/pkg/loadbalancer/tree"
)

// manualRanges tracks allowed CIDRs that an operator maintains directly in Octavia, on a load balancer that another
// controller created. It applies only to a Service without source ranges.
//
// The CIDRs are saved in the load-balancer-settings annotation. If the operator changes a listener's CIDRs and they
// still block some clients, the controller saves the new list. If they allow all clients, it writes the saved list back
// to the listener.
type manualRanges struct {
	balancer *Balancer
	last     *stored.Settings
	// allowed maps each restricted port to its comma-separated CIDRs. It includes ports just removed from the Service.
	allowed map[string]string
	// previous and current map each port to its NodePort (or 0), before and after the latest edit of the Service.
	previous, current map[string]int
}

// updateRanges adds to saved the allowed CIDRs that were set directly in Octavia. allowed holds the CIDRs that the last
// reconcile saved, by port. It modifies both.
func updateRanges(r *Request, b *Balancer, saved stored.ManualSettings, allowed map[string]string) {
	own := b.Listeners.Existing
	if maps.Copy(allowed, saved.AllowedCIDRsByPort()); !own.Adopted && len(allowed) == 0 {
		return
	}
	m := manualRanges{balancer: b, last: r.LastApplied, allowed: allowed, previous: r.LastApplied.NotedPorts.Value().ByPort(), current: map[string]int{}}
	for _, p := range lists.Pointers(r.Ports) {
		m.current[p.Key.String()] = int(p.Spec.NodePort)
	}
	m.readNodePortsAndCIDRs()
	for _, p := range lists.Pointers(r.Ports) {
		cidrs := m.allowed[p.Key.String()]
		if own.ByKey[p.Key] == nil {
			cidrs = cmp.Or(m.inheritedCIDRs(p.Key.String()), cidrs)
		}
		if cidrs != "" && !r.specifies(p, stored.SourceRanges) {
			saved[stored.ManualSettingKey{Name: stored.SourceRanges, Port: p.Key.String()}] = cidrs
		}
	}
}

// readNodePortsAndCIDRs updates m from the existing listeners. It fills in the NodePorts that m.previous lacks, and
// stores in m.allowed any allowed CIDRs that an operator set.
func (m manualRanges) readNodePortsAndCIDRs() {
	// If this controller might have written the allowed CIDRs, they must not be saved as an operator's setting.
	mayAllBeOwn := m.balancer.Exposed || m.last.ControllerWroteAllowedCIDRs(m.balancer.ListenersCanRestrictClients)
	for _, l := range m.balancer.Listeners.Existing.Listeners {
		if l.Protocol == tree.Prometheus {
			continue
		}
		port := l.Key().String()
		nodePort := 0
		if l.Pool != nil && len(l.Pool.Members) > 0 {
			nodePort = l.Pool.Members[0].Port
		}
		m.previous[port] = cmp.Or(m.previous[port], nodePort)
		byController := mayAllBeOwn || m.controllerRestrictedIPv6(l) || m.controllerRestrictedIPv4(l)
		if m.balancer.blocksSomeClients(l) && !byController {
			m.allowed[port] = strings.Join(l.Settings.AllowedCIDRs, ",")
		}
	}
}

// controllerRestrictedIPv6 reports whether the controller, rather than an operator, set the listener's allowed CIDRs to
// block the IPv6 internet.
func (m manualRanges) controllerRestrictedIPv6(l *tree.Listener) bool {
	saved, actual := source.FromAllowedCIDRs(setting.SplitCommas(m.allowed[l.Key().String()])), source.FromAllowedCIDRs(l.Settings.AllowedCIDRs)
	needsRestriction := m.last.GlobalIPv6.Is(stored.Confined) && source.HasIPv6Internet(saved.Clients())
	restrictsIPv4 := slices.Contains(m.balancer.VIPFamilies, v1.IPv4Protocol) && actual.BlocksSomeClients(v1.IPv4Protocol)
	editedIPv4 := restrictsIPv4 && !slices.Equal(actual.ForFamilies(v1.IPv4Protocol), saved.ForFamilies(v1.IPv4Protocol))
	return needsRestriction && source.AllowsOnlyInternalIPv6Clients(l) && !editedIPv4
}

// controllerRestrictedIPv4 reports whether the controller, rather than an operator, set the listener's allowed CIDRs to
// block the IPv4 internet.
func (m manualRanges) controllerRestrictedIPv4(l *tree.Listener) bool {
	port := l.Key().String()
	if !source.RestrictsIPv4(m.last) || slices.Contains(m.last.OpenIPv4Ports.Value().Items(), port) || m.allowed[port] != "" {
		return false
	}
	return source.ListsPrivateIPv4Ranges(access.Listed(l.Settings.AllowedCIDRs))
}

// inheritedCIDRs returns the allowed CIDRs that a port without a listener inherits from another port, or "". This keeps
// a renumbered or added port from being open to all clients. The CIDRs come from the first of these that exists:
//   - a port that had the same NodePort, because this is that port with a new number
//   - if the port is new, a port that was removed from the Service
//   - if the port is new, the previous ports, provided that they all have the same CIDRs
func (m manualRanges) inheritedCIDRs(port string) string {
	if renumbered := findOtherPortByNodePort(m.previous, port, m.current[port]); renumbered != "" {
		return m.allowed[renumbered]
	}
	if _, existed := m.previous[port]; existed || m.allowed[port] != "" {
		return ""
	}
	for _, old := range slices.Sorted(maps.Keys(m.allowed)) {
		if _, remains := m.current[old]; !remains && findOtherPortByNodePort(m.current, old, m.previous[old]) == "" {
			return m.allowed[old]
		}
	}
	distinct := lists.Unique(lists.Map(slices.Collect(maps.Keys(m.previous)), func(old string) string { return m.allowed[old] }))
	if knownToBeNew := m.last.NotedPorts.HasValue(); knownToBeNew && len(distinct) == 1 {
		return distinct[0]
	}
	return ""
}

// findOtherPortByNodePort returns another Service port that has the given NodePort and the same transport protocol as
// port, or "". Ports are written like "TCP/80", and all maps each one to its NodePort.
func findOtherPortByNodePort(all map[string]int, port string, nodePort int) string {
	transport, _, _ := strings.Cut(port, "/")
	for _, other := range slices.Sorted(maps.Keys(all)) {
		if nodePort != 0 && all[other] == nodePort && other != port && strings.HasPrefix(other, transport) {
			return other
		}
	}
	return ""
}

// NotedPorts returns the entry of the load-balancer-settings annotation that has each port's NodePort. It is empty unless
// an operator set allowed CIDRs directly in Octavia. When the user changes a port's number, a later reconcile recognizes
// the port by its NodePort, and keeps its allowed CIDRs.
func NotedPorts(ports []port.Port, manual stored.ManualSettings) (entry stored.Entry[stored.NodePorts]) {
	if len(manual.AllowedCIDRsByPort()) > 0 {
		entry.Set(stored.NodePortsOf(lists.Map(ports, func(p port.Port) stored.NodePort {
			return stored.NodePort{Port: p.Key.String(), Number: int(p.Spec.NodePort)}
		})))
	}
	return entry
}
