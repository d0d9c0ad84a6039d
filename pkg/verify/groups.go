package verify

import (
	"net/netip"
	"slices"
	"strings"

	"underlay/internal/text"
	"underlay/pkg/loadbalancer/tree"
)

// verdict is what the security groups of a port say about a packet from a pod.
type verdict int

const (
	// admitted also stands for groups that could not be read.
	admitted verdict = iota
	// onlyByGroup: only a rule with a remote group applies. The firewalls of the Open vSwitch and Linux bridge agents
	// count the address pairs of the group's ports as members; OVN does not.
	onlyByGroup
	refused
)

// admission judges a path at its receiver's port. group is where a rule would belong.
func (f *facts) admission(p *path, protocol string) (v verdict, group string) {
	port, _ := f.port(p.to, p.ipv6())
	if port == nil || !port.PortSecurity {
		return admitted, ""
	}
	v, group = refused, "GROUP"
	for _, id := range slices.Backward(port.SecurityGroupIDs) {
		known, visible := f.groups[id]
		if !visible {
			return admitted, ""
		}
		// The groups of load balancers come and go.
		if v == refused && (group == "GROUP" || !strings.HasPrefix(known.Name, "lb-sg-")) {
			group = id
		}
		for _, rule := range known.Rules {
			if !applies(rule.RuleMatch, p, protocol) {
				continue
			}
			if rule.RemoteGroupID != "" {
				v, group = onlyByGroup, id
			} else if remote, err := netip.ParsePrefix(rule.RemotePrefix); err != nil || remote.Contains(p.source()) {
				return admitted, ""
			}
		}
	}
	return v, group
}

func etherType(ipv6 bool) string {
	if ipv6 {
		return "IPv6"
	}
	return "IPv4"
}

func applies(rule tree.RuleMatch, p *path, protocol string) bool {
	port := int(p.address.Port())
	return rule.Direction == "ingress" && rule.EtherType == etherType(p.ipv6()) &&
		slices.Contains([]string{"", "any", "0", protocol}, rule.Protocol) &&
		(rule.PortMax == 0 || rule.PortMin <= port && port <= rule.PortMax)
}

// clusterCIDR returns the cluster CIDR that has an address, or a placeholder.
func (f *facts) clusterCIDR(address netip.Addr) string {
	for _, cidr := range f.clusterCIDRs {
		if cidr.Contains(address) {
			return cidr.String()
		}
	}
	return "CLUSTER_CIDR"
}

func (f *facts) admitCommand(p *path, group string) text.Command {
	return text.Commandf("openstack security group rule create --ingress --ethertype %s --protocol any --remote-ip %s %s",
		etherType(p.ipv6()), f.clusterCIDR(p.source()), group)
}

// blockedByGroups returns the cause if the receiver's security groups explain the loss of a request.
func (f *facts) blockedByGroups(p *path, protocol string) (Finding, bool) {
	v, group := f.admission(p, protocol)
	fix := []text.Command{f.admitCommand(p, group)}
	switch r := f.router(p.to, p.ipv6()); {
	case v == refused:
		return Finding{Reason: NoRuleForPods, Cause: "No security group rule on the node's port admits the addresses of pods.", Fix: fix}, true
	case v == onlyByGroup && !r.is(legacy, highlyAvailable, distributed):
		return Finding{Reason: RemoteGroupRule, Fix: fix,
			Cause: "Only a security group rule with a remote group applies. With OVN such a rule admits the nodes' own addresses, and not those of their pods."}, true
	}
	return Finding{}, false
}
