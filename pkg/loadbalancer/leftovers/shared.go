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

// parts are the parts of a load balancer, grouped by owner.
type parts struct {
	listeners []tree.Listener
	pools     []tree.Pool
	services  []string // ours, by the names of their load balancers
	others    []string // Services of other clusters
}

// partsOf returns the Services on a load balancer, with their listeners and pools. Their names contain only the
// cluster's name; if the selector has none, it is taken from a load balancer that the cluster owns.
func (f *finder) partsOf(b *tree.Balancer) parts {
	names, own := f.names(b), markOfBalancer(b).belongsTo(f.selector)
	var repeated []string
	if own && len(markOfBalancer(b).uids) == 1 {
		repeated = owner.RepeatedTags(b.Name, b.Tags, b.ServicesOfParts(), names)
	}
	return groupParts(b, func(service string) bool {
		return slices.Contains(names, owner.ClusterOfBalancerName(service)) || service == b.Name && own || slices.Contains(repeated, service)
	})
}

// groupParts sorts the parts of a load balancer by whether all their Services are ours.
func groupParts(b *tree.Balancer, ours func(service string) bool) parts {
	var p parts
	note := func(names []string) (all bool) {
		all = len(names) > 0
		for _, name := range names {
			if ours(name) {
				p.services = append(p.services, name)
			} else {
				p.others, all = append(p.others, name), false
			}
		}
		return all
	}
	note(servicesOf(b.Tags, ""))
	for _, l := range b.Listeners {
		if note(servicesOf(l.Tags, l.Name)) {
			p.listeners = append(p.listeners, l)
		}
	}
	for _, pool := range b.Pools {
		if note(servicesOf(pool.Tags, pool.Name)) {
			p.pools = append(p.pools, pool)
		}
	}
	p.services, p.others = lists.Unique(p.services), lists.Unique(p.others)
	return p
}

// names are the cluster names that mean the cluster on this load balancer.
func (f *finder) names(b *tree.Balancer) []string {
	m := markOfBalancer(b)
	var names []string
	if len(m.uids) == 0 || m.belongsTo(f.selector) {
		names = append(names, f.selector.Name)
	}
	if m.belongsTo(f.selector) && len(m.uids) <= 1 {
		names = append(names, cmp.Or(m.name, soleName(b.Tags)))
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}

// soleName is the cluster name that all Services in the tags have, or "".
func soleName(tags []string) string {
	if names := lists.Unique(lists.Map(servicesOf(tags, ""), owner.ClusterOfBalancerName)); len(names) == 1 {
		return names[0]
	}
	return ""
}

// removeFromShared removes the cluster's listeners, pools and tags from a load balancer
// that others use, too. One that the cluster created is still a leftover.
func (f *finder) removeFromShared(b *tree.Balancer, p parts) {
	kept := Kept{What: "load balancer " + b.Label(), Why: "it is shared, and still in use", Left: generated(b) && markOfBalancer(b).belongsTo(f.selector)}
	if len(p.others) > 0 {
		kept.Why = "it serves " + strings.Join(p.others, ", ")
		if name := owner.ClusterOfBalancerName(p.others[0]); kept.Left && name != "" {
			kept.Why += ". If that was this cluster under another name, add --cluster-name " + text.Quote(name) + " --by-name"
		}
	}
	p, spared := f.withoutSpared(b, p)
	if spared != "" {
		kept.Why, kept.Left = spared, true
	}
	f.found.Kept = append(f.found.Kept, kept)
	if job := p.removal(b, owner.Cluster{UID: f.selector.UID}.Tag()); len(job.Steps) > 0 {
		f.found.Balancers = append(f.found.Balancers, job)
	}
}

// removal returns the job that removes our parts, then the tags of their Services and moreTags.
func (p parts) removal(b *tree.Balancer, moreTags ...string) Job {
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

// sharedClusterName returns the cluster name if the load balancer is user-created and serves Services of a cluster with
// that name. Nothing on it identifies the cluster.
func (f *finder) sharedClusterName(m mark, p parts) string {
	if len(m.uids) > 0 {
		return ""
	}
	for _, service := range p.others {
		if name := owner.ClusterOfBalancerName(service); name != "" && slices.Contains(f.clusterNames, name) {
			return name
		}
	}
	return ""
}
