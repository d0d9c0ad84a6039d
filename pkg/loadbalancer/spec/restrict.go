package spec

import (
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/config"
)

// Restriction returns the value of restrict that refuses the annotation, or "". load-balancer-id has none: the
// controller writes it too.
func (a Annotation) Restriction() config.Restriction {
	switch {
	case a.Name == tlsContainer, a.Name == sniContainers:
		return config.RestrictCertificates
	case a.Kind == UUID && a.Name != balancerID, a.Kind == UUIDs, a.Name == floatSubnet, a.Name == floatSubnetTags, a.Name == zone:
		return config.RestrictCloudIDs
	}
	return ""
}

// restrictionAdvice says what to write in place of an annotation that restrict refuses.
var restrictionAdvice = map[config.Restriction]string{
	config.RestrictCertificates: "specify a Secret with tls-secrets",
	config.RestrictCloudIDs:     "remove it, or choose a class of cloud.conf with the annotation class",
}

// endpoints returns the Service's endpoints. With restrict=members, those whose address is neither in a pod CIDR nor
// that of a node are left out, with a notice.
func (intent *Intent) endpoints(in Input) []*discovery.EndpointSlice {
	if !in.Config.Restricts(config.RestrictMembers) || !UsesPodMembers(in.Service) {
		return in.Endpoints
	}
	inside := insideCluster(in)
	var all []*discovery.EndpointSlice
	var outside []string
	for _, original := range in.Endpoints {
		s := *original
		s.Endpoints = slices.DeleteFunc(slices.Clone(s.Endpoints), func(e discovery.Endpoint) bool {
			if p, serves := newPod(&e, 0); serves && !inside(p.Address) {
				outside = append(outside, p.Address)
				return true
			}
			return false
		})
		all = append(all, &s)
	}
	if len(outside) > 0 {
		intent.notice(EndpointsLeftOut, "endpoints that are neither in a pod CIDR nor addresses of nodes are not members (restrict=members in cloud.conf): %s",
			text.Short(strings.Join(lists.Unique(outside), ", ")))
	}
	return all
}

// insideCluster returns the test for a canonical address. The pod CIDRs are --cluster-cidr and those of the nodes.
func insideCluster(in Input) func(address string) bool {
	ofNodes, cidrs := NodeAddresses(in.Nodes, v1.NodeInternalIP, v1.NodeExternalIP), slices.Clone(in.ClusterCIDRs)
	for _, n := range in.Nodes {
		if own, err := parsePrefixes(n.Spec.PodCIDRs); err == nil {
			cidrs = append(cidrs, own...)
		}
	}
	known, lengths := sets.New[netip.Prefix](), []int{}
	for _, cidr := range cidrs {
		known.Insert(cidr.Masked())
		lengths = lists.Unique(append(lengths, cidr.Bits()))
	}
	return func(text string) bool {
		address, err := netip.ParseAddr(text)
		within := func(bits int) bool { return known.Has(netip.PrefixFrom(address, bits).Masked()) }
		return ofNodes[text] || err == nil && address.Zone() == "" && slices.ContainsFunc(lengths, within)
	}
}
