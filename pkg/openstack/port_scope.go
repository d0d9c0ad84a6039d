package openstack

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

const (
	// maxUnrelatedPorts is the number of ports outside the cluster above which the client lists only the cluster's
	// ports. A list of this many ports is about 0.4 MB.
	maxUnrelatedPorts = 600
	// vipRetention is how long the client remembers the VIP ports of a load balancer after last reading it.
	vipRetention = time.Hour
	// filterSuspension is how long the client lists all ports after Neutron has rejected or ignored a filter.
	filterSuspension = time.Hour
)

// portScope tracks which ports are relevant to the cluster, and decides whether listing only those is cheaper than
// listing all ports of the project. It combines the scope from SetPortScope with the load balancers and security groups
// that the client has read.
type portScope struct {
	mu sync.Mutex
	// cluster is the function from SetPortScope. If it is nil, the client always lists all ports of the project.
	cluster func() neutron.Scope
	// projectPortCount is the length of the last list of all ports. clusterPortCount is the length of the last filtered
	// list, or an estimate from the number of nodes.
	projectPortCount, clusterPortCount int
	suspendedUntil                     time.Time
	vips                               map[string]vipPorts // by load balancer
	// groups has the IDs of the managed security groups of all clusters in the project. The value is true if the client
	// has failed to delete the group.
	groups map[string]bool
}

// vipPorts holds the IDs of a load balancer's VIP ports.
type vipPorts struct {
	byAddress map[string]string
	// lastSeen is when the load balancer was last read in any way. lastTargeted is when it was last created, or looked
	// up by ID, name or tag.
	lastSeen, lastTargeted time.Time
}

// SetPortScope allows the client to list only the ports in the scope if the project has many other ports (see Ports).
// The scope function is called often, and must not use the network.
func (c *Client) SetPortScope(scope func() neutron.Scope) {
	c.scope.mu.Lock()
	defer c.scope.mu.Unlock()
	c.scope.cluster = scope
}

// shouldFilter reports whether the client should list only the cluster's ports. A filtered list takes one request for
// every twenty nodes, so it is cheaper only if most ports in the project are unrelated to the cluster.
func (s *portScope) shouldFilter() bool {
	mostAreUnrelated := func() bool { return s.projectPortCount-s.clusterPortCount > max(maxUnrelatedPorts, s.clusterPortCount) }
	s.mu.Lock()
	cluster := s.cluster
	filter := cluster != nil && mostAreUnrelated() && !time.Now().Before(s.suspendedUntil)
	s.mu.Unlock()
	if !filter {
		return false
	}
	// The cluster may have grown since clusterPortCount was set. The scope has up to two server IDs for each node, one
	// for each byte order of its system UUID.
	nodes := len(cluster().With(neutron.Scope{}).Servers) / 2
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clusterPortCount = max(s.clusterPortCount, nodes)
	return mostAreUnrelated()
}

func (s *portScope) setProjectPortCount(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.projectPortCount = n
}

func (s *portScope) setClusterPortCount(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clusterPortCount = n
}

// suspendFiltering makes shouldFilter return false for the duration of filterSuspension. It reports whether this is the
// first suspension.
func (s *portScope) suspendFiltering() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	first := s.suspendedUntil.IsZero()
	s.suspendedUntil = time.Now().Add(filterSuspension)
	return first
}

// current returns the cluster's scope, with its load balancers replaced by their VIP ports. It adds the VIP ports of
// load balancers that were recently created or looked up.
func (s *portScope) current() neutron.Scope {
	s.mu.Lock()
	cluster := s.cluster
	s.mu.Unlock()
	scope := cluster().With(neutron.Scope{})

	s.mu.Lock()
	defer s.mu.Unlock()
	var ports []string
	for id, vips := range s.vips {
		if _, named := slices.BinarySearch(scope.Balancers, id); named || time.Since(vips.lastTargeted) < vipRetention {
			ports = slices.AppendSeq(ports, maps.Values(vips.byAddress))
		}
	}
	scope.Balancers = nil
	return scope.With(neutron.Scope{Ports: ports})
}

// recordBalancers remembers the VIP ports of the load balancers. targeted is true if they were just created, or looked
// up by ID, name or tag. Their ports then enter the scope immediately. It is false for a list of the whole project,
// which may include the load balancers of other clusters.
func (s *portScope) recordBalancers(balancers []tree.Balancer, targeted bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cluster == nil {
		return
	}
	now := time.Now()
	maps.DeleteFunc(s.vips, func(_ string, vips vipPorts) bool { return now.Sub(vips.lastSeen) > vipRetention })
	for i := range balancers {
		b := &balancers[i]
		if b.VIP.PortID == "" {
			continue // only its status was read
		}
		vips := vipPorts{byAddress: map[string]string{b.VIP.Address: b.VIP.PortID}, lastSeen: now, lastTargeted: s.vips[b.ID].lastTargeted}
		for _, vip := range b.AdditionalVIPs {
			vips.byAddress[vip.Address] = vip.PortID
		}
		if targeted {
			vips.lastTargeted = now
		}
		s.vips[b.ID] = vips
	}
}

// vipPort returns the port that a load balancer's address had when it was last read, or "".
func (s *portScope) vipPort(balancerID, address string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.vips[balancerID].byAddress[address]
}

// recordGroups remembers the managed security groups among groups, and reports whether any of them is new. If complete
// is true, groups is the project's whole list, and all other groups are forgotten.
func (s *portScope) recordGroups(groups []neutron.SecurityGroup, complete bool) (hasNew bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.groups
	if complete {
		s.groups = map[string]bool{}
	}
	for i := range groups {
		if strings.HasPrefix(groups[i].Name, owner.SecurityGroupPrefix) {
			deletionFailed, known := before[groups[i].ID]
			s.groups[groups[i].ID], hasNew = deletionFailed, hasNew || !known
		}
	}
	return hasNew
}

// recordFailedDeletion marks a security group that could not be deleted. Filtered lists then include the ports that
// have the group, because they block its deletion.
func (s *portScope) recordFailedDeletion(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.groups[id] = true
}

// relevantGroups returns the managed security groups that are on any of the ports, and those that could not be deleted.
func (s *portScope) relevantGroups(ports []neutron.Port) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := maps.Clone(s.groups)
	for i := range ports {
		for _, id := range ports[i].SecurityGroupIDs {
			if _, managed := found[id]; managed {
				found[id] = true
			}
		}
	}
	maps.DeleteFunc(found, func(_ string, wanted bool) bool { return !wanted })
	return slices.Sorted(maps.Keys(found))
}
