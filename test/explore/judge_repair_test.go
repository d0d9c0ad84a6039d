package explore

import (
	"cmp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
	"underlay/test/explore/packet"
)

// judgeRepaired: a load balancer that shows an ERROR and whose amphora is dead is replaced, shared or not, if that is possible.
func (w *world) judgeRepaired(n network) *breach {
	for i := range n.Balancers {
		b := &n.Balancers[i]
		if w.dead[b.ID] && b.ProvisioningStatus == "ERROR" && w.replaceable(n, b) {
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

// mayWait reports whether the repair of a Service's own load balancer may wait for a person: it has parts of others, the
// quota is full, or it still works at an address that cannot move.
func (w *world) mayWait(n network, name string, b *simulator.LoadBalancerState) bool {
	pinned := n.floatingIPOf(b) == nil || len(packet.VIPs(b)) > 1 || b.VIPPortID == w.made.port
	return len(partsOf(name, b).Pools) < len(b.Pools) || w.limited || pinned && !w.dead[b.ID]
}

// judgeLiving: a load balancer in ERROR whose amphora still leads to a node is not deleted while a Service publishes its address.
func (w *world) judgeLiving(before, after network) *breach {
	for i := range before.Balancers {
		b := &before.Balancers[i]
		is := after.balancer(b.ID)
		deleted := b.ProvisioningStatus == "ERROR" && (is == nil || is.ProvisioningStatus == "PENDING_DELETE")
		lives := b.Provider != "ovn" && !w.dead[b.ID] && b.OperatingStatus != "OFFLINE"
		if !deleted || !lives || !leadsToNode(before, b) || w.requestsReplacement(serviceIn(b.Name)) {
			continue
		}
		staying := slices.DeleteFunc(tenants(b, ""), func(name string) bool {
			s := before.service(name)
			return !wishOf(s).served || currentID(s) != b.ID || before.balancerAt(shown(s)) != b
		})
		if len(staying) > 0 {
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

const replaceKey = prefix + "replace"

// requestsReplacement reports whether a Service has, or has had, the annotation.
func (w *world) requestsReplacement(name string) bool {
	return slices.ContainsFunc(w.wishes[name], func(wish wish) bool { return wish.replace })
}

// noteTrials allows downtime for the Services of a load balancer that is recreated on request, once its trial works.
func (w *world) noteTrials(n network) {
	for _, b := range n.Balancers {
		owner := serviceIn(b.Name)
		if strings.HasPrefix(b.Name, "underlay_trial_") && b.ProvisioningStatus == "ACTIVE" && w.requestsReplacement(owner) {
			for _, name := range w.family(owner) {
				w.record(name).disturbed = true
			}
		}
	}
}

// predecessor returns the ID of the load balancer that b replaces, or "".
func predecessor(b *simulator.LoadBalancerState) string {
	for _, tag := range b.Tags {
		if id, ok := strings.CutPrefix(tag, "underlay_replaces_"); ok {
			return id
		}
	}
	return ""
}

// balancerOrSuccessor returns the load balancer with the ID, else the one that has replaced it, or nil.
func (n network) balancerOrSuccessor(id string) *simulator.LoadBalancerState {
	succeeds := func(b *simulator.LoadBalancerState) bool {
		return id != "" && strings.Contains(strings.Join(b.Tags, " "), id)
	}
	return cmp.Or(n.balancer(id), find(n.Balancers, succeeds))
}
