package spec

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/facts"
	"underlay/pkg/loadbalancer/spec/internal/ips"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// restrictionAdvice tells users the alternative to an annotation that the restrict option of cloud.conf forbids.
var restrictionAdvice = map[config.Restriction]string{
	config.RestrictCertificates: "specify a Secret with tls-secrets",
	config.RestrictCloudIDs:     "remove it, or choose a class of cloud.conf with the annotation class",
}

func notAllowedMessage(by config.Restriction) string {
	return "is not allowed in this cluster (restrict=" + string(by) + " in cloud.conf)"
}

// floatingSubnetAnnotations select the subnet of a new floating IP. The restrict option of cloud.conf allows them on a
// Service that already has a floating IP, because they do not affect that address.
var floatingSubnetAnnotations = []string{setting.FloatSubnetID, setting.FloatSubnet, setting.FloatSubnetTags}

// splitSettingValues splits a setting's value into items that can be compared with the values in the cloud.
func splitSettingValues(name, value string) []settingValue {
	items := []string{strings.TrimSpace(value)}
	if name == setting.SniContainers || name == setting.VipGroups {
		items = setting.SplitCommas(value)
	}
	return lists.Map(items, func(item string) settingValue {
		if name == setting.TlsContainer || name == setting.SniContainers {
			return settingValue{exemptCertificate, item}
		}
		id, _ := config.ParseUUID(item)
		return settingValue{name, cmp.Or(id, item)}
	})
}

// forbiddenValues returns the items of a setting's value that the restrict option of cloud.conf forbids. This includes
// items that the Service is allowed to keep because it already uses them (see the exemptions type).
func forbiddenValues(conf *config.LoadBalancer, name, value string) []settingValue {
	by := setting.ByName[name].Restriction()
	if by == "" || !conf.Restricts(by) || strings.TrimSpace(value) == "" { // an empty value refers to no cloud resource
		return nil
	}
	return splitSettingValues(name, value)
}

// allows reports whether cloud.conf permits the value, or the Service already uses it.
func (e exemptions) allows(conf *config.LoadBalancer, name, value string) bool {
	return e.hasAll(forbiddenValues(conf, name, value))
}

// allForbiddenValues returns the values that the restrict option of cloud.conf forbids, from the Service's annotations
// and from the values that are saved in its load-balancer-settings annotation.
func (intent *Intent) allForbiddenValues() (all []settingValue) {
	for key, value := range intent.annotations.rawValues {
		all = append(all, forbiddenValues(&intent.config, setting.NameOf(key), value)...)
	}
	for _, group := range intent.manualSettings.GroupByNameAndValue() {
		all = append(all, forbiddenValues(&intent.config, group.Name, group.Value)...)
	}
	if previous := intent.lastApplied.SubnetID.Value(); previous != intent.vip.subnet.Value { // previousVIPSubnet may reuse this subnet
		all = append(all, forbiddenValues(&intent.config, setting.SubnetID, previous)...)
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
		if ref := lists.First(l.Settings.Refs(), r.forbidsCertificate); ref != nil {
			r.report.Reject("port "+l.Key().String(), *ref, notAllowedMessage(config.RestrictCertificates), restrictionAdvice[config.RestrictCertificates])
			l.Settings.DefaultTLSContainerRef, l.Settings.SNIContainerRefs = nil, nil
		}
	}
	ip := r.desired.FloatingIP
	byClass := r.floating.subnets == subnetSelector{r.class.FloatingSubnetID, r.class.FloatingSubnet, r.class.FloatingSubnetTags}
	if ip == nil || byClass || r.exemptions.hasFloatingIP && ip.Address == "" {
		return
	}
	for _, name := range floatingSubnetAnnotations {
		if requested := r.annotations.text(name, ""); len(forbiddenValues(&r.config, name, requested.Value)) > 0 {
			ip.BlockedReason = problem.Problem{Key: requested.Key, Value: requested.Value, Message: notAllowedMessage(config.RestrictCloudIDs), Advice: restrictionAdvice[config.RestrictCloudIDs]}.Error()
		}
	}
}

// forbidsCertificate reports whether the restrict option of cloud.conf forbids a certificate reference. Certificates
// from the Service's Secrets and from cloud.conf are always allowed.
func (r *resolver) forbidsCertificate(ref string) bool {
	if ref == r.config.DefaultTLSContainerRef || tree.IsPendingRef(ref) {
		return false
	}
	isOfSecret := func(c facts.Certificate) bool { return c.Ref == ref }
	return !r.exemptions.allows(&r.config, setting.TlsContainer, ref) && !slices.ContainsFunc(slices.Collect(maps.Values(r.facts.Certificates)), isOfSecret)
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
