package spec

import (
	"cmp"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// pod is an endpoint that becomes a pool member directly, because its Service port has no NodePort.
type pod struct {
	tree.Target
	name   string
	family v1.IPFamily
	// weight is 0 for a terminating pod, which serves only existing connections.
	weight int
}

// UsesPodMembers reports whether the Service has a port without a NodePort, as with allocateLoadBalancerNodePorts:
// false. The members of such a port are pods instead of nodes.
// Source: https://kubernetes.io/docs/concepts/services-networking/service/#load-balancer-nodeport-allocation
func UsesPodMembers(service *v1.Service) bool {
	return service.Spec.Type == v1.ServiceTypeLoadBalancer &&
		slices.ContainsFunc(service.Spec.Ports, func(p v1.ServicePort) bool { return !hasNodePort(p) })
}

func hasNodePort(port v1.ServicePort) bool { return port.NodePort != 0 }

// podsByPort returns the serving pods, by the name of the Service port.
func podsByPort(all []*discovery.EndpointSlice) map[string][]pod {
	found := map[string][]pod{}
	for _, s := range all {
		for _, p := range s.Ports {
			if p.Port == nil || s.AddressType != discovery.AddressTypeIPv4 && s.AddressType != discovery.AddressTypeIPv6 {
				continue
			}
			name := ptr.Deref(p.Name, "")
			for i := range s.Endpoints {
				if pod, serves := newPod(&s.Endpoints[i], int(*p.Port)); serves {
					found[name] = append(found[name], pod)
				}
			}
		}
	}
	return found
}

// normalizePods sorts the pods of a port by address and removes duplicates. If all pods are terminating, it gives them
// weight 1, so that the port still accepts new connections.
func normalizePods(pods []pod) []pod {
	// A pod can briefly be in two EndpointSlices, one of which is stale.
	pods = slices.SortedFunc(slices.Values(pods), func(a, b pod) int { return cmp.Or(a.Compare(b.Target), b.weight-a.weight) })
	pods = slices.CompactFunc(pods, func(a, b pod) bool { return a.Target == b.Target })
	if !slices.ContainsFunc(pods, func(p pod) bool { return p.weight > 0 }) {
		for i := range pods {
			pods[i].weight = 1 // a terminating pod is better than none, as in kube-proxy
		}
	}
	return pods
}

// newPod converts an endpoint to a pod, using only its first address. It returns false unless the endpoint is ready, or
// terminating and still serving.
// Source: https://kubernetes.io/docs/reference/kubernetes-api/service-resources/endpoint-slice-v1/
func newPod(e *discovery.Endpoint, port int) (pod, bool) {
	ready := ptr.Deref(e.Conditions.Ready, true)
	terminating := ptr.Deref(e.Conditions.Serving, false) && ptr.Deref(e.Conditions.Terminating, false)
	if !ready && !terminating || len(e.Addresses) == 0 {
		return pod{}, false
	}
	p := pod{Target: tree.Target{Address: ips.Canonical(e.Addresses[0]), Port: port}, family: ips.FamilyOf(e.Addresses[0])}
	if ready {
		p.weight = 1
	}
	if e.TargetRef != nil {
		p.name = e.TargetRef.Name
	}
	return p, p.Address != ""
}

// podsOfPorts returns the pods of each port whose members are pods, by the port's name.
func podsOfPorts(ports []port.Port, endpoints []*discovery.EndpointSlice) map[string][]pod {
	if !slices.ContainsFunc(ports, func(p port.Port) bool { return p.UsesPodMembers }) {
		return nil
	}
	all := podsByPort(endpoints)
	for name, pods := range all {
		all[name] = normalizePods(pods)
	}
	return all
}

// podMembers returns a member for each pod of the port, or no members and a warning if the load balancer cannot reach
// pods. The members have no subnet ID: the load balancer reaches them from its own subnet through the router, which has
// a route to each node's pod CIDR.
func (r *resolver) podMembers(p *port.Port, monitorPort *int) []tree.Member {
	members, families := []tree.Member{}, r.memberFamilies(p)
	if !r.canReachPods() {
		why := "a load balancer cannot reach pods without pod routes on the router"
		if r.podRoutes {
			why = "the provider " + r.caps.Provider + " cannot reach pods"
		}
		r.report.Warn(problem.NoMembers, "port %s has no NodePort, and %s: set spec.allocateLoadBalancerNodePorts to true", p.Key, why)
		return members
	}
	for _, pod := range r.pods[p.Spec.Name] {
		if slices.Contains(families, pod.family) {
			members = append(members, tree.Member{Target: pod.Target, Name: pod.name, Weight: new(pod.weight), MonitorPort: monitorPort})
		}
	}
	return members
}

// canReachPods reports whether the load balancer can send traffic directly to pod addresses. The ovn provider cannot:
// it preserves the client's address, so a pod would reply to the client by a path that bypasses the load balancer.
func (r *resolver) canReachPods() bool { return r.podRoutes && r.caps.Provider != tree.OVN }

// memberPortNumbers returns the port numbers to which the load balancer sends the traffic of a Service port: the
// NodePort or, if the members are pods, the pods' ports. A numeric targetPort is included even before any pod exists.
func (r *resolver) memberPortNumbers(p *port.Port) []int {
	if !p.UsesPodMembers {
		return []int{int(p.Spec.NodePort)}
	}
	if !r.canReachPods() {
		return nil
	}
	var all []int
	if number := p.Spec.TargetPort.IntValue(); number > 0 {
		all = append(all, number)
	}
	for _, pod := range r.pods[p.Spec.Name] {
		all = append(all, pod.Port)
	}
	return lists.Unique(all)
}

func (r *resolver) hasPodMembers() bool {
	return r.canReachPods() && slices.ContainsFunc(r.ports, func(p port.Port) bool { return p.UsesPodMembers })
}

// PodPort is a port of a Service whose members are pods.
type PodPort struct {
	// Targets maps each pod name to the pod's address and port, one per IP family. A pod is in the pool if at least one
	// of its targets is a member. Terminating pods are omitted, unless all pods of the port are terminating.
	Targets map[string][]tree.Target
	// NeedsSecret is true if the port cannot get a listener or pool before one of its TLS Secrets has a certificate.
	NeedsSecret bool
	// Detection is how long the port's health monitor takes to mark a member that never answers as unhealthy.
	Detection time.Duration
}

// PodPorts returns the Service's ports whose members are pods. It uses the input's Service, Config and Endpoints.
func PodPorts(in Input) []PodPort {
	intent, _ := Read(in) // the error is ignored, because an invalid Service still gets member updates
	var all []PodPort
	for _, p := range lists.Pointers(intent.ports) {
		if !p.UsesPodMembers {
			continue
		}
		port := PodPort{
			Targets: map[string][]tree.Target{}, NeedsSecret: len(p.Secrets) > 0,
			Detection: p.Detection(),
		}
		for _, pod := range intent.pods[p.Spec.Name] {
			if pod.weight > 0 {
				port.Targets[pod.name] = append(port.Targets[pod.name], pod.Target)
			}
		}
		all = append(all, port)
	}
	return all
}

// WithoutStoppedPods updates the planned members of a port from newer EndpointSlices. It omits the pods that no longer
// serve, and drains those that are now terminating, or omits them too if the provider has no weights. It adds no pod,
// because a new member may need other steps first.
//
// The members are returned unchanged if they are nodes, or if none of them would be left to accept new connections.
func (intent Intent) WithoutStoppedPods(key tree.Key, members []tree.Member, endpoints []*discovery.EndpointSlice, caps tree.Capabilities) []tree.Member {
	port := lists.First(intent.ports, func(p port.Port) bool { return p.Key == key && p.UsesPodMembers })
	if port == nil {
		return members
	}
	weights := map[tree.Target]int{}
	for _, pod := range normalizePods(podsByPort(endpoints)[port.Spec.Name]) {
		weights[pod.Target] = pod.weight
	}
	var remaining []tree.Member
	for _, m := range members {
		switch weight, serves := weights[m.Target]; {
		case weight > 0:
			remaining = append(remaining, m)
		case serves && caps.Has(tree.Weights):
			m.Weight = new(0)
			remaining = append(remaining, m)
		}
	}
	if !slices.ContainsFunc(remaining, func(m tree.Member) bool { return ptr.Deref(m.Weight, 1) > 0 }) {
		return members
	}
	return remaining
}
