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

// lookup finds the Services and cloud resources of an Input through indexes, so that no query scans a whole list.
type lookup struct {
	*Input
	index       *Index
	services    list[v1.Service]
	balancers   list[tree.Balancer]
	floatingIPs list[tree.FloatingIP]
	groups      list[tree.SecurityGroup]
}

// claimant is a Service together with its parsed claims to a load balancer, addresses and ports.
type claimant struct {
	service *v1.Service
	who     owner.Service
	claim   spec.Claim
	// balancerID is the ID in the annotation load-balancer-id, or "".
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

// claimantsByKey returns the Services that match one of the keys and need a load balancer, oldest first.
func (w *lookup) claimantsByKey(keys ...key) []*claimant {
	found := lists.Map(lists.Filter(w.services.find(keys...), Wants), w.parse)
	slices.SortFunc(found, byAge)
	return found
}

// byAge sorts the older Service first.
func byAge(a, b *claimant) int {
	return cmp.Or(a.service.CreationTimestamp.Compare(b.service.CreationTimestamp.Time), strings.Compare(a.who.String(), b.who.String()))
}

// sameService reports whether two Services have the same namespace and name. It returns false if other is nil.
func (p *claimant) is(other *claimant) bool {
	return other != nil && p.who.Name == other.who.Name && p.who.Namespace == other.who.Namespace
}

func (p *claimant) hasStatus() bool { return len(p.service.Status.LoadBalancer.Ingress) > 0 }

// wasGuest reports whether the Service used a load balancer that it does not own at its last reconcile.
func (p *claimant) wasGuest() bool { return p.claim.SharedWith != "" }

// serviceByName returns the Service, of any type, that has this generated load balancer name, or nil.
func (w *lookup) serviceNamed(name string) *v1.Service {
	return lists.Find(w.services.find(keyOfName(name)), func(s *v1.Service) bool { return spec.ServiceOf(s).MatchesBalancerName(name) })
}

// balancer returns the load balancer with this ID, or nil.
func (w *lookup) balancer(id string) *tree.Balancer {
	return cmp.Or(w.balancers.find(key{byBalancer, id})...)
}

// balancersAt returns the load balancers that have a VIP with this IP address or port ID, sorted by ID.
func (w *lookup) balancersAt(address string) []*tree.Balancer {
	return sortedByID(w.balancers.find(key{byAddress, address}))
}

// balancerOnPort returns the load balancer with this VIP port, or nil.
func (w *lookup) balancerOnPort(id string) *tree.Balancer { return cmp.Or(w.balancersAt(id)...) }

func sortedByID(all []*tree.Balancer) []*tree.Balancer {
	slices.SortFunc(all, func(a, b *tree.Balancer) int { return strings.Compare(a.ID, b.ID) })
	return slices.Compact(all)
}

// findFloatingIPs returns the floating IPs that match one of the keys, sorted by ID.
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

// hasFloatingIP reports whether a floating IP is attached to the load balancer.
func (w *lookup) hasFloatingIP(b *tree.Balancer) bool {
	return slices.ContainsFunc(w.findFloatingIPs(key{byAddress, b.Public().PortID}), func(f *tree.FloatingIP) bool { return b.Behind(*f) })
}

// hasAddress reports whether an address is a VIP of the load balancer, or a floating IP that is attached to it.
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

// isFloatingIPOf reports whether the description of a floating IP says that this cluster created or retained it for the
// Service. It returns false if f is nil.
func (w *lookup) described(who owner.Service, f *tree.FloatingIP) bool {
	if f == nil {
		return false
	}
	return w.Cluster.CreatedFloatingIP(who, f.Description) || w.Cluster.KeptFloatingIP(who, f.Description)
}
