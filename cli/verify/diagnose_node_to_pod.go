package verify

import (
	"fmt"
	"slices"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/text"
)

// diagnoseNodeToPod records why nodes do not reach the pods of other nodes. It leaves out the paths on which pods do not
// reach each other either, and the nodes that already have a cause.
func (d *diagnosis) diagnoseNodeToPod() {
	type ends struct {
		from, to *node
		ipv6     bool
	}
	reported := map[ends]bool{}
	for _, p := range lists.Filter(d.podPaths, (*path).anyProtocolFailed) {
		reported[ends{p.from, p.to, p.ipv6()}] = true
	}
	for _, p := range lists.Filter(d.hostPaths, (*path).anyProtocolFailed) {
		if reported[ends{p.from, p.to, p.ipv6()}] || d.faultyNodes[p.from] || d.faultyNodes[p.to] {
			continue
		}
		protocol, symptom := "udp", "no answer"
		switch {
		case p.UDP == "":
			protocol, symptom = "tcp", "UDP passes, and TCP does not"
		case p.TCP == "":
			symptom = "TCP passes, and UDP does not"
		}
		atFault, f := d.nodeToPodCause(p, protocol)
		d.add(CheckNodeToPod, atFault, fmt.Sprintf("%s: %s", p, symptom), f)
	}
}

// nodeToPodCause returns the cause of a failed path from a node, and the node at fault. The reason is DroppedOnTheWay
// if the APIs show no cause.
func (d *diagnosis) nodeToPodCause(p *path, protocol string) (*node, Finding) {
	address := p.address.Addr()
	port, _ := d.port(p.to, p.ipv6())
	// Security groups do not see the packets inside a tunnel, so they are the cause only if packets can arrive without one.
	needsNoTunnel := d.usesRouterRoute(p.to, p.ipv6()) || port != nil && neutron.PairsCover(port.AddressPairs, hostPrefix(address))
	if needsNoTunnel && !d.podsPassDespiteGroups(p) {
		if atFault, f := d.blockingGroups(p, protocol); atFault != nil {
			return atFault, f
		}
	}
	if p.allProtocolsFailed() {
		if hop := d.faultyHop(p.to, []string{"route", "address pairs"}); hop != nil {
			return p.to, findingFromHop(hop)
		}
		if d.routesOff && port != nil && !port.Carries(hostPrefix(address)) {
			return p.to, d.missingAddressPairCause(p.to, port, address)
		}
	}
	f := Finding{Reason: DroppedOnTheWay,
		Cause: "Nodes get no answer from the pods of other nodes, which NodePorts and webhooks need. " +
			"A network policy or a firewall on a node drops the packets, which may be intended.",
		Fix: []text.Command{text.Commandf("ssh %s sudo nft list ruleset", p.to.Name)}}
	if port == nil {
		f.Cause += " The cloud's side could not be read. Without a tunnel, the security groups must allow all traffic from the other nodes."
		f.Fix = append(f.Fix, "openstack security group rule list --ingress --long")
	}
	return p.to, f
}

// podsPassDespiteGroups reports whether pods have reached each other between the nodes of a path, although the security
// groups would drop their packets. That shows that they use a tunnel.
func (d *diagnosis) podsPassDespiteGroups(host *path) bool {
	return slices.ContainsFunc(d.podPaths, func(p *path) bool {
		if p.from != host.from || p.to != host.to || p.ipv6() != host.ipv6() || p.anyProtocolFailed() {
			return false
		}
		dropped := d.findGroupDrop(d.incomingPacket(p, "tcp"))
		return dropped != nil && dropped.certain
	})
}

// nodeToPodState returns the state of the check after packets were lost. A cluster may isolate pods from nodes on
// purpose, with policies that the run cannot read. So the state is Warning unless the APIs show a cause and no
// NetworkPolicy selects the probes. If the check has no finding, a failed check has already reported the cause.
func nodeToPodState(findings []Finding, f *facts) State {
	own := lists.Filter(findings, func(found Finding) bool { return found.Check == CheckNodeToPod })
	proven := slices.ContainsFunc(own, func(found Finding) bool { return found.Reason != DroppedOnTheWay })
	if len(own) == 0 || proven && !f.hasNetworkPolicy {
		return Failed
	}
	return Warning
}
