package verify

import (
	"fmt"
	"net/netip"
	"slices"

	"underlay/internal/text"
	"underlay/pkg/verify/probe"
)

func (d *diagnosis) wayOut() {
	failed := filter(d.outside, func(p *path) bool { return p.TCP != "" })
	someConnect := len(failed) < len(d.outside)
	for _, p := range failed {
		if d.blamed[p.from] && someConnect {
			continue
		}
		evidence := fmt.Sprintf("%s to %s: %s", p.from.Name, d.egress, p.TCP)
		if last := lastHop(p.Trace); last.IsValid() {
			evidence += fmt.Sprintf("; the last reply is from %s", last)
		}
		d.add(CheckEgress, p.from, evidence, d.egressCause(p, someConnect))
	}
}

func lastHop(t probe.Trace) netip.Addr {
	if len(t.Hops) == 0 {
		return netip.Addr{}
	}
	return t.Hops[len(t.Hops)-1]
}

// egressCause explains one node's failure. someConnect: the pods of another node have reached the address.
func (d *diagnosis) egressCause(p *path, someConnect bool) Finding {
	n := p.from
	target, _ := netip.ParseAddrPort(d.egress) // invalid for a name
	ipv6 := target.Addr().Is6() || !inFamily(n.server, false).IsValid()
	r := d.router(n, ipv6)
	// Who is beyond the node and the router, and can reply, has been given an address to reply to.
	beyond := slices.ContainsFunc(p.Trace.Hops[min(2, len(p.Trace.Hops)):], netip.Addr.IsValid)
	switch {
	case p.TCP == probe.NoSuchName:
		return Finding{Reason: NameNotResolved, Cause: "Pods cannot resolve the name: it does not exist, or the cluster's DNS does not work.",
			Fix: []text.Command{"kubectl -n kube-system get pods -l k8s-app=kube-dns -o wide", "# to check the way out without DNS, give --egress an IP address"}}
	case p.TCP == probe.Refused:
		return Finding{Reason: TargetSilent, Cause: "The connection is refused: nothing listens at that port, or a firewall rejects it."}
	case beyond:
		return Finding{Reason: TargetSilent, Cause: "Packets get past the router, and replies come back from there. The address does not answer, or a firewall further out drops them."}
	case r != nil && !r.gateway && !someConnect:
		return Finding{Reason: NoGateway, Cause: "The nodes' router has no external gateway.",
			Fix: []text.Command{"openstack network list --external", text.Commandf("openstack router set --external-gateway NETWORK %s", r.ID)}}
	case r != nil && !r.snat && !someConnect && !ipv6:
		return Finding{Reason: NoSNAT, Cause: "SNAT is turned off on the nodes' router, so replies find no way back.",
			Fix: []text.Command{"# by default only the operators of the cloud may do this:", text.Commandf("openstack router set --external-gateway NETWORK --enable-snat %s", r.ID)}}
	case r != nil && r.ha && !ipv6:
		return Finding{Reason: TargetSilent, Fix: []text.Command{"openstack security group rule list --egress --long"},
			Cause: "An HA router translates the addresses of pods. So the address does not answer, or egress rules or a firewall drop the packets."}
	}
	return d.noSNAT(p, r, ipv6, someConnect)
}

// noSNAT is the likeliest cause where packets vanish behind the router. A probe cannot send from its node's address,
// which would prove it.
func (d *diagnosis) noSNAT(p *path, r *router, ipv6, someConnect bool) Finding {
	f := Finding{Reason: NoSNAT, Cause: "Most likely nobody translates the addresses of the pods. The node has to masquerade them, because "}
	switch {
	case ipv6:
		f.Cause += "routers translate no IPv6 addresses."
	case r != nil && r.distributed:
		f.Cause += "the router is distributed, and so translates only the addresses of its own subnets."
	default:
		f.Cause += "OVN by default, and a distributed router always, translate only the addresses of their own subnets."
	}
	switch {
	case someConnect:
		f.Cause += " The pods of other nodes get out."
	case d.egressFromHere == "":
		f.Cause += " The address answers this machine."
	default:
		f.Cause += " But the address does not answer this machine either: check first that a node reaches it."
	}
	family, cidr := text.Command("ip"), d.clusterCIDR(inFamily(p.from.server, ipv6))
	if ipv6 {
		family = "ip6"
	}
	f.Fix = []text.Command{
		"# on these nodes, now and at every boot (see manifests/node/masquerade.nft):",
		text.Commandf("sudo nft add table %s pods", family),
		text.Commandf("sudo nft add chain %s pods postrouting '{ type nat hook postrouting priority srcnat; }'", family),
		text.Commandf("sudo nft add rule %s pods postrouting %s saddr %s %s daddr != %s masquerade", family, family, cidr, family, cidr),
	}
	return f
}
