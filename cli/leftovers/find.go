package leftovers

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"time"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/plan"
	"underlay/pkg/loadbalancer/tree"
)

// Project holds the resources of an OpenStack project. Balancers have no child resources; the listeners and pools of all
// load balancers are in Listeners and Pools.
type Project struct {
	Balancers   []tree.Balancer
	Listeners   []tree.Listener
	Pools       []tree.Pool
	FloatingIPs []tree.FloatingIP
	Groups      []neutron.SecurityGroup
	Ports       []neutron.Port

	// cleanup.ReadProject leaves the following fields, and the members of Pools, for its caller to fill in.

	// Servers maps the ID of each existing server, whether or not it is running, to its name.
	Servers map[string]string
	// Stopped has the IDs of the servers that are shut off or shelved.
	Stopped []string
	// Created maps the ID of a resource, pool member or server to its creation time. CIDRs maps the ID of a subnet to
	// its address range.
	Created map[string]time.Time
	CIDRs   map[string]netip.Prefix
	// Unread is the error, if any, from reading Created or CIDRs. Without these maps, servers with the same IP address
	// cannot be told apart, so a pool member might be wrongly matched to a server of another cluster.
	Unread error
	// Spared has the resources that must not be deleted, as a map from ID to reason. The function Spare computes it.
	Spared map[string]string
	// Keep has the floating IPs that the cleanup marks as kept instead of deleting them, by ID. The function Keep
	// computes it.
	Keep map[string]KeepReason
}

// balancersWithChildren returns the load balancers with their listeners and all their pools, sorted by name.
func (p Project) balancersWithChildren() []tree.Balancer {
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

// Job is a sequence of API calls. If one fails, the rest of the job is skipped and other jobs continue.
type Job struct {
	// BalancerID is the load balancer that the steps change or delete, or "". VIPPortID is that load balancer's VIP
	// port, and Tags are its tags at the time when the project was read.
	BalancerID, VIPPortID string
	Tags                  []string
	Steps                 []step.Step
}

// Kept describes a resource that is not removed, although it might belong to the cluster. What names the resource and
// Why gives the reason, both as text for the user. Left is true if the resource makes the cleanup count as incomplete.
type Kept struct {
	What, Why string
	Left      bool
	// FloatingIP is true if the resource is a floating IP.
	FloatingIP bool
	// Command, if any, completes the last sentence of Why.
	Command text.Command
}

// Found is the plan for a cleanup: the jobs to run, and the resources that are not removed. Each field of type []Job is
// one phase. The jobs of a phase are independent of each other, but must not start until the preceding phases have
// finished.
type Found struct {
	// Shared are the jobs that remove the listeners of deleted Services from shared load balancers, or mark floating
	// IPs as kept. They run before the security groups are deleted. Otherwise an interrupted cleanup could lose the
	// only resource that shows which cluster the listeners belong to: their Service's security group.
	Shared []Job
	// Ports are the jobs that remove security groups from ports, with one write per port. Groups are the jobs that
	// delete the security groups. Both run before the load balancers are deleted. Otherwise an interrupted cleanup
	// could not find a group that has no cluster UID, because only its Service's load balancer links it to the cluster.
	Ports, Groups        []Job
	Balancers, Addresses []Job
	Kept                 []Kept
}

// Phases returns the jobs grouped into phases, in the order in which the phases must run.
func (f Found) Phases() [][]Job {
	return [][]Job{f.Shared, f.Ports, f.Groups, f.Balancers, f.Addresses}
}

// cleanupPlanner collects the cleanup jobs for the selected cluster.
type cleanupPlanner struct {
	Project
	selector        Selector
	found           Found
	deletedVIPPorts map[string]bool // IDs of the VIP ports that are deleted with their load balancers
	uidsByService   clusterUIDsByService
	// clusterNames are the --cluster-name values on the load balancers that have the selected cluster's UID.
	clusterNames []string
}

func newCleanupPlanner(project Project, selector Selector) *cleanupPlanner {
	f := &cleanupPlanner{Project: project, selector: selector, deletedVIPPorts: map[string]bool{}, uidsByService: indexClusterUIDs(project.Balancers)}
	for i := range project.Balancers {
		if info := ownerOfBalancer(&project.Balancers[i]); len(info.uids) > 0 && info.belongsTo(selector) {
			f.clusterNames = append(f.clusterNames, info.clusterName)
		}
	}
	return f
}

// Find returns the jobs that remove the leftovers of the selected cluster. It makes no API calls, and the same input
// always gives the same result in the same order.
func Find(project Project, selector Selector) Found {
	f, balancers := newCleanupPlanner(project, selector), project.balancersWithChildren()
	for i := range balancers {
		f.planBalancerCleanup(&balancers[i])
	}
	f.reportKeptFloatingIPs()
	f.planFloatingIPCleanup(func(a *tree.FloatingIP) bool {
		return f.uidsByService.withClusterUID(ownerOfFloatingIP(a)).belongsTo(selector)
	})
	f.planSecurityGroupDeletion(func(g *neutron.SecurityGroup) bool {
		return f.uidsByService.withClusterUID(ownerOfSecurityGroup(g)).belongsTo(selector)
	})
	return f.found
}

// planBalancerCleanup decides whether to delete b, remove only the cluster's listeners from it, or leave it alone.
func (f *cleanupPlanner) planBalancerCleanup(b *tree.Balancer) {
	info, children := ownerOfBalancer(b), f.childrenOfCluster(b)
	switch {
	case b.Provisioning == tree.Deleted:
	case !info.belongsTo(f.selector):
		if len(children.services) > 0 {
			f.planRemovalFromShared(b, children)
		} else if name := f.unprovenClusterName(info, children); name != "" && !createdByController(b) {
			f.found.Kept = append(f.found.Kept, Kept{What: "load balancer " + b.Label(), Left: true,
				Why: "it serves " + strings.Join(children.otherServices, ", ") + ", which match only by cluster name. If no other cluster has that name, remove their listeners with --cluster-name " + name + " --by-name"})
		}
	case len(children.otherServices) > 0 || len(info.uids) > 1 || !createdByController(b):
		f.planRemovalFromShared(b, children)
	case f.protectionReason(b) != "":
		f.planRemovalFromShared(b, children)
	default:
		// Delete the cluster's floating IPs with the load balancer. A floating IP that cloud-provider-openstack created
		// has no cluster UID, so it is matched by the load balancer's cluster name instead.
		f.planBalancerDeletion(b, func(a *tree.FloatingIP) bool {
			ipOwner := f.uidsByService.withClusterUID(ownerOfFloatingIP(a))
			return ipOwner.belongsTo(f.selector) || len(ipOwner.uids) == 0 && ipOwner.clusterName != "" && ipOwner.clusterName == info.clusterName
		})
	}
}

// createdByController reports whether the controller of any cluster created the load balancer. It returns false for a
// load balancer that a user created, even if Services use it.
func createdByController(b *tree.Balancer) bool {
	named := strings.HasPrefix(b.Name, owner.ServicePrefix) || owner.IsLegacyBalancerName(b.Name) || owner.IsTrialName(b.Name)
	return named || ownerFromDescription(b.Description).clusterName != ""
}

// planBalancerDeletion adds a job that deletes a load balancer, and then those of its floating IPs for which selected
// returns true. The load balancer goes first, so that it keeps its addresses if Octavia rejects the deletion.
func (f *cleanupPlanner) planBalancerDeletion(b *tree.Balancer, selected func(*tree.FloatingIP) bool) {
	job := Job{BalancerID: b.ID, VIPPortID: b.Public().PortID, Tags: b.Tags, Steps: []step.Step{
		plan.DeleteLoadBalancer{ID: b.ID, Label: b.Label(), Cascade: true},
	}}
	f.deletedVIPPorts[job.VIPPortID] = true
	for _, address := range f.FloatingIPs {
		if address.PortID == "" || address.PortID != job.VIPPortID || !selected(&address) {
			continue
		}
		if f.planMarkAsKept(&address) {
			continue
		}
		// Only the load balancer links this floating IP to the cluster's UID. Write the UID into the description first,
		// so that a later cleanup still finds the floating IP if this job stops after deleting the load balancer.
		if info := ownerOfFloatingIP(&address); len(info.uids) == 0 && len(ownerOfBalancer(b).uids) > 0 {
			description := owner.Cluster{Name: info.clusterName, UID: f.selector.UID}.FloatingIPDescription(parseServiceName(info.service))
			job.Steps = slices.Insert(job.Steps, 0, step.Step(plan.DescribeFloatingIP{ID: address.ID, Address: address.Address, Description: description}))
		}
		if !f.skipFloatingIPIfBlocked(address.Address, f.Spared[address.ID]) {
			job.Steps = append(job.Steps, plan.DeleteFloatingIP{ID: address.ID, Address: address.Address})
		}
	}
	f.found.Balancers = append(f.found.Balancers, job)
}

// planFloatingIPCleanup adds a deletion job for each selected floating IP that is unattached and not protected. It
// lists the floating IPs that are not deleted in Found.Kept. Call it after the deletions of load balancers have been
// planned.
func (f *cleanupPlanner) planFloatingIPCleanup(selected func(*tree.FloatingIP) bool) {
	addresses := slices.SortedFunc(slices.Values(f.FloatingIPs), func(a, b tree.FloatingIP) int { return strings.Compare(a.Address, b.Address) })
	for _, address := range addresses {
		switch {
		case !selected(&address):
		case address.PortID != "" && f.deletedVIPPorts[address.PortID]: // planBalancerDeletion has handled this floating IP.
		case f.planMarkAsKept(&address):
		case address.PortID == "":
			if f.skipFloatingIPIfBlocked(address.Address, cmp.Or(f.Spared[address.ID], f.reasonToKeepAfterHandover(&address))) {
				continue
			}
			f.found.Addresses = append(f.found.Addresses, Job{Steps: []step.Step{plan.DeleteFloatingIP{ID: address.ID, Address: address.Address}}})
		default:
			f.skipFloatingIPIfBlocked(address.Address, "it is attached to "+f.describePort(address.PortID))
		}
	}
}

// planSecurityGroupDeletion adds the jobs that remove the selected security groups from all ports and delete them. It
// skips a group that is in Project.Spared, or that a remaining load balancer needs.
func (f *cleanupPlanner) planSecurityGroupDeletion(selected func(*neutron.SecurityGroup) bool) {
	groups := lists.Filter(f.Groups, func(g neutron.SecurityGroup) bool { return selected(&g) })
	slices.SortFunc(groups, func(a, b neutron.SecurityGroup) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	})
	ids, needed := map[string]bool{}, f.reasonsToKeepGroups(groups)
	for _, group := range groups {
		if f.skipIfBlocked("security group "+group.Name, cmp.Or(needed[group.ID], f.Spared[group.ID])) {
			continue
		}
		ids[group.ID] = true
		f.found.Groups = append(f.found.Groups, Job{Steps: []step.Step{plan.DeleteSecurityGroup{ID: group.ID, Name: group.Name}}})
	}
	ports := slices.SortedFunc(slices.Values(f.Ports), func(a, b neutron.Port) int { return strings.Compare(a.ID, b.ID) })
	for _, port := range ports {
		if remove := lists.Filter(port.SecurityGroupIDs, func(id string) bool { return ids[id] }); len(remove) > 0 {
			set := plan.SetPortGroups{PortID: port.ID, Revision: port.Revision, GroupIDs: port.SecurityGroupIDs, Remove: remove}
			f.found.Ports = append(f.found.Ports, Job{Steps: []step.Step{set}})
		}
	}
}

func (f *cleanupPlanner) describePort(id string) string {
	if b := lists.First(f.Balancers, func(b tree.Balancer) bool { return b.Public().PortID == id }); b != nil {
		return "load balancer " + b.Label() + ", which is kept"
	}
	if port := lists.First(f.Ports, func(p neutron.Port) bool { return p.ID == id && p.DeviceOwner != "" }); port != nil {
		return "port " + id + " of " + port.DeviceOwner
	}
	return "port " + id
}
