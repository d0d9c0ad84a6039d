package advice

import (
	"fmt"
	"regexp"
	"strings"

	"underlay/internal/neutron"
	"underlay/internal/text"
)

// nodeGroup matches the groups that Cluster API's OpenStack provider manages, which it finds by their names alone. It
// deletes every rule of theirs that the OpenStackCluster does not declare
// (pkg/cloud/services/networking/securitygroups.go, reconcileGroupRules), so a rule that is only created does not last.
var nodeGroup = regexp.MustCompile(`^k8s-cluster-.+-secgroup-(controlplane|worker)$`)

// declareRule returns comments that declare a flow's rule in the OpenStackCluster; none for a group that Cluster API does
// not manage.
func declareRule(groupName string, flow neutron.Flow) []text.Command {
	if !nodeGroup.MatchString(groupName) {
		return nil
	}
	return []text.Command{
		"# Cluster API deletes such a rule, unless the OpenStackCluster has it in",
		"# spec.managedSecurityGroups.clusterNodesSecurityGroupRules",
		"# (v1beta1: allNodesSecurityGroupRules)",
		entry(flow),
	}
}

// entry is an item of that list, whose key is the name. A flow to all ports gets a rule for every protocol.
func entry(flow neutron.Flow) text.Command {
	name := flow.Direction + "-" + strings.ReplaceAll(flow.Remote.String(), ":", "-")
	// The provider compares each field with Neutron's, so etherType cannot be left to its default.
	fields := text.Commandf(`direction: %s, etherType: %s, remoteIPPrefix: "%s"`, flow.Direction, etherType(flow), flow.Remote)
	if flow.Ports != neutron.AllPorts {
		name += fmt.Sprintf("-%s-%d-%d", flow.Protocol, flow.Ports.From, flow.Ports.To)
		fields += text.Commandf(", protocol: %s, portRangeMin: %s, portRangeMax: %s", flow.Protocol, flow.Ports.From, flow.Ports.To)
	}
	return text.Commandf("# - {name: %s, %s}", name, fields)
}
