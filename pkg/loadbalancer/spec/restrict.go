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
	"underlay/pkg/loadbalancer/tree"
)

// Restriction returns the value of restrict that refuses the annotation, or "". load-balancer-id has none: the
// controller writes it too.
func (a Annotation) Restriction() config.Restriction {
	switch {
	case a.Name == tlsContainer, a.Name == sniContainers:
		return config.RestrictCertificates
	case a.Kind == UUID && a.Name != balancerID, a.Kind == UUIDs, a.Name == floatSubnet, a.Name == floatSubnetTags, a.Name == zone:
		return config.RestrictCloudIDs
	}
	return ""
}

// restrictionAdvice says what to write in place of an annotation that restrict refuses.
var restrictionAdvice = map[config.Restriction]string{
	config.RestrictCertificates: "specify a Secret with tls-secrets",
	config.RestrictCloudIDs:     "remove it, or choose a class of cloud.conf with the annotation class",
}

func notAllowed(by config.Restriction) string {
	return "is not allowed in this cluster (restrict=" + string(by) + " in cloud.conf)"
}

// floatingSelectors choose the subnet of a new floating IP. They are no obstacle to a Service that needs none.
var floatingSelectors = []string{floatSubnetID, floatSubnet, floatSubnetTags}

// valuesOf returns the values in the text of an annotation or a note, as the cloud would show them.
func valuesOf(name, value string) []exemption {
	items := []string{strings.TrimSpace(value)}
	if name == sniContainers || name == vipGroups {
		items = split(value)
	}
	return lists.Map(items, func(item string) exemption {
		if name == tlsContainer || name == sniContainers {
			return exemption{exemptCertificate, item}
		}
		id, _ := config.ParseUUID(item)
		return exemption{name, cmp.Or(id, item)}
	})
}

// restrictedIn returns the values in the text of an annotation or a note that restrict does not let a Service choose.
func restrictedIn(conf *config.LoadBalancer, name, value string) []exemption {
	by := declared[name].Restriction()
	if by == "" || !conf.Restricts(by) || strings.TrimSpace(value) == "" { // an empty value names nothing
		return nil
	}
	return valuesOf(name, value)
}

// allows reports whether restrict lets the Service have a value, wherever that comes from.
func (e exemptions) allows(conf *config.LoadBalancer, name, value string) bool {
	return e.hasAll(restrictedIn(conf, name, value))
}

// restrictedValues returns all that the Service asks for, by an annotation or by its stored settings, and may only have as
// an exemption.
func (intent *Intent) restrictedValues() (all []exemption) {
	for key, value := range intent.annotations.texts {
		all = append(all, restrictedIn(&intent.config, nameOf(key), value)...)
	}
	for _, group := range intent.notes.Grouped() {
		all = append(all, restrictedIn(&intent.config, group.Name, group.Value)...)
	}
	if former := intent.lastApplied.SubnetID.Value(); former != intent.vip.subnet.value { // see formerSubnet
		all = append(all, restrictedIn(&intent.config, subnetID, former)...)
	}
	return all
}

// checkRestrictions checks the desired state against restrict, and takes out what is not allowed. Annotations have
// passed the same test in screen, so that a refused one has no effect on the members either.
func (r *resolver) checkRestrictions() {
	for _, l := range lists.Pointers(r.desired.Balancer.Listeners) {
		if ref := lists.First(l.Settings.Refs(), r.forbidsCertificate); ref != nil {
			r.reject("port "+l.Key().String(), *ref, notAllowed(config.RestrictCertificates), restrictionAdvice[config.RestrictCertificates])
			l.Settings.DefaultTLSContainerRef, l.Settings.SNIContainerRefs = nil, nil
		}
	}
	ip := r.desired.FloatingIP
	byClass := r.floating.subnets == selector{r.class.FloatingSubnetID, r.class.FloatingSubnet, r.class.FloatingSubnetTags}
	if ip == nil || byClass || r.exemptions.hasFloatingIP && ip.Address == "" {
		return
	}
	for _, name := range floatingSelectors {
		if asked := r.annotations.text(name, ""); len(restrictedIn(&r.config, name, asked.value)) > 0 {
			ip.BlockedReason = Problem{asked.key, asked.value, notAllowed(config.RestrictCloudIDs), restrictionAdvice[config.RestrictCloudIDs]}.Error()
		}
	}
}

// forbidsCertificate reports whether restrict refuses a reference. It allows those of the Service's Secrets and of cloud.conf.
func (r *resolver) forbidsCertificate(ref string) bool {
	if ref == r.config.DefaultTLSContainerRef || tree.IsPendingRef(ref) {
		return false
	}
	isOfSecret := func(c Certificate) bool { return c.Ref == ref }
	return !r.exemptions.allows(&r.config, tlsContainer, ref) && !slices.ContainsFunc(slices.Collect(maps.Values(r.facts.Certificates)), isOfSecret)
}

// endpoints returns the Service's endpoints. With restrict=members, those whose address is neither in a pod CIDR nor
// that of a node are left out, with a notice.
func (intent *Intent) endpoints(in Input) []*discovery.EndpointSlice {
	if !in.Config.Restricts(config.RestrictMembers) || !UsesPodMembers(in.Service) {
		return in.Endpoints
	}
	inside := insideCluster(in)
	var all []*discovery.EndpointSlice
	var outside []string
	for _, original := range in.Endpoints {
		s := *original
		s.Endpoints = slices.DeleteFunc(slices.Clone(s.Endpoints), func(e discovery.Endpoint) bool {
			if p, serves := newPod(&e, 0); serves && !inside(p.Address) {
				outside = append(outside, p.Address)
				return true
			}
			return false
		})
		all = append(all, &s)
	}
	if len(outside) > 0 {
		intent.notice(EndpointsLeftOut, "endpoints that are neither in a pod CIDR nor node addresses receive no traffic (restrict=members in cloud.conf): %s",
			text.Short(strings.Join(lists.Unique(outside), ", ")))
	}
	return all
}

// insideCluster returns the test for a canonical address. The pod CIDRs are --cluster-cidr and those of the nodes.
func insideCluster(in Input) func(address string) bool {
	ofNodes, cidrs := NodeAddresses(in.Nodes, v1.NodeInternalIP, v1.NodeExternalIP), slices.Clone(in.ClusterCIDRs)
	for _, n := range in.Nodes {
		if own, err := parsePrefixes(n.Spec.PodCIDRs); err == nil {
			cidrs = append(cidrs, own...)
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
		return ofNodes[text] || err == nil && address.Zone() == "" && slices.ContainsFunc(lengths, within)
	}
}
