package spec

import (
	"cmp"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/spec/internal/ips"
)

// vipIntent holds the requested location and addresses of the VIPs. If nothing is set, the VIP goes in the subnet of a
// node.
type vipIntent struct {
	subnet, network, port setting.Value[string]
	additionalSubnet      setting.Value[string]
	// addresses holds the requested VIP of each IP family. A family without an entry can get any address.
	addresses map[v1.IPFamily]setting.Value[string]
	// memberSubnet is the ID of the members' subnet: the value of member-subnet-id, or else of subnet-id in
	// cloud.conf. If it is empty, the members use the configured VIP subnet, if there is one.
	memberSubnet string
	// memberSubnetSetting is member-subnet-id from the annotation, the class or cloud.conf.
	memberSubnetSetting setting.Value[string]
	// placedByClass is true if the Service's load balancer class in cloud.conf specifies the VIP's subnet or network.
	placedByClass bool
}

// readVIPIntent reads the network settings of the VIP and the members. Annotations override the class, which overrides
// cloud.conf. For an external Service, however, the VIP subnet and network of the class override the annotations.
func readVIPIntent(s annotation.Scope, conf config.LoadBalancer, class *config.LoadBalancerClass, external bool) vipIntent {
	v := vipIntent{
		subnet:           s.UUID(setting.SubnetID, cmp.Or(class.SubnetID, conf.SubnetID)),
		network:          s.UUID(setting.NetworkID, cmp.Or(class.NetworkID, conf.NetworkID)),
		port:             s.UUID(setting.PortID, ""),
		additionalSubnet: s.UUID(setting.AdditionalSubnetID, ""),
		addresses:        map[v1.IPFamily]setting.Value[string]{},
		placedByClass:    class.SubnetID != "" || class.NetworkID != "",
	}
	if external && class.SubnetID != "" {
		v.subnet = setting.Value[string]{Value: class.SubnetID}
	}
	if external && class.NetworkID != "" {
		v.network = setting.Value[string]{Value: class.NetworkID}
	}
	v.memberSubnetSetting = s.UUID(setting.MemberSubnetID, cmp.Or(class.MemberSubnetID, conf.MemberSubnetID))
	v.memberSubnet = cmp.Or(v.memberSubnetSetting.Value, conf.SubnetID)
	return v
}

// readRequestedAddresses parses the addresses in spec.loadBalancerIP, or in the annotation that overrides it, into
// intent. The IPv4 address of an external Service is its floating IP, and all other addresses are VIPs.
func (r *reader) readRequestedAddresses(service *v1.Service, intent *Intent) {
	key, texts := "spec.loadBalancerIP", setting.SplitCommas(service.Spec.LoadBalancerIP)
	if annotated := r.Scope().Text(setting.BalancerIP, ""); annotated.Value != "" {
		key, texts = annotated.Key, setting.SplitCommas(annotated.Value)
	}
	seen := map[v1.IPFamily]bool{}
	for _, text := range texts {
		address, err := netip.ParseAddr(text)
		if err != nil || address.Zone() != "" {
			r.Reject(key, text, "is not an IP address", "use an address such as 192.0.2.10")
			continue
		}
		family, requested := ips.Family(address.Unmap()), setting.Value[string]{Value: ips.Canonical(text), Key: key}
		if seen[family] {
			r.Reject(key, text, "is the second address of its IP family", "use at most one per family")
		}
		if !slices.Contains(intent.families, family) {
			r.Reject(key, text, "is in an IP family that the Service does not have", "use an address of a family in spec.ipFamilies")
		}
		seen[family] = true
		if family == v1.IPv4Protocol && !intent.internal {
			intent.floating.address = requested
		} else {
			intent.vip.addresses[family] = requested
		}
	}
}
