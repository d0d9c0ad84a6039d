package handover

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/explain"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// judgeAdmission returns why the new cluster's nodes would not answer the load balancer, or "". It judges the cloud as
// it will be after that cluster's own plan, which may open the nodes.
func (p *planner) judgeAdmission(t *transfer, m *Move) string {
	for _, s := range t.services {
		service := p.wanting(s.String())
		if service == nil {
			continue
		}
		if refusal := p.judgeNodes(t, s, service, m); refusal != "" {
			return refusal
		}
	}
	return ""
}

func (p *planner) judgeNodes(t *transfer, s owner.Service, service *v1.Service, m *Move) string {
	steps := p.Previews[s.String()].Steps
	pools := poolsAfter(t.Balancer, steps)
	if p.lacksMembers(service, pools) {
		return p.unlessNamed(objectOf(s), m, fmt.Sprintf("no node of this cluster would be a member for Service %s", s), "Add a node that can serve")
	}
	if p.GroupsErr != nil {
		m.note("whether the nodes admit the load balancer is not checked: %s", cloud.Text(p.GroupsErr))
		return ""
	}
	question := explain.Admission{
		ClusterName: p.New.Name, Service: service, Balancer: t.Balancer, Internal: len(p.floatingIPsOf(t.Balancer)) == 0,
		Pools: pools, Nodes: p.answeringNodes(s, service), Subnets: p.Subnets,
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
	if p.names(objectOf(s)) {
		m.note("%s%s", why, fix)
		return ""
	}
	return p.unlessNamed(objectOf(s), m, why, "Open the nodes") + fix
}

// lacksMembers reports whether a NodePort of the Service would be served by none of the new cluster's nodes.
func (p *planner) lacksMembers(service *v1.Service, pools map[tree.Key]tree.Pool) bool {
	isHere := func(m tree.Member) bool { return isOnNode(p.New.Nodes, m.Address) }
	return slices.ContainsFunc(service.Spec.Ports, func(port v1.ServicePort) bool {
		key := tree.Key{Transport: tree.Protocol(cmp.Or(port.Protocol, v1.ProtocolTCP)), Port: int(port.Port)}
		pool, exists := pools[key]
		return exists && port.NodePort != 0 && !slices.ContainsFunc(pool.Members, isHere)
	})
}

// answeringNodes returns all nodes or, with externalTrafficPolicy Local, those with a pod of the Service if there is one.
func (p *planner) answeringNodes(s owner.Service, service *v1.Service) (nodes []v1.Node) {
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

// poolsAfter returns the pool of each port of a load balancer, with the members and the monitor that the steps give it.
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

// plannedGroup stands for the ID of a security group that the steps create.
const plannedGroup = "planned"

// groupsAfter returns the security groups with those, and with the rules, that the steps create.
func groupsAfter(groups []tree.SecurityGroup, steps []step.Step) []tree.SecurityGroup {
	groups = slices.Clone(groups)
	addRules := func(id string, rules ...tree.RuleMatch) {
		if g := lists.First(groups, func(g tree.SecurityGroup) bool { return g.ID == id }); g != nil {
			g.Rules = slices.Concat(g.Rules, lists.Map(rules, func(r tree.RuleMatch) tree.Rule { return tree.Rule{RuleMatch: r} }))
		}
	}
	for _, s := range steps {
		switch s := s.(type) {
		case plan.CreateSecurityGroup:
			// With the prefix alone as its name, no fix refers to the group. Neutron lets everything out of a new one.
			groups = append(groups, tree.SecurityGroup{ID: plannedGroup, Name: owner.SecurityGroupPrefix, Stateless: s.Stateless})
			addRules(plannedGroup, tree.RuleMatch{Direction: "egress", EtherType: "IPv4"}, tree.RuleMatch{Direction: "egress", EtherType: "IPv6"})
		case plan.CreateRules:
			addRules(cmp.Or(s.Group.ID, plannedGroup), s.Rules...)
		}
	}
	return groups
}

// portsAfter returns the ports with the security groups that the steps add.
func portsAfter(ports []tree.Port, steps []step.Step) []tree.Port {
	ports = slices.Clone(ports)
	for _, s := range steps {
		set, ok := s.(plan.SetPortGroups)
		if !ok || set.Add == nil {
			continue
		}
		if port := lists.First(ports, func(port tree.Port) bool { return port.ID == set.PortID }); port != nil {
			port.SecurityGroupIDs = set.Groups(cmp.Or(set.Add.ID, plannedGroup))
		}
	}
	return ports
}
