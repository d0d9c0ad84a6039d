package spec

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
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
	exposureSettings = []string{setting.InternalLB, setting.SourceRanges, setting.VIPGroups, setting.Class, setting.BalancerID, setting.Protocol, setting.TLSContainer, setting.SNIContainers, setting.TLSSecrets}
	// addressSettings select the address. An invalid value blocks the creation of a floating IP or load balancer.
	addressSettings = []string{addressField, setting.BalancerIP, setting.FloatNetworkID, setting.FloatSubnetID, setting.FloatSubnet, setting.FloatSubnetTags}
	// placementSettings select where the load balancer and its members are. An invalid value blocks the creation of a
	// load balancer, because falling back to a default could put it in the wrong place for good, or send clients to the
	// wrong nodes.
	placementSettings = []string{setting.SubnetID, setting.NetworkID, setting.AdditionalSubnetID, setting.PortID, setting.MemberSubnetID, setting.Provider, setting.FlavorID, setting.Zone, setting.NodeSelector}
	// tlsSecuritySettings control the strength of encryption. An invalid value blocks a port that starts or stops
	// using TLS; see kept.Merger.Merge.
	tlsSecuritySettings = setting.Names(func(row *setting.Row) bool { return row.Importance == setting.Protective })
)

// HeldBack returns an error that joins a Problem for each setting that is left unchanged because its value is invalid.
// It returns nil if there is none.
func (intent Intent) HeldBack() error {
	all := problem.Problems(slices.Collect(maps.Values(intent.annotations.Invalid)))
	return all.Join()
}

// serviceWithoutInvalidValues returns a copy of the Service without the invalid values. If the load-balancer-ip
// annotation is invalid, it also clears spec.loadBalancerIP, which must not take effect in the annotation's place.
func serviceWithoutInvalidValues(original *v1.Service, invalid annotation.Invalid) *v1.Service {
	service := original.DeepCopy()
	maps.DeleteFunc(service.Annotations, func(key, _ string) bool { return invalid.Has(key) })
	if invalid.Has(addressField) || invalid.Has(setting.BalancerIP) {
		service.Spec.LoadBalancerIP = ""
	}
	if invalid.Has(setting.NodeSelector) {
		service.Annotations[setting.Prefix+setting.NodeSelector] = "" // selects all nodes; members.Assign filters them
	}
	return service
}

// canSkipInvalidValue reports whether the rest of the Service can be applied although the value at key is invalid. key
// is an annotation key or a field of the spec. If the result is false, the value makes the whole Service invalid.
func (r *reader) canSkipInvalidValue(in Input, key string) bool {
	_, annotated := in.Service.Annotations[key]
	name := cmp.Or(setting.NameOf(key), key)
	switch {
	case !annotated && key != addressField, r.Blocks(key):
		return false
	case name == setting.InternalLB:
		return in.Config.InternalLB // internal-lb in cloud.conf overrides the annotation
	case name == setting.SourceRanges:
		return len(in.Service.Spec.LoadBalancerSourceRanges) > 0 // the field overrides the annotation
	case name == setting.SubnetID, name == setting.MemberSubnetID:
		return r.HasIngress && !slices.ContainsFunc(in.Nodes, hasAmbiguousAddress)
	case slices.Contains(slices.Concat(addressSettings, placementSettings, tlsSecuritySettings), name):
		return r.HasIngress
	default:
		return !slices.Contains(exposureSettings, name)
	}
}

// keepValuesOfInvalidAnnotations warns about each invalid annotation, and gives its setting the previous value. It
// restores only Service-wide settings; package kept restores those of the ports.
func (intent *Intent) keepValuesOfInvalidAnnotations(invalid annotation.Invalid) {
	preserved := map[stored.AnnotationKey]string{}
	for key, p := range invalid {
		intent.report.Warn(problem.SettingHeldBack, "%v. Until then, %s", p, describeEffectOfInvalidValue(key))
		if value, found := intent.lastApplied.Annotation(annotation.StoredKey(key)); found {
			preserved[annotation.StoredKey(key)] = value
		}
	}
	intent.applied.AddAnnotations(preserved)
	if invalid.Has(setting.KeepFloatingIP) {
		intent.keepFloatingIP = true
	}
	if invalid.Has(setting.Tags) {
		// While the tags annotation is invalid, the load balancer keeps its tags: this adds none, and obsoleteTags
		// removes none.
		intent.creation.tags = nil
	}
	for _, name := range lists.Filter(tagAnnotations, invalid.Has) {
		intent.addedTags[name], _ = parseTags(string(storedTagsEntry(&intent.lastApplied, name).Value())) // an invalid stored list adds no tags
	}
	if invalid.Has(setting.MemberSubnetID) {
		intent.members.SubnetSetting.Value = intent.lastApplied.MemberSubnetID.Value()
		intent.members.SubnetID = cmp.Or(intent.lastApplied.MemberSubnetID.Value(), intent.members.SubnetID)
	}
	if invalid.Has(setting.SubnetID) {
		intent.address.VIP.Subnet.Value = cmp.Or(intent.lastApplied.SubnetID.Value(), intent.address.VIP.Subnet.Value)
	}
	derived := intent.config.EnableIngressHostname && strings.HasSuffix(intent.publishedIngress.Hostname, intent.config.IngressHostnameSuffix)
	if invalid.Has(setting.PublishedHostname) && !derived {
		intent.hostname = intent.publishedIngress.Hostname
	}
	if invalid.Has(setting.IPMode) {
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
	return in.lastApplied().WasIgnoredForWhitespace(key, annotation.StoredKey(key))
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
