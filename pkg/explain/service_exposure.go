package explain

import (
	"fmt"
	"net/netip"
	"slices"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/snapshot"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// confinedAt reports whether the VIP is a global IPv6 address at which the Service wants only clients inside: it
// is internal, and names none or keeps the restriction of release 0.3.0.
func (f *serviceFacts) confinedAt(vip tree.VIP) bool {
	address := prefixOf(vip.Address)
	if !f.internal() || !spec.GlobalIPv6(address) {
		return false
	}
	return len(f.clients()) == 0 || spec.StaysConfined(f.service)
}

// wantedAt returns the clients that have to reach a VIP.
func (f *serviceFacts) wantedAt(vip tree.VIP) []netip.Prefix {
	clients := f.clientsAt(prefixOf(vip.Address))
	if !f.confinedAt(vip) {
		return clients
	}
	return lists.Filter(append(clients, f.cidr(vip.SubnetID)), func(p netip.Prefix) bool { return p.IsValid() && !spec.IPv6Internet(p) })
}

// unwantedAtListener checks whether the listener admits clients that the Service does not. Allowed CIDRs that
// the controller manager corrects are left to the hop of the plan.
func (f *serviceFacts) unwantedAtListener(l *tree.Listener) Hop {
	b := f.balancer.Value
	if b.Provider == tree.OVN || len(b.VIPSecurityGroupIDs) > 0 { // security groups decide
		return ok(hopListeners)
	}
	for _, vip := range f.vips() {
		address := prefixOf(vip.Address)
		allowed := prefixesOf(l.Settings.AllowedCIDRs)
		if len(allowed) == 0 {
			allowed = []netip.Prefix{everywhere(address)}
		}
		for _, p := range allowed {
			evidence := fmt.Sprintf("%s allows clients from %s on %s", l.Key(), p, vip.Address)
			switch {
			case !sameFamily(p, address):
			case f.confinedAt(vip) && spec.IPv6Internet(p):
				return broken(hopListeners, evidence, causeGlobalAddress, "# list the clients in spec.loadBalancerSourceRanges, or ::/0 for all:", f.kubectl("edit")).asWarning()
			case l.Settings.AllowedCIDRs == nil && !neutron.Covered(p, f.clientsAt(address)):
				return broken(hopListeners, evidence, "The listener allows clients outside the Service's source ranges: this version of Octavia does not support allowed CIDRs.",
					f.kubectl("describe")).asWarning()
			}
		}
	}
	return ok(hopListeners)
}

const (
	causeGlobalAddress = "The Service is internal, but anyone can connect to its global IPv6 address, which is reachable without a floating IP."
	causeOpenNodes     = "Clients outside the Service's source ranges can connect. With the ovn provider, only the nodes' security groups can block them, and a rule in any group is enough to allow them."
)

// unwantedAtNodes checks whether the ports of the nodes admit clients that the Service does not. They see the clients'
// addresses only with the provider ovn.
func (f *serviceFacts) unwantedAtNodes(m *backends) Hop {
	confined := slices.ContainsFunc(f.vips(), f.confinedAt)
	limited := confined || len(f.clients()) > 0
	if f.balancer.Value.Provider != tree.OVN || !limited {
		return ok(hopGroups)
	}
	inside := f.ownAddresses.get(f.inside)
	var covered snapshot.Memo[[2]netip.Prefix, bool] // by remote and proxy subnet: every member asks the same
	hops := []Hop{ok(hopGroups)}
	for _, b := range lists.Pointers(m.all) {
		if !b.takes() || b.host == nil || f.entrance(b) == nil {
			continue
		}
		address := prefixOf(b.member.Address)
		clients := append(f.clientsAt(address), f.proxySubnet(b))
		wanted := func(remote netip.Prefix) bool {
			outside := confined && spec.IPv6Internet(remote)
			return !outside && covered.Get([2]netip.Prefix{remote, f.proxySubnet(b)}, func() bool { return inside.Covers(remote, clients) })
		}
		if !wanted(everywhere(address)) {
			hops = append(hops, f.unwantedAtPort(f.entrance(b).port, flowTo(b.key.Transport, b.member.Port, everywhere(address)), wanted))
		}
	}
	return worst(hops...)
}

func (f *serviceFacts) unwantedAtPort(port *neutron.Port, in neutron.Flow, wanted func(netip.Prefix) bool) Hop {
	verdict, rule := f.filters[port.ID].Unwanted(in, func(r *neutron.Rule) bool { return wanted(r.Remote) })
	switch {
	case verdict == neutron.Refused:
		return ok(hopGroups)
	case verdict == neutron.Unseen:
		return unchecked(hopGroups, unseenGroups)
	case rule == nil:
		return broken(hopGroups, "port "+port.ID+" has port security turned off", causeOpenNodes,
			text.Commandf("openstack port show %s", port.ID), "# turn on port security, with security groups that allow traffic within the cluster").asWarning()
	default:
		return broken(hopGroups, fmt.Sprintf("rule %s allows traffic from %s to %s", rule.ID, rule.Remote, in), causeOpenNodes,
			showRules(rule.GroupID), "# narrow or delete the rule once no other Service depends on it").asWarning()
	}
}

// inside returns the addresses of the cluster itself.
func (n *network) inside() *neutron.Inside {
	in := &neutron.Inside{ClusterCIDRs: lists.Filter(n.clusterCIDRs, func(p netip.Prefix) bool { return p.Bits() > 0 })}
	in.CloudSubnets = lists.Map(n.subnets.Value, func(s tree.Subnet) netip.Prefix { return prefixOf(s.CIDR) })
	for _, p := range n.peers {
		if !slices.Contains(in.Subnets, p.subnet) {
			in.Subnets = append(in.Subnets, p.subnet)
		}
		in.Pods = append(in.Pods, podCIDRs(p.node)...)
		in.AddPairs(p.port)
	}
	return in
}
