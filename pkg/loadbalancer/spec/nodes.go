package spec

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/nodeidentity"
	"underlay/internal/nodestate"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/internal/subset"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/problem"
)

// node holds the properties of a Kubernetes node that are needed to make it a pool member.
type node struct {
	object   *v1.Node
	name     string
	identity nodeidentity.Identity
	// addresses lists the node's IP addresses in canonical form, InternalIP addresses first.
	addresses []string
	podCIDRs  []string
	// drainingOrDown is true if the node is being removed, is shut off or is out of service.
	drainingOrDown bool
	state          nodeState
	initialized    bool
	notReady       bool
	status         subset.Status
}

// nodeState says how suitable a node is for new connections of a Service with externalTrafficPolicy=Local; lower is better.
// See drainLeavingBackends.
type nodeState int

const (
	nodeServing nodeState = iota
	nodeDraining
	nodeDown
)

// ErrNoNodes is the Problem that Resolve returns if it must derive the VIP subnet from a node, but no node is
// initialized yet. It does not indicate an invalid setting.
var ErrNoNodes error = noNodesProblem

var noNodesProblem = problem.Problem{Key: "nodes", Message: "none is initialized yet", Advice: "the load balancer is created in the subnet of the first node"}

// isInitialized reports whether the cloud provider has initialized a node. It also checks the addresses, because the
// cloud node controller removes the taint first and writes the addresses afterwards.
func isInitialized(n *v1.Node) bool {
	return !nodestate.Uninitialized(n) && slices.ContainsFunc(n.Status.Addresses, func(a v1.NodeAddress) bool { return a.Type == v1.NodeInternalIP || a.Type == v1.NodeExternalIP })
}

// isWaitingForFirstNode reports whether the cluster is still waiting for its first eligible node to be initialized.
func (intent *Intent) isWaitingForFirstNode() bool {
	if len(intent.allNodes) == 0 {
		return !intent.anyNodeInitialized
	}
	return !slices.ContainsFunc(intent.allNodes, func(n node) bool { return n.initialized })
}

// readNodes sets intent.nodes and intent.allNodes, sorted by name. Nodes that are excluded from load balancers are
// normally left out of both. If the pool members are pods, allNodes includes them, because a pod can run on any node.
func (intent *Intent) readNodes(s annotation.Scope, in Input) {
	selector, usesPods := s.Labels(setting.NodeSelector, in.Config.NodeSelector), in.PodRoutes && UsesPodMembers(in.Service)
	withPods := nodesWithPods(in)
	intent.memberLimit, intent.configuredMemberLimit = MemberLimit(in.Service, in.Config), readMemberLimit(s, in.Config)
	intent.nodes, intent.allNodes = make([]node, 0, len(in.Nodes)), make([]node, 0, len(in.Nodes))
	for _, n := range slices.SortedFunc(slices.Values(in.Nodes), func(a, b *v1.Node) int { return cmp.Compare(a.Name, b.Name) }) {
		if Excluded(n) && !usesPods {
			continue
		}
		member := newNode(n)
		switch {
		case Down(n):
			member.state = nodeDown
		case member.drainingOrDown && !mayHaveLocalPods(in, n, withPods):
			member.state = nodeDraining
		}
		intent.allNodes = append(intent.allNodes, member)
		if !Excluded(n) && matchesSelector(n, selector.Value) {
			intent.nodes = append(intent.nodes, member)
		}
	}
	intent.anyNodePublic = in.Config.InternalLB && slices.ContainsFunc(in.Nodes, func(n *v1.Node) bool { return publicIPv4Address(n) != "" })
	if len(intent.nodes) == 0 {
		intent.noNodesReason = explainNoNodes(in.Nodes, selector)
		intent.anyNodeInitialized = slices.ContainsFunc(in.Nodes, isInitialized)
	}
}

// mayHaveLocalPods reports whether the Service has externalTrafficPolicy=Local and might still have pods on n, a node
// that is being removed. withPods is the result of nodesWithPods.
//
// Such a node must not be drained yet: no other node forwards to its pods, and autoscalers taint a node long before
// they evict the pods. The health monitor or the EndpointSlices show when the pods are gone.
// Source: KEP-3836, which drains nodes only for externalTrafficPolicy=Cluster.
func mayHaveLocalPods(in Input, n *v1.Node, withPods map[string]bool) bool {
	if in.Service.Spec.ExternalTrafficPolicy != v1.ServiceExternalTrafficPolicyLocal {
		return false
	}
	return len(in.Endpoints) == 0 || withPods[n.Name]
}

// nodesWithPods returns the names of the nodes that have a serving endpoint of the Service.
func nodesWithPods(in Input) map[string]bool {
	found := map[string]bool{}
	for _, s := range in.Endpoints {
		for i := range s.Endpoints {
			if _, serves := newPod(&s.Endpoints[i], 0); serves {
				found[ptr.Deref(s.Endpoints[i].NodeName, "")] = true
			}
		}
	}
	return found
}

func explainNoNodes(all []*v1.Node, selector setting.Value[map[string]string]) string {
	wanted := fmt.Sprintf("the labels %q of %s", text.Short(labels.Set(selector.Value).String()), selector.DescribeSource(setting.NodeSelector))
	switch {
	case len(all) == 0:
		return "the cluster has no node"
	case !slices.ContainsFunc(all, isInitialized):
		return "no node is initialized yet"
	case !slices.ContainsFunc(all, func(n *v1.Node) bool { return !Excluded(n) }):
		return "every node has the label " + v1.LabelNodeExcludeBalancers
	case slices.ContainsFunc(all, func(n *v1.Node) bool { return matchesSelector(n, selector.Value) }):
		return "every node with " + wanted + " also has the label " + v1.LabelNodeExcludeBalancers
	default:
		return "no node has " + wanted
	}
}

// Selects reports whether the Service's node selector matches the node.
func Selects(service *v1.Service, conf config.LoadBalancer, n *v1.Node) bool {
	return matchesSelector(n, annotation.Of(service.Annotations).Labels(setting.NodeSelector, conf.NodeSelector).Value)
}

func matchesSelector(n *v1.Node, selector map[string]string) bool {
	for name, value := range selector {
		if got, ok := n.Labels[name]; !ok || value != "" && got != value {
			return false
		}
	}
	return true
}

func newNode(n *v1.Node) node {
	out := node{object: n, name: n.Name, identity: nodeidentity.Of(n), podCIDRs: n.Spec.PodCIDRs, drainingOrDown: Draining(n), initialized: isInitialized(n), notReady: nodestate.NotReady(n)}
	out.status = NodeStatus(n)
	for _, kind := range []v1.NodeAddressType{v1.NodeInternalIP, v1.NodeExternalIP} {
		for _, a := range n.Status.Addresses {
			if a.Type == kind && ips.FamilyOf(a.Address) != "" {
				out.addresses = append(out.addresses, ips.Canonical(a.Address))
			}
		}
	}
	return out
}

// publicIPv4Address returns the first IPv4 address of a node that can be routed on the internet, or "".
func publicIPv4Address(n *v1.Node) string {
	for _, a := range n.Status.Addresses {
		if isIP := a.Type == v1.NodeInternalIP || a.Type == v1.NodeExternalIP; isIP && neutron.PublicIPv4(neutron.ParseRange(a.Address)) {
			return ips.Canonical(a.Address)
		}
	}
	return ""
}

func (n node) addressesOf(family v1.IPFamily) []string {
	return lists.Filter(n.addresses, func(address string) bool { return ips.FamilyOf(address) == family })
}

// preferredAddress returns the node's first address of the IP family, or "". If subnet is not nil, an address in that
// subnet is preferred.
func (n node) preferredAddress(family v1.IPFamily, subnet *neutron.Subnet) string {
	all := n.addressesOf(family)
	if len(all) > 1 && subnet != nil {
		all = append(lists.Filter(all, subnet.Contains), all...)
	}
	return cmp.Or(all...)
}

// Draining reports whether a node is being removed, is shut off or is out of service. A cordon alone does not count,
// because the pods keep running. A draining node can still get new connections: with externalTrafficPolicy=Local, a
// node that is being removed gets them while it has pods of the Service.
func Draining(n *v1.Node) bool {
	return nodestate.MarkedForRemoval(n) || nodestate.BeingReplaced(n) || Down(n)
}

// Down reports whether a node's server is shut off or the node has the out-of-service taint. Such a node is drained
// even if it has pods of a Service with externalTrafficPolicy=Local.
func Down(n *v1.Node) bool { return nodestate.ShutDown(n) || nodestate.OutOfService(n) }

// Excluded reports whether the node has the label that excludes it from all load balancers. A label with the value
// "false" does not count. The service controller has the same rule (k8s.io/cloud-provider, controllers/service,
// nodeIncludedPredicate).
func Excluded(n *v1.Node) bool {
	value, labelled := n.Labels[v1.LabelNodeExcludeBalancers]
	excluded, err := strconv.ParseBool(value)
	return labelled && (err != nil || excluded)
}

// NodeAddresses returns the nodes' IP addresses in canonical form. If kinds are given, it returns only these address
// types.
func NodeAddresses(nodes []*v1.Node, kinds ...v1.NodeAddressType) map[string]bool {
	addresses := map[string]bool{}
	for _, node := range nodes {
		for _, a := range node.Status.Addresses {
			if ip := ips.Canonical(a.Address); ip != "" && (len(kinds) == 0 || slices.Contains(kinds, a.Type)) {
				addresses[ip] = true
			}
		}
	}
	return addresses
}
