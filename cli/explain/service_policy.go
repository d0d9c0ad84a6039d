package explain

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"underlay/cli/snapshot"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/tree"
)

// policyHop checks whether the NetworkPolicies of the namespace admit the connections to each ready pod.
// Source: https://kubernetes.io/docs/concepts/services-networking/network-policies/
func (f *serviceFacts) policyHop(m *backends) Hop {
	switch {
	case f.policies.Err != nil:
		return unknownUnlessDenied(hopPolicy, f.policies.Err)
	case len(f.policies.Value) == 0:
		return ok(hopPolicy, "the namespace has no NetworkPolicy")
	case cmp.Or(f.pods.Err, f.endpoints.Err) != nil:
		return unknownUnlessDenied(hopPolicy, cmp.Or(f.pods.Err, f.endpoints.Err))
	}
	var hops []Hop
	pods := f.podsByName()
	for _, port := range f.service.Spec.Ports {
		sources := &policySources{all: f.podSources(port, m)}
		sources.areNodes = len(sources.all) > 0 && port.NodePort != 0 && !f.hasLocalPolicy()
		for _, t := range f.targets(port) {
			if pod := pods[endpointName(t.Endpoint)]; pod != nil && t.ready() && !pod.Spec.HostNetwork {
				hops = append(hops, f.podPolicyHop(pod, keyOf(port).Transport, t.Port, sources))
			}
		}
	}
	if len(hops) == 0 {
		return none(hopPolicy, "there are no ready pods to check")
	}
	return mergeParallel(hops)
}

func (f *serviceFacts) podsByName() map[string]*v1.Pod {
	pods := map[string]*v1.Pod{}
	for i := range f.pods.Value {
		pods[f.pods.Value[i].Name] = &f.pods.Value[i]
	}
	return pods
}

// podSources returns the source addresses that the pods see on connections from the load balancer. These are the nodes'
// addresses, unless the members are pods or externalTrafficPolicy is Local. It returns nil without a load balancer.
func (f *serviceFacts) podSources(port v1.ServicePort, m *backends) (all []netip.Prefix) {
	for i := range m.all {
		switch b := &m.all[i]; {
		case b.key != keyOf(port) || !b.shouldServe():
		case b.node != nil && !f.hasLocalPolicy():
			all = append(all, parsePrefix(b.member.Address))
		default:
			all = append(all, f.sources(b)...)
		}
	}
	slices.SortFunc(all, netip.Prefix.Compare)
	return slices.DeleteFunc(slices.Compact(all), func(p netip.Prefix) bool { return !p.IsValid() })
}

// policySources has the source addresses of the connections to one port of the Service.
type policySources struct {
	all []netip.Prefix
	// areNodes is true if the sources are the nodes that forward the connections.
	areNodes bool
	// admitted caches how many of the sources each list of rules allows, because most pods have the same rules.
	admitted snapshot.Memo[string, int]
}

func (f *serviceFacts) podPolicyHop(pod *v1.Pod, transport tree.Protocol, port int, from *policySources) Hop {
	sources := from.all
	var names, rules []string
	var peers []networking.NetworkPolicyPeer
	for i := range f.policies.Value {
		policy := &f.policies.Value[i]
		if !isolates(policy, pod) {
			continue
		}
		names = append(names, policy.Name)
		for number, rule := range policy.Spec.Ingress {
			if len(rule.Ports) > 0 && !slices.ContainsFunc(rule.Ports, func(p networking.NetworkPolicyPort) bool { return matchesPort(p, pod, transport, port) }) {
				continue
			}
			rules = append(rules, fmt.Sprint(policy.Name, "/", number))
			if peers = append(peers, rule.From...); len(rule.From) == 0 {
				return ok(hopPolicy, policy.Name+" allows all sources")
			}
		}
	}
	if len(names) == 0 {
		return ok(hopPolicy, "no NetworkPolicy selects the pods")
	}
	key := tree.Key{Transport: transport, Port: port}
	fix := append([]text.Command{text.Commandf("kubectl -n %s describe networkpolicy %s", pod.Namespace, names[0])}, f.policyAdvice(key, from)...)
	admitted := from.admitted.Get(strings.Join(rules, " "), func() int {
		return len(lists.Filter(sources, func(source netip.Prefix) bool { return ipBlocksAllow(peers, source) }))
	})
	switch {
	case len(peers) == 0:
		return broken(hopPolicy, joinTruncated(names)+": no ingress rule allows "+key.String(),
			"A NetworkPolicy isolates the pods, and no rule allows their port. A network plugin that enforces policies drops the connections.", fix...)
	case admitted == len(sources) && f.ipBlockMayMiss(from):
		return unchecked(hopPolicy, joinTruncated(names)+" allows the nodes with an ipBlock, which Cilium does not match against nodes; with Cilium, allow "+key.String()+" in a rule without a from list")
	case admitted == len(sources):
		return ok(hopPolicy, joinTruncated(names)+": only some clients are allowed")
	case admitted == 0 && !f.config.Route.Present && !f.hasLocalPolicy():
		return unchecked(hopPolicy, joinTruncated(names)+" allows only some sources, and the source address of load balancer traffic depends on the network plugin")
	}
	return broken(hopPolicy, joinTruncated(names)+": load balancer traffic to "+key.String()+" is blocked from "+step.Count(len(sources)-admitted, "source"),
		"A NetworkPolicy allows some sources, but not the source addresses of traffic from the load balancer.", fix...).degradedIf(admitted > 0)
}

// policyAdvice describes an ingress rule that allows the connections to a port with any network plugin.
func (f *serviceFacts) policyAdvice(key tree.Key, from *policySources) []text.Command {
	if len(from.all) == 0 {
		return []text.Command{text.Commandf("# add an ingress rule for port %s that allows the intended clients", key)}
	}
	advice := []text.Command{text.Commandf("# add an ingress rule for port %s without a from list, which allows all sources", key)}
	if source := from.all[0]; source.Bits() > 0 && !f.ipBlockMayMiss(from) {
		advice = append(advice, text.Commandf("# you can limit the rule to the sources of this traffic, such as the ipBlock %s", f.subnetIfNode(source)))
	}
	return advice
}

// ipBlockMayMiss reports whether an ipBlock may fail to match sources that it contains. By default, Cilium does not
// match nodes against an ipBlock. Even with policyCIDRMatchMode, it does not match every address from which a node
// forwards.
// Source: Cilium 1.20, Documentation/network/kubernetes/policy.rst.
func (f *serviceFacts) ipBlockMayMiss(from *policySources) bool {
	return from.areNodes && (f.proxy.cilium.runs || f.proxy.cilium.unknown)
}

// subnetIfNode returns the subnet of source if source is a node's address, and otherwise source itself.
func (n *network) subnetIfNode(source netip.Prefix) netip.Prefix {
	node := n.nodeAt[source.Addr().String()]
	if node == nil {
		return source
	}
	if p := first(n.peersOf[node.Name], func(p *peer) bool { return p.address == source }); p != nil {
		return p.subnet
	}
	return source
}

// isolates reports whether the policy restricts the pod's ingress traffic.
func isolates(policy *networking.NetworkPolicy, pod *v1.Pod) bool {
	selector, err := metav1.LabelSelectorAsSelector(&policy.Spec.PodSelector)
	kinds := policy.Spec.PolicyTypes
	return err == nil && selector.Matches(labels.Set(pod.Labels)) && (len(kinds) == 0 || slices.Contains(kinds, networking.PolicyTypeIngress))
}

func matchesPort(p networking.NetworkPolicyPort, pod *v1.Pod, transport tree.Protocol, port int) bool {
	switch {
	case string(ptr.Deref(p.Protocol, v1.ProtocolTCP)) != string(transport):
		return false
	case p.Port == nil:
		return true
	case p.Port.Type == intstr.String:
		return slices.ContainsFunc(declaredPorts(pod, transport), func(c v1.ContainerPort) bool { return c.Name == p.Port.StrVal && int(c.ContainerPort) == port })
	}
	return int(p.Port.IntVal) <= port && port <= int(ptr.Deref(p.EndPort, p.Port.IntVal))
}

// ipBlocksAllow reports whether an ipBlock allows at least part of source. A part is enough, because restricting the
// clients is not a fault, and the exact address of an amphora in its subnet is unknown.
func ipBlocksAllow(peers []networking.NetworkPolicyPeer, source netip.Prefix) bool {
	return slices.ContainsFunc(peers, func(p networking.NetworkPolicyPeer) bool {
		return p.IPBlock != nil && parsePrefix(p.IPBlock.CIDR).Overlaps(source) && !neutron.Covered(source, parsePrefixes(p.IPBlock.Except))
	})
}
