package tree

import (
	"strings"

	"underlay/internal/neutron"
	"underlay/internal/owner"
)

// IsAdoptedGroup reports whether a Service's security group was created by openstack-cloud-controller-manager.
func IsAdoptedGroup(g *neutron.SecurityGroup) bool { return !owner.HasClusterMark(g.Description) }

// IsManagedRule reports whether a controller, rather than a user, created a rule in a Service's security group. Only such
// rules are allowed to be deleted. They are:
//   - a rule whose description is the cluster's tag, which this controller writes, or ReplyRuleDescription;
//   - a single-port ingress rule without a description, in a group that openstack-cloud-controller-manager created.
func IsManagedRule(cluster owner.Cluster, g *neutron.SecurityGroup, r *neutron.GroupRule) bool {
	toOnePort := r.Direction == neutron.Ingress && r.PortMin != 0 && r.PortMin == r.PortMax
	adopted := toOnePort && r.Description == "" && IsAdoptedGroup(g)
	return adopted || cluster.IsTag(strings.TrimPrefix(r.Description, replyRulePrefix))
}

const replyRulePrefix = "Replies for "

// ReplyRuleDescription returns the description of the egress rules that a stateless group needs for replies.
func ReplyRuleDescription(cluster owner.Cluster) string { return replyRulePrefix + cluster.Tag() }
