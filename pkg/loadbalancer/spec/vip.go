package spec

import (
	"cmp"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/config"
)

// vipIntent is the VIP as far as it was chosen. All empty: the subnet of a node.
type vipIntent struct {
	subnet, network, port setting[string]
	additionalSubnet      setting[string]
	// addresses by family; missing: any.
	addresses map[v1.IPFamily]setting[string]
	// memberSubnet is the members' subnet if one is configured; otherwise they are in the VIP's subnet, if that is
	// configured.
	memberSubnet string
	// memberSetting is member-subnet-id, of the Service or of cloud.conf.
	memberSetting setting[string]
	// byClass: the Service's class has a subnet or a network.
	byClass bool
}

// vip chooses the networks: for an external Service the class comes first, else
// the annotation; cloud.conf comes last.
func (s scope) vip(conf config.LoadBalancer, class *config.LoadBalancerClass, external bool) vipIntent {
	v := vipIntent{
		subnet:           s.uuid(subnetID, cmp.Or(class.SubnetID, conf.SubnetID)),
		network:          s.uuid(networkID, cmp.Or(class.NetworkID, conf.NetworkID)),
		port:             s.uuid(portID, ""),
		additionalSubnet: s.uuid(additionalID, ""),
		addresses:        map[v1.IPFamily]setting[string]{},
		byClass:          class.SubnetID != "" || class.NetworkID != "",
	}
	if external && class.SubnetID != "" {
		v.subnet = setting[string]{value: class.SubnetID}
	}
	if external && class.NetworkID != "" {
		v.network = setting[string]{value: class.NetworkID}
	}
	v.memberSetting = s.uuid(memberSubnetID, cmp.Or(class.MemberSubnetID, conf.MemberSubnetID))
	v.memberSubnet = cmp.Or(v.memberSetting.value, conf.SubnetID)
	return v
}

// addresses assigns the requested addresses to the floating IP or to the VIPs.
func (r *reader) addresses(service *v1.Service, w *Intent) {
	key, texts := "spec.loadBalancerIP", split(service.Spec.LoadBalancerIP)
	if own := r.service().text(balancerIP, ""); own.value != "" {
		key, texts = own.key, split(own.value)
	}
	seen := map[v1.IPFamily]bool{}
	for _, text := range texts {
		address, err := netip.ParseAddr(text)
		if err != nil || address.Zone() != "" {
			r.reject(key, text, "is not an IP address", "use an address such as 192.0.2.10")
			continue
		}
		family, wanted := familyOf(address.Unmap()), setting[string]{value: canonicalIP(text), key: key}
		if seen[family] {
			r.reject(key, text, "is the second address of its IP family", "use at most one per family")
		}
		if !slices.Contains(w.families, family) {
			r.reject(key, text, "is in an IP family that the Service does not have", "use an address of a family in spec.ipFamilies")
		}
		seen[family] = true
		if family == v1.IPv4Protocol && !w.internal {
			w.floating.address = wanted
		} else {
			w.vip.addresses[family] = wanted
		}
	}
}

func familyOf(address netip.Addr) v1.IPFamily {
	if address.Is4() {
		return v1.IPv4Protocol
	}
	return v1.IPv6Protocol
}

// familyOfText is the family of an IP address; "" for any other text.
func familyOfText(text string) v1.IPFamily {
	address, err := netip.ParseAddr(text)
	if err != nil {
		return ""
	}
	return familyOf(address.Unmap())
}

// canonicalIP returns an IP address as OpenStack writes it; "" for any other text.
func canonicalIP(text string) string {
	address, err := netip.ParseAddr(text)
	if err != nil {
		return ""
	}
	return address.Unmap().String()
}
