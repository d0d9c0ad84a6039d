package agreement

import (
	"fmt"
	"slices"

	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

// change may be harmless. It says what it has done, or "" if it could do nothing.
type change func(w *world, node int) string

var changes = []change{
	removeRoute, divertRoute, shadowRoute, changePairs, disableRouter, disablePort,
	removeGroup, replacePodRule, replacePodRule, replacePodRule, replaceNodeRule, replaceEgress, replaceEgress, removeNodePortRules,
	loseAddress, disablePart, deletePart,
}

func (w *world) change() {
	node := w.random.IntN(w.nodes)
	if done := pick(w, changes...)(w, node); done != "" {
		w.history = append(w.history, done)
	}
}

// setRoute replaces the route to a destination; without a next hop it only removes it.
func (w *world) setRoute(destination, nextHop string) {
	routes := slices.DeleteFunc(w.cloud.Router(w.cloud.RouterID).Routes, func(r simulator.RouteState) bool { return r.Destination == destination })
	if nextHop != "" {
		routes = append(routes, simulator.RouteState{Destination: destination, NextHop: nextHop})
	}
	w.cloud.SetRoutes(w.cloud.RouterID, routes)
}

// elsewhere returns the address of another node, or of nothing.
func (w *world) elsewhere(node int) string {
	return pick(w, w.nodeAddress((node+1)%w.nodes), "192.168.11.200")
}

func removeRoute(w *world, node int) string {
	w.setRoute(podCIDR(node), "")
	return fmt.Sprint("remove the route of node-", node)
}

func divertRoute(w *world, node int) string {
	to := w.elsewhere(node)
	w.setRoute(podCIDR(node), to)
	return fmt.Sprintf("divert the route of node-%d to %s", node, to)
}

// half returns one half of a node's pod CIDR.
func (w *world) half(node int) string { return podAddress(node, pick(w, 0, 128)) + "/25" }

func shadowRoute(w *world, node int) string {
	destination, to := w.half(node), w.elsewhere(node)
	w.setRoute(destination, to)
	return "add a route to " + destination + " via " + to
}

func changePairs(w *world, node int) string {
	var pairs []simulator.AddressPairState
	for _, cidr := range pick(w, nil, []string{w.half(node)}, []string{clusterCIDR}) {
		pairs = append(pairs, simulator.AddressPairState{IPAddress: cidr})
	}
	w.cloud.SetAddressPairs(w.portID(node), pairs...)
	return fmt.Sprintf("give node-%d the pairs %v", node, pairs)
}

func (w *world) disable(kind, id string) {
	w.edit(kind, id, "admin_state_up", false)
	w.disabled[id] = true
}

func disableRouter(w *world, _ int) string {
	w.disable("router", w.cloud.RouterID)
	return "disable the router"
}

func disablePort(w *world, node int) string {
	w.disable("port", w.portID(node))
	return fmt.Sprint("disable the port of node-", node)
}

func removeGroup(w *world, node int) string {
	groups := w.cloud.Port(w.portID(node)).SecurityGroups
	if len(groups) == 0 {
		return ""
	}
	gone := pick(w, w.groupsAmong(groups)...)
	w.edit("port", w.portID(node), "security_groups", slices.DeleteFunc(groups, func(id string) bool { return id == gone.ID }))
	return fmt.Sprintf("take the group %.6s from node-%d", gone.Name, node)
}

// groupsAmong returns groups in the order of their creation, which unlike that of their IDs follows from the seed.
func (w *world) groupsAmong(ids []string) []simulator.SecurityGroupState {
	return slices.DeleteFunc(w.cloud.SecurityGroups(), func(g simulator.SecurityGroupState) bool { return !slices.Contains(ids, g.ID) })
}

// revoke deletes the rules that fit, in any group.
func (w *world) revoke(fits func(simulator.SecurityRuleState) bool) {
	for _, group := range w.cloud.SecurityGroups() {
		for _, rule := range group.Rules {
			if group.ProjectID == w.cloud.ProjectID() && fits(rule) {
				w.must(w.client.DeleteRule(w.ctx, rule.ID))
			}
		}
	}
}

// replacement is the rules that take the place of one.
type replacement struct {
	name  string
	rules []neutron.RuleMatch
}

func from(prefixes ...string) (rules []neutron.RuleMatch) {
	for _, prefix := range prefixes {
		rules = append(rules, neutron.RuleMatch{RemotePrefix: prefix})
	}
	return rules
}

func admitsAllFrom(prefix string) func(simulator.SecurityRuleState) bool {
	return func(r simulator.SecurityRuleState) bool {
		return r.Direction == "ingress" && r.RemotePrefix == prefix && r.Protocol == ""
	}
}

func replacePodRule(w *world, _ int) string {
	bastion, err := w.client.CreateSecurityGroup(w.ctx, "bastion", "", w.stateless)
	w.must(err)
	by := pick(w,
		replacement{"nothing", nil},
		replacement{"both halves", from("10.244.0.0/17", "10.244.128.0/17")},
		replacement{"the half in use", from("10.244.0.0/17")},
		replacement{"the first two nodes' pods", from("10.244.0.0/23")},
		replacement{"TCP", []neutron.RuleMatch{{Protocol: "tcp", RemotePrefix: clusterCIDR}}},
		replacement{"TCP and UDP", []neutron.RuleMatch{{Protocol: "tcp", RemotePrefix: clusterCIDR}, {Protocol: "udp", RemotePrefix: clusterCIDR}}},
		replacement{"the nodes' group", []neutron.RuleMatch{{RemoteGroupID: w.group}}},
		replacement{"another group", []neutron.RuleMatch{{RemoteGroupID: bastion.ID}}})
	w.revoke(admitsAllFrom(clusterCIDR))
	w.allow(by.rules...)
	return "replace the rule for pods by " + by.name
}

func replaceNodeRule(w *world, _ int) string {
	by := pick(w,
		replacement{"nothing", nil},
		replacement{"both halves", from("192.168.8.0/22", "192.168.12.0/22")},
		replacement{"the nodes' group", []neutron.RuleMatch{{RemoteGroupID: w.group}}})
	w.revoke(admitsAllFrom(nodeCIDR))
	w.allow(by.rules...)
	return "replace the rule for nodes by " + by.name
}

func replaceEgress(w *world, _ int) string {
	kept := pick(w, nil, []string{nodeCIDR}, []string{clusterCIDR}, []string{nodeCIDR, clusterCIDR})
	w.revoke(func(r simulator.SecurityRuleState) bool { return r.Direction == "egress" })
	for _, prefix := range kept {
		w.allow(neutron.RuleMatch{Direction: "egress", RemotePrefix: prefix})
	}
	return fmt.Sprint("allow egress only to ", kept)
}

func removeNodePortRules(w *world, _ int) string {
	w.revoke(func(r simulator.SecurityRuleState) bool { return r.Direction == "ingress" && r.PortMin >= 30000 })
	return "remove the rules for NodePorts"
}

func loseAddress(w *world, _ int) string {
	all := w.cloud.FloatingIPs()
	if len(all) == 0 {
		return ""
	}
	if pick(w, true, false) {
		w.must(w.client.DeleteFloatingIP(w.ctx, all[0].ID))
		return "delete the floating IP"
	}
	_, err := w.client.UpdateFloatingIP(w.ctx, all[0].ID, &tree.VIP{}, nil)
	w.must(err)
	return "detach the floating IP"
}

// part is one of the load balancer.
type part struct{ kind, id string }

// parts returns the load balancer first.
func (w *world) parts() []part {
	b := w.cloud.LoadBalancers()[0]
	all := []part{{"load balancer", b.ID}}
	for _, l := range b.Listeners {
		all = append(all, part{"listener", l.ID})
	}
	for _, p := range b.Pools {
		all = append(all, part{"pool", p.ID})
		for _, m := range p.Members {
			all = append(all, part{"member " + m.Address, m.ID})
		}
	}
	return all
}

func disablePart(w *world, _ int) string {
	p := pick(w, w.parts()...)
	w.cloud.EditLoadBalancer(p.id, simulator.Attributes{"admin_state_up": false})
	return "disable the " + p.kind
}

func deletePart(w *world, _ int) string {
	parts := w.parts()[1:]
	if len(parts) == 0 {
		return ""
	}
	p := pick(w, parts...)
	w.cloud.DeleteLoadBalancerPart(p.id)
	return "delete the " + p.kind
}
