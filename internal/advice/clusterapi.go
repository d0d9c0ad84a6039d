package advice

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"underlay/internal/neutron"
	"underlay/internal/text"
)

// nodeGroup matches the groups that Cluster API's OpenStack provider manages, which it finds by their names alone. It
// deletes every rule of theirs that the OpenStackCluster does not declare
// (pkg/cloud/services/networking/securitygroups.go, reconcileGroupRules), so a rule that is only created does not last.
var nodeGroup = regexp.MustCompile(`^k8s-cluster-.+-secgroup-(controlplane|worker)$`)

const declareIntro text.Command = "# Cluster API keeps only the rules that the OpenStackCluster declares in"

// DeclareRule returns comments that declare a flow's rule in the OpenStackCluster.
func DeclareRule(flow neutron.Flow) []text.Command {
	return []text.Command{
		declareIntro,
		"# spec.managedSecurityGroups.clusterNodesSecurityGroupRules",
		"# (v1beta1: allNodesSecurityGroupRules)",
		entry(flow),
	}
}

// WithoutTemporaryRules removes the commands of Allow that create a rule in a group of Cluster API, and keeps the comments
// that declare the rule.
func WithoutTemporaryRules(fix []text.Command) (kept []text.Command) {
	for i, line := range fix {
		if i+1 == len(fix) || fix[i+1] != declareIntro {
			kept = append(kept, line)
		}
	}
	return kept
}

// reconciledAge is the age at which a rule has survived Cluster API's reconcile, which runs every ten minutes by default.
const reconciledAge = 30 * time.Minute

// MayBeDeleted reports whether Cluster API may delete a rule at its next reconcile. The OpenStackCluster is in another
// cluster, so this is a guess: Cluster API's own rules and those of DeclareRule have a description, and a rule from
// `openstack security group rule create` has none by default.
func MayBeDeleted(groupName string, rule *neutron.GroupRule, now time.Time) bool {
	return nodeGroup.MatchString(groupName) && rule.Description == "" && !rule.CreatedWithGroup && now.Sub(rule.CreatedAt) < reconciledAge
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
	return text.Commandf("# - {name: %s, description: %s, %s}", name, name, fields)
}
