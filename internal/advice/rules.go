// Package advice writes the commands that Underlay suggests, and decides whether one that can interrupt something is shown.
package advice

import (
	"underlay/internal/neutron"
	"underlay/internal/text"
)

// Allow returns the command that adds a rule for a flow to a group, and for a group of Cluster API the comments that
// say how the rule lasts. A flow to all ports gets a rule for every protocol. The flow's remote has to be valid.
func Allow(flow neutron.Flow, groupID, groupName string) []text.Command {
	create := text.Commandf("openstack security group rule create --%s --ethertype %s %s --remote-ip %s %s",
		flow.Direction, etherType(flow), portFlags(flow), flow.Remote, groupID)
	if !nodeGroup.MatchString(groupName) {
		return []text.Command{create}
	}
	return append([]text.Command{create}, DeclareRule(flow)...)
}

// AddGroup returns the command that gives a port another group, which is named by ID or name.
func AddGroup(group string, port *neutron.Port) text.Command {
	return text.Commandf("openstack port set --security-group %s %s", group, port.ID)
}

func portFlags(flow neutron.Flow) text.Command {
	switch ports := flow.Ports; {
	case ports == neutron.AllPorts:
		return "--protocol any"
	case ports.From == ports.To:
		return text.Commandf("--protocol %s --dst-port %s", flow.Protocol, ports.From)
	default:
		return text.Commandf("--protocol %s --dst-port %s:%s", flow.Protocol, ports.From, ports.To)
	}
}

func etherType(flow neutron.Flow) string {
	if flow.Remote.Addr().Is6() {
		return "IPv6"
	}
	return "IPv4"
}
