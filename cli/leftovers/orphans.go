package leftovers

import (
	"cmp"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/tree"
)

// Running describes a running cluster with all its Services. Read the Services after the project's resources. Otherwise
// the resources of a Service that is created between the two reads would look like orphans.
type Running struct {
	// Cluster identifies the cluster. Its Name is optional.
	owner.Cluster
	Services []*v1.Service
	// ByName is true if no other cluster in the project has the same name, so it is safe to select resources by cluster
	// name alone.
	ByName bool
}

// FindOrphans returns the resources that a running cluster's deleted Services left behind, and the jobs that remove
// them. Certificates are listed but get no job. Unlike assign.Orphans, FindOrphans also finds resources that
// cloud-provider-openstack created, which have no cluster UID. It makes no API calls.
func FindOrphans(project Project, certificates []tree.Certificate, r Running) ([]assign.Orphan, Found) {
	f := newCleanupPlanner(project, Selector{UID: r.UID})
	if names := lists.Unique(f.clusterNames); len(names) == 1 {
		r.Name = cmp.Or(r.Name, names[0])
	}
	if r.ByName {
		f.selector.Name = r.Name
	}
	orphans := assign.Orphans(r.Cluster, r.Services, f.copyWithClusterUID(r, certificates))
	// isOrphan has two forms of key: {kind, ID} for an orphaned resource, and {load balancer ID, Service tag} for the
	// listeners that a deleted Service left on a load balancer.
	isOrphan := map[[2]string]bool{}
	for _, o := range orphans {
		isOrphan[[2]string{o.Kind, o.ID}], isOrphan[[2]string{o.ID, o.Name}] = true, true
	}
	isOrphanedIP := func(a *tree.FloatingIP) bool { return isOrphan[[2]string{assign.OrphanFloatingIP, a.ID}] }
	alive := assign.Alive(r.Cluster, r.Services)
	for _, b := range project.balancersWithChildren() {
		p := selectChildren(&b, func(service string) bool { return isOrphan[[2]string{b.ID, service}] })
		if !isOrphan[[2]string{assign.OrphanBalancer, b.ID}] {
			f.planOrphanedListenerRemoval(&b, p)
		} else if !f.skipIfBlocked("load balancer "+b.Label(), f.protectionReason(&b)) {
			f.planBalancerDeletion(&b, isOrphanedIP)
		}
		for _, tag := range p.otherServices {
			if !createdByController(&b) && len(ownerOfBalancer(&b).uids) == 0 && r.MatchesBalancerName(tag) && !alive.HasBalancerName(tag) {
				f.found.Kept = append(f.found.Kept, Kept{What: "listeners " + tag + " on load balancer " + b.Label(), Left: true,
					Why: "they have a cluster name but no cluster ID. If no other cluster has that name, add --cluster-name " + text.Quote(r.Name) + " --by-name"})
			}
		}
	}
	f.planFloatingIPCleanup(isOrphanedIP)
	f.planSecurityGroupDeletion(func(g *neutron.SecurityGroup) bool { return isOrphan[[2]string{assign.OrphanGroup, g.ID}] })
	kept := f.found.KeptListeners(project)
	inUse := func(o assign.Orphan) bool {
		return o.Kind == assign.OrphanCertificate && ListenerWith(kept, o.ID) != nil
	}
	return slices.DeleteFunc(orphans, inUse), f.found
}

func (f *cleanupPlanner) planOrphanedListenerRemoval(b *tree.Balancer, p selectedChildren) {
	p, spared := f.withoutProtectedServices(b, p)
	f.skipIfBlocked("a listener on load balancer "+b.Label(), spared)
	if len(p.services) > 0 {
		f.found.Shared = append(f.found.Shared, p.removalJob(b))
	}
}

// copyWithClusterUID returns a copy of the project's resources in which all of this cluster's resources have the
// cluster UID. The copy is the input for assign.Orphans, which would overlook resources without the UID.
func (f *cleanupPlanner) copyWithClusterUID(r Running, certificates []tree.Certificate) assign.Objects {
	in := assign.Objects{Balancers: f.balancersWithChildren(), FloatingIPs: slices.Clone(f.FloatingIPs), Groups: slices.Clone(f.Groups), Certificates: certificates}
	for _, b := range lists.Pointers(in.Balancers) {
		if info := ownerOfBalancer(b); r.ByName && len(info.uids) == 0 && (info.clusterName == r.Name || !createdByController(b)) {
			b.Tags = append(slices.Clone(b.Tags), r.Tag())
		}
	}
	for i := range in.FloatingIPs {
		if info := ownerOfFloatingIP(&in.FloatingIPs[i]); len(info.uids) == 0 && f.uidsByService.withClusterUID(info).belongsTo(f.selector) {
			in.FloatingIPs[i].Description = r.FloatingIPDescription(parseServiceName(info.service))
		}
	}
	for i := range in.Groups {
		if info := ownerOfSecurityGroup(&in.Groups[i]); len(info.uids) == 0 && f.uidsByService.withClusterUID(info).belongsTo(f.selector) {
			in.Groups[i].Description = r.SecurityGroupDescription(parseServiceName(info.service))
		}
	}
	return in
}
