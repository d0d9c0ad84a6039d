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
	// crowd is how many ports of others a project may have before only the cluster's are read. So many cost 0.4 MB.
	crowd = 600
	// vipMemory is how long the VIP ports of a load balancer are known after it was last read.
	vipMemory = time.Hour
	// wholeListTime is how long all ports are listed after Neutron refused or ignored a filter.
	wholeListTime = time.Hour
)

// portScope knows which ports concern the cluster, and whether it pays to read only those. It completes what the
// cluster names with what the client sees of load balancers and security groups.
type portScope struct {
	mu sync.Mutex
	// cluster is nil where the whole project is of interest.
	cluster func() neutron.Scope
	// all and own are the lengths of the last list of the project's ports, and of the cluster's or its estimate.
	all, own   int
	wholeUntil time.Time
	vips       map[string]vipPorts // by load balancer
	// groups are the managed security groups of all clusters in the project, by ID. The value is true once the client
	// has tried to delete the group.
	groups map[string]bool
}

// vipPorts are the ports of a load balancer's addresses.
type vipPorts struct {
	byAddress map[string]string
	// seen is when the load balancer was last read, asked when it was last created or looked for in particular.
	seen, asked time.Time
}

// SetPortScope lets the client read only the ports of the scope, in a project that has many others (see Ports). scope
// is called often and must not use the network.
func (c *Client) SetPortScope(scope func() neutron.Scope) {
	c.scope.mu.Lock()
	defer c.scope.mu.Unlock()
	c.scope.cluster = scope
}

// crowded reports whether only the cluster's ports are to be read. That takes a request for each twenty nodes, so it pays
// only if most ports are those of others.
func (s *portScope) crowded() bool {
	mostAreOthers := func() bool { return s.all-s.own > max(crowd, s.own) }
	s.mu.Lock()
	cluster := s.cluster
	crowded := cluster != nil && mostAreOthers() && !time.Now().Before(s.wholeUntil)
	s.mu.Unlock()
	if !crowded {
		return false
	}
	// own may date from before the nodes joined. A node has up to two server IDs, one for each byte order of its UUID.
	nodes := len(cluster().With(neutron.Scope{}).Servers) / 2
	s.mu.Lock()
	defer s.mu.Unlock()
	s.own = max(s.own, nodes)
	return mostAreOthers()
}

func (s *portScope) countAll(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = n
}

func (s *portScope) countOwn(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.own = n
}

// suspend makes crowded false for wholeListTime, and reports whether that is the first time.
func (s *portScope) suspend() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	first := s.wholeUntil.IsZero()
	s.wholeUntil = time.Now().Add(wholeListTime)
	return first
}

// current returns the scope with the load balancers replaced by their ports.
func (s *portScope) current() neutron.Scope {
	s.mu.Lock()
	cluster := s.cluster
	s.mu.Unlock()
	scope := cluster().With(neutron.Scope{})

	s.mu.Lock()
	defer s.mu.Unlock()
	var ports []string
	for id, vips := range s.vips {
		if _, named := slices.BinarySearch(scope.Balancers, id); named || time.Since(vips.asked) < vipMemory {
			ports = slices.AppendSeq(ports, maps.Values(vips.byAddress))
		}
	}
	scope.Balancers = nil
	return scope.With(neutron.Scope{Ports: ports})
}

// noteBalancers remembers VIP ports. asked is true unless the load balancers are just all that the project has.
func (s *portScope) noteBalancers(balancers []tree.Balancer, asked bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cluster == nil {
		return
	}
	now := time.Now()
	maps.DeleteFunc(s.vips, func(_ string, vips vipPorts) bool { return now.Sub(vips.seen) > vipMemory })
	for i := range balancers {
		b := &balancers[i]
		if b.VIP.PortID == "" {
			continue // only its status was read
		}
		vips := vipPorts{byAddress: map[string]string{b.VIP.Address: b.VIP.PortID}, seen: now, asked: s.vips[b.ID].asked}
		for _, vip := range b.AdditionalVIPs {
			vips.byAddress[vip.Address] = vip.PortID
		}
		if asked {
			vips.asked = now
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

// noteGroups remembers the managed ones of the groups, which are all of the project if complete is true. It reports
// whether one is new.
func (s *portScope) noteGroups(groups []tree.SecurityGroup, complete bool) (news bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.groups
	if complete {
		s.groups = map[string]bool{}
	}
	for i := range groups {
		if strings.HasPrefix(groups[i].Name, owner.SecurityGroupPrefix) {
			leaving, known := before[groups[i].ID]
			s.groups[groups[i].ID], news = leaving, news || !known
		}
	}
	return news
}

// noteLeaving marks a group whose ports matter because they keep it from being deleted.
func (s *portScope) noteLeaving(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.groups[id] = true
}

// groupsOf returns the managed groups that one of the ports carries, and those that could not be deleted.
func (s *portScope) groupsOf(ports []neutron.Port) []string {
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
