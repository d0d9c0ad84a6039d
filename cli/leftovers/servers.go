package leftovers

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

// Life holds the facts that indicate whether a cluster still exists: the age of its resources, and the existing servers
// that those resources refer to. The sets hold server IDs.
type Life struct {
	// Created is when the oldest resource was created, or zero if the cloud does not report it.
	Created time.Time
	// Members are the servers behind the cluster's pool members. Carriers are the servers that have one of the cluster's
	// security groups on a port.
	Members, Carriers sets.Set[string]
	// Heirs are servers that have a pool member's IP address but were created after the member was added. They are not
	// in Members, because the member was added for an earlier server with that address.
	Heirs sets.Set[string]
	// HadServers is true if the cluster has a pool member or a security group, so it must once have had servers.
	HadServers bool
	// Unread is true if the members of a pool could not be read.
	Unread bool
}

// Servers returns the IDs of the cluster's existing servers.
func (l Life) Servers() sets.Set[string] { return l.Members.Union(l.Carriers) }

// backendServers returns the servers to which the load balancers send traffic: Members, and the newer servers that have
// taken over a member's IP address (Heirs).
func (l Life) backendServers() sets.Set[string] { return l.Members.Union(l.Heirs) }

func (l Life) merge(other Life) Life {
	older := !other.Created.IsZero() && other.Created.Before(l.Created)
	if older || l.Created.IsZero() {
		l.Created = other.Created
	}
	l.Members = l.Members.Union(other.Members)
	l.Carriers = l.Carriers.Union(other.Carriers)
	l.Heirs = l.Heirs.Union(other.Heirs)
	l.HadServers = l.HadServers || other.HadServers
	l.Unread = l.Unread || other.Unread
	return l
}

// Lives returns, for each cluster in the project, the facts that indicate whether the cluster still exists. To look up
// a cluster in the map, use Cluster.Selector or Selector.Key.
func Lives(p Project) map[Selector]Life {
	lives, uidsByService, index := map[Selector]Life{}, indexClusterUIDs(p.Balancers), indexServers(p)
	add := func(info ownerInfo, life Life) {
		for _, cluster := range info.clusterSelectors() {
			lives[cluster] = lives[cluster].merge(life)
		}
	}
	for _, b := range lists.Pointers(p.balancersWithChildren()) {
		add(ownerOfBalancer(b), Life{Created: p.Created[b.ID]})
		for _, pool := range lists.Pointers(b.Pools) {
			add(ownerOfPool(b, pool), index.serversOfPool(b, pool))
		}
	}
	for _, address := range lists.Pointers(p.FloatingIPs) {
		add(uidsByService.withClusterUID(ownerOfFloatingIP(address)), Life{Created: p.Created[address.ID]})
	}
	for _, group := range lists.Pointers(p.Groups) {
		life := Life{Created: p.Created[group.ID], Carriers: index.serversByGroup[group.ID], HadServers: true}
		add(uidsByService.withClusterUID(ownerOfSecurityGroup(group)), life)
	}
	return lives
}

// ownerOfPool returns the cluster that a pool belongs to. That is normally the load balancer's cluster. For the pool of
// a Service that shares another Service's load balancer, the result has only the cluster name in the pool's tags or
// name, and no UID, because the two Services might be in different clusters.
func ownerOfPool(b *tree.Balancer, pool *tree.Pool) ownerInfo {
	services := serviceTagsOf(pool.Tags, pool.Name)
	if len(services) == 0 || slices.Contains(services, b.Name) {
		return ownerOfBalancer(b)
	}
	return ownerInfo{clusterName: owner.ClusterOfBalancerName(services[0])}
}

// serverIndex finds the existing servers that are pool members or have a security group.
type serverIndex struct {
	created        map[string]time.Time
	cidrs          map[string]netip.Prefix
	byAddress      map[string][]*neutron.Port
	byAddressPair  map[netip.Prefix][]*neutron.Port
	networkOf      map[string]string           // subnet ID to network ID
	serversByGroup map[string]sets.Set[string] // security group ID to server IDs
}

func indexServers(p Project) *serverIndex {
	x := &serverIndex{
		created: p.Created, cidrs: p.CIDRs, byAddress: map[string][]*neutron.Port{}, byAddressPair: map[netip.Prefix][]*neutron.Port{},
		networkOf: map[string]string{}, serversByGroup: map[string]sets.Set[string]{},
	}
	for _, port := range lists.Pointers(p.Ports) {
		for _, ip := range port.FixedIPs {
			x.networkOf[ip.SubnetID] = port.NetworkID
		}
		if p.Servers[port.DeviceID] == "" {
			continue
		}
		for _, address := range port.Addresses() {
			x.byAddress[address] = append(x.byAddress[address], port)
		}
		for _, pair := range port.AddressPairs {
			if prefix, err := netip.ParsePrefix(pair.IPAddress); err == nil && prefix.Bits() > 0 {
				x.byAddressPair[prefix] = append(x.byAddressPair[prefix], port)
			}
		}
		for _, group := range port.SecurityGroupIDs {
			if x.serversByGroup[group] == nil {
				x.serversByGroup[group] = sets.New[string]()
			}
			x.serversByGroup[group].Insert(port.DeviceID)
		}
	}
	return x
}

// serversOfPool returns the existing servers that have the IP addresses of the pool's members.
func (x *serverIndex) serversOfPool(b *tree.Balancer, pool *tree.Pool) Life {
	life := Life{
		Members: sets.New[string](), Heirs: sets.New[string](),
		HadServers: len(pool.Members) > 0, Unread: pool.Members == nil && len(pool.MemberIDs) > 0,
	}
	for _, member := range pool.Members {
		subnet := cmp.Or(ptr.Deref(member.SubnetID, ""), b.VIP.SubnetID)
		for _, port := range x.findMemberPorts(member.Address, subnet) {
			if added := x.created[member.ID]; !added.IsZero() && x.created[port.DeviceID].After(added) {
				life.Heirs.Insert(port.DeviceID)
			} else {
				life.Members.Insert(port.DeviceID)
			}
		}
	}
	return life
}

// findMemberPorts returns the server ports that have a pool member's IP address. It looks at fixed IPs first, and then at
// allowed address pairs, which hold pod CIDRs. member is the address, and subnet is the ID of the member's subnet.
//
// Different networks can use the same addresses, so the search is limited to the subnet's network. If that finds
// nothing and the address is outside the subnet, the fixed IPs of all networks are searched.
func (x *serverIndex) findMemberPorts(member, subnet string) []*neutron.Port {
	address, _ := netip.ParseAddr(member) // The error is safe to ignore, because no prefix contains an invalid address.
	ports := x.byAddress[member]
	if len(ports) == 0 {
		for prefix, allowing := range x.byAddressPair {
			if prefix.Contains(address) {
				ports = append(ports, allowing...)
			}
		}
	}
	inNetwork := lists.Filter(ports, func(port *neutron.Port) bool { return port.NetworkID == x.networkOf[subnet] })
	if len(inNetwork) > 0 || x.cidrs[subnet].Contains(address) {
		return inNetwork
	}
	return x.byAddress[member]
}
