package listener

import (
	"cmp"
	"fmt"

	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// checkProtocols reports whether Octavia and the provider support the port's protocols, and records a problem if not.
func (b *builder) checkProtocols() bool {
	p, caps, before := b.port, b.Capabilities, len(b.report.Problems)
	where := "port " + cmp.Or(p.Spec.Name, p.Key.String())
	if p.Key.Transport == tree.SCTP && !caps.Has(tree.SCTPListeners) {
		b.report.Reject(where, "SCTP", "needs Octavia 2.23, but this is "+problem.DescribeOctavia(caps), "remove the port")
	}
	if p.PoolProtocol == tree.ProxyV2 && caps.Has(tree.Layer7) && !caps.Has(tree.ProxyV2Pools) {
		b.report.RejectUnsupported(caps, setting.ProxyProtocol, p.RequestedBy[setting.ProxyProtocol])
	}
	if !caps.Has(tree.Layer7) && (p.ListenerProtocol != p.Key.Transport || p.PoolProtocol != p.Key.Transport) {
		requested := lists.Filter([]string{setting.TLSContainer, setting.ForwardedFor, setting.ProxyProtocol}, func(name string) bool { return p.RequestedBy[name] != "" })
		for _, name := range requested {
			b.report.RejectUnsupported(caps, name, p.RequestedBy[name])
		}
		if len(requested) == 0 {
			b.report.Reject(where, string(p.ListenerProtocol), "is not supported by the provider "+text.Short(caps.Provider)+", which only forwards TCP, UDP and SCTP", "choose protocol tcp, or another provider")
		}
	}
	return len(b.report.Problems) == before
}

// checkValues records a warning or a problem for each requested value that the API version or the provider does not
// support.
func (b *builder) checkValues() {
	p, caps := b.port, b.Capabilities
	for _, row := range setting.Rows {
		switch key := p.RequestedBy[row.Name]; {
		case key == "" || caps.Has(row.Feature):
		case row.On == setting.HTTPPools && p.PoolProtocol != tree.HTTP: // it is meant for other ports
		case row.On == setting.TCPPools: // package clients keeps new ports closed
		case row.Importance == setting.Optional:
			b.report.WarnUnsupported(caps, row.Name, key)
		default:
			b.report.RejectUnsupported(caps, row.Name, key)
		}
	}
	if _, written := p.Values[setting.TLSCiphers]; written && tree.IsAmphora(caps.Provider) {
		b.checkCiphers()
	}
}

// checkCiphers rejects a requested list of ciphers that is certain to fail in an amphora.
func (b *builder) checkCiphers() {
	if key := b.port.RequestedBy[setting.TLSCiphers]; key != "" && setting.SelectsNoCipher(b.port.Annotations.Values[key]) {
		b.report.Reject(key, b.port.Annotations.Values[key], "selects no cipher of TLS 1.2 or older",
			"add one such as ECDHE-RSA-AES256-GCM-SHA384; to allow only TLS 1.3, remove it and set tls-versions")
	}
}

// CheckMonitor warns if the port's requested monitor is unsupported, or if traffic might be lost because nothing detects
// the nodes without a pod. pool is the port's desired pool, whose members must have been chosen.
func CheckMonitor(caps tree.Capabilities, p *port.Effective, pool *tree.Pool) (report problem.Report) {
	monitor := pool.Monitor
	switch check := p.Monitor.HTTP; {
	case monitor == nil && p.Monitor.Enabled.Value:
		report.Advise(problem.SettingNotSupported, "port %s has no health monitor: the provider %s does not support one for %s", p.Key, text.Short(caps.Provider), p.Key.Transport)
	case check == nil || monitor == nil:
	case !caps.Has(tree.Layer7):
		report.Advise(problem.SettingNotSupported, "%s has no effect on port %s: the provider ovn checks only whether a member accepts connections", check.Key, p.Key)
	case p.HealthCheckNodePort != 0:
		report.Advise(problem.SettingNotSupported, "%s has no effect on port %s: with externalTrafficPolicy: Local the health monitor asks kube-proxy whether a node has a ready pod; "+
			"set the path in the pods' readinessProbe", check.Key, p.Key)
	}
	if verifiesNothing(caps, pool) {
		report.Warn(problem.SettingNotSupported, "port %s accepts any certificate of a member, because an amphora ignores the CA of a pool with an HTTPS health monitor; "+
			"set annotation %s: http, which makes the checks use the pool's TLS", p.Key, setting.Prefix+setting.MonitorProtocol)
	}
	// A node without a pod drops packets to the NodePort. A TCP monitor detects that. A UDP monitor cannot, because it
	// treats a missing reply as success.
	const cannotProbe = "port %s: health monitors of %s cannot probe healthCheckNodePort, so traffic to nodes without a pod may be lost; %s"
	switch {
	case p.HealthCheckNodePort == 0 || pool.FollowsPods || monitor != nil && monitor.Type == "HTTP":
	case p.CanProbeKubeProxy(caps):
		report.Warn(problem.UnwatchedTraffic, "port %s: %s, so traffic to nodes without a pod may be lost", p.Key, explainMissingMonitor(caps, p))
	case p.Key.Transport != tree.TCP:
		report.Warn(problem.UnwatchedTraffic, cannotProbe, p.Key, problem.DescribeOctavia(caps), "use externalTrafficPolicy: Cluster")
	case monitor == nil:
		remedy := fmt.Sprintf("to check the NodePort instead, set annotation %s: \"true\"", cmp.Or(p.Monitor.Enabled.Key, setting.Prefix+setting.EnableMonitor))
		report.Warn(problem.UnwatchedTraffic, cannotProbe, p.Key, problem.DescribeOctavia(caps), remedy)
	}
	return report
}

// verifiesNothing reports whether the pool's health monitor keeps its CA from taking effect. See Port.RequestedCheck.
func verifiesNothing(caps tree.Capabilities, pool *tree.Pool) bool {
	hasRevocationList := ptr.Deref(pool.Settings.CRLContainerRef, "") != ""
	hasHTTPSMonitor := pool.Monitor != nil && pool.Monitor.Type == "HTTPS"
	isCAIgnored := hasHTTPSMonitor && !hasRevocationList && !caps.ThirdParty()
	return pool.Settings.HasCA() && isCAIgnored
}

// checkL7Policies rejects a change of protocol that would delete the L7 policies of the Service's listener. They may be
// what blocks or redirects some requests.
func (b *builder) checkL7Policies(desired *tree.Listener) {
	if own := b.Existing.ByKey[desired.Key()]; own != nil && own.L7Policies > 0 && own.Protocol != desired.Protocol {
		b.report.Reject("port "+desired.Key().String(), "",
			fmt.Sprintf("cannot change from %s to %s, because the L7 policies of listener %s would be lost", own.Protocol, desired.Protocol, own.ID),
			"delete the policies in Octavia first, or undo the change")
	}
}

// explainMissingMonitor says why a port has no monitor that queries kube-proxy, although the cloud supports one.
func explainMissingMonitor(caps tree.Capabilities, p *port.Effective) string {
	switch {
	case p.Annotations.IsInvalid(setting.EnableMonitor):
		return "annotation " + p.Annotations.InvalidKey(setting.EnableMonitor) + " cannot be read"
	case p.Monitor.Enabled.Key != "":
		return "annotation " + p.Monitor.Enabled.Key + " turns the health monitor off"
	case caps.ThirdParty():
		return fmt.Sprintf("the provider %s gets no health monitor by default; if it honors the monitor port of members, set annotation %s: \"true\"",
			text.Short(caps.Provider), setting.Prefix+setting.EnableMonitor)
	default:
		return fmt.Sprintf("another controller created the load balancer without a health monitor that queries kube-proxy, and Underlay does not add one; allow the load balancer to reach the nodes' TCP port %d "+
			"(healthCheckNodePort), then set annotation %s: \"true\"", p.HealthCheckNodePort, setting.Prefix+setting.EnableMonitor)
	}
}
