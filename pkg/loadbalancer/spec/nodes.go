package spec

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"underlay/internal/nodeidentity"
	"underlay/pkg/config"
)

// node is a future member.
type node struct {
	name     string
	identity nodeidentity.Identity
	// addresses are those of IPv4, which are ipv4 in number, then those of IPv6; in each family the internal ones first.
	addresses []string
	ipv4      int
	// leaving: the node is being removed. draining: it gets no new connections of this Service.
	leaving, draining bool
}

// drainTaints mark a node that is being removed.
var drainTaints = []string{"ToBeDeletedByClusterAutoscaler", "karpenter.sh/disrupted", v1.TaintNodeOutOfService}

// readNodes finds the future members and all nodes, by name. An excluded node counts only where pods are members: a pod
// may run on any node.
func (intent *Intent) readNodes(s scope, in Input) {
	selector, usesPods := s.labels(nodeSelector, in.Config.NodeSelector), in.PodRoutes && UsesPodMembers(in.Service)
	withPods := nodesWithPods(in)
	intent.nodes, intent.allNodes = make([]node, 0, len(in.Nodes)), make([]node, 0, len(in.Nodes))
	for _, n := range slices.SortedFunc(slices.Values(in.Nodes), func(a, b *v1.Node) int { return cmp.Compare(a.Name, b.Name) }) {
		if Excluded(n) && !usesPods {
			continue
		}
		member := newNode(n)
		member.draining = member.leaving && !servesLocalPods(in, n, withPods)
		intent.allNodes = append(intent.allNodes, member)
		if !Excluded(n) && selected(n, selector.value) {
			intent.nodes = append(intent.nodes, member)
		}
	}
	if len(intent.nodes) == 0 {
		intent.whyNoNodes = whyNoNodes(in.Nodes, selector)
	}
}

// servesLocalPods reports whether a node that is being removed may still have pods of a Service with
// externalTrafficPolicy=Local. No other node forwards to these, and autoscalers taint a node long before they evict.
// The health monitor, or the Service's endpoints where they are known, tell when the pods are gone.
// Source: KEP-3836, which drains nodes only for externalTrafficPolicy=Cluster.
func servesLocalPods(in Input, n *v1.Node, withPods map[string]bool) bool {
	if in.Service.Spec.ExternalTrafficPolicy != v1.ServiceExternalTrafficPolicyLocal || OutOfService(n) {
		return false
	}
	return len(in.Endpoints) == 0 || withPods[n.Name]
}

// nodesWithPods are the names of the nodes on which a pod serves.
func nodesWithPods(in Input) map[string]bool {
	found := map[string]bool{}
	for _, s := range in.Endpoints {
		for i := range s.Endpoints {
			if _, serves := newPod(&s.Endpoints[i], 0); serves {
				found[valueOf(s.Endpoints[i].NodeName)] = true
			}
		}
	}
	return found
}

// whyNoNodes names the cause for which none of the nodes is a member.
func whyNoNodes(all []*v1.Node, selector setting[map[string]string]) string {
	wanted := fmt.Sprintf("the labels %q of %s", truncate(labels.Set(selector.value).String()), selector.from(nodeSelector))
	switch {
	case len(all) == 0:
		return "the cluster has no node"
	case !slices.ContainsFunc(all, func(n *v1.Node) bool { return !Excluded(n) }):
		return "every node has the label " + v1.LabelNodeExcludeBalancers
	case slices.ContainsFunc(all, func(n *v1.Node) bool { return selected(n, selector.value) }):
		return "every node with " + wanted + " also has the label " + v1.LabelNodeExcludeBalancers
	default:
		return "no node has " + wanted
	}
}

// Selects reports whether the Service's node selector matches the node.
func Selects(service *v1.Service, conf config.LoadBalancer, n *v1.Node) bool {
	r := &reader{texts: service.Annotations, asked: map[string]bool{}}
	return selected(n, r.service().labels(nodeSelector, conf.NodeSelector).value)
}

func selected(n *v1.Node, selector map[string]string) bool {
	for name, value := range selector {
		if got, ok := n.Labels[name]; !ok || value != "" && got != value {
			return false
		}
	}
	return true
}

func newNode(n *v1.Node) node {
	out := node{name: n.Name, identity: nodeidentity.Of(n), leaving: n.DeletionTimestamp != nil}
	for _, taint := range n.Spec.Taints {
		out.leaving = out.leaving || slices.Contains(drainTaints, taint.Key)
	}
	for _, kind := range []v1.NodeAddressType{v1.NodeInternalIP, v1.NodeExternalIP} {
		for _, a := range n.Status.Addresses {
			if a.Type != kind {
				continue
			}
			switch address, err := netip.ParseAddr(a.Address); {
			case address.Unmap().Is4():
				out.addresses, out.ipv4 = slices.Insert(out.addresses, out.ipv4, address.Unmap().String()), out.ipv4+1
			case err == nil:
				out.addresses = append(out.addresses, address.String())
			}
		}
	}
	return out
}

func (n node) addressesOf(family v1.IPFamily) []string {
	if family == v1.IPv4Protocol {
		return n.addresses[:n.ipv4]
	}
	return n.addresses[n.ipv4:]
}

// address is the node's in a family: one within the subnet if there is one,
// else the first; "" if there is none.
func (n node) address(family v1.IPFamily, subnet netip.Prefix) string {
	all := n.addressesOf(family)
	for _, text := range all {
		if address, err := netip.ParseAddr(text); err == nil && subnet.IsValid() && subnet.Contains(address) {
			return text
		}
	}
	if len(all) == 0 {
		return ""
	}
	return all[0]
}
