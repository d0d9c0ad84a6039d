package spec

import (
	"slices"

	"underlay/pkg/loadbalancer/tree"
)

// placedBy returns the annotation with which the Service chooses where its VIP is, or "".
func (v *vipIntent) placedBy() string {
	for _, s := range []setting[string]{v.port, v.subnet, v.network} {
		if s.key != "" && s.value != "" {
			return s.key
		}
	}
	if v.byClass {
		return Prefix + class
	}
	return ""
}

// checksInternal reports whether the VIP could be on an external network against somebody's will. With internal-lb, the
// place that a Service gets without asking is the operator's own choice.
func (intent Intent) checksInternal() bool {
	return intent.internal && (!intent.config.InternalLB || intent.vip.placedBy() != "" || intent.vip.additionalSubnet.value != "")
}

// checkInternal looks for a VIP of an internal Service on an external network, where it is reachable without a floating
// IP. With internal-lb no such load balancer is created; one that exists, or a Service that is internal by its own
// choice, gets a notice.
func (r *resolver) checkInternal() {
	if !r.checksInternal() {
		return
	}
	b, refuses := &r.desired.Balancer, r.config.InternalLB && r.facts.Balancer == nil
	if refuses && b.VIP.PortID != "" && r.facts.port(b.VIP.PortID) == nil {
		r.reject(r.vip.port.key, b.VIP.PortID, "is not a port of the project, so internal-lb in cloud.conf cannot be enforced", "correct the ID, or remove it")
	}
	for i, vip := range b.VIPs() {
		key := r.vip.placedBy()
		if i > 0 && r.vip.additionalSubnet.value != "" {
			key = r.vip.additionalSubnet.key
		} else if i > 0 && r.config.InternalLB {
			continue // it is in the network of the first
		}
		switch network := r.externalNetworkOf(vip); {
		case network == "", key == "" && r.config.InternalLB:
		case refuses:
			r.reject(key, "", "puts the load balancer on external network "+network+", but internal-lb in cloud.conf makes all Services internal", "choose a private network, or remove it")
		default:
			r.notice(OnExternalNetwork, "the Service is internal, but its load balancer is on external network %s, where clients outside reach it without a floating IP; "+
				"set spec.loadBalancerSourceRanges, or recreate the Service with the %s of a private network", network, subnetID)
		}
	}
}

// externalNetworkOf returns the external network that a VIP is or may get in, or "". With internal-lb, the subnets that
// the operator has chosen do not count.
func (r *resolver) externalNetworkOf(vip tree.VIP) string {
	subnets := []string{vip.SubnetID}
	if port := r.facts.port(vip.PortID); port != nil && vip.SubnetID == "" {
		for _, ip := range port.FixedIPs {
			subnets = append(subnets, ip.SubnetID)
		}
	}
	for _, n := range r.facts.ExternalNetworks {
		forbidden := func(id string) bool {
			possible := slices.Contains(subnets, id) || vip.SubnetID == "" && vip.NetworkID == n.ID
			return possible && (!r.config.InternalLB || !r.isOperatorsSubnet(n.ID, id))
		}
		if n.External && slices.ContainsFunc(n.SubnetIDs, forbidden) {
			return n.ID
		}
	}
	return ""
}

// isOperatorsSubnet reports whether a Service without annotations may get its VIP in the subnet.
func (r *resolver) isOperatorsSubnet(network, subnet string) bool {
	if r.config.SubnetID != "" || r.config.NetworkID != "" {
		return subnet == r.config.SubnetID || network == r.config.NetworkID
	}
	return slices.ContainsFunc(r.allNodes, func(n node) bool { return r.subnetOf(n) == subnet })
}

// noticeUnknownSubnets names an annotation whose subnet the project does not see, at a time when the subnet is about to
// be used. Octavia's own answer names no annotation, and for the members' subnet it is a load balancer in ERROR. This
// is no problem, because some clouds let a project use subnets that it does not see.
func (r *resolver) noticeUnknownSubnets() {
	creates := r.facts.Balancer == nil || r.facts.Balancer.Provisioning == tree.Failed
	check := func(named setting[string]) {
		if id := named.value; named.key != "" && id != "" && len(r.facts.Subnets) > 0 && r.facts.subnet(id) == nil && !r.facts.external(id) {
			r.notice(SubnetNotFound, "annotation %s names subnet %s, which does not exist or is not visible to the project; correct the ID", named.key, id)
		}
	}
	if creates && r.vip.port.value == "" {
		check(r.vip.subnet)
		check(r.vip.additionalSubnet)
	}
	if creates || r.memberSubnetChanged() {
		check(r.vip.memberSetting)
	}
}
