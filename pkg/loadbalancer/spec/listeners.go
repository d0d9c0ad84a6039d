package spec

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"underlay/internal/owner"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/tree"
)

// listeners gives each port its listener, pool, members and monitor.
func (r *resolver) listeners() {
	var all []tree.Listener
	for i := range r.ports {
		p := new(r.ports[i])
		if !r.supported(p) { // the Service is refused, and the port's members still follow the nodes
			p.listener, p.pool, p.secrets = p.key.Transport, p.key.Transport, nil
		}
		if len(p.secrets) > 0 && !r.setCertificates(p) {
			continue
		}
		l := tree.Listener{Name: p.listenerName, Protocol: p.listener, Port: p.key.Port, Settings: r.settings(p)}
		l.Pool = &tree.Pool{Name: p.poolName, Protocol: p.pool, Settings: r.poolSettings(p)}
		if !r.keepsUnmonitored(p) {
			l.Pool.Monitor = p.healthMonitor(p.healthCheckPort(r.checkPort), r.caps)
		} else if p.healthCheckPort(r.checkPort) != 0 {
			r.desired.Balancer.Tags = append(r.desired.Balancer.Tags, owner.UnwatchedTag)
		}
		r.noticeMonitor(p, l.Pool.Monitor)
		l.Pool.Members = r.members.of(p, l.Pool.Monitor)
		if r.caps.Has(tree.Tags) {
			l.Tags, l.Pool.Tags = []string{r.name}, []string{r.name}
		}
		r.keepNames(&l)
		all = append(all, l)
	}
	all = append(all, r.metricsListener()...)
	slices.SortFunc(all, func(a, b tree.Listener) int { return a.Key().Compare(b.Key()) })
	for i := 1; i < len(all); i++ {
		if all[i].Key() == all[i-1].Key() {
			r.reject("spec.ports", all[i].Key().String(), "is listed twice", "Octavia allows one listener per port and transport (TCP, UDP, SCTP); use another port")
		}
	}
	r.desired.Balancer.Listeners = all
}

// actualListener is the existing listener of a port, or nil.
func (r *resolver) actualListener(p *portIntent) *tree.Listener {
	if r.facts.Balancer == nil {
		return nil
	}
	return r.facts.Balancer.Listener(p.key)
}

// keepNames keeps the existing names of the Service's parts, and leaves an untagged pool untagged: the names carry the
// same information, and each change would be a call that blocks other changes in Octavia. A pool that neither its name
// nor a tag identifies is not adopted, so its replacement needs both.
func (r *resolver) keepNames(l *tree.Listener) {
	if r.facts.Balancer == nil {
		return
	}
	actual := r.facts.Balancer.Listener(l.Key())
	if actual == nil || !slices.Contains(actual.Tags, r.name) && !strings.HasSuffix(actual.Name, "_"+r.name) {
		return
	}
	l.Name = cmp.Or(actual.Name, l.Name)
	if l.Pool != nil && actual.Pool != nil && (len(actual.Pool.Tags) > 0 || r.namesService(actual.Pool.Name)) {
		r.keepPoolNames(l, actual.Pool)
	}
}

func (r *resolver) keepPoolNames(l *tree.Listener, actual *tree.Pool) {
	if key, taken := r.poolKeys[actual.Name]; actual.Name != "" && (!taken || key == l.Key()) { // no two pools of a tree have one name
		l.Pool.Name = actual.Name
	}
	if len(actual.Tags) == 0 && actual.Protocol == l.Pool.Protocol {
		l.Pool.Tags = nil
	}
}

// namesService reports whether the name of a pool shows it to be the Service's.
func (r *resolver) namesService(name string) bool {
	whose := owner.BalancerOfPartName(name)
	return whose == r.name || whose == owner.LegacyBalancerName(r.service) || owner.IsLegacyPoolName(name)
}

// supported rejects a port whose protocols are not supported.
func (r *resolver) supported(p *portIntent) bool {
	before := len(r.problems)
	where := "port " + cmp.Or(p.port.Name, p.key.String())
	if p.key.Transport == tree.SCTP && !r.caps.Has(tree.SCTPListeners) {
		r.reject(where, "SCTP", "needs Octavia 2.23, but this is "+r.describeOctavia(), "remove the port")
	}
	if p.pool == tree.ProxyV2 && r.caps.Has(tree.Layer7) && !r.caps.Has(tree.ProxyV2Pools) {
		r.rejectUnsupported(proxyProtocol, p.requestedBy[proxyProtocol])
	}
	if !r.caps.Has(tree.Layer7) && (p.listener != p.key.Transport || p.pool != p.key.Transport) {
		asked := false
		for _, name := range []string{tlsContainer, forwardedFor, proxyProtocol} {
			if key := p.requestedBy[name]; key != "" {
				r.rejectUnsupported(name, key)
				asked = true
			}
		}
		if !asked {
			r.reject(where, string(p.listener), "is not supported by the provider "+text.Short(r.caps.Provider)+", which only forwards TCP, UDP and SCTP", "choose protocol tcp, or another provider")
		}
	}
	return len(r.problems) == before
}

// limits handles the settings that this API version or provider may not support. Security settings are rejected; all
// others are omitted.
var limits = []struct {
	name  string
	needs tree.Feature
	guard bool
	clear func(*tree.ListenerSettings)
}{
	{clientData, tree.Timeouts, false, func(s *tree.ListenerSettings) { s.TimeoutClientData = nil }},
	{memberConnect, tree.Timeouts, false, func(s *tree.ListenerSettings) { s.TimeoutMemberConnect = nil }},
	{memberData, tree.Timeouts, false, func(s *tree.ListenerSettings) { s.TimeoutMemberData = nil }},
	{tcpInspect, tree.Timeouts, false, func(s *tree.ListenerSettings) { s.TimeoutTCPInspect = nil }},
	{alpnProtocols, tree.ALPN, false, func(s *tree.ListenerSettings) { s.ALPNProtocols = nil }},
	{tlsVersions, tree.TLSVersions, true, func(s *tree.ListenerSettings) { s.TLSVersions = nil }},
	{tlsCiphers, tree.TLSCiphers, true, func(s *tree.ListenerSettings) { s.TLSCiphers = nil }},
	{hstsMaxAge, tree.HSTSHeader, true, func(s *tree.ListenerSettings) { s.HSTS = nil }},
}

func (r *resolver) settings(p *portIntent) tree.ListenerSettings {
	s := p.settings
	for _, l := range limits {
		if r.caps.Has(l.needs) {
			continue
		}
		l.clear(&s)
		if key := p.requestedBy[l.name]; key != "" && l.guard {
			r.rejectUnsupported(l.name, key)
		} else {
			r.ignoreUnsupported(l.name, key)
		}
	}
	r.checkCiphers(p)
	s.AllowedCIDRs = r.allowed()
	return s
}

// allowed returns the allowed source ranges of a listener, nil if the listener cannot enforce them. A Service that is
// already served continues without enforcement, as it did with openstack-cloud-controller-manager; a new one is
// rejected.
func (r *resolver) allowed() []string {
	switch {
	case r.hasVIPGroups() && r.caps.Has(tree.AllowedCIDRs):
		return []string{}
	case r.caps.Has(tree.AllowedCIDRs):
		ranges := r.ranges.of(r.vipFamilies)
		if len(ranges) == 0 {
			r.reject(r.ranges.key, "", "has no range in an IP family of the load balancer, so no client could connect", "add a range of such a family")
		}
		return texts(ranges)
	case !r.ranges.restricted(r.vipFamilies) || r.groupEnforces():
	case r.served:
		r.notice(SettingNotSupported, "%s is not enforced, so any client can connect: it needs %s, but this is %s", r.ranges.key, needs(sourceRanges), r.describeOctavia())
	default:
		r.reject(r.ranges.key, "", "cannot be enforced: it needs "+needs(sourceRanges)+", but this is "+r.describeOctavia(), "remove it, or choose another provider with lb-provider")
	}
	return nil
}

// groupEnforces reports whether the nodes' managed security group sees client addresses, and so enforces the ranges.
func (r *resolver) groupEnforces() bool {
	return r.caps.Provider == tree.OVN && r.config.ManageSecurityGroups
}

func (r *resolver) poolSettings(p *portIntent) tree.PoolSettings {
	s := tree.PoolSettings{Method: new(r.method(p)), Persistence: &tree.Persistence{}}
	r.affinity(p, &s)
	if p.tlsToMembers == nil {
		return s
	}
	if r.caps.Has(tree.MemberTLS) {
		s.TLSEnabled = p.tlsToMembers
	} else if *p.tlsToMembers {
		r.rejectUnsupported(tlsToMembers, p.requestedBy[tlsToMembers])
	}
	return s
}

// method returns the requested algorithm, or one that the provider supports: a Service may use another provider than
// cloud.conf, and a load balancer one that was configured earlier.
func (r *resolver) method(p *portIntent) string {
	const ovns, usual = "SOURCE_IP_PORT", "ROUND_ROBIN"
	wanted := p.method.value
	others := p.method.key == "" && r.config.LBProvider == tree.OVN && r.caps.Provider != tree.OVN
	switch {
	case r.caps.Provider == tree.OVN && wanted != ovns:
		if p.method.key != "" {
			r.notice(SettingNotSupported, "%s has no effect: the provider ovn supports only SOURCE_IP_PORT", p.method.key)
		}
		return ovns
	case wanted == ovns && (others || !r.caps.SourceIPPort()):
		if p.method.key != "" {
			r.notice(SettingNotSupported, "%s has no effect: SOURCE_IP_PORT is not supported by %s, so ROUND_ROBIN is used", p.method.key, r.describeOctavia())
		}
		return usual
	default:
		return wanted
	}
}

// keepsUnmonitored reports whether the port's pool came from another controller without a health monitor, for a Service
// that would have needed one then, and none is requested. If the nodes' security groups allow the load balancer only on
// the NodePorts, a monitor would mark every member as down.
func (r *resolver) keepsUnmonitored(p *portIntent) bool {
	asked := p.monitor.enabled.value || p.monitor.enabled.key != ""
	if r.facts.Balancer == nil || !r.caps.Has(tree.Tags) || r.config.ManageSecurityGroups || asked {
		return false
	}
	if !r.facts.Shared && r.isAdopted(r.facts.Balancer.Tags) {
		return false // it was not needed when the load balancer was taken over
	}
	l := r.facts.Balancer.Listener(p.key)
	return l != nil && l.Pool != nil && l.Pool.Protocol == p.pool && l.Pool.MonitorID == "" && isForeignPool(l.Pool)
}

// isAdopted reports whether this controller took the load balancer over, and left no pool unwatched.
func (r *resolver) isAdopted(tags []string) bool {
	return slices.ContainsFunc(tags, r.cluster.IsTag) && !slices.Contains(tags, owner.UnwatchedTag)
}

// isForeignPool reports whether another controller created the pool.
func isForeignPool(p *tree.Pool) bool { return len(p.Tags) == 0 || owner.IsLegacyPoolName(p.Name) }

// noticeMonitor adds a notice where no monitor is possible, and where traffic to nodes
// without a pod is lost.
func (r *resolver) noticeMonitor(p *portIntent, monitor *tree.Monitor) {
	if monitor == nil && p.monitor.enabled.value {
		r.notice(SettingNotSupported, "port %s has no health monitor: the provider %s does not support one for %s", p.key, text.Short(r.caps.Provider), p.key.Transport)
	}
	if p.healthCheckPort(r.checkPort) == 0 || monitor != nil && monitor.Type == "HTTP" {
		return
	}
	why := "annotation " + p.monitor.enabled.key + " turns the health monitor off"
	switch {
	case !canProbeKubeProxy(p.key.Transport, r.caps):
		why = "health monitors of " + r.describeOctavia() + " cannot probe healthCheckNodePort"
	case r.keepsUnmonitored(p):
		why = fmt.Sprintf("another controller created its pool without a health monitor, and none is added; allow the load balancer to reach the nodes' TCP port %d "+
			"(healthCheckNodePort), then set annotation %s: \"true\"", r.checkPort, Prefix+enableMonitor)
	}
	r.notice(UnwatchedTraffic, "port %s: %s, so traffic to nodes without a pod may be lost", p.key, why)
}

// metricsListener serves the load balancer's metrics.
func (r *resolver) metricsListener() []tree.Listener {
	if r.prometheus.port.value == 0 {
		return nil
	}
	if !r.caps.Has(tree.PrometheusListeners) {
		r.ignoreUnsupported(promPort, r.prometheus.port.key)
		return nil
	}
	l := tree.Listener{
		Name: owner.PartName("listener", len(r.ports), r.name), Tags: []string{r.name},
		Protocol: tree.Prometheus, Port: r.prometheus.port.value,
	}
	ranges := rangesIntent{prefixes: r.prometheus.ranges}
	l.Settings.AllowedCIDRs = texts(ranges.of(r.vipFamilies))
	switch {
	case len(l.Settings.AllowedCIDRs) == 0:
		r.reject(Prefix+promRanges, "", "has no range in an IP family of the load balancer", "add a range of such a family")
	case r.hasVIPGroups() && ranges.restricted(r.vipFamilies):
		r.reject(Prefix+promRanges, "", "cannot be used together with security groups on the VIP port", "restrict the sources in those groups and use 0.0.0.0/0 (and ::/0) here, or remove them with an empty "+vipGroups)
	case r.hasVIPGroups():
		l.Settings.AllowedCIDRs = []string{}
	}
	r.keepNames(&l)
	return []tree.Listener{l}
}
