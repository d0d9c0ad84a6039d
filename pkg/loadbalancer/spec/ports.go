package spec

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// portIntent holds the requested settings of one Service port. Resolve removes the settings that the cloud does not
// support.
type portIntent struct {
	port                           v1.ServicePort
	key                            tree.Key
	listenerProtocol, poolProtocol tree.Protocol
	listenerName                   string
	poolName                       string
	monitorName                    string
	settings                       tree.ListenerSettings
	// secrets lists the names of the TLS Secrets, starting with the default certificate. It is empty if the port uses
	// Barbican references instead.
	secrets      []string
	method       setting.Value[string]
	tlsToMembers *bool
	monitor      monitorIntent
	// usesPodMembers is true if the port has no NodePort, so that its members are pods.
	usesPodMembers bool
	pods           []pod
	// healthCheckNodePort is the port at which kube-proxy reports whether a node has a pod. It is 0 unless
	// externalTrafficPolicy is Local and the members are nodes.
	healthCheckNodePort int
	// requestedBy maps the name of each explicitly requested setting to the annotation key or cloud.conf option that
	// requests it, for use in warnings and errors.
	requestedBy map[string]string
	// annotations looks up the per-port and Service-wide annotations that apply to the port.
	annotations annotationScope
	// hasExplicitProtocol is true if the protocol annotation or appProtocol determines the listener's protocol.
	hasExplicitProtocol bool
}

func (intent *Intent) readPorts(r *reader, in Input, class *config.LoadBalancerClass) {
	name := intent.cluster.BalancerName(intent.service)
	if len(in.Service.Spec.Ports) == 0 {
		r.Reject("spec.ports", "", "the Service has no port", "add at least one")
	}
	r.ports = indexPorts(in.Service)
	var pods map[string][]pod
	if slices.ContainsFunc(in.Service.Spec.Ports, func(port v1.ServicePort) bool { return !hasNodePort(port) }) {
		pods = podsByPort(in.Endpoints)
	}
	intent.ports, intent.poolKeys = make([]portIntent, 0, len(in.Service.Spec.Ports)), map[string]tree.Key{}
	for i, port := range in.Service.Spec.Ports {
		s := annotationScope{r, r.ports.annotationRefsFor(port)}
		p := portIntent{
			port: port, annotations: s, requestedBy: map[string]string{},
			listenerName: owner.PartName("listener", i, name), poolName: owner.PartName("pool", i, name), monitorName: owner.PartName("monitor", i, name),
			method:  s.enum(setting.Method, cmp.Or(class.LBMethod, in.Config.LBMethod)),
			monitor: s.readMonitorIntent(in.Config),
		}
		tcpScope := s.scopeForTCPSettings(port)
		p.chooseProtocols(tcpScope, in.Config)
		p.readListenerFields(s, false)
		p.readTLSSettings(tcpScope, in.Config)
		p.readHTTPCheck(tcpScope)
		p.key = tree.Key{Transport: p.listenerProtocol.Transport(), Port: int(port.Port)}
		if !hasNodePort(port) {
			p.usesPodMembers, p.pods = true, normalizePods(pods[port.Name])
		} else if in.Service.Spec.ExternalTrafficPolicy == v1.ServiceExternalTrafficPolicyLocal {
			p.healthCheckNodePort = int(in.Service.Spec.HealthCheckNodePort)
		}
		intent.ports, intent.poolKeys[p.poolName] = append(intent.ports, p), p.key
	}
	intent.checkTLSUsed(r)
}

// portIndex has the names and numbers of a Service's ports, to validate PORT in annotations of the form port.PORT.NAME.
type portIndex struct {
	names, numbers, tcpNumbers sets.Set[string]
	// validPortsHint returns a hint for error messages that lists valid port names and numbers.
	validPortsHint func() string
}

func indexPorts(service *v1.Service) portIndex {
	x := portIndex{names: sets.New[string](), numbers: sets.New[string](), tcpNumbers: sets.New[string]()}
	x.validPortsHint = sync.OnceValue(func() string {
		return "use " + config.Alternatives(lists.Abridged(sets.List(x.names.Union(x.numbers)), 20))
	})
	for _, port := range service.Spec.Ports {
		number := strconv.Itoa(int(port.Port))
		x.numbers.Insert(number)
		if port.Name != "" {
			x.names.Insert(port.Name)
		}
		if isTCP(port) {
			x.tcpNumbers.Insert(number)
		}
	}
	return x
}

func isTCP(port v1.ServicePort) bool { return port.Protocol == v1.ProtocolTCP || port.Protocol == "" }

// annotationRefsFor returns the values of PORT with which an annotation port.PORT.NAME can refer to the port: its name
// and its number. The number is omitted if some port of the Service has that number as its name.
func (i portIndex) annotationRefsFor(port v1.ServicePort) []string {
	var all []string
	if port.Name != "" {
		all = append(all, port.Name)
	}
	if number := strconv.Itoa(int(port.Port)); !i.names.Has(number) {
		all = append(all, number)
	}
	return all
}

// scopeForTCPSettings returns the scope in which a port looks up TCP-only annotations. If a UDP or SCTP port has the
// same number as a TCP port, as HTTP/3 and HTTPS do, TCP-only annotations for that number are meant for the TCP port.
// The scope of the UDP or SCTP port therefore omits the number.
func (s annotationScope) scopeForTCPSettings(port v1.ServicePort) annotationScope {
	number := strconv.Itoa(int(port.Port))
	if isTCP(port) || !s.ports.tcpNumbers.Has(number) {
		return s
	}
	return annotationScope{s.reader, lists.Filter(s.portRefs, func(portRef string) bool { return portRef != number || portRef == port.Name })}
}

// checkPortRef rejects the Service if the per-port annotation key refers to a port name or number, portRef, that the
// Service does not have. Otherwise a typo could leave the intended port without its TLS or protocol settings. For
// timeouts and similar tuning annotations it only warns, because a Gateway controller might add the port later.
func (r *reader) checkPortRef(intent *Intent, key, portRef string) {
	switch x := r.ports; {
	case x.names.Has(portRef), x.numbers.Has(portRef), len(x.numbers) == 0:
	case isTuningAnnotation(setting.NameOf(key)):
		intent.report.Warn(problem.UnknownAnnotation, "annotation %s has no effect while the Service has no port %q; add the port, or %s", key, text.Short(portRef), x.validPortsHint())
	default:
		r.rejectWholeService(key, "", "the Service has no port "+strconv.Quote(text.Short(portRef)), x.validPortsHint())
	}
}

func isTuningAnnotation(name string) bool {
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
	return slices.ContainsFunc([]string{"timeout-", "connection-limit", setting.Method, setting.EnableMonitor, "health-monitor-"}, hasPrefix)
}
