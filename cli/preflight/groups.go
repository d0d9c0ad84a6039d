package preflight

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"underlay/internal/advice"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/tree"
)

// The default range of NodePorts, kube-apiserver's --service-node-port-range.
const firstNodePort, lastNodePort = 30000, 32767

// traffic is what the nodes' security groups have to admit.
type traffic struct {
	what string
	// protocol is "tcp" for the NodePorts, or "" for all packets.
	protocol string
	// remote is where it comes from; with egress, where it goes to.
	remote netip.Prefix
	egress bool
	// ofNodes: its addresses are members of the nodes' group, so a rule with that group as the remote admits it. Those
	// of load balancers never are.
	ofNodes bool
	// ofPods is true for the addresses of pods. Whether they are members of the nodes' group depends on the backend.
	ofPods  bool
	backend neutron.Backend
}

func (t traffic) direction() string {
	if t.egress {
		return neutron.Egress
	}
	return neutron.Ingress
}

// check returns the flows of the traffic that a port with these groups is not known to admit: the requests, the replies,
// both or neither. The other nodes are assumed to have the same groups.
func (t traffic) check(groups []neutron.SecurityGroup) (notOpen []neutron.PeerFlow) {
	filter, peer := neutron.FilterOf(lists.Pointers(groups)...), neutron.Peer{Backend: t.backend}
	if t.ofNodes || t.ofPods {
		peer.Groups = lists.Map(groups, func(g neutron.SecurityGroup) string { return g.ID })
	}
	if !t.ofPods {
		peer.Address = t.remote
	}
	flows := []neutron.Flow{{Direction: t.direction(), Ports: neutron.AllPorts, Remote: t.remote}}
	if t.protocol != "" {
		flows[0].Ports = neutron.PortRange{From: firstNodePort, To: lastNodePort}
	}
	if filter.Stateless {
		flows = append(flows, flows[0].Replies())
	}
	for _, flow := range flows {
		byProtocol := lists.Map([]string{"tcp", "udp"}, func(protocol string) neutron.PeerFlow {
			flow.Protocol = cmp.Or(t.protocol, protocol)
			return filter.CheckPackets(flow, peer)
		})
		if worst := slices.MaxFunc(byProtocol, comparePassages); worst.Passage != neutron.Open {
			notOpen = append(notOpen, worst)
		}
	}
	return notOpen
}

func comparePassages(a, b neutron.PeerFlow) int { return cmp.Compare(a.Passage, b.Passage) }

// passage returns the worst result of check.
func (t traffic) passage(groups []neutron.SecurityGroup) neutron.Passage {
	return slices.MaxFunc(append(t.check(groups), neutron.PeerFlow{}), comparePassages).Passage
}

func (p *project) podRules() Result {
	switch {
	case !p.wantsRoutes():
		return result(Skipped, routesOff)
	case len(p.ClusterCIDRs) == 0:
		return result(Skipped, "the cluster CIDR is not known", "# name it: --cluster-cidr 10.244.0.0/16")
	}
	subnets := p.nodeSubnets()
	backend := p.backendOf(subnets)
	var needed []traffic
	for _, cidr := range p.ClusterCIDRs {
		needed = append(needed, traffic{what: "packets from pods", remote: cidr, ofPods: true, backend: backend},
			traffic{what: "packets to pods", remote: cidr, egress: true, ofPods: true, backend: backend})
		// kube-proxy passes connections to the pods of other nodes with the address of its node.
		for _, subnet := range subnets {
			if prefix, err := netip.ParsePrefix(subnet.CIDR); err == nil && prefix.Addr().Is4() == cidr.Addr().Is4() {
				needed = append(needed, traffic{what: "packets from other nodes", remote: prefix, ofNodes: true})
			}
		}
	}
	return p.judgeGroups(needed, "pods and other nodes")
}

// backendOf returns OVN if any of the subnets has it, and Agents if all have those.
func (p *project) backendOf(subnets []neutron.Subnet) neutron.Backend {
	all := lists.Map(subnets, func(s neutron.Subnet) neutron.Backend { return neutron.BackendOf(p.ports.Value, s.NetworkID) })
	switch {
	case slices.Contains(all, neutron.OVN):
		return neutron.OVN
	case len(all) == 0, slices.Contains(all, neutron.UnknownBackend):
		return neutron.UnknownBackend
	}
	return neutron.Agents
}

func (p *project) nodePortRules() Result {
	lb := &p.Config.LoadBalancer
	if lb.ManageSecurityGroups {
		return result(OK, "each Service gets its own: manage-security-groups")
	}
	sources := p.nodeSubnets()
	if at := slices.IndexFunc(p.subnets.Value, func(s neutron.Subnet) bool { return s.ID == lb.SubnetID }); at >= 0 && !slices.ContainsFunc(sources, func(s neutron.Subnet) bool { return s.ID == lb.SubnetID }) {
		sources = append(sources, p.subnets.Value[at])
	}
	var needed []traffic
	for _, subnet := range sources {
		if prefix, err := netip.ParsePrefix(subnet.CIDR); err == nil && (prefix.Addr().Is4() || slices.ContainsFunc(p.ClusterCIDRs, func(c netip.Prefix) bool { return c.Addr().Is6() })) {
			needed = append(needed, traffic{what: "NodePorts from " + subnet.CIDR, protocol: "tcp", remote: prefix})
		}
	}
	if lb.LBProvider == tree.OVN { // packets keep the address of the client
		needed = []traffic{{what: "NodePorts from all clients", protocol: "tcp", remote: netip.PrefixFrom(netip.IPv4Unspecified(), 0)}}
	}
	if len(needed) == 0 {
		return result(Skipped, "the nodes' subnet is not known", "# name it: --subnet NAME")
	}
	return p.judgeGroups(needed, "load balancers to the TCP NodePorts", "# write manage-security-groups=true into [LoadBalancer], or run:")
}

// judgeGroups checks the group of the options. Without one it checks the servers on the nodes' subnets, and if there are
// none yet, looks for a group that would do. The fix of missing rules begins with the alternative.
func (p *project) judgeGroups(needed []traffic, admitted string, alternative ...text.Command) Result {
	if err := cmp.Or(p.groups.Err, p.ports.Err); err != nil {
		return unread(err)
	}
	choices, open := p.groupChoices()
	switch {
	case p.noGroups:
		return result(OK, "this cloud has no security groups, so traffic is not filtered")
	case len(choices) == 0 && open:
		return result(OK, "the servers' ports have no port security")
	case len(choices) == 0 && p.Group != "":
		return result(Fails, "the project has no security group "+p.Group, "openstack security group list")
	case len(choices) == 0:
		choices = [][]neutron.SecurityGroup{nil}
	}
	atLeast := func(passage neutron.Passage, groups []neutron.SecurityGroup) []traffic {
		return lists.Filter(needed, func(t traffic) bool { return t.passage(groups) >= passage })
	}
	best := slices.MinFunc(choices, func(a, b []neutron.SecurityGroup) int {
		return cmp.Or(len(atLeast(neutron.Blocked, a))-len(atLeast(neutron.Blocked, b)), len(atLeast(neutron.Unknown, a))-len(atLeast(neutron.Unknown, b)))
	})
	if len(best) == 0 {
		whats := slices.Compact(lists.Map(needed, func(t traffic) string { return t.what }))
		fix := slices.Concat(alternative, []text.Command{"openstack security group list",
			"# give the nodes one of these or a new one; for its rules, name it: --security-group NAME"})
		return result(Fails, "not allowed by a port without groups: "+strings.Join(whats, ", "), fix...)
	}
	names, group := "group "+groupNames(best), best[0]
	missing := atLeast(neutron.Unknown, best)
	if len(missing) == 0 {
		if len(choices) > 1 {
			admitted += "; all nodes need it"
		}
		return result(OK, names+" allows "+admitted)
	}
	var whats []string
	fix := slices.Clone(alternative)
	for _, t := range missing {
		refused := t.check(best)
		if refused[0].RemoteGroupOnly {
			t.what += " (with OVN, its rule with a remote group does not match them)"
		}
		if refused[0].Direction != t.direction() {
			t.what += " (the group is stateless, and drops the replies)"
		}
		whats = append(whats, t.what)
		for _, flow := range refused {
			lines := advice.Allow(flow.Flow, group.ID, group.Name)
			fix = append(fix, lists.Filter(lines, func(line text.Command) bool { return !slices.Contains(fix, line) })...)
		}
	}
	if len(choices) > 1 {
		fix = append(fix, "# if the nodes will have another group, name it: --security-group NAME")
	}
	if len(atLeast(neutron.Blocked, best)) == 0 {
		return result(Warning, "possibly not allowed by "+names+": "+strings.Join(slices.Compact(whats), ", "), fix...)
	}
	return result(Fails, "not allowed by "+names+": "+strings.Join(slices.Compact(whats), ", "), fix...)
}

// groupChoices returns the sets of groups that the nodes may have, and whether a server's port filters nothing.
func (p *project) groupChoices() (choices [][]neutron.SecurityGroup, open bool) {
	all := slices.DeleteFunc(slices.Clone(p.groups.Value), func(g neutron.SecurityGroup) bool {
		return strings.HasPrefix(g.Name, owner.SecurityGroupPrefix) || p.Group != "" && g.ID != p.Group && g.Name != p.Group
	})
	seen, subnets := map[string]bool{}, p.nodeSubnets()
	for _, port := range p.ports.Value {
		onSubnet := slices.ContainsFunc(port.FixedIPs, func(ip neutron.FixedIP) bool {
			return slices.ContainsFunc(subnets, func(s neutron.Subnet) bool { return s.ID == ip.SubnetID })
		})
		if p.Group != "" || !port.OfServer() || !onSubnet {
			continue
		}
		own := slices.DeleteFunc(slices.Clone(all), func(g neutron.SecurityGroup) bool { return !slices.Contains(port.SecurityGroupIDs, g.ID) })
		if open = open || !port.PortSecurity; port.PortSecurity && !seen[groupNames(own)] {
			seen[groupNames(own)], choices = true, append(choices, own)
		}
	}
	if len(choices) > 0 || open {
		return choices, open
	}
	for i := range all {
		choices = append(choices, all[i:i+1])
	}
	return choices, false
}

func groupNames(groups []neutron.SecurityGroup) string {
	var names []string
	for _, g := range groups {
		names = append(names, cmp.Or(g.Name, g.ID))
	}
	return strings.Join(names, " with ")
}
