package leftovers

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// Project has the objects of a project. Listeners and Pools are those of all
// load balancers; Balancers come without their parts.
type Project struct {
	Balancers   []tree.Balancer
	Listeners   []tree.Listener
	Pools       []tree.Pool
	FloatingIPs []tree.FloatingIP
	Groups      []tree.SecurityGroup
	Ports       []tree.Port

	// ReadProject leaves the following empty, and the members of Pools nil.

	// Servers has the name of each living server by its ID. A server lives until it is deleted.
	Servers map[string]string
	// Stopped has the IDs of the servers that are shut off or shelved.
	Stopped []string
	// Created has the creation times of objects, members and servers; CIDRs has the prefixes of subnets. Both are by ID.
	Created map[string]time.Time
	CIDRs   map[string]netip.Prefix
	// Unread is why Created lacks a server, or CIDRs a subnet. A member may then seem to lead to a stranger's server.
	Unread error
	// Spared has the reason for each object that stays even if it is selected, by ID. See Spare.
	Spared map[string]string
	// Keep has the reason for each floating IP that is marked as kept if it is selected, by ID. See Keep.
	Keep map[string]string
}

// balancersWithParts returns the load balancers by name, each with its listeners and all its pools.
func (p Project) balancersWithParts() []tree.Balancer {
	listeners, pools := map[string][]tree.Listener{}, map[string][]tree.Pool{}
	for _, l := range p.Listeners {
		listeners[l.BalancerID] = append(listeners[l.BalancerID], l)
	}
	for _, pool := range p.Pools {
		pools[pool.BalancerID] = append(pools[pool.BalancerID], pool)
	}
	all := slices.Clone(p.Balancers)
	for i := range all {
		all[i].Listeners, all[i].Pools = listeners[all[i].ID], pools[all[i].ID]
	}
	slices.SortFunc(all, func(a, b tree.Balancer) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	})
	return all
}

// Job is a chain of steps. If one fails, the rest of the job is skipped and other jobs continue.
type Job struct {
	// BalancerID is the load balancer that the steps change or delete, "" for none;
	// Tags are those that it had, VIPPortID is its port.
	BalancerID, VIPPortID string
	Tags                  []string
	Steps                 []step.Step
}

// Kept is something that may belong to the cluster and is not removed; Left is true if it is nevertheless a leftover.
type Kept struct {
	What, Why string
	Left      bool
	// FloatingIP is true if it is a floating IP.
	FloatingIP bool
}

// Found is what is to be done, and what is left alone. The jobs of one kind are
// independent; each kind is to wait for those before it.
type Found struct {
	// Shared change what stays. They remove orphans from load balancers, of whose owner a group may be the only
	// evidence, and mark floating IPs as kept.
	Shared []Job
	// Ports remove groups from ports, with one write per port; Groups delete the groups. The load balancers may be the
	// only evidence of who owns them.
	Ports, Groups        []Job
	Balancers, Addresses []Job
	Kept                 []Kept
}

// Phases returns the jobs by kind, in order.
func (f Found) Phases() [][]Job {
	return [][]Job{f.Shared, f.Ports, f.Groups, f.Balancers, f.Addresses}
}

// finder collects what is found.
type finder struct {
	Project
	selector     Selector
	found        Found
	deletedPorts map[string]bool // ports that are deleted with their load balancer
	adopters     adopters
	// clusterNames are the --cluster-names of the cluster that is known by its identity.
	clusterNames []string
}

func newFinder(project Project, selector Selector) *finder {
	f := &finder{Project: project, selector: selector, deletedPorts: map[string]bool{}, adopters: findAdopters(project.Balancers)}
	for i := range project.Balancers {
		if m := markOfBalancer(&project.Balancers[i]); len(m.uids) > 0 && m.belongsTo(selector) {
			f.clusterNames = append(f.clusterNames, m.name)
		}
	}
	return f
}

// Find lists what that cluster left. It is pure and sorted: the same project
// gives the same list.
func Find(project Project, selector Selector) Found {
	f, balancers := newFinder(project, selector), project.balancersWithParts()
	for i := range balancers {
		f.balancer(&balancers[i])
	}
	f.noteKept()
	f.floatingIPs(func(a *tree.FloatingIP) bool { return f.adopters.withAdopter(markOfFloatingIP(a)).belongsTo(selector) })
	f.groups(func(g *tree.SecurityGroup) bool { return f.adopters.withAdopter(markOfGroup(g)).belongsTo(selector) })
	return f.found
}

// balancer decides about one load balancer.
func (f *finder) balancer(b *tree.Balancer) {
	m, parts := markOfBalancer(b), f.partsOf(b)
	switch {
	case b.Provisioning == tree.Deleted:
	case !m.belongsTo(f.selector):
		if len(parts.services) > 0 {
			f.removeFromShared(b, parts)
		} else if name := f.sharedClusterName(m, parts); name != "" && !generated(b) {
			f.found.Kept = append(f.found.Kept, Kept{What: "load balancer " + b.Label(), Left: true,
				Why: "it serves " + strings.Join(parts.others, ", ") + ", which match only by cluster name. If no other cluster has that name, remove their listeners with --cluster-name " + name + " --by-name"})
		}
	case len(parts.others) > 0 || len(m.uids) > 1 || !generated(b):
		f.removeFromShared(b, parts)
	case f.whySpared(b) != "":
		f.removeFromShared(b, parts)
	default:
		// One without identity on a load balancer that has it was created by openstack-cloud-controller-manager, for
		// the same Service.
		f.delete(b, func(a *tree.FloatingIP) bool {
			of := f.adopters.withAdopter(markOfFloatingIP(a))
			return of.belongsTo(f.selector) || len(of.uids) == 0 && of.name != "" && of.name == m.name
		})
	}
}

// generated reports whether a cluster created the load balancer, as opposed to a user who shared it with a Service.
func generated(b *tree.Balancer) bool {
	named := strings.HasPrefix(b.Name, owner.ServicePrefix) || owner.IsLegacyBalancerName(b.Name) || owner.IsTrialName(b.Name)
	return named || describedMark(b.Description).name != ""
}

// delete removes a whole load balancer, then those of its floating IPs that are selected, so that a refused deletion
// loses no address.
func (f *finder) delete(b *tree.Balancer, selected func(*tree.FloatingIP) bool) {
	job := Job{BalancerID: b.ID, VIPPortID: b.Public().PortID, Tags: b.Tags, Steps: []step.Step{
		plan.DeleteLoadBalancer{ID: b.ID, Label: b.Label(), Cascade: true},
	}}
	f.deletedPorts[job.VIPPortID] = true
	for _, address := range f.FloatingIPs {
		if address.PortID == "" || address.PortID != job.VIPPortID || !selected(&address) {
			continue
		}
		if f.markKept(&address) {
			continue
		}
		// Without a mark it cannot be identified after an interruption.
		if m := markOfFloatingIP(&address); len(m.uids) == 0 && len(markOfBalancer(b).uids) > 0 {
			description := owner.Cluster{Name: m.name, UID: f.selector.UID}.FloatingIPDescription(serviceOf(m.service))
			job.Steps = slices.Insert(job.Steps, 0, step.Step(plan.DescribeFloatingIP{ID: address.ID, Address: address.Address, Description: description}))
		}
		if !f.keepAddress(address.Address, f.Spared[address.ID]) {
			job.Steps = append(job.Steps, plan.DeleteFloatingIP{ID: address.ID, Address: address.Address})
		}
	}
	f.found.Balancers = append(f.found.Balancers, job)
}

// floatingIPs deletes the selected floating IPs that are attached to nothing.
func (f *finder) floatingIPs(selected func(*tree.FloatingIP) bool) {
	addresses := slices.SortedFunc(slices.Values(f.FloatingIPs), func(a, b tree.FloatingIP) int { return strings.Compare(a.Address, b.Address) })
	for _, address := range addresses {
		switch {
		case !selected(&address):
		case address.PortID != "" && f.deletedPorts[address.PortID]: // delete has decided
		case f.markKept(&address):
		case address.PortID == "":
			if f.keepAddress(address.Address, cmp.Or(f.Spared[address.ID], f.whyAwaited(&address))) {
				continue
			}
			f.found.Addresses = append(f.found.Addresses, Job{Steps: []step.Step{plan.DeleteFloatingIP{ID: address.ID, Address: address.Address}}})
		default:
			f.keepAddress(address.Address, "it is attached to "+f.describePort(address.PortID))
		}
	}
}

// groups removes the selected security groups from the ports that carry them, and deletes them.
func (f *finder) groups(selected func(*tree.SecurityGroup) bool) {
	groups := lists.Filter(f.Groups, func(g tree.SecurityGroup) bool { return selected(&g) })
	slices.SortFunc(groups, func(a, b tree.SecurityGroup) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	})
	ids, needed := map[string]bool{}, f.neededGroups(groups)
	for _, group := range groups {
		if f.keep("security group "+group.Name, cmp.Or(needed[group.ID], f.Spared[group.ID])) {
			continue
		}
		ids[group.ID] = true
		f.found.Groups = append(f.found.Groups, Job{Steps: []step.Step{plan.DeleteSecurityGroup{ID: group.ID, Name: group.Name}}})
	}
	ports := slices.SortedFunc(slices.Values(f.Ports), func(a, b tree.Port) int { return strings.Compare(a.ID, b.ID) })
	for _, port := range ports {
		if remove := lists.Filter(port.SecurityGroupIDs, func(id string) bool { return ids[id] }); len(remove) > 0 {
			set := plan.SetPortGroups{PortID: port.ID, Revision: port.Revision, GroupIDs: port.SecurityGroupIDs, Remove: remove}
			f.found.Ports = append(f.found.Ports, Job{Steps: []step.Step{set}})
		}
	}
}

func (f *finder) describePort(id string) string {
	if b := lists.First(f.Balancers, func(b tree.Balancer) bool { return b.Public().PortID == id }); b != nil {
		return "load balancer " + b.Label() + ", which is kept"
	}
	if port := lists.First(f.Ports, func(p tree.Port) bool { return p.ID == id && p.DeviceOwner != "" }); port != nil {
		return "port " + id + " of " + port.DeviceOwner
	}
	return "port " + id
}
