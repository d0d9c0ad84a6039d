package leftovers

import (
	"cmp"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// selectedChildren has the listeners and pools of the Services that are selected for removal from a load balancer.
type selectedChildren struct {
	listeners     []tree.Listener
	pools         []tree.Pool
	services      []string // kube_service_* tags of the selected Services
	otherServices []string // kube_service_* tags of all other Services on the load balancer
}

// childrenOfCluster returns the selected cluster's Services on b, with their listeners and pools. The Services are
// matched by cluster name, because a kube_service_* tag contains no cluster UID.
func (f *cleanupPlanner) childrenOfCluster(b *tree.Balancer) selectedChildren {
	names, own := f.selectedClusterNamesOn(b), ownerOfBalancer(b).belongsTo(f.selector)
	var repeated []string
	if own && len(ownerOfBalancer(b).uids) == 1 {
		repeated = owner.RepeatedTags(b.Name, b.Tags, b.ServicesOfParts(), names)
	}
	return selectChildren(b, func(service string) bool {
		return slices.Contains(names, owner.ClusterOfBalancerName(service)) || service == b.Name && own || slices.Contains(repeated, service)
	})
}

// selectChildren returns the listeners and pools on b that only the selected Services use. isSelected is called with a
// Service's kube_service_* tag.
func selectChildren(b *tree.Balancer, isSelected func(service string) bool) selectedChildren {
	var p selectedChildren
	record := func(names []string) (all bool) {
		all = len(names) > 0
		for _, name := range names {
			if isSelected(name) {
				p.services = append(p.services, name)
			} else {
				p.otherServices, all = append(p.otherServices, name), false
			}
		}
		return all
	}
	record(serviceTagsOf(b.Tags, ""))
	for _, l := range b.Listeners {
		if record(serviceTagsOf(l.Tags, l.Name)) {
			p.listeners = append(p.listeners, l)
		}
	}
	for _, pool := range b.Pools {
		if record(serviceTagsOf(pool.Tags, pool.Name)) {
			p.pools = append(p.pools, pool)
		}
	}
	p.services, p.otherServices = lists.Unique(p.services), lists.Unique(p.otherServices)
	return p
}

// selectedClusterNamesOn returns the cluster names that identify the selected cluster on this load balancer.
func (f *cleanupPlanner) selectedClusterNamesOn(b *tree.Balancer) []string {
	info := ownerOfBalancer(b)
	var names []string
	if len(info.uids) == 0 || info.belongsTo(f.selector) {
		names = append(names, f.selector.Name)
	}
	if info.belongsTo(f.selector) && len(info.uids) <= 1 {
		names = append(names, cmp.Or(info.clusterName, commonClusterName(b.Tags)))
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}

// commonClusterName returns the cluster name that all Service tags have in common, or "".
func commonClusterName(tags []string) string {
	if names := lists.Unique(lists.Map(serviceTagsOf(tags, ""), owner.ClusterOfBalancerName)); len(names) == 1 {
		return names[0]
	}
	return ""
}

// planRemovalFromShared adds a job that removes the cluster's listeners, pools and tags from a shared load balancer. The
// load balancer itself is reported in Found.Kept.
func (f *cleanupPlanner) planRemovalFromShared(b *tree.Balancer, p selectedChildren) {
	kept := Kept{What: "load balancer " + b.Label(), Why: "it is shared, and still in use", Left: createdByController(b) && ownerOfBalancer(b).belongsTo(f.selector)}
	if len(p.otherServices) > 0 {
		kept.Why = "it serves " + strings.Join(p.otherServices, ", ")
		if name := owner.ClusterOfBalancerName(p.otherServices[0]); kept.Left && name != "" {
			kept.Why += ". If that was this cluster under another name, add --cluster-name " + text.Quote(name) + " --by-name"
		}
	}
	p, spared := f.withoutProtectedServices(b, p)
	if spared != "" {
		kept.Why, kept.Left = spared, true
	}
	f.found.Kept = append(f.found.Kept, kept)
	if job := p.removalJob(b, owner.Cluster{UID: f.selector.UID}.Tag()); len(job.Steps) > 0 {
		f.found.Balancers = append(f.found.Balancers, job)
	}
}

// removalJob returns a job that deletes the selected listeners and pools, and then removes their Services' tags and
// moreTags from the load balancer.
func (p selectedChildren) removalJob(b *tree.Balancer, moreTags ...string) Job {
	job := Job{BalancerID: b.ID, Tags: b.Tags}
	for _, l := range p.listeners {
		job.Steps = append(job.Steps, plan.DeleteListener{ID: l.ID, Key: l.Key(), Why: "on the shared load balancer " + b.Label()})
	}
	for _, pool := range p.pools {
		job.Steps = append(job.Steps, plan.DeletePool{ID: pool.ID, Name: pool.Name, Why: "on the shared load balancer " + b.Label()})
	}
	tags := slices.DeleteFunc(slices.Clone(b.Tags), func(tag string) bool { return slices.Contains(p.services, tag) || slices.Contains(moreTags, tag) })
	if len(tags) < len(b.Tags) {
		job.Steps = append(job.Steps, plan.UpdateLoadBalancer{ID: b.ID, Label: b.Label(), Tags: tags, Why: "the cluster no longer uses it"})
	}
	return job
}

// unprovenClusterName returns the selected cluster's name if that name is the only link between the cluster and a
// Service on the load balancer: the load balancer has no cluster UID, and a tag in p.otherServices contains the name.
// Otherwise it returns "". The name proves nothing, because another cluster can have the same one. info is the owner of
// the load balancer.
func (f *cleanupPlanner) unprovenClusterName(info ownerInfo, p selectedChildren) string {
	if len(info.uids) > 0 {
		return ""
	}
	for _, service := range p.otherServices {
		if name := owner.ClusterOfBalancerName(service); name != "" && slices.Contains(f.clusterNames, name) {
			return name
		}
	}
	return ""
}
