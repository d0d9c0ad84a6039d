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
	"underlay/internal/telemetry"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/tree"
)

// An invalid annotation value normally affects only its own setting, which is then deferred: the Service is parsed
// again without the annotation, and the setting keeps its current value in the cloud until the user corrects it. The
// lists in this file contain the settings for which an invalid value blocks more.

// SettingHeldBack is the reason of the notice that a setting is left unchanged because its annotation is invalid.
var SettingHeldBack = warning(telemetry.Event{Reason: "SettingHeldBack",
	Meaning: "An annotation has an invalid value, so its setting is not changed. A new port gets the value of the other ports, and a new load balancer gets the default. Other changes are applied, unless the annotation controls access.",
	Advice:  "Correct or remove the annotation. The new value takes effect immediately, so check that the pods expect it, especially for `proxy-protocol`."})

const addressField = "spec.loadBalancerIP"

var (
	// exposureSettings control who can connect and whether traffic is encrypted. An invalid value makes the whole
	// Service invalid.
	decideExposure = []string{internalLB, sourceRanges, vipGroups, class, balancerID, protocol, tlsContainer, sniContainers, tlsSecrets}
	// addressSettings select the address. An invalid value blocks the creation of a floating IP or load balancer.
	chooseAddress = []string{addressField, balancerIP, floatNetworkID, floatSubnetID, floatSubnet, floatSubnetTags}
	// placementSettings select where the load balancer and its members are. An invalid value blocks the creation of a
	// load balancer, because a wrong guess could not be undone, or would send clients to the wrong nodes.
	choosePlace = []string{subnetID, networkID, additionalID, portID, memberSubnetID, provider, flavorID, zone, nodeSelector}
	// tlsSecuritySettings control the strength of encryption. An invalid value blocks a new port, unless the port can
	// copy the setting from an existing port.
	protectTLS = []string{tlsVersions, tlsCiphers, tlsToMembers}
)

// deferredSettings maps the keys of invalid annotations to their problems. These settings keep their current values
// while the rest of the Service is applied.
type heldBack map[string]Problem

// HeldBack returns an error that joins a Problem for each setting that is left unchanged because its value is invalid.
// It returns nil if there is none.
func (intent Intent) HeldBack() error {
	all := problems(slices.Collect(maps.Values(intent.annotations.held)))
	return all.join()
}

// has reports whether a setting is deferred. name is the name of a Service-wide annotation, or a full key.
func (h heldBack) has(name string) bool { return h[Prefix+name].Key != "" || h[name].Key != "" }

// problemsFor returns the problems of the given Service-wide settings, skipping settings that are not deferred.
func (h heldBack) among(names []string) []Problem {
	return lists.Map(lists.Filter(names, h.has), func(name string) Problem { return cmp.Or(h[Prefix+name], h[name]) })
}

// removeFrom returns a copy of the Service without the invalid values. If the load-balancer-ip annotation is invalid,
// it also clears spec.loadBalancerIP, which must not take effect in the annotation's place.
func (h heldBack) removeFrom(original *v1.Service) *v1.Service {
	service := original.DeepCopy()
	maps.DeleteFunc(service.Annotations, func(key, _ string) bool { return h.has(key) })
	if h.has(addressField) || h.has(balancerIP) {
		service.Spec.LoadBalancerIP = ""
	}
	if h.has(nodeSelector) {
		service.Annotations[Prefix+nodeSelector] = "" // selects all nodes; skipNewNodesIfSelectorInvalid filters them
	}
	return service
}

// deferredKey returns the key of the invalid annotation that would otherwise determine the setting in this scope, or
// "".
func (s scope) heldKey(name string) string {
	if len(s.held) == 0 {
		return ""
	}
	for _, token := range s.tokens {
		key := portPrefix + token + "." + name
		if s.held.has(key) {
			return key
		}
		if s.has(declared[name], key) {
			return ""
		}
	}
	return s.held[Prefix+name].Key
}

// canDefer reports whether an invalid value at the key can be skipped while the rest of the Service is applied.
func (r *reader) mayHold(in Input, key string) bool {
	_, annotated := in.Service.Annotations[key]
	name := cmp.Or(nameOf(key), key)
	switch {
	case !annotated && key != addressField, slices.Contains(r.refused, key):
		return false
	case name == internalLB:
		return in.Config.InternalLB // internal-lb in cloud.conf overrides the annotation
	case name == sourceRanges:
		return len(in.Service.Spec.LoadBalancerSourceRanges) > 0 // the field overrides the annotation
	case name == subnetID, name == memberSubnetID:
		return r.served && !slices.ContainsFunc(in.Nodes, ambiguous)
	case slices.Contains(slices.Concat(chooseAddress, choosePlace, protectTLS), name):
		return r.served
	default:
		return !slices.Contains(decideExposure, name)
	}
}

// preserveDeferredSettings adds a notice for each invalid annotation, and restores the previous values of Service-wide
// settings from the Service's status and settings annotation. listenerBuilder preserves the settings of ports.
func (intent *Intent) holdBack(held heldBack) {
	kept := map[stored.AnnotationKey]string{}
	for key, p := range held {
		intent.notice(SettingHeldBack, "%v. Until then, %s", p, heldEffect(key))
		if value, found := intent.lastApplied.Annotation(storedKey(key)); found {
			kept[storedKey(key)] = value
		}
	}
	intent.applied.AddAnnotations(kept)
	if held.has(keepFloatingIP) {
		intent.keepFloatingIP = true
	}
	if held.has(tags) {
		intent.creation.tags = nil // no tag is added, and obsoleteTags removes none
	}
	for _, name := range lists.Filter(tagLists, held.has) {
		intent.addedTags[name], _ = parseTags(string(tagsEntry(&intent.lastApplied, name).Value())) // an invalid stored list adds no tags
	}
	if held.has(memberSubnetID) {
		intent.vip.memberSetting.value = intent.lastApplied.MemberSubnetID.Value()
		intent.vip.memberSubnet = cmp.Or(intent.lastApplied.MemberSubnetID.Value(), intent.vip.memberSubnet)
	}
	if held.has(subnetID) {
		intent.vip.subnet.value = cmp.Or(intent.lastApplied.SubnetID.Value(), intent.vip.subnet.value)
	}
	derived := intent.config.EnableIngressHostname && strings.HasSuffix(intent.shownIngress.Hostname, intent.config.IngressHostnameSuffix)
	if held.has(hostname) && !derived {
		intent.hostname = intent.shownIngress.Hostname
	}
	if held.has(ipMode) {
		intent.ipMode = intent.shownMode()
	}
}

func heldEffect(key string) string {
	switch key {
	case Prefix + keepFloatingIP:
		return "the floating IP is kept, even if the Service is deleted"
	case Prefix + nodeSelector:
		return "no more nodes are added as members"
	default:
		return "the setting is not changed"
	}
}

// publishedIPMode returns the IP mode in the Service's status, spelled as in the ip-mode annotation, or "".
func (intent *Intent) shownMode() string {
	return strings.ToLower(string(ptr.Deref(intent.shownIngress.IPMode, "")))
}

// blockCreationIfDeferred prevents the creation of a load balancer or floating IP while an annotation that selects its
// address or placement is invalid.
func (r *resolver) holdBackCreation() {
	held, b := r.annotations.held, r.facts.Balancer
	ofAddress := held.among(chooseAddress)
	switch {
	case b == nil || b.Provisioning == tree.PendingDelete:
		r.problems = slices.Concat(r.problems, ofAddress, held.among(choosePlace))
	case b.Provisioning == tree.Failed: // a replacement copies the other settings from the failed load balancer
		r.problems = append(r.problems, held.among([]string{portID})...)
	}
	if ip := r.desired.FloatingIP; ip != nil && len(ofAddress) > 0 {
		ip.BlockedReason = ofAddress[0].Error()
	}
}

// skipNewNodesIfSelectorInvalid drops the backends that are not yet members if the node-selector annotation is invalid.
func (k *keeper) holdBackNodes() {
	if !k.annotations.held.has(nodeSelector) {
		return
	}
	members := sets.New[string]()
	for _, l := range k.existing {
		for _, m := range ptr.Deref(l.Pool, tree.Pool{}).Members {
			members.Insert(m.Address)
		}
	}
	k.backends = lists.Filter(k.backends, func(b backend) bool { return members.Has(b.address) })
}

// whitespaceSensitiveKeys are the on/off annotations that kubernetes/cloud-provider-openstack ignores if their value
// has leading or trailing white space.
var paddingMatters = []string{internalLB, Prefix + proxyProtocol, Prefix + forwardedFor, Prefix + enableMonitor}

// isIgnoredForWhitespace reports whether kubernetes/cloud-provider-openstack ignored the annotation because of white
// space around its value, and Underlay has not applied it since. Applying it at adoption would change the Service's
// protocol or remove its public address.
func ignoredPadding(in Input, key string) bool {
	text := in.Service.Annotations[key]
	trimmed := strings.TrimSpace(text)
	padded := text != trimmed && trimmed != "" && slices.Contains(paddingMatters, key)
	if !padded || len(in.Service.Status.LoadBalancer.Ingress) == 0 {
		return false
	}
	if key == internalLB && (trimmed != "true" || !isPublic(ShownAddress(in.Service))) {
		return false
	}
	return in.lastApplied().NeverAppliedPadded(key, storedKey(key))
}

func isPublic(text string) bool {
	address, err := netip.ParseAddr(text)
	return err == nil && !address.IsPrivate()
}

// invalidInternalNotice returns a notice if the annotation that makes the Service internal is invalid and the Service
// currently has a public address.
func (intent *Intent) publicNotice(actual tree.Actual) []Notice {
	unread := lists.First(intent.annotations.problems, func(p Problem) bool { return p.Key == internalLB })
	if unread == nil || actual.Balancer == nil {
		return nil
	}
	floating := lists.Map(lists.Filter(actual.FloatingIPs, actual.Balancer.Behind), func(f tree.FloatingIP) string { return f.Address })
	own := lists.Map(actual.Balancer.VIPs(), func(vip tree.VIP) string { return vip.Address })
	address := cmp.Or(append(floating, lists.Filter(own, isPublic)...)...)
	if address == "" {
		return nil
	}
	return []Notice{{Reason: SettingHeldBack, Message: fmt.Sprintf("%v. The Service is currently public at %s, and new ports are not added until this is fixed", *unread, address)}}
}
