// Package address answers the question of where a Service's addresses go.
//
// Place chooses the VIPs, and every later part of the desired state starts from its Placement. FloatingIP chooses the
// public address for that placement. CheckImmutable reports the requests that an existing load balancer cannot fulfill,
// and Published selects the addresses for the Service's status.
package address

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/facts"
	"underlay/pkg/loadbalancer/spec/internal/problem"
)

// Request holds what a Service and cloud.conf specify about the Service's addresses.
type Request struct {
	// Internal is true if the Service gets no floating IP.
	Internal bool
	// Families lists the Service's IP families, the preferred family first. It is never empty.
	Families []v1.IPFamily
	// PrefersDualStack is true if ipFamilyPolicy is PreferDualStack, so that the second family is optional.
	PrefersDualStack bool
	VIP              VIPRequest
	Floating         FloatingRequest
	Defaults         Defaults
}

// Defaults are the keys of the [LoadBalancer] section of cloud.conf that place the VIP of a Service without annotations.
type Defaults struct {
	InternalLB          bool
	SubnetID, NetworkID string
}

// VIPRequest holds the requested location and addresses of the VIPs. If nothing is set, the VIP goes in the subnet of a
// node.
type VIPRequest struct {
	Subnet, Network, Port setting.Value[string]
	AdditionalSubnet      setting.Value[string]
	// Addresses holds the requested VIP of each IP family. A family without an entry can get any address.
	Addresses map[v1.IPFamily]setting.Value[string]
	// PlacedByClass is true if the Service's load balancer class in cloud.conf specifies the VIP's subnet or network.
	PlacedByClass bool
}

// FloatingRequest holds the floating IP settings of an external Service.
type FloatingRequest struct {
	// If Network is empty, FloatingIP searches for an external network. If Address is empty, any address is acceptable.
	Network, Address setting.Value[string]
	Subnets          SubnetSelector
	PortDescription  *string
}

// placementKey returns the key of the annotation that selects the VIP's port, subnet or network, or "".
func (v VIPRequest) placementKey() string {
	for _, s := range []setting.Value[string]{v.Port, v.Subnet, v.Network} {
		if s.Key != "" && s.Value != "" {
			return s.Key
		}
	}
	if v.PlacedByClass {
		return setting.Prefix + setting.Class
	}
	return ""
}

// Needs returns the Neutron resources that Place and FloatingIP require.
func (r Request) Needs() facts.Needs {
	public := !r.Internal && slices.Contains(r.Families, v1.IPv4Protocol)
	searchesNetwork := public && r.Floating.Network.Value == ""
	selectsSubnet := public && r.Floating.Address.Value == "" && r.Floating.Subnets != SubnetSelector{}
	requestsVIP := len(r.VIP.Addresses) > 0 && r.VIP.Port.Value == ""
	forVIP := requestsVIP || r.VIP.Subnet.Key != "" || slices.Contains(r.Families, v1.IPv6Protocol)
	inSubnetOfNode := r.VIP.Subnet.Value == "" && r.VIP.Network.Value == ""
	return facts.Needs{
		ExternalNetworks: searchesNetwork || r.needsInternalVIPCheck(),
		Subnets:          searchesNetwork || selectsSubnet || forVIP,
		Ports:            inSubnetOfNode || r.needsVIPSubnetSearch() || r.VIP.Port.Value != "" || r.Defaults.InternalLB && r.needsInternalVIPCheck(),
		Port:             r.VIP.Port.Value,
	}
}

// needsVIPSubnetSearch reports whether the VIP's network has to be searched for a subnet of a particular IP family.
func (r Request) needsVIPSubnetSearch() bool {
	if r.VIP.Port.Value != "" {
		return false
	}
	byNetwork := r.VIP.Subnet.Value == "" && r.VIP.Network.Value != ""
	return len(r.Families) > 1 || byNetwork && r.Families[0] == v1.IPv6Protocol
}

// needsInternalVIPCheck reports whether the Service is internal and its VIP could unintentionally be on a public
// network. If cloud.conf sets internal-lb, the operator's default network is trusted, so the result is true only if the
// Service selects its own port, subnet or network.
func (r Request) needsInternalVIPCheck() bool {
	return r.Internal && (!r.Defaults.InternalLB || r.VIP.placementKey() != "" || r.VIP.AdditionalSubnet.Value != "")
}

// MissingFamily returns the warning that the load balancer lacks an address of the IP family. The warning is only
// informational if ipFamilyPolicy is PreferDualStack and the Service requests no particular address of that family.
func (r Request) MissingFamily(missing v1.IPFamily, message string) problem.Notice {
	requestsAddress := r.VIP.Addresses[missing].Value != "" || missing == v1.IPv4Protocol && r.Floating.Address.Value != ""
	return problem.Notice{Reason: problem.SingleStack, Message: message, Advice: r.PrefersDualStack && !requestsAddress}
}
