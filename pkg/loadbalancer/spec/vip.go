package spec

import (
	"cmp"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/config"
)

// vipIntent holds the requested location and addresses of the VIPs. If nothing is set, the VIP goes in the subnet of a
// node.
type vipIntent struct {
	subnet, network, port setting[string]
	additionalSubnet      setting[string]
	// addresses holds the requested VIP of each IP family. A family without an entry can get any address.
	addresses map[v1.IPFamily]setting[string]
	// memberSubnet is the ID of the members' subnet: the value of member-subnet-id, or else of subnet-id in
	// cloud.conf. If it is empty, the members use the configured VIP subnet, if there is one.
	memberSubnet string
	// memberSubnetSetting is member-subnet-id from the annotation, the class or cloud.conf.
	memberSubnetSetting setting[string]
	// placedByClass is true if the Service's load balancer class in cloud.conf specifies the VIP's subnet or network.
	placedByClass bool
}

// readVIPIntent reads the network settings of the VIP and the members. Annotations override the class, which overrides
// cloud.conf. For an external Service, however, the VIP subnet and network of the class override the annotations.
func (s annotationScope) readVIPIntent(conf config.LoadBalancer, class *config.LoadBalancerClass, external bool) vipIntent {
	v := vipIntent{
		subnet:           s.uuid(subnetID, cmp.Or(class.SubnetID, conf.SubnetID)),
		network:          s.uuid(networkID, cmp.Or(class.NetworkID, conf.NetworkID)),
		port:             s.uuid(portID, ""),
		additionalSubnet: s.uuid(additionalSubnetID, ""),
		addresses:        map[v1.IPFamily]setting[string]{},
		placedByClass:    class.SubnetID != "" || class.NetworkID != "",
	}
	if external && class.SubnetID != "" {
		v.subnet = setting[string]{value: class.SubnetID}
	}
	if external && class.NetworkID != "" {
		v.network = setting[string]{value: class.NetworkID}
	}
	v.memberSubnetSetting = s.uuid(memberSubnetID, cmp.Or(class.MemberSubnetID, conf.MemberSubnetID))
	v.memberSubnet = cmp.Or(v.memberSubnetSetting.value, conf.SubnetID)
	return v
}

// readRequestedAddresses parses the addresses in spec.loadBalancerIP, or in the annotation that overrides it, into
// intent. The IPv4 address of an external Service is its floating IP, and all other addresses are VIPs.
func (r *reader) readRequestedAddresses(service *v1.Service, intent *Intent) {
	key, texts := "spec.loadBalancerIP", splitCommas(service.Spec.LoadBalancerIP)
	if annotated := r.serviceScope().text(balancerIP, ""); annotated.value != "" {
		key, texts = annotated.key, splitCommas(annotated.value)
	}
	seen := map[v1.IPFamily]bool{}
	for _, text := range texts {
		address, err := netip.ParseAddr(text)
		if err != nil || address.Zone() != "" {
			r.reject(key, text, "is not an IP address", "use an address such as 192.0.2.10")
			continue
		}
		family, requested := familyOf(address.Unmap()), setting[string]{value: canonicalIP(text), key: key}
		if seen[family] {
			r.reject(key, text, "is the second address of its IP family", "use at most one per family")
		}
		if !slices.Contains(intent.families, family) {
			r.reject(key, text, "is in an IP family that the Service does not have", "use an address of a family in spec.ipFamilies")
		}
		seen[family] = true
		if family == v1.IPv4Protocol && !intent.internal {
			intent.floating.address = requested
		} else {
			intent.vip.addresses[family] = requested
		}
	}
}

func familyOf(address netip.Addr) v1.IPFamily {
	if address.Is4() {
		return v1.IPv4Protocol
	}
	return v1.IPv6Protocol
}

// familyOfAddress returns the family of an IP address, or "" if text is not an IP address.
func familyOfAddress(text string) v1.IPFamily {
	address, err := netip.ParseAddr(text)
	if err != nil {
		return ""
	}
	return familyOf(address.Unmap())
}

// canonicalIP returns an IP address in the form that OpenStack uses, or "" if text is not an IP address.
func canonicalIP(text string) string {
	address, err := netip.ParseAddr(text)
	if err != nil {
		return ""
	}
	return address.Unmap().String()
}
