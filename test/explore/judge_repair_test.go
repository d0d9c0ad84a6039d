package explore

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

// judgeRepaired: a load balancer whose amphora is dead does not stay in ERROR, shared or not, unless an update has put it
// there or it cannot be replaced as it is.
func (w *world) judgeRepaired(n network) *breach {
	for i := range n.Balancers {
		b := &n.Balancers[i]
		updateFailed := all(b.Listeners, func(l simulator.ListenerState) bool { return l.ProvisioningStatus == "ERROR" })
		failoverFailed := w.dead[b.ID] && b.ProvisioningStatus == "ERROR" && !updateFailed
		if failoverFailed && w.replaceable(n, b) {
			return newBreach("Progress", "%s stays in ERROR, and its amphora is dead", b.Name)
		}
	}
	return nil
}

// replaceable reports whether the product has made a load balancer, and all that it serves are valid Services of one kind
// that ask for no other address.
func (w *world) replaceable(n network, b *simulator.LoadBalancerState) bool {
	names := tenants(b, "")
	if len(names) == 0 || w.limited || w.foreign[b.ID] || w.inherited[b.ID] || !marked(b) {
		return false
	}
	if owner := serviceIn(b.Name); wishOf(n.service(owner)).served {
		names = append(names, owner)
	}
	return all(names, func(name string) bool {
		s := n.service(name)
		wish := w.wish(s)
		if !wish.served || w.invalid(s) || n.balancerAt(shown(s)) != b {
			return false
		}
		sameAddress := wish.address == "" || shows(s, wish.address)
		return sameAddress && wish.port == "" && wish.internal == (n.floatingIPOf(b) == nil)
	})
}

// judgeLivingShared: a shared load balancer in ERROR whose amphora still leads to a node is not deleted under its Services.
func (w *world) judgeLivingShared(before, after network) *breach {
	for i := range before.Balancers {
		b := &before.Balancers[i]
		is := after.balancer(b.ID)
		deleted := b.ProvisioningStatus == "ERROR" && (is == nil || is.ProvisioningStatus == "PENDING_DELETE")
		lives := b.Provider != "ovn" && !w.dead[b.ID] && b.OperatingStatus != "OFFLINE"
		if !deleted || !lives || !leadsToNode(before, b) {
			continue
		}
		staying := slices.DeleteFunc(tenants(b, ""), func(name string) bool {
			s := before.service(name)
			return !wishOf(s).served || s.Annotations[idKey] != b.ID || before.balancerAt(shown(s)) != b
		})
		if len(staying) > 1 {
			return newBreach("Continuity", "a write deletes %s, which serves %v", b.Name, staying)
		}
	}
	return nil
}

func leadsToNode(n network, b *simulator.LoadBalancerState) bool {
	isNode := func(m simulator.MemberState) bool {
		return slices.ContainsFunc(n.Nodes, func(node v1.Node) bool {
			return slices.ContainsFunc(node.Status.Addresses, func(a v1.NodeAddress) bool { return a.Address == m.Address })
		})
	}
	return slices.ContainsFunc(b.Pools, func(p simulator.PoolState) bool { return slices.ContainsFunc(p.Members, isNode) })
}
