package spec

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	discovery "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/util/sets"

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

// restrict rejects the annotations that cloud.conf forbids, and hides them from the reader: not even the members of an
// existing load balancer may follow them. An empty value names nothing.
func (r *reader) restrict(conf config.LoadBalancer) {
	if len(conf.Restrict) == 0 {
		return
	}
	advice := map[config.Restriction]string{
		config.RestrictCertificates: "name a Secret with tls-secrets", config.RestrictCloudIDs: "remove it, or choose a class of cloud.conf with the annotation class",
	}
	r.texts = maps.Clone(r.texts)
	for key, value := range r.texts {
		_, name, perPort := splitPort(key)
		if !perPort {
			name = strings.TrimPrefix(key, Prefix)
		}
		if by := declared[name].Restriction(); by != "" && name != key && conf.Restricts(by) && strings.TrimSpace(value) != "" {
			r.reject(key, value, "is not allowed in this cluster (restrict="+string(by)+" in cloud.conf)", advice[by])
			delete(r.texts, key)
		}
	}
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
			p, serves := newPod(&e, 0)
			if serves && !inside(p.Address) {
				outside = append(outside, p.Address)
				return true
			}
			return false
		})
		all = append(all, &s)
	}
	if slices.Sort(outside); len(outside) > 0 {
		intent.notice(EndpointsLeftOut, "endpoints that are neither in a pod CIDR nor addresses of nodes are not members (restrict=members in cloud.conf): %s",
			truncate(strings.Join(slices.Compact(outside), ", ")))
	}
	return all
}

// insideCluster returns the test for a canonical address. The pod CIDRs are --cluster-cidr, else those of the nodes.
func insideCluster(in Input) func(address string) bool {
	ofNodes, cidrs := map[string]bool{}, slices.Clone(in.ClusterCIDRs)
	for _, n := range in.Nodes {
		if own, err := parsePrefixes(n.Spec.PodCIDRs); err == nil && len(in.ClusterCIDRs) == 0 {
			cidrs = append(cidrs, own...)
		}
		for _, address := range newNode(n).addresses {
			ofNodes[address] = true
		}
	}
	known, lengths := sets.New[netip.Prefix](), []int{}
	for _, cidr := range cidrs {
		if known.Insert(cidr.Masked()); !slices.Contains(lengths, cidr.Bits()) {
			lengths = append(lengths, cidr.Bits())
		}
	}
	return func(text string) bool {
		address, err := netip.ParseAddr(text)
		within := func(bits int) bool { return known.Has(netip.PrefixFrom(address, bits).Masked()) }
		return ofNodes[text] || err == nil && address.Zone() == "" && slices.ContainsFunc(lengths, within)
	}
}
