// Package members answers the question of who the members of a Service's pools are.
//
// Find lists the node addresses that can be members, with their subnets. Assign chooses among them, or among the pods, and
// fills the pools of the listeners that it is given.
package members

import (
	"math"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/address"
	"underlay/pkg/loadbalancer/spec/internal/existing"
	"underlay/pkg/loadbalancer/spec/internal/facts"
	"underlay/pkg/loadbalancer/spec/internal/nodes"
	"underlay/pkg/loadbalancer/tree"
)

// NoLimit is the limit of a Service whose pools take all nodes.
const NoLimit = math.MaxInt32

// Request holds what a Service and cloud.conf specify about the members.
type Request struct {
	// SubnetID is the ID of the members' subnet: the value of member-subnet-id, or else of subnet-id in cloud.conf. If it
	// is empty, the members use the configured VIP subnet, if there is one.
	SubnetID string
	// SubnetSetting is member-subnet-id from the annotation, the class or cloud.conf.
	SubnetSetting setting.Value[string]
	// Limit is the number of usable nodes at which the pools are full, or NoLimit. ConfiguredLimit is the limit that
	// applies with externalTrafficPolicy=Cluster.
	Limit, ConfiguredLimit int
	// InvalidSelector and InvalidLimit are true while node-selector or max-member-nodes has an invalid value.
	InvalidSelector, InvalidLimit bool
	// PodRoutes is true if pod addresses are routable from outside the cluster.
	PodRoutes bool
	// Pods is the result of PodsByPort.
	Pods map[string][]Pod
	// UnroutedPods is the result of FindUnroutedPods.
	UnroutedPods []UnroutedPod
}

// Needs returns the Neutron resources that Find requires. family is the Service's preferred IP family, and hasVIPSubnet
// is true if a subnet is configured for the VIP.
func (r Request) Needs(list nodes.List, family v1.IPFamily, hasVIPSubnet bool) facts.Needs {
	configured := r.SubnetID != "" || hasVIPSubnet
	// The subnet's CIDR decides between several addresses of a node.
	choosesAddress := configured && slices.ContainsFunc(list.Selected, func(n nodes.Node) bool { return len(n.AddressesOf(family)) > 1 })
	return facts.Needs{Subnets: r.SubnetSetting.Key != "" || choosesAddress, Ports: !configured}
}

// Port is a port of the Service.
type Port struct {
	Key tree.Key
	// Name is the port's name in the Service and its EndpointSlices.
	Name string
	// NodePort is 0 if the members are pods. TargetPort is 0 unless it is a number.
	NodePort, TargetPort int
	// UsesPods is true if the port has no NodePort, so that its members are pods.
	UsesPods bool
	// HealthCheckNodePort is the port at which kube-proxy reports whether a node has a pod. It is 0 unless
	// externalTrafficPolicy is Local and the members are nodes.
	HealthCheckNodePort int
	PoolProtocol        tree.Protocol
	// Tuned is true if an operator has set the weights or roles of the members directly in Octavia.
	Tuned bool
}

// Input is what the members depend on.
type Input struct {
	Request
	// Service is the Service's namespace and name.
	Service string
	// Families lists the Service's IP families, the preferred family first.
	Families []v1.IPFamily
	Ports    []Port
	Nodes    nodes.List
	// Placement is the result of address.Place. NeedsLocalEndpoints, MonitoredPools and Record do not use it.
	Placement *address.Placement
	Existing  existing.Resources
	// HasIngress is true if the Service has a load balancer ingress in its status.
	HasIngress bool
	// Last is the load-balancer-settings annotation as the last reconcile wrote it.
	Last  *stored.Settings
	Facts facts.Facts
	Caps  tree.Capabilities
}

func (in *Input) hasLocalPolicy() bool {
	return slices.ContainsFunc(in.Ports, func(p Port) bool { return p.HealthCheckNodePort != 0 })
}

// memberFamilies returns the IP families of a pool's members. A TCP proxy can forward clients of both families to
// members of one family. The ovn provider and LVS, which forwards UDP and SCTP in an amphora, need members of the
// client's own family.
func (in *Input) memberFamilies(p *Port) []v1.IPFamily {
	common := lists.Filter(in.Families, func(family v1.IPFamily) bool { return slices.Contains(in.Placement.Families, family) })
	if p.UsesPods && len(common) == 1 {
		return common // the load balancer reaches pods only from the subnet of a VIP
	}
	if p.Key.Transport == tree.TCP && in.Caps.Provider != tree.OVN || len(common) == 0 {
		return in.Families[:1]
	}
	return common
}

func (in *Input) existingMembers() (all []*tree.Member) {
	for _, l := range in.Existing.WithAnyPool {
		if l.Pool != nil {
			all = append(all, lists.Pointers(l.Pool.Members)...)
		}
	}
	return all
}

// ownPools returns the pools of the Service's listeners, which can be nil, and then its pools without a listener.
func (in *Input) ownPools() []*tree.Pool {
	pools := lists.Map(in.Existing.Listeners, func(l *tree.Listener) *tree.Pool { return l.Pool })
	for _, port := range sets.List(sets.KeySet(in.Existing.Unattached)) {
		pools = append(pools, in.Existing.Unattached[port]...)
	}
	return pools
}

// poolsInUse returns the Service's pools that have members. If there are none, it returns those on the load balancers that
// the Service is leaving, so that it keeps its nodes and they keep the managed security group.
func (in *Input) poolsInUse() []*tree.Pool {
	hasMembers := func(pool *tree.Pool) bool { return pool != nil && len(pool.Members) > 0 }
	if pools := lists.Filter(in.ownPools(), hasMembers); len(pools) > 0 {
		return pools
	}
	return lists.Filter(in.Existing.PreviousPools, hasMembers)
}

func (in *Input) existingPool(p *Port) *tree.Pool {
	return in.Existing.Pool(p.Key, p.NodePort, p.PoolProtocol)
}
