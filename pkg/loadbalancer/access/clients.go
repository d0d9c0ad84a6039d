package access

import (
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/tree"
)

// Clients is a set of source addresses, as sorted and distinct prefixes. An empty set has no client.
type Clients []netip.Prefix

// AnyAddress holds the prefix that has all addresses of each IP family.
var AnyAddress = map[v1.IPFamily]netip.Prefix{
	v1.IPv4Protocol: netip.MustParsePrefix("0.0.0.0/0"),
	v1.IPv6Protocol: netip.MustParsePrefix("::/0"),
}

// All returns the clients of both IP families.
func All() Clients { return Clients{AnyAddress[v1.IPv4Protocol], AnyAddress[v1.IPv6Protocol]} }

// Union returns the clients that are in one of the prefixes. An invalid prefix has none.
func Union(prefixes ...netip.Prefix) Clients {
	return slices.Compact(slices.SortedFunc(slices.Values(lists.Filter(prefixes, netip.Prefix.IsValid)), netip.Prefix.Compare))
}

// Listed returns the clients that a list of source ranges or allowed CIDRs admits. An empty list admits all.
func Listed(cidrs []string) Clients {
	if len(cidrs) == 0 {
		return All()
	}
	return Union(lists.Map(cidrs, func(cidr string) netip.Prefix { return neutron.ParseRange(strings.TrimSpace(cidr)) })...)
}

// SourceRanges returns the source ranges that a Service lists in its spec or, without those, in the annotation.
func SourceRanges(service *v1.Service) []string {
	annotation := strings.TrimSpace(service.Annotations[v1.AnnotationLoadBalancerSourceRangesKey])
	if len(service.Spec.LoadBalancerSourceRanges) > 0 || annotation == "" {
		return service.Spec.LoadBalancerSourceRanges
	}
	return strings.Split(annotation, ",")
}

// In returns the clients of the given IP families.
func (c Clients) In(families ...v1.IPFamily) Clients {
	return lists.Filter(c, func(p netip.Prefix) bool {
		return slices.ContainsFunc(families, func(family v1.IPFamily) bool { return AnyAddress[family].Overlaps(p) })
	})
}

// At returns the clients of the IP families in which the load balancer has an address. It returns all of c if an
// address is not known yet.
func (c Clients) At(b *tree.Balancer) Clients {
	return lists.Filter(c, func(p netip.Prefix) bool {
		return slices.ContainsFunc(b.VIPs(), func(vip tree.VIP) bool {
			return vip.Address == "" || strings.Contains(vip.Address, ":") == p.Addr().Is6()
		})
	})
}

// Beyond returns the prefixes of c that have a client that other lacks. A change from before to after admits more
// clients if after.Beyond(before) is not empty, and blocks some if before.Beyond(after) is not.
func (c Clients) Beyond(other Clients) Clients {
	return lists.Filter(c, func(p netip.Prefix) bool { return !other.covers(p) })
}

// Intersect returns the clients that are in both sets.
func (c Clients) Intersect(other Clients) Clients {
	return Union(slices.Concat(lists.Filter(c, other.covers), lists.Filter(other, c.covers))...)
}

func (c Clients) covers(p netip.Prefix) bool {
	_, listed := slices.BinarySearchFunc(c, p, netip.Prefix.Compare)
	return listed || neutron.Covered(p, c)
}

// Equal reports whether both sets have the same clients.
func (c Clients) Equal(other Clients) bool { return len(c.Beyond(other))+len(other.Beyond(c)) == 0 }

// HasAll reports whether c has every client of the IP families.
func (c Clients) HasAll(families ...v1.IPFamily) bool {
	return len(All().In(families...).Beyond(c)) == 0
}

// String lists the first prefixes.
func (c Clients) String() string {
	return strings.Join(lists.Abridged(lists.Map(c, netip.Prefix.String), 5), ", ")
}
