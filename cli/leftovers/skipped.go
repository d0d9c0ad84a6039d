package leftovers

import (
	"cmp"
	"path"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// skipIfBlocked reports whether a resource must be skipped, which is the case if why, the reason not to delete it, is
// not empty. It adds a skipped resource to Found.Kept. what names the resource for the user.
func (f *cleanupPlanner) skipIfBlocked(what, why string) bool {
	if why != "" {
		f.found.Kept = append(f.found.Kept, Kept{What: what, Why: why, Left: true})
	}
	return why != ""
}

func (f *cleanupPlanner) skipFloatingIPIfBlocked(address, why string) bool {
	if why != "" {
		f.found.Kept = append(f.found.Kept, Kept{What: "floating IP " + address, Why: why, Left: true, FloatingIP: true})
	}
	return why != ""
}

// protectionReason returns why a load balancer or one of its pools must not be deleted, or "".
func (f *cleanupPlanner) protectionReason(b *tree.Balancer) string {
	why := f.Spared[b.ID]
	for _, pool := range b.Pools {
		why = cmp.Or(why, f.Spared[pool.ID])
	}
	return why
}

// withoutProtectedServices removes from the selection p every Service whose load balancer or pool must not be deleted
// (Project.Spared). why explains the first such removal, and is "" if there is none. A pool without a Service tag is
// attributed to the Service that b is named after.
func (f *cleanupPlanner) withoutProtectedServices(b *tree.Balancer, p selectedChildren) (_ selectedChildren, why string) {
	reasons := map[string]string{b.Name: f.Spared[b.ID]}
	for _, pool := range b.Pools {
		services := serviceTagsOf(pool.Tags, pool.Name)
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
	return selectChildren(b, func(service string) bool { return slices.Contains(p.services, service) && reasons[service] == "" }), why
}

// deletedIDs returns the IDs of the load balancers, listeners and pools that the jobs delete.
func (f Found) deletedIDs() sets.Set[string] {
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
	deleted := f.deletedIDs()
	return lists.Filter(p.Listeners, func(l tree.Listener) bool { return !deleted.HasAny(l.ID, l.BalancerID) })
}

// ListenerWith returns a listener that uses the certificate with this Barbican reference, or nil. Callers must not
// delete such a certificate, because Octavia needs it to repair the load balancer. Only the ID at the end of a
// reference is compared, because the host in the URL depends on the endpoint that returned it.
func ListenerWith(listeners []tree.Listener, certificate string) *tree.Listener {
	return lists.First(listeners, func(l tree.Listener) bool {
		return slices.Contains(lists.Map(l.Settings.Refs(), path.Base), path.Base(certificate))
	})
}

// reasonsToKeepGroups returns the security groups that must stay, as a map from ID to reason. A group must stay if a load
// balancer that is not deleted has the group on its VIP port, or needs it to reach its members.
func (f *cleanupPlanner) reasonsToKeepGroups(groups []neutron.SecurityGroup) map[string]string {
	needed, deleted, index := map[string]string{}, f.found.deletedIDs(), indexServers(f.Project)
	for _, b := range lists.Pointers(f.balancersWithChildren()) {
		if deleted.Has(b.ID) || b.Provisioning == tree.Deleted {
			continue
		}
		for _, group := range lists.Pointers(groups) {
			service, serversWithGroup := parseServiceName(ownerOfSecurityGroup(group).service), index.serversByGroup[group.ID]
			needsGroup := func(pool tree.Pool) bool {
				if deleted.Has(pool.ID) || !isPoolOfService(&pool, service) {
					return false
				}
				life := index.serversOfPool(b, &pool)
				return life.Members.Intersection(serversWithGroup).Len() > 0
			}
			if slices.Contains(b.VIPSecurityGroupIDs, group.ID) || slices.ContainsFunc(b.Pools, needsGroup) {
				needed[group.ID] = "load balancer " + b.Label() + " is kept, and needs it"
			}
		}
	}
	return needed
}

func isPoolOfService(pool *tree.Pool, service owner.Service) bool {
	return slices.ContainsFunc(serviceTagsOf(pool.Tags, pool.Name), service.MatchesBalancerName)
}

// reasonToKeepAfterHandover returns a reason to keep an unattached floating IP, or "". The floating IP is kept if its
// Service's load balancer was handed over to another cluster and has no floating IP yet, because the other cluster
// might be about to attach this one.
func (f *cleanupPlanner) reasonToKeepAfterHandover(address *tree.FloatingIP) string {
	service, cluster := parseServiceName(ownerOfFloatingIP(address).service), owner.Cluster{UID: f.selector.UID}
	for _, b := range lists.Pointers(f.Balancers) {
		moved := cluster.HandedOver(b.Tags) && service.MatchesBalancerName(b.Name)
		if moved && !slices.ContainsFunc(f.FloatingIPs, b.Behind) {
			return "it belongs to load balancer " + b.Label() + ", which was handed over"
		}
	}
	return ""
}
