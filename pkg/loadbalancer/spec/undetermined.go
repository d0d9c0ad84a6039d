package spec

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/source"
)

// MembersUndetermined reports whether err, an error of Read, makes it impossible to tell which nodes should be members,
// or with which addresses. This is the case if the node selector is invalid, or if a setting that selects the member
// subnet is invalid and a node has several addresses of one IP family.
func MembersUndetermined(in Input, err error) bool {
	subnetUnknown := problem.HasKey(err, setting.Prefix+setting.Class, setting.Prefix+setting.SubnetID, setting.Prefix+setting.MemberSubnetID)
	return slices.ContainsFunc(in.Service.Spec.Ports, hasNodePort) && (problem.HasKey(err, setting.Prefix+setting.NodeSelector) || subnetUnknown && slices.ContainsFunc(in.Nodes, hasAmbiguousAddress))
}

// RangesUndetermined reports whether an error of Read or Resolve makes it impossible to tell which sources are allowed
// to reach the Service and its members.
func RangesUndetermined(err error) bool {
	keys := []string{setting.SourceRanges, source.Field, setting.MemberSubnetID, setting.Prefix + setting.MemberSubnetID, setting.Prefix + setting.PromRanges, setting.Prefix + setting.VIPGroups}
	return slices.ContainsFunc(problem.In(err), func(p problem.Problem) bool {
		return p.Ranges == problem.RangesUnknown || p.Ranges == problem.RangesDependOnKey && slices.Contains(keys, p.Key)
	})
}

// hasAmbiguousAddress reports whether an eligible node has several addresses, so that its member address depends on the
// member subnet.
func hasAmbiguousAddress(n *v1.Node) bool { return !Excluded(n) && hasMultipleInternalIPs(n) }

// hasMultipleInternalIPs reports whether a node has several internal addresses of one family.
func hasMultipleInternalIPs(n *v1.Node) bool {
	count := map[v1.IPFamily]int{}
	for _, a := range n.Status.Addresses {
		if a.Type == v1.NodeInternalIP {
			count[ips.FamilyOf(a.Address)]++
		}
	}
	return count[v1.IPv4Protocol] > 1 || count[v1.IPv6Protocol] > 1
}
