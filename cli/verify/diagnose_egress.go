package verify

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"underlay/internal/advice"
	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/probe"
)

// egressAttempts are the pods' attempts to connect to one address outside the cluster. fromHere is the result of the same
// attempt from the machine that runs this command.
type egressAttempts struct {
	check, address string
	paths          []*path
	fromHere       probe.Failure
}

// answersHere reports whether the address answers the machine that runs this command.
func (w egressAttempts) answersHere() bool { return w.fromHere == "" || w.fromHere == probe.Refused }

// diagnoseEgress records the causes of the attempts that have failed.
func (d *diagnosis) diagnoseEgress(w egressAttempts) {
	failed := lists.Filter(w.paths, func(p *path) bool { return p.TCP != "" })
	someConnect := len(failed) < len(w.paths)
	for _, p := range failed {
		if d.faultyNodes[p.from] && someConnect {
			continue
		}
		evidence := fmt.Sprintf("%s to %s: %s", p.from.Name, w.address, p.TCP)
		if hops := p.Trace.Hops; p.Trace.NoRoute.IsValid() {
			evidence += fmt.Sprintf("; %s has no route", p.Trace.NoRoute)
		} else if len(hops) > 1 {
			evidence += fmt.Sprintf("; the last reply is from %s", hops[len(hops)-1])
		}
		d.add(w.check, p.from, evidence, d.egressCause(w, p, someConnect))
	}
}

// egressCause explains why the pods of one node cannot reach the address. someConnect is true if the pods of another node
// have reached it.
func (d *diagnosis) egressCause(w egressAttempts, p *path, someConnect bool) Finding {
	n := p.from
	target, _ := netip.ParseAddrPort(w.address) // the zero value if the address has a host name
	ipv6 := target.Addr().Is6() || !firstInFamily(n.serverIPs, false).IsValid()
	r := d.router(n, ipv6)
	mayBeTheRouter := r != nil && !someConnect
	translates := r.is(legacy, highlyAvailable) || r.is(distributed) && len(p.Trace.Hops) > 2
	switch {
	case p.TCP == probe.NoSuchName:
		return Finding{Reason: NameNotResolved, Cause: "Pods cannot resolve the name: it does not exist, or the cluster's DNS does not work.",
			Fix: []text.Command{showDNSPodsCommand, "# to check egress without DNS, give --egress an IP address"}}
	case p.TCP == probe.Refused:
		return Finding{Reason: TargetSilent, Cause: "The connection is refused: nothing listens at that port, or a firewall rejects it."}
	case d.repliedFromOutside(p.Trace, r):
		return Finding{Reason: TargetSilent, Cause: "Packets get past the router, and replies come back from there. The address does not answer, or a firewall further out drops them."}
	case mayBeTheRouter && r.GatewayNetworkID == "":
		return Finding{Reason: NoGateway, Cause: "The nodes' router has no external gateway.",
			Fix: []text.Command{"openstack network list --external", text.Commandf("# connect the router %s to one of them with: openstack router set --external-gateway", r.ID)}}
	case mayBeTheRouter && r.NoSNAT && !ipv6:
		location := causeMayBeOutside // the cloud may route the nodes' subnet, and the address may be down
		if w.answersHere() {
			location = causeInCluster
		}
		return Finding{Reason: NoSNAT, Cause: "SNAT is turned off on the nodes' router, so replies cannot return.",
			Fix: advice.NewRepair("have an administrator enable SNAT on router "+r.ID,
				text.Commandf("openstack router set --external-gateway %s --enable-snat %s", r.GatewayNetworkID, r.ID),
				"all servers behind the router that have no floating IP get another source address", manualEgress).
				Requires("# by default only an OpenStack administrator may do this:").Lines(probeTarget(location))}
	case translates && !ipv6:
		return Finding{Reason: TargetSilent, Fix: []text.Command{"openstack security group rule list --egress --long"},
			Cause: "The router translates the addresses of these packets. So the address does not answer, or egress rules or a firewall drop them."}
	}
	return d.missingSNATCause(w, p, r, ipv6, someConnect)
}

// repliedFromOutside reports whether the trace has a reply from beyond the router, which shows that hosts outside can
// reply to the packets' source address. The first hop is the sender's node, and the second is the router. A distributed
// router adds a third hop, the host that does its SNAT.
func (d *diagnosis) repliedFromOutside(t probe.Trace, r *router) bool {
	inside := 2
	if r.is(distributed) {
		inside++
	}
	return slices.ContainsFunc(t.Hops[min(inside, len(t.Hops)):], netip.Addr.IsValid)
}

// missingSNATCause returns the cause for packets that are lost at the router or beyond it, most likely because nothing
// translates the pods' addresses. A probe cannot prove that, because it cannot send from its node's address. So NoSNAT is
// reported only if the router refuses the packets, or if the address answers another node or this machine.
func (d *diagnosis) missingSNATCause(w egressAttempts, p *path, r *router, ipv6, someConnect bool) Finding {
	var why string
	switch {
	case ipv6:
		why = "routers translate no IPv6 addresses"
	case r.is(distributed):
		why = "a distributed router translates only the addresses of its own subnets"
	case r.is(ovn):
		why = "by default OVN translates only the addresses of the router's own subnets"
	default:
		why = "OVN by default, and a distributed router always, translate only the addresses of their own subnets"
	}
	f := Finding{Reason: NoSNAT, Fix: d.masqueradeFix(p.from, ipv6, causeInCluster),
		Cause: "nobody translates the addresses of the pods. The nodes have to masquerade them, because " + why + "."}
	switch {
	case r.is(distributed) && p.TCP == probe.Unreachable:
		f.Cause = "The router refuses the packets, since " + f.Cause
	case someConnect:
		f.Cause = "The pods of other nodes get out, so most likely " + f.Cause
	case w.answersHere():
		f.Cause = "The address answers this machine, so most likely " + f.Cause
	default:
		f.Reason = TargetSilent
		f.Cause = "The address does not answer this machine either, and is probably down or filtered. If a node does reach it, " + f.Cause
		f.Fix = d.masqueradeFix(p.from, ipv6, causeMayBeOutside)
		return f
	}
	f.Cause += " If they do already, the nodes themselves have no egress."
	return f
}

// masqueradeFix returns the commands that create the rules of manifests/node/masquerade.nft. The rules masquerade all
// traffic from pods, with two exceptions. Traffic to other pods is never masqueraded. Traffic to the nodes' subnets is
// masqueraded only if it is a DNS query, or if the cluster uses on-link routes.
func (d *diagnosis) masqueradeFix(n *node, ipv6 bool, location causeLocation) []text.Command {
	cidr := rangeContaining(d.clusterCIDRs, firstInFamily(n.serverIPs, ipv6))
	if !cidr.IsValid() {
		return []text.Command{unknownClusterCIDRFix}
	}
	family := text.Command("ip")
	if ipv6 {
		family = "ip6"
	}
	var subnets []string
	for _, subnet := range lists.Filter(d.subnets, func(subnet netip.Prefix) bool { return !d.onLink && subnet.Addr().Is6() == ipv6 }) {
		subnets = append(subnets, subnet.String())
	}
	set := func(cidrs []string) string { return "{ " + strings.Join(cidrs, ", ") + " }" }
	repair := advice.NewRepair("masquerade the traffic from "+cidr.String()+" that leaves the subnets of the nodes, on every node",
		text.Commandf("sudo nft add rule %s pods postrouting %s saddr %s %s daddr != %s masquerade", family, family, cidr, family, set(slices.Insert(slices.Clone(subnets), 0, cidr.String()))),
		"hosts outside the subnets of the nodes see the address of the node in place of that of a pod", manualMasquerading,
	).Requires(
		"# on these nodes, now and at every boot (pods.nft of underlay node-config):",
		text.Commandf("sudo nft add table %s pods", family),
		text.Commandf("sudo nft add chain %s pods postrouting '{ type nat hook postrouting priority srcnat; }'", family),
	)
	if len(subnets) > 0 {
		repair = repair.FollowedBy(text.Commandf("sudo nft add rule %s pods postrouting %s saddr %s %s daddr %s meta l4proto '{ tcp, udp }' th dport 53 masquerade",
			family, family, cidr, family, set(subnets)))
	}
	return repair.Lines(probeTarget(location))
}
