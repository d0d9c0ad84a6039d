package handover

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"underlay/cli/explain"
	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// checkNodesAdmitBalancer returns a refusal if the load balancer's traffic would not get through to the new cluster's
// nodes, or "". The new cluster's controller manager may add the necessary security group rules after the move, so the
// check includes the changes that this controller manager would make.
func (p *planner) checkNodesAdmitBalancer(t *balancerTransfer, m *Move) string {
	for _, s := range t.services {
		service := p.newServiceNeedingBalancer(s.String())
		if service == nil {
			continue
		}
		if refusal := p.checkNodesForService(t, s, service, m); refusal != "" {
			return refusal
		}
	}
	return ""
}

// checkNodesForService does the work of checkNodesAdmitBalancer for one Service. At least one node must become a member
// of the load balancer, and the nodes' security groups must admit the traffic.
func (p *planner) checkNodesForService(t *balancerTransfer, s owner.Service, service *v1.Service, m *Move) string {
	steps := p.Previews[s.String()].Steps
	pools := poolsAfter(t.Balancer, steps)
	if p.lacksMembers(service, pools) {
		return p.refuseUnlessNamed(objectOf(s), m, fmt.Sprintf("no node of this cluster would be a member for Service %s", s), "Add a node that can serve")
	}
	if p.GroupsErr != nil {
		m.note("whether the nodes admit the load balancer is not checked: %s", cloud.Text(p.GroupsErr))
		return ""
	}
	question := explain.SecurityGroupCheck{
		ClusterName: p.New.Name, Service: service, Balancer: t.Balancer, Internal: len(p.floatingIPsOf(t.Balancer)) == 0,
		Pools: pools, Nodes: p.backendNodes(s, service), Subnets: p.Subnets,
		Ports: portsAfter(p.Ports, steps), Groups: groupsAfter(p.Groups, steps),
	}
	hop := question.Hop()
	if !hop.Faulty() {
		if hop.State != explain.OK {
			m.note("the security groups of the nodes are %s", hop.Evidence)
		}
		return ""
	}
	why := fmt.Sprintf("this cluster's nodes do not admit the load balancer (%s)", hop.Evidence)
	fix := ""
	if len(hop.Fix) > 0 {
		fix = ". To open the nodes, run: " + strings.Join(hop.Fix, " && ")
	}
	if p.isNamed(objectOf(s)) {
		m.note("%s%s", why, fix)
		return ""
	}
	return p.refuseUnlessNamed(objectOf(s), m, why, "Open the nodes") + fix
}

// lacksMembers reports whether the pool for one of the Service's NodePorts would have no member in the new cluster.
func (p *planner) lacksMembers(service *v1.Service, pools map[tree.Key]tree.Pool) bool {
	isHere := func(m tree.Member) bool { return isOnNode(p.New.Nodes, m.Address) }
	return slices.ContainsFunc(service.Spec.Ports, func(port v1.ServicePort) bool {
		pool, exists := pools[listenerKey(port)]
		return exists && port.NodePort != 0 && !slices.ContainsFunc(pool.Members, isHere)
	})
}

func listenerKey(port v1.ServicePort) tree.Key {
	return tree.Key{Transport: tree.Protocol(cmp.Or(port.Protocol, v1.ProtocolTCP)), Port: int(port.Port)}
}

// backendNodes returns the nodes that must accept a Service's traffic. If the Service has externalTrafficPolicy Local
// and has ready pods, it returns the nodes of these pods. Otherwise it returns all nodes of the new cluster.
func (p *planner) backendNodes(s owner.Service, service *v1.Service) (nodes []v1.Node) {
	hasPod := map[string]bool{}
	if service.Spec.ExternalTrafficPolicy == v1.ServiceExternalTrafficPolicyLocal {
		for _, e := range p.New.readyEndpoints(s) {
			hasPod[ptr.Deref(e.NodeName, "")] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(p.New.Nodes)) {
		if len(hasPod) == 0 || hasPod[name] {
			nodes = append(nodes, *p.New.Nodes[name])
		}
	}
	return nodes
}

// poolsAfter returns the pool of each listener port, with the members and the health monitor that it will have once the
// steps are applied.
func poolsAfter(b *tree.Balancer, steps []step.Step) map[tree.Key]tree.Pool {
	pools := map[tree.Key]tree.Pool{}
	for _, l := range b.Listeners {
		if l.Pool != nil {
			pools[l.Key()] = *l.Pool
		}
	}
	for _, s := range steps {
		switch s := s.(type) {
		case plan.CreatePool:
			pools[s.Key] = s.Desired
		case plan.SetMembers:
			pools[s.Pool.Key] = tree.Pool{Members: s.Members, Monitor: pools[s.Pool.Key].Monitor}
		case plan.CreateMonitor:
			pools[s.Pool.Key] = tree.Pool{Members: pools[s.Pool.Key].Members, Monitor: &s.Desired}
		case plan.DeleteMonitor:
			pools[s.Pool.Key] = tree.Pool{Members: pools[s.Pool.Key].Members}
		}
	}
	return pools
}

// plannedGroupID is the placeholder ID of a security group that the steps would create.
const plannedGroupID = "planned"

// groupsAfter returns the security groups as they will be once the steps have created their groups, and created
// and deleted their rules.
func groupsAfter(groups []neutron.SecurityGroup, steps []step.Step) []neutron.SecurityGroup {
	groups = slices.Clone(groups)
	addRules := func(id string, rules ...neutron.RuleMatch) {
		if g := lists.First(groups, func(g neutron.SecurityGroup) bool { return g.ID == id }); g != nil {
			g.Rules = slices.Concat(g.Rules, lists.Map(rules, func(r neutron.RuleMatch) neutron.GroupRule { return neutron.GroupRule{RuleMatch: r} }))
		}
	}
	for _, s := range steps {
		switch s := s.(type) {
		case plan.CreateSecurityGroup:
			// The group does not exist yet, so no suggested fix may refer to it. It therefore gets only the prefix of a name.
			groups = append(groups, neutron.SecurityGroup{ID: plannedGroupID, Name: owner.SecurityGroupPrefix, Stateless: s.Stateless})
		case plan.CreateRules:
			addRules(cmp.Or(s.Group.ID, plannedGroupID), s.Rules...)
		case plan.DeleteRule:
			for _, g := range lists.Pointers(groups) {
				g.Rules = lists.Filter(g.Rules, func(r neutron.GroupRule) bool { return r.ID != s.ID })
			}
		}
	}
	return groups
}

// portsAfter returns the ports as they will be once the steps have added their security groups.
func portsAfter(ports []neutron.Port, steps []step.Step) []neutron.Port {
	ports = slices.Clone(ports)
	for _, s := range steps {
		set, ok := s.(plan.SetPortGroups)
		if !ok || set.Add == nil {
			continue
		}
		if port := lists.First(ports, func(port neutron.Port) bool { return port.ID == set.PortID }); port != nil {
			port.SecurityGroupIDs = set.Groups(cmp.Or(set.Add.ID, plannedGroupID))
		}
	}
	return ports
}
