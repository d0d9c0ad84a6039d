package nodes

import (
	"cmp"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"underlay/internal/neutron"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/setting"
)

// Input is what List depends on.
type Input struct {
	// Nodes lists all nodes of the cluster in any order.
	Nodes    []*v1.Node
	Selector setting.Value[map[string]string]
	// WithExcluded is true if List.All must have the nodes that are excluded from load balancers, because the pool
	// members are pods, and a pod can run on any node.
	WithExcluded bool
	// HasLocalPods reports whether the named node must keep serving although it is being removed.
	HasLocalPods func(name string) bool
}

// List holds the nodes of one Service, sorted by name.
type List struct {
	// Selected are the nodes that can be members. All also has the nodes that the node selector does not match, and is
	// used to find the cluster's subnets.
	Selected, All []Node
	// NoneReason tells the user why no node qualifies as a member. It is set only if Selected is empty.
	NoneReason string
	// anyInitialized is true if any node is initialized, even one that is excluded from load balancers. It is set only if
	// Selected is empty.
	anyInitialized bool
}

// Select returns the nodes of a Service.
func Select(in Input) List {
	list := List{Selected: make([]Node, 0, len(in.Nodes)), All: make([]Node, 0, len(in.Nodes))}
	for _, n := range slices.SortedFunc(slices.Values(in.Nodes), func(a, b *v1.Node) int { return cmp.Compare(a.Name, b.Name) }) {
		if Excluded(n) && !in.WithExcluded {
			continue
		}
		member := New(n)
		switch {
		case Down(n):
			member.State = Stopped
		case member.DrainingOrDown && !in.HasLocalPods(n.Name):
			member.State = Leaving
		}
		list.All = append(list.All, member)
		if !Excluded(n) && Matches(n, in.Selector.Value) {
			list.Selected = append(list.Selected, member)
		}
	}
	if len(list.Selected) == 0 {
		list.NoneReason = explainNoNodes(in.Nodes, in.Selector)
		list.anyInitialized = slices.ContainsFunc(in.Nodes, Initialized)
	}
	return list
}

// AwaitsFirst reports whether the cluster is still waiting for its first eligible node to be initialized.
func (l List) AwaitsFirst() bool {
	if len(l.All) == 0 {
		return !l.anyInitialized
	}
	return !slices.ContainsFunc(l.All, func(n Node) bool { return n.Initialized })
}

// HasAddressIn reports whether any node has an address in the subnet.
func (l List) HasAddressIn(s neutron.Subnet) bool {
	return slices.ContainsFunc(l.All, func(n Node) bool { return slices.ContainsFunc(n.Addresses, s.Contains) })
}

func explainNoNodes(all []*v1.Node, selector setting.Value[map[string]string]) string {
	wanted := fmt.Sprintf("the labels %q of %s", text.Short(labels.Set(selector.Value).String()), selector.DescribeSource(setting.NodeSelector))
	switch {
	case len(all) == 0:
		return "the cluster has no node"
	case !slices.ContainsFunc(all, Initialized):
		return "no node is initialized yet"
	case !slices.ContainsFunc(all, func(n *v1.Node) bool { return !Excluded(n) }):
		return "every node has the label " + v1.LabelNodeExcludeBalancers
	case slices.ContainsFunc(all, func(n *v1.Node) bool { return Matches(n, selector.Value) }):
		return "every node with " + wanted + " also has the label " + v1.LabelNodeExcludeBalancers
	default:
		return "no node has " + wanted
	}
}

// Matches reports whether the node has the selector's labels. A name that maps to "" matches any value.
func Matches(n *v1.Node, selector map[string]string) bool {
	for name, value := range selector {
		if got, ok := n.Labels[name]; !ok || value != "" && got != value {
			return false
		}
	}
	return true
}
