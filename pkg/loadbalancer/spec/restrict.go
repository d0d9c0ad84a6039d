package spec

import (
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/adoption"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/spec/internal/restriction"
	"underlay/pkg/loadbalancer/tree"
)

// allForbiddenValues returns the values that the restrict option of cloud.conf forbids, from the Service's annotations
// and from the values that are saved in its load-balancer-settings annotation.
func (intent *Intent) allForbiddenValues() (all []restriction.Value) {
	for key, value := range intent.annotations.Values {
		all = append(all, restriction.Forbidden(&intent.config, setting.NameOf(key), value)...)
	}
	for _, group := range intent.manualSettings.GroupByNameAndValue() {
		all = append(all, restriction.Forbidden(&intent.config, group.Name, group.Value)...)
	}
	if previous := intent.lastApplied.SubnetID.Value(); previous != intent.vip.subnet.Value { // previousVIPSubnet may reuse this subnet
		all = append(all, restriction.Forbidden(&intent.config, setting.SubnetID, previous)...)
	}
	return all
}

// checkRestrictions applies the restrict option of cloud.conf to the desired state. It rejects and removes forbidden
// certificates, and blocks the creation of a floating IP in a subnet that a forbidden annotation selects.
//
// The annotations themselves are checked earlier, by sanitizeAnnotations during Read, so that a forbidden annotation
// cannot affect the members.
func (r *resolver) checkRestrictions() {
	for _, l := range lists.Pointers(r.desired.Balancer.Listeners) {
		if found := r.exemptions.CheckCertificates(&r.config, l, r.facts.Certificates); len(found) > 0 {
			r.report.Add(problem.Report{Problems: found})
			l.Settings.DefaultTLSContainerRef, l.Settings.SNIContainerRefs = nil, nil
		}
	}
	ip := r.desired.FloatingIP
	byClass := r.floating.subnets == subnetSelector{r.class.FloatingSubnetID, r.class.FloatingSubnet, r.class.FloatingSubnetTags}
	if ip == nil || byClass || r.exemptions.HasFloatingIP && ip.Address == "" {
		return
	}
	for _, name := range restriction.FloatingSubnetAnnotations {
		if requested := r.annotations.Text(name, ""); len(restriction.Forbidden(&r.config, name, requested.Value)) > 0 {
			ip.BlockedReason = restriction.Problem(config.RestrictCloudIDs, requested.Key, requested.Value).Error()
		}
	}
}

// allowedEndpoints returns the Service's EndpointSlices. With restrict=members in cloud.conf, it omits endpoints whose
// address is neither in a pod CIDR nor a node address, and warns.
func (intent *Intent) allowedEndpoints(in Input) []*discovery.EndpointSlice {
	if !in.Config.Restricts(config.RestrictMembers) || !UsesPodMembers(in.Service) {
		return in.Endpoints
	}
	inCluster := clusterAddressMatcher(in)
	var all []*discovery.EndpointSlice
	var outside []string
	for _, original := range in.Endpoints {
		s := *original
		s.Endpoints = slices.DeleteFunc(slices.Clone(s.Endpoints), func(e discovery.Endpoint) bool {
			if p, serves := newPod(&e, 0); serves && !inCluster(p.Address) {
				outside = append(outside, p.Address)
				return true
			}
			return false
		})
		all = append(all, &s)
	}
	if len(outside) > 0 {
		intent.report.Warn(problem.EndpointsLeftOut, "endpoints that are neither in a pod CIDR nor node addresses receive no traffic (restrict=members in cloud.conf): %s",
			text.Short(strings.Join(lists.Unique(outside), ", ")))
	}
	return all
}

// clusterAddressMatcher returns a function that reports whether a canonical address belongs to a node, to a node's pod
// CIDR or to --cluster-cidr.
func clusterAddressMatcher(in Input) func(address string) bool {
	nodeAddresses, cidrs := NodeAddresses(in.Nodes, v1.NodeInternalIP, v1.NodeExternalIP), slices.Clone(in.ClusterCIDRs)
	for _, n := range in.Nodes {
		if podCIDRs, err := ips.ParsePrefixes(n.Spec.PodCIDRs); err == nil {
			cidrs = append(cidrs, podCIDRs...)
		}
	}
	known, lengths := sets.New[netip.Prefix](), []int{}
	for _, cidr := range cidrs {
		known.Insert(cidr.Masked())
		lengths = lists.Unique(append(lengths, cidr.Bits()))
	}
	return func(text string) bool {
		address, err := netip.ParseAddr(text)
		within := func(bits int) bool { return known.Has(netip.PrefixFrom(address, bits).Masked()) }
		return nodeAddresses[text] || err == nil && address.Zone() == "" && slices.ContainsFunc(lengths, within)
	}
}

// ConditionExempt is the type of the Service condition that lists the values that the Service is allowed to keep only
// because it already uses them. The message is a JSON array. A Service without such values does not have the condition.
const ConditionExempt = restriction.ConditionType

// Using returns a copy of the input that includes actual, the Service's existing cloud resources. Read then accepts the
// values that these resources already use, even if the restrict option of cloud.conf forbids the values.
func (in Input) Using(actual tree.Actual) Input {
	in.actual = actual
	return in
}

// HadAddress reports whether the status of a Service proves that the Service has used the address. It ignores the
// LoadBalancerAddress annotation, which users can write.
func HadAddress(service *v1.Service, address string) bool {
	hasAddress := func(i v1.LoadBalancerIngress) bool { return i.IP != "" && ips.Canonical(i.IP) == address }
	return slices.ContainsFunc(service.Status.LoadBalancer.Ingress, hasAddress) || restriction.Stored(service).Has(restriction.FloatingIP(address))
}

// Exemptions returns the ConditionExempt condition, or nil if it would be empty. The condition lists the values that
// the Service is allowed to keep only because it already uses them. It also lists floatingIPs, the addresses that the
// Service keeps despite restrict=addresses in cloud.conf.
func (intent Intent) Exemptions(floatingIPs []string) *metav1.Condition {
	rejected := slices.Concat(intent.allForbiddenValues(), adoption.InvalidValues(&intent.config, intent.manualSettings))
	return intent.exemptions.Condition(rejected, floatingIPs)
}
