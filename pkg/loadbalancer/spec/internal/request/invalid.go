package request

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/spec/internal/problem"
)

// An invalid annotation normally affects only its own setting. The Service is parsed again without the annotation, and
// the setting keeps its current value in the cloud until the user corrects it. For the settings in exposureSettings and
// the lists that follow it, an invalid value has wider effects.

const addressField = "spec.loadBalancerIP"

var (
	// exposureSettings control who can connect and whether traffic is encrypted. An invalid value makes the whole
	// Service invalid.
	exposureSettings = []string{setting.InternalLB, setting.SourceRanges, setting.VIPGroups, setting.Class, setting.BalancerID, setting.Protocol, setting.TLSContainer, setting.SNIContainers, setting.TLSSecrets}
	// AddressSettings select the address. An invalid value blocks the creation of a floating IP or load balancer.
	AddressSettings = []string{addressField, setting.BalancerIP, setting.FloatNetworkID, setting.FloatSubnetID, setting.FloatSubnet, setting.FloatSubnetTags}
	// PlacementSettings select where the load balancer and its members are. An invalid value blocks the creation of a
	// load balancer, because falling back to a default could put it in the wrong place for good, or send clients to the
	// wrong nodes.
	PlacementSettings = []string{setting.SubnetID, setting.NetworkID, setting.AdditionalSubnetID, setting.PortID, setting.MemberSubnetID, setting.Provider, setting.FlavorID, setting.Zone, setting.NodeSelector}
)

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
		return r.HasIngress && !slices.ContainsFunc(in.Nodes, HasAmbiguousAddress)
	case slices.Contains(slices.Concat(AddressSettings, PlacementSettings, setting.ProtectiveNames()), name):
		return r.HasIngress
	default:
		return !slices.Contains(exposureSettings, name)
	}
}

// keepValuesOfInvalidAnnotations warns about each invalid annotation, and gives its setting the previous value. It
// restores only Service-wide settings; packages kept and tags restore the others.
func (r *Request) keepValuesOfInvalidAnnotations() (report problem.Report) {
	invalid, last := r.Annotations.Invalid, &r.Annotations.LastApplied
	preserved := map[stored.AnnotationKey]string{}
	for key, p := range invalid {
		report.Warn(problem.SettingHeldBack, "%v. Until then, %s", p, describeEffectOfInvalidValue(key))
		if value, found := last.Annotation(annotation.StoredKey(key)); found {
			preserved[annotation.StoredKey(key)] = value
		}
	}
	r.Record.AddAnnotations(preserved)
	if invalid.Has(setting.KeepFloatingIP) {
		r.KeepFloatingIP = true
	}
	if invalid.Has(setting.MemberSubnetID) {
		r.Members.SubnetSetting.Value = last.MemberSubnetID.Value()
		r.Members.SubnetID = cmp.Or(last.MemberSubnetID.Value(), r.Members.SubnetID)
	}
	if invalid.Has(setting.SubnetID) {
		r.Address.VIP.Subnet.Value = cmp.Or(last.SubnetID.Value(), r.Address.VIP.Subnet.Value)
	}
	hasSuffix := strings.HasSuffix(r.PublishedIngress.Hostname, r.Config.IngressHostnameSuffix)
	if invalid.Has(setting.IngressHostname) && (hasSuffix || r.PublishedIngress.IP != "") {
		r.IngressHostname = r.PublishedIngress.IP == ""
	}
	if derived := r.IngressHostname && hasSuffix; invalid.Has(setting.PublishedHostname) && !derived {
		r.Hostname = r.PublishedIngress.Hostname
	}
	if invalid.Has(setting.IPMode) {
		r.IPMode = r.PublishedIPMode()
	}
	return report
}

// PublishedIPMode returns the IP mode in the Service's status, spelled as in the ip-mode annotation, or "".
func (r *Request) PublishedIPMode() string {
	return strings.ToLower(string(ptr.Deref(r.PublishedIngress.IPMode, "")))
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
	if key == setting.InternalLB && (trimmed != "true" || !IsPublicIP(PublishedAddresses(in.Service)[v1.IPv4Protocol])) {
		return false
	}
	return LastApplied(in).WasIgnoredForWhitespace(key, annotation.StoredKey(key))
}

// IsPublicIP reports whether text is an IP address outside the private ranges.
func IsPublicIP(text string) bool {
	address, err := netip.ParseAddr(text)
	return err == nil && !address.IsPrivate()
}
