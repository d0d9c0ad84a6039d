package request

import (
	"cmp"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/spec/internal/clients"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/members"
	"underlay/pkg/loadbalancer/spec/internal/nodes"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/source"
)

// readMembers reads the settings of the members, and the Service's pods. It warns about endpoints that cloud.conf forbids.
func readMembers(s annotation.Scope, in Input, class *config.LoadBalancerClass) (r members.Request, list nodes.List, report problem.Report) {
	r = members.Request{
		SubnetSetting: s.UUID(setting.MemberSubnetID, cmp.Or(class.MemberSubnetID, in.Config.MemberSubnetID)),
		Limit:         MemberLimit(in.Service, in.Config), ConfiguredLimit: readMemberLimit(s, in.Config), PodRoutes: in.PodRoutes,
		InvalidSelector: s.Invalid.Has(setting.NodeSelector), InvalidLimit: s.Invalid.Has(setting.MaxMemberNodes),
	}
	r.SubnetID = cmp.Or(r.SubnetSetting.Value, in.Config.SubnetID)
	routesToPods := in.PodRoutes && UsesPodMembers(in.Service)
	if routesToPods {
		r.UnroutedPods = members.FindUnroutedPods(in.Service, in.Nodes, in.Endpoints)
	}
	if in.Config.Restricts(config.RestrictMembers) && UsesPodMembers(in.Service) {
		in.Endpoints, report = members.InCluster(in.Endpoints, in.Nodes, in.ClusterCIDRs)
	}
	if slices.ContainsFunc(in.Service.Spec.Ports, func(p v1.ServicePort) bool { return !hasNodePort(p) }) {
		r.Pods = members.PodsByPort(in.Endpoints)
	}
	list = nodes.Select(nodes.Input{
		Nodes: in.Nodes, Selector: s.Labels(setting.NodeSelector, in.Config.NodeSelector), WithExcluded: routesToPods,
		HasLocalPods: members.MayHaveLocalPods(in.Service, in.Endpoints),
	})
	return r, list, report
}

func readMemberLimit(s annotation.Scope, conf config.LoadBalancer) int {
	return min(cmp.Or(s.Int(setting.MaxMemberNodes, conf.MaxMemberNodes).Value, members.NoLimit), members.NoLimit)
}

// MemberLimit returns the number of usable nodes at which the Service's pools are full. It is larger than any cluster
// if the Service has no such limit.
func MemberLimit(service *v1.Service, conf config.LoadBalancer) int {
	if service.Spec.ExternalTrafficPolicy == v1.ServiceExternalTrafficPolicyLocal {
		return members.NoLimit
	}
	r := &annotation.Reader{Values: service.Annotations}
	return readMemberLimit(r.Scope(), conf)
}

// readClients reads the source ranges, and what the cluster contributes to the internal clients.
func readClients(s annotation.Scope, in Input) clients.Request {
	ranges := source.Ranges(s.CIDRs(setting.SourceRanges))
	if listed := in.Service.Spec.LoadBalancerSourceRanges; len(listed) > 0 {
		prefixes, err := ips.ParsePrefixes(listed)
		if err != nil {
			s.Reject(source.Field, "", err.Error(), "use address/length, such as 192.0.2.0/24")
		}
		ranges = source.Ranges{Value: prefixes, Key: source.Field}
	}
	r := clients.NewRequest(ranges)
	r.ClusterCIDRs = in.ClusterCIDRs
	r.AnyNodePublic = in.Config.InternalLB && slices.ContainsFunc(in.Nodes, func(n *v1.Node) bool { return nodes.PublicIPv4Address(n) != "" })
	return r
}

// HasAmbiguousAddress reports whether an eligible node has several addresses, so that its member address depends on the
// member subnet.
func HasAmbiguousAddress(n *v1.Node) bool { return !nodes.Excluded(n) && hasMultipleInternalIPs(n) }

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
