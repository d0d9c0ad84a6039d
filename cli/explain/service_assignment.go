package explain

import (
	"cmp"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// Assignment describes the load balancer and the listeners that the controller manager assigns to a Service.
type Assignment struct {
	// Balancer is the Service's load balancer, or nil. Listeners are the listeners on it that belong to the Service.
	Balancer  *tree.Balancer
	Listeners []tree.Listener
	// Refused is the reason why the Service may not use the load balancer that its annotation names. MissingID is the ID
	// from that annotation if no such load balancer exists.
	Refused   error
	MissingID string
	// FloatingIP is set if the Service is internal, but its load balancer has a floating IP. Open is true if any client
	// can connect to that address.
	FloatingIP string
	Open       bool
}

// AssignmentOf returns the load balancer and the listeners of a Service. in.Trees must have each load balancer from
// assign.Candidates, in the form that WithParts returns.
func AssignmentOf(in *assign.Input, service *v1.Service) Assignment {
	g := assign.Of(in, service, false)
	h := Assignment{Balancer: g.Balancer, Refused: g.Refused, MissingID: g.MissingID}
	if h.Balancer != nil {
		h.Listeners = listenersOf(h.Balancer, g.Aliases[h.Balancer.ID], g.Owned)
	}
	// A Service that moves stays on its former load balancer until it has listeners on the new one.
	for i := range g.Former {
		if own := listenersOf(&g.Former[i], g.Aliases[g.Former[i].ID], false); len(h.Listeners) == 0 && len(own) > 0 {
			h.Balancer, h.Listeners = &g.Former[i], own
		}
	}
	if len(h.Listeners) == 0 || !spec.Internal(service, in.Config) {
		return h
	}
	for _, ip := range g.FloatingIPs {
		if ip.PortID != "" && ip.PortID == h.Balancer.Public().PortID {
			h.FloatingIP, h.Open = ip.Address, slices.ContainsFunc(lists.Pointers(h.Listeners), func(l *tree.Listener) bool {
				return access.Admitted(h.Balancer, l, access.ManagedGroups(g.SecurityGroups...)).AtMost().HasAll(v1.IPv4Protocol)
			})
		}
	}
	return h
}

// listenersOf returns the listeners that are marked with one of the Service's names. If the Service owns the load
// balancer, it also returns the listeners that are not marked for any Service.
func listenersOf(b *tree.Balancer, names []string, owned bool) []tree.Listener {
	return slices.DeleteFunc(slices.Clone(b.Listeners), func(l tree.Listener) bool {
		services := owner.ServicesOfPart(l.Tags, l.Name, names...)
		return !slices.ContainsFunc(services, func(s string) bool { return slices.Contains(names, s) }) && (!owned || len(services) > 0)
	})
}

// WithParts returns a copy of the load balancer with its listeners, pools and members. The lists may also contain those
// of other load balancers. members is keyed by pool ID.
func WithParts(b tree.Balancer, listeners []tree.Listener, pools []tree.Pool, members map[string][]tree.Member) *tree.Balancer {
	b.Listeners, b.Pools = nil, nil
	idle := map[string]*tree.Pool{}
	for _, p := range pools {
		if p.BalancerID == b.ID {
			p.Members = members[p.ID]
			idle[p.ID] = &p
		}
	}
	for _, l := range listeners {
		if l.BalancerID != b.ID {
			continue
		}
		if l.Pool != nil {
			l.Pool = cmp.Or(idle[l.Pool.ID], &tree.Pool{ID: l.Pool.ID, Members: members[l.Pool.ID]})
		}
		b.Listeners = append(b.Listeners, l)
	}
	slices.SortFunc(b.Listeners, func(x, y tree.Listener) int { return x.Key().Compare(y.Key()) })
	for _, l := range b.Listeners {
		if l.Pool != nil {
			delete(idle, l.Pool.ID)
		}
	}
	for _, p := range idle {
		b.Pools = append(b.Pools, *p)
	}
	return &b
}

// Alias returns the value for owner.Cluster.Alias, which is the UID of the Service default/kubernetes. It returns "" if
// the list lacks that Service.
func Alias(services []*v1.Service) string {
	for _, s := range services {
		if s.Namespace == v1.NamespaceDefault && s.Name == "kubernetes" {
			return string(s.UID)
		}
	}
	return ""
}
