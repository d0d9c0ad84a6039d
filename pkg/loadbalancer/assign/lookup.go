package assign

import (
	"cmp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// lookup finds the Services and cloud resources of an Input through indexes, so that no query scans a whole list.
type lookup struct {
	*Input
	index       *Index
	services    indexedList[v1.Service]
	balancers   indexedList[tree.Balancer]
	floatingIPs indexedList[tree.FloatingIP]
	groups      indexedList[neutron.SecurityGroup]
}

// claimant is a Service together with the load balancer, addresses and ports that it uses or requests.
type claimant struct {
	service    *v1.Service
	serviceRef owner.Service
	claim      spec.Claim
	// balancerID is the ID in the annotation load-balancer-id, or "".
	balancerID string
}

func newLookup(in *Input) *lookup {
	x := in.Index
	if x == nil {
		x = &Index{}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	return &lookup{
		Input:       in,
		index:       x,
		services:    x.services.update(in.Services, serviceKeys),
		balancers:   x.balancers.update(in.Balancers, balancerKeys),
		floatingIPs: x.floatingIPs.update(in.FloatingIPs, floatingIPKeys),
		groups:      x.groups.update(in.Groups, securityGroupKeys),
	}
}

// claimantOf returns the Service together with the resources that it uses or requests. The result is cached.
func (l *lookup) claimantOf(service *v1.Service) *claimant {
	c := l.index.claimantFor(l.Input, service)
	if c.claim.Undecided {
		c = new(*c)
		c.claim.Internal = l.isReachedOnlyAtVIP(c)
	}
	return c
}

// isReachedOnlyAtVIP reports whether this controller has served the Service, and has published no floating IP for it. If
// the cloud has neither its load balancer nor its address, that is assumed.
func (l *lookup) isReachedOnlyAtVIP(c *claimant) bool {
	if !c.hasIngressStatus() || meta.FindStatusCondition(c.service.Status.Conditions, conditionReady) == nil {
		return false
	}
	switch b, shown := cmp.Or(l.balancer(c.balancerID), cmp.Or(l.balancers.find(key{byName, c.serviceRef.String()})...)), c.claim.Shown; {
	case shown == "", isIPv6(shown): // the status has only a host name, or no IPv4 address
		isOwn := func(f *tree.FloatingIP) bool { return l.Cluster.CreatedFloatingIP(c.serviceRef, f.Description) }
		return (b == nil || !l.hasFloatingIP(b)) && !slices.ContainsFunc(l.findFloatingIPs(keysForServiceResources(c.serviceRef)...), isOwn)
	case b == nil:
		return l.floatingIP(shown) == nil
	default:
		return b.HasVIP(shown)
	}
}

// claimantsByKey returns the Services that match one of the keys and need a load balancer, oldest first.
func (l *lookup) claimantsByKey(keys ...key) []*claimant {
	found := lists.Map(lists.Filter(l.services.find(keys...), Wants), l.claimantOf)
	slices.SortFunc(found, oldestFirst)
	return found
}

func oldestFirst(a, b *claimant) int {
	return cmp.Or(a.service.CreationTimestamp.Compare(b.service.CreationTimestamp.Time), strings.Compare(a.serviceRef.String(), b.serviceRef.String()))
}

// sameService reports whether two Services have the same namespace and name. It returns false if other is nil.
func (c *claimant) sameService(other *claimant) bool {
	return other != nil && c.serviceRef.Name == other.serviceRef.Name && c.serviceRef.Namespace == other.serviceRef.Namespace
}

func (c *claimant) hasIngressStatus() bool { return len(c.service.Status.LoadBalancer.Ingress) > 0 }

// wasGuest reports whether, at its last reconcile, the Service used a load balancer that was not created for it.
func (c *claimant) wasGuest() bool { return c.claim.SharedWith != "" }

// serviceByName returns the Service, of any type, that a kube_service_* name or tag stands for, or nil.
func (l *lookup) serviceByName(name string) *v1.Service {
	return lists.Find(l.services.find(keyOfName(name)), func(s *v1.Service) bool { return spec.ServiceOf(s).MatchesBalancerName(name) })
}

func (l *lookup) balancer(id string) *tree.Balancer {
	return cmp.Or(l.balancers.find(key{byBalancer, id})...)
}

// balancersWithVIP returns the load balancers that have a VIP with this IP address or port ID, sorted by ID.
func (l *lookup) balancersWithVIP(address string) []*tree.Balancer {
	return sortedByID(l.balancers.find(key{byAddress, address}))
}

func (l *lookup) balancerOnPort(id string) *tree.Balancer { return cmp.Or(l.balancersWithVIP(id)...) }

func sortedByID(all []*tree.Balancer) []*tree.Balancer {
	slices.SortFunc(all, func(a, b *tree.Balancer) int { return strings.Compare(a.ID, b.ID) })
	return slices.Compact(all)
}

// findFloatingIPs returns the floating IPs that match one of the keys, sorted by ID.
func (l *lookup) findFloatingIPs(keys ...key) []*tree.FloatingIP {
	found := l.floatingIPs.find(keys...)
	for _, f := range l.Unlisted {
		matches := slices.Contains(keys, key{byAddress, f.Address}) || slices.Contains(keys, key{byAddress, f.PortID})
		if matches && len(l.floatingIPs.find(key{byAddress, f.Address})) == 0 {
			found = append(found, f)
		}
	}
	slices.SortFunc(found, func(a, b *tree.FloatingIP) int { return strings.Compare(a.ID, b.ID) })
	return found
}

// floatingIP returns the floating IP with this address, or nil.
func (l *lookup) floatingIP(address string) *tree.FloatingIP {
	return cmp.Or(l.findFloatingIPs(key{byAddress, address})...)
}

func (l *lookup) hasFloatingIP(b *tree.Balancer) bool {
	return slices.ContainsFunc(l.findFloatingIPs(key{byAddress, b.Public().PortID}), func(f *tree.FloatingIP) bool { return b.Behind(*f) })
}

// hasAddress reports whether an address is a VIP of the load balancer, or a floating IP that is attached to it.
func (l *lookup) hasAddress(b *tree.Balancer, address string) bool {
	if f := l.floatingIP(address); f != nil && b.Behind(*f) {
		return true
	}
	return b.HasVIP(address)
}

func (l *lookup) hasClusterTag(b *tree.Balancer) bool { return l.Cluster.Marked(b.Tags, b.Description) }

func (l *lookup) belongsToOtherCluster(b *tree.Balancer) bool {
	uid := owner.MarkedCluster(b.Tags, b.Description)
	return uid != "" && uid != l.Cluster.UID && !l.Cluster.Awaits(b.Tags)
}

// isFloatingIPOf reports whether the description of f assigns it to this cluster and the given Service. f may be nil.
func (l *lookup) isFloatingIPOf(ref owner.Service, f *tree.FloatingIP) bool {
	if f == nil {
		return false
	}
	return l.Cluster.CreatedFloatingIP(ref, f.Description) || l.Cluster.KeptFloatingIP(ref, f.Description)
}
