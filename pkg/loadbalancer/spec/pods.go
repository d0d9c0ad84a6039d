package spec

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"

	"underlay/pkg/loadbalancer/tree"
)

// pod is one that serves a port which has no NodePort.
type pod struct {
	tree.Target
	name   string
	family v1.IPFamily
	// weight is 0 for a terminating pod, which serves only existing connections.
	weight int
}

// UsesPodMembers reports whether a port of the Service is served by its pods alone: no
// node takes connections for it, as allocateLoadBalancerNodePorts: false asks.
// Source: https://kubernetes.io/docs/concepts/services-networking/service/#load-balancer-nodeport-allocation
func UsesPodMembers(service *v1.Service) bool {
	return service.Spec.Type == v1.ServiceTypeLoadBalancer &&
		slices.ContainsFunc(service.Spec.Ports, func(p v1.ServicePort) bool { return !byNode(p) })
}

func byNode(port v1.ServicePort) bool { return port.NodePort != 0 }

// portEndpoints are endpoints that serve a port of the Service at one port of their own.
type portEndpoints struct {
	endpoints []discovery.Endpoint
	port      int
}

// endpointsByPort returns the endpoints with IP addresses, by the name of the Service's port.
func endpointsByPort(all []*discovery.EndpointSlice) map[string][]portEndpoints {
	found := map[string][]portEndpoints{}
	for _, s := range all {
		for _, p := range s.Ports {
			if p.Port != nil && (s.AddressType == discovery.AddressTypeIPv4 || s.AddressType == discovery.AddressTypeIPv6) {
				found[valueOf(p.Name)] = append(found[valueOf(p.Name)], portEndpoints{s.Endpoints, int(*p.Port)})
			}
		}
	}
	return found
}

// podsOf are the pods that serve a port, each once, by their addresses.
func podsOf(all []portEndpoints) []pod {
	var pods []pod
	for _, s := range all {
		for i := range s.endpoints {
			if pod, serves := newPod(&s.endpoints[i], s.port); serves {
				pods = append(pods, pod)
			}
		}
	}
	// A pod may be in two slices for a while, of which one is old.
	slices.SortFunc(pods, func(a, b pod) int { return cmp.Or(a.Compare(b.Target), b.weight-a.weight) })
	pods = slices.CompactFunc(pods, func(a, b pod) bool { return a.Target == b.Target })
	if !slices.ContainsFunc(pods, func(p pod) bool { return p.weight > 0 }) {
		for i := range pods {
			pods[i].weight = 1 // a terminating pod is better than none, as in kube-proxy
		}
	}
	return pods
}

// newPod reads one endpoint; it is used if it is ready, or terminating and still serving. Of its addresses only the
// first counts.
// Source: https://kubernetes.io/docs/reference/kubernetes-api/service-resources/endpoint-slice-v1/
func newPod(e *discovery.Endpoint, port int) (pod, bool) {
	ready := e.Conditions.Ready == nil || *e.Conditions.Ready
	ending := isTrue(e.Conditions.Serving) && isTrue(e.Conditions.Terminating)
	if !ready && !ending || len(e.Addresses) == 0 {
		return pod{}, false
	}
	address, err := netip.ParseAddr(e.Addresses[0])
	if err != nil {
		return pod{}, false
	}
	address = address.Unmap()
	p := pod{Target: tree.Target{Address: address.String(), Port: port}, family: familyOf(address)}
	if ready {
		p.weight = 1
	}
	if e.TargetRef != nil {
		p.name = e.TargetRef.Name
	}
	return p, true
}

func isTrue(b *bool) bool { return b != nil && *b }

// podMembers are the pods as members. A load balancer reaches them from its own subnet through the router, which has a
// route to each node's pods.
func (b backends) podMembers(p *portIntent) []tree.Member {
	members := []tree.Member{}
	if !b.reachesPods() {
		b.noticeUnreachable(p)
		return members
	}
	for _, pod := range p.pods {
		if !slices.Contains(b.memberFamilies(p), pod.family) {
			continue
		}
		member := tree.Member{Target: pod.Target, Name: pod.name, Weight: pointer(pod.weight)}
		if b.caps.Has(tree.MonitorPort) {
			member.MonitorPort = pointer(0)
		}
		members = append(members, member)
	}
	return members
}

// reachesPods reports whether load balancers reach pods by their own addresses. Open vSwitch preserves the client's
// address, so replies take another path.
func (r *resolver) reachesPods() bool { return r.podRoutes && r.caps.Provider != tree.OVN }

// noticeUnreachable adds a notice that a port has no members.
func (r *resolver) noticeUnreachable(p *portIntent) {
	why := "a load balancer cannot reach pods without pod routes"
	if r.podRoutes {
		why = "the provider " + r.caps.Provider + " cannot reach pods"
	}
	r.notice(NoMembers, "port %s has no NodePort, and %s: set spec.allocateLoadBalancerNodePorts to true", p.key, why)
}

// targetPorts returns the ports at which the load balancer connects to nodes for a Service port: the NodePort, or the
// pods' ports. A numeric targetPort is known before any pod exists.
func (r *resolver) targetPorts(p *portIntent) []int {
	if !p.servedByPods {
		return []int{int(p.port.NodePort)}
	}
	if !r.reachesPods() {
		return nil
	}
	var all []int
	if number := p.port.TargetPort.IntValue(); number > 0 {
		all = append(all, number)
	}
	for _, pod := range p.pods {
		all = append(all, pod.Port)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// podPorts are the ports of all nodes, where pods are members: those may be on any.
func (r *resolver) podPorts(families []v1.IPFamily) []*tree.Port {
	if !r.servesPods() {
		return nil
	}
	var all []*tree.Port
	for _, n := range r.allNodes {
		for _, family := range families {
			for _, address := range n.addressesOf(family) {
				if port := r.nodePorts.portOf(n, address).port; port != nil {
					all = append(all, port)
				}
			}
		}
	}
	return all
}

// podSources are the subnets from which a load balancer reaches pods: its own. While that is not known, the nodes'
// subnet is used.
func (r *resolver) podSources(family v1.IPFamily) []string {
	if !r.servesPods() {
		return nil
	}
	if own := r.vipSubnet(family); own != "" {
		return []string{own}
	}
	var all []string
	for _, m := range r.members.all {
		if m.family == family && m.subnet != "" {
			all = append(all, m.subnet)
		}
	}
	return all
}

// servesPods reports whether the members of any port are pods.
func (r *resolver) servesPods() bool {
	return r.reachesPods() && slices.ContainsFunc(r.ports, func(p portIntent) bool { return p.servedByPods })
}

// PodPort is a port of a Service whose members are pods.
type PodPort struct {
	// Targets has, by pod, the targets of which one has to be a member: one for each IP family. Terminating pods are
	// omitted.
	Targets map[string][]tree.Target
	// NeedsSecret: the port gets no listener and no pool until a Secret has a certificate.
	NeedsSecret bool
	// Detection is how long a health monitor of the port takes to fail a member that never answers.
	Detection time.Duration
}

// PodPorts returns the ports that pods serve directly. It uses the input's Service, Config and Endpoints.
func PodPorts(in Input) []PodPort {
	intent, _ := Read(in) // the pods are members in spite of an invalid setting
	var all []PodPort
	for i := range intent.ports {
		p := &intent.ports[i]
		if !p.servedByPods {
			continue
		}
		port := PodPort{
			Targets: map[string][]tree.Target{}, NeedsSecret: len(p.secrets) > 0,
			Detection: time.Duration(p.monitor.retriesDown*(p.monitor.delay+p.monitor.timeout)+p.monitor.delay) * time.Second,
		}
		for _, pod := range p.pods {
			if pod.weight > 0 {
				port.Targets[pod.name] = append(port.Targets[pod.name], pod.Target)
			}
		}
		all = append(all, port)
	}
	return all
}
