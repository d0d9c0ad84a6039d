package spec

import (
	"cmp"
	"slices"
	"strconv"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/owner"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/tree"
)

// portIntent is what one port of the Service wants: everything that Octavia could do for it. Resolve removes what this
// cloud does not support.
type portIntent struct {
	port           v1.ServicePort
	key            tree.Key
	listener, pool tree.Protocol
	listenerName   string
	poolName       string
	monitorName    string
	settings       tree.ListenerSettings
	// secrets are the Secrets with the certificates, the default one first; none where settings have the references.
	secrets      []string
	method       setting[string]
	tlsToMembers *bool
	monitor      monitorIntent
	// servedByPods: the port has no NodePort, and pods are its members.
	servedByPods bool
	pods         []pod
	// requestedBy maps each explicitly requested setting to the key that requests it.
	requestedBy map[string]string
}

func (intent *Intent) readPorts(r *reader, in Input, class *config.LoadBalancerClass) {
	name := intent.cluster.BalancerName(intent.service)
	if len(in.Service.Spec.Ports) == 0 {
		r.reject("spec.ports", "", "the Service has no port", "add at least one")
	}
	for i, port := range in.Service.Spec.Ports {
		s := scope{r, tokens(in.Service, port)}
		p := portIntent{
			port: port, requestedBy: map[string]string{},
			listenerName: owner.PartName("listener", i, name), poolName: owner.PartName("pool", i, name), monitorName: owner.PartName("monitor", i, name),
			method:  s.enum(method, cmp.Or(class.LBMethod, in.Config.LBMethod)),
			monitor: s.monitor(in.Config),
		}
		alone := s.withoutTCP(in.Service, port)
		p.chooseProtocols(alone, in.Config)
		p.timeouts(s)
		p.tls(alone, in.Config)
		p.key = tree.Key{Transport: p.listener.Transport(), Port: int(port.Port)}
		if !byNode(port) {
			p.servedByPods, p.pods = true, podsOf(in.Endpoints, port)
		}
		intent.ports = append(intent.ports, p)
	}
	intent.checkTLSUsed(r)
	if in.Service.Spec.ExternalTrafficPolicy == v1.ServiceExternalTrafficPolicyLocal && slices.ContainsFunc(in.Service.Spec.Ports, byNode) {
		intent.checkPort = int(in.Service.Spec.HealthCheckNodePort)
	}
}

// healthCheckPort is the port of kube-proxy's health check for nodes without a pod, 0
// where none is needed.
func (p *portIntent) healthCheckPort(checkPort int) int {
	if p.servedByPods {
		return 0
	}
	return checkPort
}

// tokens are how annotations may name a port: its name, and its number unless
// another port has that for a name.
func tokens(service *v1.Service, port v1.ServicePort) []string {
	var all []string
	if port.Name != "" {
		all = append(all, port.Name)
	}
	number := strconv.Itoa(int(port.Port))
	named := slices.ContainsFunc(service.Spec.Ports, func(p v1.ServicePort) bool { return p.Name == number })
	if !named {
		all = append(all, number)
	}
	return all
}

// withoutTCP returns the scope in which a port looks up TCP-only settings. A number that a TCP port also has refers to
// the TCP port: HTTP/3 uses the same number as HTTPS.
func (s scope) withoutTCP(service *v1.Service, port v1.ServicePort) scope {
	isTCP := func(p v1.ServicePort) bool { return p.Protocol == v1.ProtocolTCP || p.Protocol == "" }
	if isTCP(port) || !slices.ContainsFunc(service.Spec.Ports, func(p v1.ServicePort) bool { return isTCP(p) && p.Port == port.Port }) {
		return s
	}
	number := strconv.Itoa(int(port.Port))
	return scope{s.reader, slices.DeleteFunc(slices.Clone(s.tokens), func(token string) bool { return token == number && token != port.Name })}
}

// checkToken rejects an annotation for a port that the Service does not have.
func (r *reader) checkToken(service *v1.Service, key, token string) {
	var known []string
	for _, port := range service.Spec.Ports {
		known = append(known, tokens(service, port)...)
	}
	if !slices.Contains(known, token) && len(known) > 0 {
		slices.Sort(known)
		r.reject(key, "", "the Service has no port "+strconv.Quote(truncate(token)), "use "+config.Alternatives(slices.Compact(known)))
	}
}

// timeouts reads what every listener has.
func (p *portIntent) timeouts(s scope) {
	for _, t := range []struct {
		name         string
		field        **int
		defaultValue int
	}{
		{connLimit, &p.settings.ConnectionLimit, -1},
		{clientData, &p.settings.TimeoutClientData, 50000},
		{memberConnect, &p.settings.TimeoutMemberConnect, 5000},
		{memberData, &p.settings.TimeoutMemberData, 50000},
		{tcpInspect, &p.settings.TimeoutTCPInspect, 0},
	} {
		got := s.integer(t.name, t.defaultValue)
		*t.field = &got.value
		if got.key != "" && got.value != t.defaultValue {
			p.requestedBy[t.name] = got.key
		}
	}
}
