package request

import (
	"cmp"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/address"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/spec/internal/ips"
)

// readAddress reads where the Service's addresses are meant to be.
func readAddress(s annotation.Scope, in Input, class *config.LoadBalancerClass, internal bool) address.Request {
	r := address.Request{
		Internal: internal, Families: serviceFamilies(in.Service),
		PrefersDualStack: ptr.Deref(in.Service.Spec.IPFamilyPolicy, "") == v1.IPFamilyPolicyPreferDualStack,
		VIP:              readVIP(s, in.Config, class, !internal), Floating: readFloatingIP(s, in.Config, class),
		Defaults: address.Defaults{InternalLB: in.Config.InternalLB, SubnetID: in.Config.SubnetID, NetworkID: in.Config.NetworkID},
	}
	// The IPv4 address of an external Service is its floating IP, and all other addresses are VIPs.
	if r.VIP.Addresses = readRequestedAddresses(s, in.Service, r.Families); !internal {
		r.Floating.Address = r.VIP.Addresses[v1.IPv4Protocol]
		delete(r.VIP.Addresses, v1.IPv4Protocol)
	}
	return r
}

// readVIP reads the network settings of the VIP. Annotations override the class, which overrides cloud.conf. For an
// external Service, however, the subnet and network of the class override the annotations.
func readVIP(s annotation.Scope, conf config.LoadBalancer, class *config.LoadBalancerClass, external bool) address.VIPRequest {
	v := address.VIPRequest{
		Subnet:           s.UUID(setting.SubnetID, cmp.Or(class.SubnetID, conf.SubnetID)),
		Network:          s.UUID(setting.NetworkID, cmp.Or(class.NetworkID, conf.NetworkID)),
		Port:             s.UUID(setting.PortID, ""),
		AdditionalSubnet: s.UUID(setting.AdditionalSubnetID, ""),
		PlacedByClass:    class.SubnetID != "" || class.NetworkID != "",
	}
	if external && class.SubnetID != "" {
		v.Subnet = setting.Value[string]{Value: class.SubnetID}
	}
	if external && class.NetworkID != "" {
		v.Network = setting.Value[string]{Value: class.NetworkID}
	}
	return v
}

// readFloatingIP reads the network and subnets of the floating IP. The order of precedence is the load balancer class,
// the annotations, and then cloud.conf. The subnet's ID, name pattern and tags are not mixed: all three come from the
// first source that sets any of them.
func readFloatingIP(s annotation.Scope, conf config.LoadBalancer, class *config.LoadBalancerClass) address.FloatingRequest {
	result := address.FloatingRequest{Network: s.UUID(setting.FloatNetworkID, conf.FloatingNetworkID)}
	if class.FloatingNetworkID != "" {
		result.Network = setting.Value[string]{Value: class.FloatingNetworkID}
	}
	result.Subnets = cmp.Or(
		address.SubnetSelector{ID: class.FloatingSubnetID, Name: class.FloatingSubnet, Tags: class.FloatingSubnetTags},
		address.SubnetSelector{ID: s.UUID(setting.FloatSubnetID, "").Value, Name: s.Pattern(setting.FloatSubnet).Value, Tags: s.Text(setting.FloatSubnetTags, "").Value},
		address.SubnetSelector{ID: conf.FloatingSubnetID, Name: conf.FloatingSubnet, Tags: conf.FloatingSubnetTags})
	if text := s.Text(setting.PortDescription, ""); text.Key != "" || s.WasApplied(setting.PortDescription) {
		result.PortDescription = &text.Value
	}
	return result
}

// readRequestedAddresses parses the addresses in spec.loadBalancerIP, or in the annotation that overrides it, and returns
// them by IP family.
func readRequestedAddresses(s annotation.Scope, service *v1.Service, families []v1.IPFamily) map[v1.IPFamily]setting.Value[string] {
	key, texts := "spec.loadBalancerIP", setting.SplitCommas(service.Spec.LoadBalancerIP)
	if annotated := s.Text(setting.BalancerIP, ""); annotated.Value != "" {
		key, texts = annotated.Key, setting.SplitCommas(annotated.Value)
	}
	all := map[v1.IPFamily]setting.Value[string]{}
	for _, text := range texts {
		ip, err := netip.ParseAddr(text)
		if err != nil || ip.Zone() != "" {
			s.Reject(key, text, "is not an IP address", "use an address such as 192.0.2.10")
			continue
		}
		family := ips.Family(ip.Unmap())
		if _, seen := all[family]; seen {
			s.Reject(key, text, "is the second address of its IP family", "use at most one per family")
		}
		if !slices.Contains(families, family) {
			s.Reject(key, text, "is in an IP family that the Service does not have", "use an address of a family in spec.ipFamilies")
		}
		all[family] = setting.Value[string]{Value: ips.Canonical(text), Key: key}
	}
	return all
}

// serviceFamilies returns the Service's IP families. The API server normally fills them in; the fallback is IPv4.
func serviceFamilies(service *v1.Service) []v1.IPFamily {
	if len(service.Spec.IPFamilies) == 0 {
		return []v1.IPFamily{v1.IPv4Protocol}
	}
	return service.Spec.IPFamilies
}
