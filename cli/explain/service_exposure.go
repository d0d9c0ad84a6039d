package explain

import (
	"fmt"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/cli/snapshot"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// mustBlockInternet reports whether the VIP is a global IPv6 address that must not be reachable from the internet. That is so
// if the Service is internal, and either has no source ranges or still has the restriction that release 0.3.0 applied.
func (f *serviceFacts) mustBlockInternet(vip tree.VIP) bool {
	address := parsePrefix(vip.Address)
	if !f.internal() || !spec.GlobalIPv6(address) {
		return false
	}
	return len(f.sourceRanges()) == 0 || spec.LimitsClients(f.service, v1.IPv6Protocol)
}

// requiredClients returns the clients that must be able to reach a port: those of the source ranges that the controller manager
// means to admit. If no dry run says which those are, and the controller manager may limit them, only the VIP's subnet is required.
func (f *serviceFacts) requiredClients(key tree.Key) access.Clients {
	requested := access.Listed(access.SourceRanges(f.service)).At(f.balancer.Value)
	if intended := f.preview.Value.Clients[key]; intended.Complete {
		return requested.Intersect(intended.Clients)
	}
	for _, vip := range f.vips() {
		address := parsePrefix(vip.Address)
		mayBeLimited := f.internal() && neutron.PublicIPv4(address) || address.Addr().Is4() && spec.LimitsClients(f.service, v1.IPv4Protocol)
		if f.mustBlockInternet(vip) || mayBeLimited && len(f.sourceRanges()) == 0 {
			requested = lists.Filter(requested, func(p netip.Prefix) bool { return !sameFamily(p, address) || p.Bits() > 0 && !spec.IPv6Internet(p) })
			requested = access.Union(append(requested, f.cidr(vip.SubnetID))...)
		}
	}
	return requested
}

// listenerExposureHop checks whether the listener allows clients that the Service does not allow. It ignores allowed
// CIDRs that the controller manager will correct, because planHop reports those.
func (f *serviceFacts) listenerExposureHop(l *tree.Listener) Hop {
	admitted := access.Admitted(f.balancer.Value, l, access.Groups{})
	if admitted.By != access.AllowedCIDRs {
		return ok(hopListeners)
	}
	for _, vip := range f.vips() {
		address := parsePrefix(vip.Address)
		for _, p := range admitted.Clients {
			evidence := fmt.Sprintf("%s allows clients from %s on %s", l.Key(), p, vip.Address)
			switch {
			case !sameFamily(p, address):
			case f.mustBlockInternet(vip) && spec.IPv6Internet(p):
				return broken(hopListeners, evidence, causeGlobalAddress, seeManual(manualAccess)).asWarning()
			case l.Settings.AllowedCIDRs == nil && !neutron.Covered(p, f.sourceRangesInFamily(address)):
				return broken(hopListeners, evidence, "The listener allows clients outside the Service's source ranges: this version of Octavia does not support allowed CIDRs.",
					f.describeCommand()).asWarning()
			}
		}
	}
	return ok(hopListeners)
}

const (
	causeGlobalAddress = "The Service is internal, but anyone can connect to its global IPv6 address, which is reachable without a floating IP."
	causeOpenNodes     = "Clients outside the Service's source ranges can connect. With the ovn provider, only the nodes' security groups can block them, and a rule in any group is enough to allow them."
)

// nodeExposureHop checks whether the nodes' ports allow clients that the Service does not allow. This applies only to
// the ovn provider, which preserves the clients' addresses.
func (f *serviceFacts) nodeExposureHop(m *backends) Hop {
	confined := slices.ContainsFunc(f.vips(), f.mustBlockInternet)
	limited := confined || len(f.sourceRanges()) > 0
	if f.balancer.Value.Provider != tree.OVN || !limited {
		return ok(hopGroups)
	}
	inside := f.ownAddresses.get(f.clusterAddresses)
	// The result is the same for most members, so it is cached by remote CIDR and proxy subnet.
	var covered snapshot.Memo[[2]netip.Prefix, bool]
	hops := []Hop{ok(hopGroups)}
	for _, b := range lists.Pointers(m.all) {
		if !b.shouldServe() || b.host == nil || f.receivingPeer(b) == nil {
			continue
		}
		address := parsePrefix(b.member.Address)
		clients := append(f.sourceRangesInFamily(address), f.proxySubnet(b))
		wanted := func(remote netip.Prefix) bool {
			outside := confined && spec.IPv6Internet(remote)
			return !outside && covered.Get([2]netip.Prefix{remote, f.proxySubnet(b)}, func() bool { return inside.Covers(remote, clients) })
		}
		if !wanted(allAddresses(address)) {
			hops = append(hops, f.portExposureHop(f.receivingPeer(b).port, flowTo(b.key.Transport, b.member.Port, allAddresses(address)), wanted))
		}
	}
	return mergeWorst(hops...)
}

func (f *serviceFacts) portExposureHop(port *neutron.Port, in neutron.Flow, wanted func(netip.Prefix) bool) Hop {
	verdict, rule := f.filters[port.ID].Unwanted(in, func(r *neutron.Rule) bool { return wanted(r.Remote) })
	switch {
	case verdict == neutron.Refused:
		return ok(hopGroups)
	case verdict == neutron.Unseen:
		return unchecked(hopGroups, unseenGroups)
	case rule == nil:
		return broken(hopGroups, "port "+port.ID+" has port security turned off", causeOpenNodes,
			text.Commandf("openstack port show %s", port.ID), seeManual(manualAccess)).asWarning()
	default:
		return broken(hopGroups, fmt.Sprintf("rule %s allows traffic from %s to %s", rule.ID, rule.Remote, in), causeOpenNodes,
			listRulesCommand(rule.GroupID), seeManual(manualAccess)).asWarning()
	}
}

// clusterAddresses returns the address ranges that belong to the cluster itself.
func (n *network) clusterAddresses() *neutron.Inside {
	in := &neutron.Inside{ClusterCIDRs: lists.Filter(n.clusterCIDRs, func(p netip.Prefix) bool { return p.Bits() > 0 })}
	in.CloudSubnets = lists.Map(n.subnets.Value, func(s neutron.Subnet) netip.Prefix { return parsePrefix(s.CIDR) })
	for _, p := range n.peers {
		if !slices.Contains(in.Subnets, p.subnet) {
			in.Subnets = append(in.Subnets, p.subnet)
		}
		in.Pods = append(in.Pods, podCIDRs(p.node)...)
		in.AddPairs(p.port)
	}
	return in
}
