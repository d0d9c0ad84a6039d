package leftovers

import (
	"cmp"
	"path"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// keep records a leftover that stays, and reports true, if there is a reason.
func (f *finder) keep(what, why string) bool {
	if why != "" {
		f.found.Kept = append(f.found.Kept, Kept{What: what, Why: why, Left: true})
	}
	return why != ""
}

// keepAddress is keep for a floating IP.
func (f *finder) keepAddress(address, why string) bool {
	if why != "" {
		f.found.Kept = append(f.found.Kept, Kept{What: "floating IP " + address, Why: why, Left: true, FloatingIP: true})
	}
	return why != ""
}

// whySpared returns why a load balancer may not be deleted whole, or "".
func (f *finder) whySpared(b *tree.Balancer) string {
	why := f.Spared[b.ID]
	for _, pool := range b.Pools {
		why = cmp.Or(why, f.Spared[pool.ID])
	}
	return why
}

// withoutSpared returns the parts without the Services that are spared, and why the first of those is. A spared pool
// that names no Service keeps the Service for which the load balancer was created.
func (f *finder) withoutSpared(b *tree.Balancer, p parts) (_ parts, why string) {
	reasons := map[string]string{b.Name: f.Spared[b.ID]}
	for _, pool := range b.Pools {
		services := servicesOf(pool.Tags, pool.Name)
		if len(services) == 0 {
			services = []string{b.Name}
		}
		for _, service := range services {
			reasons[service] = cmp.Or(reasons[service], f.Spared[pool.ID])
		}
	}
	for _, service := range p.services {
		why = cmp.Or(why, reasons[service])
	}
	return groupParts(b, func(service string) bool { return slices.Contains(p.services, service) && reasons[service] == "" }), why
}

// deleted returns the IDs of the load balancers, listeners and pools that have a step of deletion.
func (f Found) deleted() sets.Set[string] {
	ids := sets.New[string]()
	for _, job := range slices.Concat(f.Shared, f.Balancers) {
		for _, s := range job.Steps {
			switch s := s.(type) {
			case plan.DeleteLoadBalancer:
				ids.Insert(s.ID)
			case plan.DeleteListener:
				ids.Insert(s.ID)
			case plan.DeletePool:
				ids.Insert(s.ID)
			}
		}
	}
	return ids
}

// KeptListeners returns the listeners that remain after the jobs.
func (f Found) KeptListeners(p Project) []tree.Listener {
	deleted := f.deleted()
	return lists.Filter(p.Listeners, func(l tree.Listener) bool { return !deleted.HasAny(l.ID, l.BalancerID) })
}

// ListenerWith returns a listener that has the certificate, or nil. Octavia cannot repair a load balancer that refers to
// a deleted certificate. Only IDs are compared: the host in a reference depends on the endpoint that was asked.
func ListenerWith(listeners []tree.Listener, certificate string) *tree.Listener {
	return lists.First(listeners, func(l tree.Listener) bool {
		return slices.Contains(lists.Map(l.Settings.Refs(), path.Base), path.Base(certificate))
	})
}

// neededGroups returns why security groups have to stay, by ID: a load balancer that stays has them on its port, or is
// admitted to its members by them.
func (f *finder) neededGroups(groups []tree.SecurityGroup) map[string]string {
	needed, deleted, index := map[string]string{}, f.found.deleted(), indexServers(f.Project)
	for _, b := range lists.Pointers(f.balancersWithParts()) {
		if deleted.Has(b.ID) || b.Provisioning == tree.Deleted {
			continue
		}
		for _, group := range lists.Pointers(groups) {
			service, carriers := serviceOf(markOfGroup(group).service), index.carriers[group.ID]
			admits := func(pool tree.Pool) bool {
				if deleted.Has(pool.ID) || !isPoolOf(&pool, service) {
					return false
				}
				life := index.ofPool(b, &pool)
				return life.Members.Intersection(carriers).Len() > 0
			}
			if slices.Contains(b.VIPSecurityGroupIDs, group.ID) || slices.ContainsFunc(b.Pools, admits) {
				needed[group.ID] = "load balancer " + b.Label() + " is kept, and needs it"
			}
		}
	}
	return needed
}

func isPoolOf(pool *tree.Pool, service owner.Service) bool {
	return slices.ContainsFunc(servicesOf(pool.Tags, pool.Name), service.MatchesBalancerName)
}

// whyAwaited returns why a detached floating IP has to stay, or "": the load balancer of its Service was handed over
// without an address.
func (f *finder) whyAwaited(address *tree.FloatingIP) string {
	service, cluster := serviceOf(markOfFloatingIP(address).service), owner.Cluster{UID: f.selector.UID}
	for _, b := range lists.Pointers(f.Balancers) {
		moved := cluster.HandedOver(b.Tags) && service.MatchesBalancerName(b.Name)
		if moved && !slices.ContainsFunc(f.FloatingIPs, b.Behind) {
			return "it belongs to load balancer " + b.Label() + ", which was handed over"
		}
	}
	return ""
}
