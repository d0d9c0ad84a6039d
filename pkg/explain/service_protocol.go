package explain

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"underlay/internal/text"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

const httpsPort = 443

// portOf returns the port of the Service that a listener serves.
func (f *serviceFacts) portOf(l *tree.Listener) *v1.ServicePort {
	return first(f.service.Spec.Ports, func(p *v1.ServicePort) bool { return keyOf(*p) == l.Key() })
}

// annotate returns the command that sets an annotation of the load balancer.
func (f *serviceFacts) annotate(name, value string) text.Command {
	return text.Commandf("%s %s --overwrite", f.kubectl("annotate"), spec.Prefix+name+"="+value)
}

// annotatePort is annotate for the port of a listener.
func (f *serviceFacts) annotatePort(l *tree.Listener, name, value string) text.Command {
	return f.annotate(fmt.Sprintf("port.%d.%s", l.Port, name), value)
}

// clientProtocolHop checks whether a listener speaks what the clients of its port do. x-forwarded-for makes all of
// them parse HTTP.
func (f *serviceFacts) clientProtocolHop(l *tree.Listener) Hop {
	port := f.portOf(l)
	if l.Protocol != tree.HTTP || port.Port != httpsPort && port.Name != "https" && ptr.Deref(port.AppProtocol, "") != "https" {
		return ok(hopListeners)
	}
	return broken(hopListeners, l.Key().String()+" uses the HTTP protocol", "The listener expects plain HTTP on an HTTPS port, so every TLS handshake fails.",
		"# this passes TLS through to the pods, without X-Forwarded headers:", f.annotatePort(l, "protocol", "https"))
}

// timeoutsHop finds timeouts for data that were meant as seconds. 0 stands for the cloud's default.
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
		name := timeout.name
		if ofPort := fmt.Sprintf("port.%d.%s", l.Port, name); f.service.Annotations[spec.Prefix+ofPort] != "" {
			name = ofPort
		}
		hops = append(hops, broken(hopListeners, fmt.Sprintf("%s has a %s of %d ms", l.Key(), timeout.name, timeout.milliseconds),
			"The timeouts are in milliseconds, so the listener closes connections that are idle for even a fraction of a second.",
			"# if you meant seconds:", f.annotate(name, strconv.Itoa(timeout.milliseconds*second))).asAside())
	}
	return worst(hops...)
}

// memberProtocolHop checks whether a pool speaks what the pods expect. Only the name and the number of a port tell that.
func (f *serviceFacts) memberProtocolHop(l *tree.Listener, p *tree.Pool) Hop {
	target := f.portOf(l).TargetPort
	switch {
	case p.Protocol == tree.Proxy || p.Protocol == tree.ProxyV2:
		return ok(hopPools, "the pods must expect the PROXY protocol")
	case p.Protocol != tree.HTTP, ptr.Deref(p.Settings.TLSEnabled, false), target.StrVal != "https" && target.IntVal != httpsPort, f.clientProtocolHop(l).Faulty():
		return ok(hopPools)
	}
	return broken(hopPools, l.Key().String()+" sends plain HTTP to targetPort "+target.String(), "The load balancer sends requests without TLS to a port at which pods usually expect TLS.",
		"# if the pods expect TLS:", f.annotatePort(l, "tls-to-members", "true"))
}

// silence is the hop of members that fail their health checks although nothing is known to stop them.
func (f *serviceFacts) silence(hop, evidence, cause string, m *backends, fix ...text.Command) Hop {
	b := first(m.all, (*backend).fails)
	try := text.Commandf("# from another node: curl --max-time 3 -v %s", "telnet://"+b.member.String())
	monitor, _ := f.monitor(f.pool(f.listener(b.key)))
	if monitor != nil && monitor.URLPath != nil && ptr.Deref(b.member.MonitorPort, 0) == 0 && slices.Contains([]string{"HTTP", "HTTPS"}, monitor.Type) {
		cause = "The members do not respond to " + ptr.Deref(monitor.HTTPMethod, "GET") + " " + *monitor.URLPath + " with status " + ptr.Deref(monitor.ExpectedCodes, "200") +
			", or a firewall on the node rejects the check. The request is HTTP/1.0 without a Host header."
		try = text.Commandf("# from another node: curl --max-time 3 -ik --http1.0 -H Host: %s", strings.ToLower(monitor.Type)+"://"+b.member.String()+*monitor.URLPath)
	}
	return affected(hop, evidence, cause, slices.Concat([]text.Command{try}, fix, []text.Command{verifyCommand})...).degradedIf(m.serving()).losslessIf(f.othersServe(m))
}
