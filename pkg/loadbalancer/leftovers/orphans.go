package leftovers

import (
	"cmp"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/assign"
	"underlay/pkg/loadbalancer/tree"
)

// Running is a cluster that still runs, with all its Services. They must be read after the project.
type Running struct {
	// Cluster may lack its name.
	owner.Cluster
	Services []*v1.Service
	// ByName: no other cluster of the project has that name.
	ByName bool
}

// FindOrphans returns the orphans of a running cluster, and the jobs that remove those other than certificates. Beyond
// assign.Orphans it sees what the cluster adopted without marking it. It is pure.
func FindOrphans(project Project, certificates []tree.Certificate, r Running) ([]assign.Orphan, Found) {
	f := newFinder(project, Selector{UID: r.UID})
	if names := lists.Unique(f.clusterNames); len(names) == 1 {
		r.Name = cmp.Or(r.Name, names[0])
	}
	if r.ByName {
		f.selector.Name = r.Name
	}
	orphans := assign.Orphans(r.Cluster, r.Services, f.marked(r, certificates))
	is := map[[2]string]bool{} // by kind and ID; listeners by ID and tag
	for _, o := range orphans {
		is[[2]string{o.Kind, o.ID}], is[[2]string{o.ID, o.Name}] = true, true
	}
	address := func(a *tree.FloatingIP) bool { return is[[2]string{assign.OrphanFloatingIP, a.ID}] }
	alive := assign.Alive(r.Cluster, r.Services)
	for _, b := range project.balancersWithParts() {
		p := groupParts(&b, func(service string) bool { return is[[2]string{b.ID, service}] })
		if !is[[2]string{assign.OrphanBalancer, b.ID}] {
			f.removeOrphanedParts(&b, p)
		} else if !f.keep("load balancer "+b.Label(), f.whySpared(&b)) {
			f.delete(&b, address)
		}
		for _, tag := range p.others {
			if !generated(&b) && len(markOfBalancer(&b).uids) == 0 && r.MatchesBalancerName(tag) && !alive.HasBalancerName(tag) {
				f.found.Kept = append(f.found.Kept, Kept{What: "listeners " + tag + " on load balancer " + b.Label(), Left: true,
					Why: "they have a cluster name but no cluster ID. If no other cluster has that name, add --cluster-name " + text.Quote(r.Name) + " --by-name"})
			}
		}
	}
	f.floatingIPs(address)
	f.groups(func(g *tree.SecurityGroup) bool { return is[[2]string{assign.OrphanGroup, g.ID}] })
	kept := f.found.KeptListeners(project)
	inUse := func(o assign.Orphan) bool {
		return o.Kind == assign.OrphanCertificate && ListenerWith(kept, o.ID) != nil
	}
	return slices.DeleteFunc(orphans, inUse), f.found
}

// removeOrphanedParts removes the parts of vanished Services from a load balancer that stays.
func (f *finder) removeOrphanedParts(b *tree.Balancer, p parts) {
	p, spared := f.withoutSpared(b, p)
	f.keep("a listener on load balancer "+b.Label(), spared)
	if len(p.services) > 0 {
		f.found.Shared = append(f.found.Shared, p.removal(b))
	}
}

// marked returns the objects of the project, with the cluster's mark on those that are its own by adoption or by name.
func (f *finder) marked(r Running, certificates []tree.Certificate) assign.Objects {
	in := assign.Objects{Balancers: f.balancersWithParts(), FloatingIPs: slices.Clone(f.FloatingIPs), Groups: slices.Clone(f.Groups), Certificates: certificates}
	for _, b := range lists.Pointers(in.Balancers) {
		if m := markOfBalancer(b); r.ByName && len(m.uids) == 0 && (m.name == r.Name || !generated(b)) {
			b.Tags = append(slices.Clone(b.Tags), r.Tag())
		}
	}
	for i := range in.FloatingIPs {
		if m := markOfFloatingIP(&in.FloatingIPs[i]); len(m.uids) == 0 && f.adopters.withAdopter(m).belongsTo(f.selector) {
			in.FloatingIPs[i].Description = r.FloatingIPDescription(serviceOf(m.service))
		}
	}
	for i := range in.Groups {
		if m := markOfGroup(&in.Groups[i]); len(m.uids) == 0 && f.adopters.withAdopter(m).belongsTo(f.selector) {
			in.Groups[i].Description = r.SecurityGroupDescription(serviceOf(m.service))
		}
	}
	return in
}
