package spec

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/request"
	"underlay/pkg/loadbalancer/spec/internal/source"
)

// MembersUndetermined reports whether err, an error of Read, makes it impossible to tell which nodes should be members,
// or with which addresses. This is the case if the node selector is invalid, or if a setting that selects the member
// subnet is invalid and a node has several addresses of one IP family.
func MembersUndetermined(in Input, err error) bool {
	subnetUnknown := problem.HasKey(err, setting.Prefix+setting.Class, setting.Prefix+setting.SubnetID, setting.Prefix+setting.MemberSubnetID)
	hasNodePort := func(p v1.ServicePort) bool { return p.NodePort != 0 }
	return slices.ContainsFunc(in.Service.Spec.Ports, hasNodePort) && (problem.HasKey(err, setting.Prefix+setting.NodeSelector) || subnetUnknown && slices.ContainsFunc(in.Nodes, request.HasAmbiguousAddress))
}

// RangesUndetermined reports whether an error of Read or Resolve makes it impossible to tell which sources are allowed
// to reach the Service and its members.
func RangesUndetermined(err error) bool {
	keys := []string{setting.SourceRanges, source.Field, setting.MemberSubnetID, setting.Prefix + setting.MemberSubnetID, setting.Prefix + setting.PromRanges, setting.Prefix + setting.VIPGroups}
	return slices.ContainsFunc(problem.In(err), func(p problem.Problem) bool {
		return p.Ranges == problem.RangesUnknown || p.Ranges == problem.RangesDependOnKey && slices.Contains(keys, p.Key)
	})
}
