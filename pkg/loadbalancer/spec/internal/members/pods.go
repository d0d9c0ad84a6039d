package members

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/nodes"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// Pod is an endpoint that becomes a pool member directly, because its Service port has no NodePort.
type Pod struct {
	tree.Target
	Name   string
	family v1.IPFamily
	// Weight is 0 for a terminating pod, which serves only existing connections.
	Weight int
}

// PodsByPort returns the serving pods, sorted by address, by the name of the Service port.
func PodsByPort(all []*discovery.EndpointSlice) map[string][]Pod {
	found := map[string][]Pod{}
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
	for name, pods := range found {
		found[name] = normalizePods(pods)
	}
	return found
}

// normalizePods sorts the pods of a port by address and removes duplicates. If all pods are terminating, it gives them
// weight 1, so that the port still accepts new connections.
func normalizePods(pods []Pod) []Pod {
	// A pod can briefly be in two EndpointSlices, one of which is stale.
	pods = slices.SortedFunc(slices.Values(pods), func(a, b Pod) int { return cmp.Or(a.Compare(b.Target), b.Weight-a.Weight) })
	pods = slices.CompactFunc(pods, func(a, b Pod) bool { return a.Target == b.Target })
	if !slices.ContainsFunc(pods, func(p Pod) bool { return p.Weight > 0 }) {
		for i := range pods {
			pods[i].Weight = 1 // a terminating pod is better than none, as in kube-proxy
		}
	}
	return pods
}

// newPod converts an endpoint to a pod, using only its first address. It returns false unless the endpoint is ready, or
// terminating and still serving.
// Source: https://kubernetes.io/docs/reference/kubernetes-api/service-resources/endpoint-slice-v1/
func newPod(e *discovery.Endpoint, port int) (Pod, bool) {
	ready := ptr.Deref(e.Conditions.Ready, true)
	terminating := ptr.Deref(e.Conditions.Serving, false) && ptr.Deref(e.Conditions.Terminating, false)
	if !ready && !terminating || len(e.Addresses) == 0 {
		return Pod{}, false
	}
	p := Pod{Target: tree.Target{Address: ips.Canonical(e.Addresses[0]), Port: port}, family: ips.FamilyOf(e.Addresses[0])}
	if ready {
		p.Weight = 1
	}
	if e.TargetRef != nil {
		p.Name = e.TargetRef.Name
	}
	return p, p.Address != ""
}

// MayHaveLocalPods returns a function that reports whether the Service has externalTrafficPolicy=Local and might still have
// pods on a node that is being removed.
//
// Such a node must not be drained yet: no other node forwards to its pods, and autoscalers taint a node long before
// they evict the pods. The health monitor or the EndpointSlices show when the pods are gone.
// Source: KEP-3836, which drains nodes only for externalTrafficPolicy=Cluster.
func MayHaveLocalPods(service *v1.Service, endpoints []*discovery.EndpointSlice) func(node string) bool {
	local, withPods := service.Spec.ExternalTrafficPolicy == v1.ServiceExternalTrafficPolicyLocal, nodesWithPods(endpoints)
	return func(node string) bool { return local && (len(endpoints) == 0 || withPods[node]) }
}

// nodesWithPods returns the names of the nodes that have a serving endpoint of the Service.
func nodesWithPods(endpoints []*discovery.EndpointSlice) map[string]bool {
	found := map[string]bool{}
	for _, s := range endpoints {
		for i := range s.Endpoints {
			if _, serves := newPod(&s.Endpoints[i], 0); serves {
				found[ptr.Deref(s.Endpoints[i].NodeName, "")] = true
			}
		}
	}
	return found
}

// podMembers returns a member for each pod of the port, or no members and a warning if the load balancer cannot reach
// pods. The members have no subnet ID: the load balancer reaches them from its own subnet through the router, which has
// a route to each node's pod CIDR.
func (a *assigner) podMembers(p *Port, monitorPort *int) []tree.Member {
	members, families := []tree.Member{}, a.memberFamilies(p)
	if !a.canReachPods() {
		why := "a load balancer cannot reach pods without pod routes on the router"
		if a.PodRoutes {
			why = "the provider " + a.Caps.Provider + " cannot reach pods"
		}
		a.report.Warn(problem.NoMembers, "port %s has no NodePort, and %s: set spec.allocateLoadBalancerNodePorts to true", p.Key, why)
		return members
	}
	for _, pod := range a.Pods[p.Name] {
		if slices.Contains(families, pod.family) {
			members = append(members, tree.Member{Target: pod.Target, Name: pod.Name, Weight: new(pod.Weight), MonitorPort: monitorPort})
		}
	}
	return members
}

// canReachPods reports whether the load balancer can send traffic directly to pod addresses. The ovn provider cannot:
// it preserves the client's address, so a pod would reply to the client by a path that bypasses the load balancer.
func (in *Input) canReachPods() bool { return in.PodRoutes && in.Caps.Provider != tree.OVN }

func (in *Input) hasPodMembers() bool {
	return in.canReachPods() && slices.ContainsFunc(in.Ports, func(p Port) bool { return p.UsesPods })
}

// PortNumbers returns the port numbers to which the load balancer sends the traffic of a Service port: the
// NodePort or, if the members are pods, the pods' ports. A numeric targetPort is included even before any pod exists.
func (in *Input) PortNumbers(p *Port) []int {
	if !p.UsesPods {
		return []int{p.NodePort}
	}
	if !in.canReachPods() {
		return nil
	}
	var all []int
	if p.TargetPort > 0 {
		all = append(all, p.TargetPort)
	}
	for _, pod := range in.Pods[p.Name] {
		all = append(all, pod.Port)
	}
	return lists.Unique(all)
}

// WithoutStoppedPods updates the planned members of a port from newer EndpointSlices. It omits the pods that no longer
// serve, and drains those that are now terminating, or omits them too if the provider has no weights. It adds no pod,
// because a new member may need other steps first.
//
// The members are returned unchanged if none of them would be left to accept new connections.
func WithoutStoppedPods(portName string, members []tree.Member, endpoints []*discovery.EndpointSlice, caps tree.Capabilities) []tree.Member {
	weights := map[tree.Target]int{}
	for _, pod := range PodsByPort(endpoints)[portName] {
		weights[pod.Target] = pod.Weight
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

// InCluster returns the EndpointSlices without the endpoints whose address is neither in a pod CIDR nor a node address,
// and warns about those. It implements restrict=members in cloud.conf.
func InCluster(endpoints []*discovery.EndpointSlice, all []*v1.Node, clusterCIDRs []netip.Prefix) (kept []*discovery.EndpointSlice, report problem.Report) {
	inCluster := clusterAddressMatcher(all, clusterCIDRs)
	var outside []string
	for _, original := range endpoints {
		s := *original
		s.Endpoints = slices.DeleteFunc(slices.Clone(s.Endpoints), func(e discovery.Endpoint) bool {
			if p, serves := newPod(&e, 0); serves && !inCluster(p.Address) {
				outside = append(outside, p.Address)
				return true
			}
			return false
		})
		kept = append(kept, &s)
	}
	if len(outside) > 0 {
		report.Warn(problem.EndpointsLeftOut, "endpoints that are neither in a pod CIDR nor node addresses receive no traffic (restrict=members in cloud.conf): %s",
			text.Short(strings.Join(lists.Unique(outside), ", ")))
	}
	return kept, report
}

// clusterAddressMatcher returns a function that reports whether a canonical address belongs to a node, to a node's pod
// CIDR or to --cluster-cidr.
func clusterAddressMatcher(all []*v1.Node, clusterCIDRs []netip.Prefix) func(address string) bool {
	nodeAddresses, cidrs := nodes.Addresses(all, v1.NodeInternalIP, v1.NodeExternalIP), slices.Clone(clusterCIDRs)
	for _, n := range all {
		if podCIDRs, err := ips.ParsePrefixes(n.Spec.PodCIDRs); err == nil {
			cidrs = append(cidrs, podCIDRs...)
		}
	}
	known, lengths := sets.New[netip.Prefix](), []int{}
	for _, cidr := range cidrs {
		known.Insert(cidr.Masked())
		lengths = lists.Unique(append(lengths, cidr.Bits()))
	}
	return func(text string) bool {
		address, err := netip.ParseAddr(text)
		within := func(bits int) bool { return known.Has(netip.PrefixFrom(address, bits).Masked()) }
		return nodeAddresses[text] || err == nil && address.Zone() == "" && slices.ContainsFunc(lengths, within)
	}
}
