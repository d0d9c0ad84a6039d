package explain

import (
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"underlay/internal/text"
	"underlay/pkg/loadbalancer/tree"
)

const httpsPort = 443

// portOf returns the port of the Service that a listener serves.
func (f *serviceFacts) portOf(l *tree.Listener) *v1.ServicePort {
	return first(f.service.Spec.Ports, func(p *v1.ServicePort) bool { return keyOf(*p) == l.Key() })
}

// clientProtocolHop checks for an HTTP listener on an HTTPS port. This happens with the x-forwarded-for annotation,
// which makes all listeners use HTTP.
func (f *serviceFacts) clientProtocolHop(l *tree.Listener) Hop {
	port := f.portOf(l)
	if l.Protocol != tree.HTTP || port.Port != httpsPort && port.Name != "https" && ptr.Deref(port.AppProtocol, "") != "https" {
		return ok(hopListeners)
	}
	return broken(hopListeners, l.Key().String()+" uses the HTTP protocol", "The listener expects plain HTTP on an HTTPS port, so every TLS handshake fails.",
		seeManual(manualPortSettings)).asUnconfirmed()
}

// timeoutsHop checks for data timeouts of less than a second, which were probably meant as seconds rather than
// milliseconds. A timeout of 0 stands for the cloud's default.
func (f *serviceFacts) timeoutsHop(l *tree.Listener) Hop {
	const second = 1000
	hops := []Hop{ok(hopListeners)}
	for _, timeout := range []struct {
		name         string
		milliseconds int
	}{
		{"timeout-client-data", ptr.Deref(l.Settings.TimeoutClientData, 0)},
		{"timeout-member-data", ptr.Deref(l.Settings.TimeoutMemberData, 0)},
	} {
		if l.Key().Transport != tree.TCP || timeout.milliseconds == 0 || timeout.milliseconds >= second {
			continue
		}
		hops = append(hops, broken(hopListeners, fmt.Sprintf("%s has a %s of %d ms", l.Key(), timeout.name, timeout.milliseconds),
			"The timeouts are in milliseconds, so the listener closes connections that are idle for even a fraction of a second.",
			seeManual(manualPortSettings)).asIndependentFault())
	}
	return mergeWorst(hops...)
}

// memberProtocolHop checks whether a pool uses the protocol that the pods expect. It infers that protocol from the name
// and the number of the targetPort.
func (f *serviceFacts) memberProtocolHop(l *tree.Listener, p *tree.Pool) Hop {
	target := f.portOf(l).TargetPort
	switch {
	case p.Protocol == tree.Proxy || p.Protocol == tree.ProxyV2:
		return ok(hopPools, "the pods must expect the PROXY protocol")
	case p.Protocol != tree.HTTP, ptr.Deref(p.Settings.TLSEnabled, false), target.StrVal != "https" && target.IntVal != httpsPort, f.clientProtocolHop(l).Faulty():
		return ok(hopPools)
	}
	return broken(hopPools, l.Key().String()+" sends plain HTTP to targetPort "+target.String(), "The load balancer sends requests without TLS to a port at which pods usually expect TLS.",
		seeManual(manualPortSettings)).asUnconfirmed()
}

// unhealthyMembersHop returns the hop for members that fail their health checks although the APIs show no cause.
func (f *serviceFacts) unhealthyMembersHop(hop, evidence, cause string, m *backends, fix ...text.Command) Hop {
	b := first(m.all, (*backend).failsHealthChecks)
	try := text.Commandf("# from another node: curl --max-time 3 -v %s", "telnet://"+b.member.String())
	monitor, _ := f.monitor(f.pool(f.listener(b.key)))
	if monitor != nil && monitor.URLPath != nil && ptr.Deref(b.member.MonitorPort, 0) == 0 && slices.Contains([]string{"HTTP", "HTTPS"}, monitor.Type) {
		cause = "The members do not respond to " + ptr.Deref(monitor.HTTPMethod, "GET") + " " + *monitor.URLPath + " with status " + ptr.Deref(monitor.ExpectedCodes, "200") +
			", or a firewall on the node rejects the check. The request is HTTP/1.0 without a Host header."
		try = text.Commandf("# from another node: curl --max-time 3 -ik --http1.0 -H Host: %s", strings.ToLower(monitor.Type)+"://"+b.member.String()+*monitor.URLPath)
	}
	return affected(hop, evidence, cause, slices.Concat([]text.Command{try}, fix, []text.Command{verifyCommand})...).degradedIf(m.anyServing()).losslessIf(f.healthyMembersSuffice(m))
}
