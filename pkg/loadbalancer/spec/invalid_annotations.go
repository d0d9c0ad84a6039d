package spec

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// An invalid annotation normally affects only its own setting. The Service is parsed again without the annotation, and
// the setting keeps its current value in the cloud until the user corrects it. For the settings in exposureSettings and
// the lists that follow it, an invalid value has wider effects.

const addressField = "spec.loadBalancerIP"

var (
	// exposureSettings control who can connect and whether traffic is encrypted. An invalid value makes the whole
	// Service invalid.
	exposureSettings = []string{setting.InternalLB, setting.SourceRanges, setting.VipGroups, setting.Class, setting.BalancerID, setting.Protocol, setting.TlsContainer, setting.SniContainers, setting.TlsSecrets}
	// addressSettings select the address. An invalid value blocks the creation of a floating IP or load balancer.
	addressSettings = []string{addressField, setting.BalancerIP, setting.FloatNetworkID, setting.FloatSubnetID, setting.FloatSubnet, setting.FloatSubnetTags}
	// placementSettings select where the load balancer and its members are. An invalid value blocks the creation of a
	// load balancer, because falling back to a default could put it in the wrong place for good, or send clients to the
	// wrong nodes.
	placementSettings = []string{setting.SubnetID, setting.NetworkID, setting.AdditionalSubnetID, setting.PortID, setting.MemberSubnetID, setting.Provider, setting.FlavorID, setting.Zone, setting.NodeSelector}
	// tlsSecuritySettings control the strength of encryption. An invalid value blocks a port that starts or stops
	// using TLS; see checkInvalidTLSAnnotations.
	tlsSecuritySettings = []string{setting.TlsVersions, setting.TlsCiphers, setting.TlsToMembers}
)

// invalidAnnotations maps the keys of invalid annotations to their problems. These settings keep their current values
// while the rest of the Service is applied.
type invalidAnnotations map[string]problem.Problem

// HeldBack returns an error that joins a Problem for each setting that is left unchanged because its value is invalid.
// It returns nil if there is none.
func (intent Intent) HeldBack() error {
	all := problem.Problems(slices.Collect(maps.Values(intent.annotations.invalid)))
	return all.Join()
}

// has reports whether an annotation is invalid. name is either a full key, or the name of a Service-wide annotation
// without Prefix.
func (d invalidAnnotations) has(name string) bool {
	return d[setting.Prefix+name].Key != "" || d[name].Key != ""
}

func (d invalidAnnotations) problemsFor(names []string) []problem.Problem {
	return lists.Map(lists.Filter(names, d.has), func(name string) problem.Problem { return cmp.Or(d[setting.Prefix+name], d[name]) })
}

// serviceWithoutInvalidValues returns a copy of the Service without the invalid values. If the load-balancer-ip
// annotation is invalid, it also clears spec.loadBalancerIP, which must not take effect in the annotation's place.
func (d invalidAnnotations) serviceWithoutInvalidValues(original *v1.Service) *v1.Service {
	service := original.DeepCopy()
	maps.DeleteFunc(service.Annotations, func(key, _ string) bool { return d.has(key) })
	if d.has(addressField) || d.has(setting.BalancerIP) {
		service.Spec.LoadBalancerIP = ""
	}
	if d.has(setting.NodeSelector) {
		service.Annotations[setting.Prefix+setting.NodeSelector] = "" // selects all nodes; skipNewNodesIfSelectorInvalid filters them
	}
	return service
}

// keyOfInvalidAnnotation returns the key of the setting's annotation if its value is invalid, and "" otherwise. If the
// port has a valid per-port annotation, the result is "" even if the Service-wide annotation is invalid.
func (s annotationScope) keyOfInvalidAnnotation(name string) string {
	if len(s.invalid) == 0 {
		return ""
	}
	for _, portRef := range s.portRefs {
		key := setting.PortPrefix + portRef + "." + name
		if s.invalid.has(key) {
			return key
		}
		if s.isSet(setting.ByName[name], key) {
			return ""
		}
	}
	return s.invalid[setting.Prefix+name].Key
}

// canSkipInvalidValue reports whether the rest of the Service can be applied although the value at key is invalid. key
// is an annotation key or a field of the spec. If the result is false, the value makes the whole Service invalid.
func (r *reader) canSkipInvalidValue(in Input, key string) bool {
	_, annotated := in.Service.Annotations[key]
	name := cmp.Or(setting.NameOf(key), key)
	switch {
	case !annotated && key != addressField, slices.Contains(r.blockingKeys, key):
		return false
	case name == setting.InternalLB:
		return in.Config.InternalLB // internal-lb in cloud.conf overrides the annotation
	case name == setting.SourceRanges:
		return len(in.Service.Spec.LoadBalancerSourceRanges) > 0 // the field overrides the annotation
	case name == setting.SubnetID, name == setting.MemberSubnetID:
		return r.hasIngress && !slices.ContainsFunc(in.Nodes, hasAmbiguousAddress)
	case slices.Contains(slices.Concat(addressSettings, placementSettings, tlsSecuritySettings), name):
		return r.hasIngress
	default:
		return !slices.Contains(exposureSettings, name)
	}
}

// keepValuesOfInvalidAnnotations warns about each invalid annotation, and gives its setting the previous value. It
// restores only Service-wide settings; listenerBuilder restores those of the ports.
func (intent *Intent) keepValuesOfInvalidAnnotations(invalid invalidAnnotations) {
	preserved := map[stored.AnnotationKey]string{}
	for key, p := range invalid {
		intent.report.Warn(problem.SettingHeldBack, "%v. Until then, %s", p, describeEffectOfInvalidValue(key))
		if value, found := intent.lastApplied.Annotation(storedAnnotationKey(key)); found {
			preserved[storedAnnotationKey(key)] = value
		}
	}
	intent.applied.AddAnnotations(preserved)
	if invalid.has(setting.KeepFloatingIP) {
		intent.keepFloatingIP = true
	}
	if invalid.has(setting.Tags) {
		// While the tags annotation is invalid, the load balancer keeps its tags: this adds none, and obsoleteTags
		// removes none.
		intent.creation.tags = nil
	}
	for _, name := range lists.Filter(tagAnnotations, invalid.has) {
		intent.addedTags[name], _ = parseTags(string(storedTagsEntry(&intent.lastApplied, name).Value())) // an invalid stored list adds no tags
	}
	if invalid.has(setting.MemberSubnetID) {
		intent.vip.memberSubnetSetting.Value = intent.lastApplied.MemberSubnetID.Value()
		intent.vip.memberSubnet = cmp.Or(intent.lastApplied.MemberSubnetID.Value(), intent.vip.memberSubnet)
	}
	if invalid.has(setting.SubnetID) {
		intent.vip.subnet.Value = cmp.Or(intent.lastApplied.SubnetID.Value(), intent.vip.subnet.Value)
	}
	derived := intent.config.EnableIngressHostname && strings.HasSuffix(intent.publishedIngress.Hostname, intent.config.IngressHostnameSuffix)
	if invalid.has(setting.PublishedHostname) && !derived {
		intent.hostname = intent.publishedIngress.Hostname
	}
	if invalid.has(setting.IpMode) {
		intent.ipMode = intent.publishedIPMode()
	}
}

func describeEffectOfInvalidValue(key string) string {
	switch key {
	case setting.Prefix + setting.KeepFloatingIP:
		return "the floating IP is kept, even if the Service is deleted"
	case setting.Prefix + setting.NodeSelector:
		return "no more nodes are added as members"
	default:
		return "the setting is not changed"
	}
}

// publishedIPMode returns the IP mode in the Service's status, spelled as in the ip-mode annotation, or "".
func (intent *Intent) publishedIPMode() string {
	return strings.ToLower(string(ptr.Deref(intent.publishedIngress.IPMode, "")))
}

// blockCreationIfPlacementInvalid prevents the creation of a load balancer or floating IP while an annotation that
// selects its address or placement is invalid.
func (r *resolver) blockCreationIfPlacementInvalid() {
	invalid, b := r.annotations.invalid, r.facts.Balancer
	addressProblems := invalid.problemsFor(addressSettings)
	switch {
	case b == nil || b.Provisioning == tree.PendingDelete:
		r.report.Problems = slices.Concat(r.report.Problems, addressProblems, invalid.problemsFor(placementSettings))
	case b.Provisioning == tree.Failed: // the new load balancer can copy the other settings from the failed one
		r.report.Problems = append(r.report.Problems, invalid.problemsFor([]string{setting.PortID})...)
	}
	if ip := r.desired.FloatingIP; ip != nil && len(addressProblems) > 0 {
		ip.BlockedReason = addressProblems[0].Error()
	}
}

// skipNewNodesIfSelectorInvalid keeps new nodes from becoming members while the node-selector annotation is invalid.
func (builder *listenerBuilder) skipNewNodesIfSelectorInvalid() {
	if !builder.annotations.invalid.has(setting.NodeSelector) {
		return
	}
	members := sets.New[string]()
	for _, l := range builder.existing.Listeners {
		for _, m := range ptr.Deref(l.Pool, tree.Pool{}).Members {
			members.Insert(m.Address)
		}
	}
	builder.backends = lists.Filter(builder.backends, func(b backend) bool { return members.Has(b.address) })
}

// whitespaceSensitiveKeys are the on/off annotations that kubernetes/cloud-provider-openstack ignores if their value
// has leading or trailing white space.
var whitespaceSensitiveKeys = []string{setting.InternalLB, setting.Prefix + setting.ProxyProtocol, setting.Prefix + setting.ForwardedFor, setting.Prefix + setting.EnableMonitor}

// isIgnoredForWhitespace reports whether an annotation has a value with surrounding white space, such as "true ", that
// has never taken effect because cloud-provider-openstack ignores such values. The annotation must stay ignored after a
// migration: trimming and applying it would change the Service's protocol or remove its public address.
func isIgnoredForWhitespace(in Input, key string) bool {
	text := in.Service.Annotations[key]
	trimmed := strings.TrimSpace(text)
	padded := text != trimmed && trimmed != "" && slices.Contains(whitespaceSensitiveKeys, key)
	if !padded || len(in.Service.Status.LoadBalancer.Ingress) == 0 {
		return false
	}
	if key == setting.InternalLB && (trimmed != "true" || !isPublicIP(ShownAddress(in.Service))) {
		return false
	}
	return in.lastApplied().WasIgnoredForWhitespace(key, storedAnnotationKey(key))
}

func isPublicIP(text string) bool {
	address, err := netip.ParseAddr(text)
	return err == nil && !address.IsPrivate()
}

// buildStillPublicWarning returns a warning if the Service is still public because its
// openstack-internal-load-balancer annotation is invalid. Otherwise it returns nil.
func (intent *Intent) buildStillPublicWarning(actual tree.Actual) []problem.Notice {
	invalid := lists.First(intent.annotations.Problems, func(p problem.Problem) bool { return p.Key == setting.InternalLB })
	if invalid == nil || actual.Balancer == nil {
		return nil
	}
	floating := lists.Map(lists.Filter(actual.FloatingIPs, actual.Balancer.Behind), func(f tree.FloatingIP) string { return f.Address })
	vips := lists.Map(actual.Balancer.VIPs(), func(vip tree.VIP) string { return vip.Address })
	address := cmp.Or(append(floating, lists.Filter(vips, isPublicIP)...)...)
	if address == "" {
		return nil
	}
	return []problem.Notice{{Reason: problem.SettingHeldBack, Message: fmt.Sprintf("%v. The Service is currently public at %s, and new ports are not added until this is fixed", *invalid, address)}}
}
