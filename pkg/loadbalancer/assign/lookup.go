package assign

import (
	"cmp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// lookup looks things up in an Input. None of its answers takes a scan of a whole list.
type lookup struct {
	*Input
	index       *Index
	services    list[v1.Service]
	balancers   list[tree.Balancer]
	floatingIPs list[tree.FloatingIP]
	groups      list[tree.SecurityGroup]
}

// claimant is a parsed Service.
type claimant struct {
	service *v1.Service
	who     owner.Service
	claim   spec.Claim
	// named is the id in the annotation load-balancer-id, or "".
	named string
}

func newWorld(in *Input) *lookup {
	x := in.Index
	if x == nil {
		x = &Index{}
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	return &lookup{
		Input:       in,
		index:       x,
		services:    x.services.follow(in.Services, serviceKeys),
		balancers:   x.balancers.follow(in.Balancers, balancerKeys),
		floatingIPs: x.floatingIPs.follow(in.FloatingIPs, floatingIPKeys),
		groups:      x.groups.follow(in.Groups, groupKeys),
	}
}

func (w *lookup) parse(service *v1.Service) *claimant { return w.index.party(w.Input, service) }

// claimantsByKey returns the Services with one of the keys that want a load balancer, the oldest first.
func (w *lookup) claimantsByKey(keys ...key) []*claimant {
	found := lists.Map(lists.Filter(w.services.find(keys...), Wants), w.parse)
	slices.SortFunc(found, byAge)
	return found
}

// byAge sorts the older Service first.
func byAge(a, b *claimant) int {
	return cmp.Or(a.service.CreationTimestamp.Compare(b.service.CreationTimestamp.Time), strings.Compare(a.who.String(), b.who.String()))
}

// is reports whether two Services have the same namespace and name; false if other is nil.
func (p *claimant) is(other *claimant) bool {
	return other != nil && p.who.Name == other.who.Name && p.who.Namespace == other.who.Namespace
}

func (p *claimant) hasStatus() bool { return len(p.service.Status.LoadBalancer.Ingress) > 0 }

// wasGuest reports whether the Service shared a load balancer at its last reconcile.
func (p *claimant) wasGuest() bool { return p.claim.SharedWith != "" }

// serviceNamed returns the Service of any type that has this generated name, or nil.
func (w *lookup) serviceNamed(name string) *v1.Service {
	return lists.Find(w.services.find(keyOfName(name)), func(s *v1.Service) bool { return spec.ServiceOf(s).MatchesBalancerName(name) })
}

// balancer returns the load balancer with this id, or nil.
func (w *lookup) balancer(id string) *tree.Balancer {
	return cmp.Or(w.balancers.find(key{byBalancer, id})...)
}

// balancersAt returns the load balancers that have a VIP with this address or port, by id.
func (w *lookup) balancersAt(address string) []*tree.Balancer {
	return sortedByID(w.balancers.find(key{byAddress, address}))
}

// balancerOnPort returns the load balancer with this VIP port, or nil.
func (w *lookup) balancerOnPort(id string) *tree.Balancer { return cmp.Or(w.balancersAt(id)...) }

func sortedByID(all []*tree.Balancer) []*tree.Balancer {
	slices.SortFunc(all, func(a, b *tree.Balancer) int { return strings.Compare(a.ID, b.ID) })
	return slices.Compact(all)
}

// findFloatingIPs returns the floating IPs with one of the keys, by id.
func (w *lookup) findFloatingIPs(keys ...key) []*tree.FloatingIP {
	found := w.floatingIPs.find(keys...)
	for _, f := range w.Unlisted {
		matches := slices.Contains(keys, key{byAddress, f.Address}) || slices.Contains(keys, key{byAddress, f.PortID})
		if matches && len(w.floatingIPs.find(key{byAddress, f.Address})) == 0 {
			found = append(found, f)
		}
	}
	slices.SortFunc(found, func(a, b *tree.FloatingIP) int { return strings.Compare(a.ID, b.ID) })
	return found
}

// floatingIP returns the floating IP with this address, or nil.
func (w *lookup) floatingIP(address string) *tree.FloatingIP {
	return cmp.Or(w.findFloatingIPs(key{byAddress, address})...)
}

// hasFloatingIP reports whether a floating IP leads to a load balancer.
func (w *lookup) hasFloatingIP(b *tree.Balancer) bool {
	return slices.ContainsFunc(w.findFloatingIPs(key{byAddress, b.Public().PortID}), func(f *tree.FloatingIP) bool { return b.Behind(*f) })
}

// hasAddress reports whether an address leads to a load balancer.
func (w *lookup) hasAddress(b *tree.Balancer, address string) bool {
	if f := w.floatingIP(address); f != nil && b.Behind(*f) {
		return true
	}
	return b.HasVIP(address)
}

func (w *lookup) marked(b *tree.Balancer) bool { return w.Cluster.Marked(b.Tags, b.Description) }

func (w *lookup) foreign(b *tree.Balancer) bool {
	uid := owner.MarkedCluster(b.Tags, b.Description)
	return uid != "" && uid != w.Cluster.UID && !w.Cluster.Awaits(b.Tags)
}

// described reports whether this cluster created or kept a floating IP for a Service; false for nil.
func (w *lookup) described(who owner.Service, f *tree.FloatingIP) bool {
	if f == nil {
		return false
	}
	return w.Cluster.CreatedFloatingIP(who, f.Description) || w.Cluster.KeptFloatingIP(who, f.Description)
}
