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

// A value that cannot be read holds back only its own setting: the Service is read again without it, and the setting
// stays as the cloud has it. The exceptions are in the lists below.

// SettingHeldBack is the reason of the notice about such a value.
var SettingHeldBack = warning(telemetry.Event{Reason: "SettingHeldBack",
	Meaning: "An annotation has an invalid value, so its setting is not changed. A new port gets the value of the other ports, and a new load balancer gets the default. Other changes are applied, unless the annotation controls access.",
	Advice:  "Correct or remove the annotation. The new value takes effect immediately, so check that the pods expect it, especially for `proxy-protocol`."})

const addressField = "spec.loadBalancerIP"

var (
	// decideExposure say who can connect, or whether traffic is encrypted. They hold back the whole Service.
	decideExposure = []string{internalLB, sourceRanges, vipGroups, class, balancerID, protocol, tlsContainer, sniContainers, tlsSecrets}
	// chooseAddress hold back a new floating IP, and a new load balancer.
	chooseAddress = []string{addressField, balancerIP, floatNetworkID, floatSubnetID, floatSubnet, floatSubnetTags}
	// choosePlace hold back a new load balancer: a guess could not be undone, or would send clients to the wrong nodes.
	choosePlace = []string{subnetID, networkID, additionalID, portID, memberSubnetID, provider, flavorID, zone, nodeSelector}
	// protectTLS hold back a new port that cannot take them from another.
	protectTLS = []string{tlsVersions, tlsCiphers, tlsToMembers}
)

// heldBack are the problems of the values that are held back, by key.
type heldBack map[string]Problem

// HeldBack joins a Problem for each value that is held back; nil if there is none.
func (intent Intent) HeldBack() error {
	all := problems(slices.Collect(maps.Values(intent.annotations.held)))
	return all.join()
}

// has reports whether a setting of the whole Service is held back.
func (h heldBack) has(name string) bool { return h[Prefix+name].Key != "" || h[name].Key != "" }

// among returns the problems of these settings of the whole Service.
func (h heldBack) among(names []string) []Problem {
	return lists.Map(lists.Filter(names, h.has), func(name string) Problem { return cmp.Or(h[Prefix+name], h[name]) })
}

// removeFrom returns the Service without the values. The two ways to ask for an address go together: the field must not
// take effect in place of the annotation.
func (h heldBack) removeFrom(original *v1.Service) *v1.Service {
	service := original.DeepCopy()
	maps.DeleteFunc(service.Annotations, func(key, _ string) bool { return h.has(key) })
	if h.has(addressField) || h.has(balancerIP) {
		service.Spec.LoadBalancerIP = ""
	}
	if h.has(nodeSelector) {
		service.Annotations[Prefix+nodeSelector] = "" // holdBackNodes chooses among all
	}
	return service
}

// heldKey returns the key of the value that is held back and would decide a setting here, or "".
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

// mayHold reports whether the problem at a key holds back only its own setting.
func (r *reader) mayHold(in Input, key string) bool {
	_, annotated := in.Service.Annotations[key]
	name := cmp.Or(nameOf(key), key)
	switch {
	case !annotated && key != addressField, slices.Contains(r.refused, key):
		return false
	case name == internalLB:
		return in.Config.InternalLB // which overrides it
	case name == sourceRanges:
		return len(in.Service.Spec.LoadBalancerSourceRanges) > 0 // likewise
	case name == subnetID, name == memberSubnetID:
		return r.served && !slices.ContainsFunc(in.Nodes, ambiguous)
	case slices.Contains(slices.Concat(chooseAddress, choosePlace, protectTLS), name):
		return r.served
	default:
		return !slices.Contains(decideExposure, name)
	}
}

// holdBack adds a notice for each value that is held back, and keeps the settings whose present state the Service
// itself shows. For those of ports, see keeper.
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
		intent.creation.tags = nil // none is added, and obsoleteTags removes none
	}
	for _, name := range lists.Filter(tagLists, held.has) {
		intent.addedTags[name], _ = parseTags(string(tagsEntry(&intent.lastApplied, name).Value())) // an entry that was tampered with adds none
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

// shownMode is the IP mode in the Service's status as a value of the annotation, or "".
func (intent *Intent) shownMode() string {
	return strings.ToLower(string(ptr.Deref(intent.shownIngress.IPMode, "")))
}

// holdBackCreation refuses to create a load balancer or a floating IP while it is not known where.
func (r *resolver) holdBackCreation() {
	held, b := r.annotations.held, r.facts.Balancer
	ofAddress := held.among(chooseAddress)
	switch {
	case b == nil || b.Provisioning == tree.PendingDelete:
		r.problems = slices.Concat(r.problems, ofAddress, held.among(choosePlace))
	case b.Provisioning == tree.Failed: // a replacement takes all else from the load balancer
		r.problems = append(r.problems, held.among([]string{portID})...)
	}
	if ip := r.desired.FloatingIP; ip != nil && len(ofAddress) > 0 {
		ip.BlockedReason = ofAddress[0].Error()
	}
}

// holdBackNodes keeps only the backends that are members now, while the node selector is held back.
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

// paddingMatters are the switches that kubernetes/cloud-provider-openstack ignores with white space around them.
var paddingMatters = []string{internalLB, Prefix + proxyProtocol, Prefix + forwardedFor, Prefix + enableMonitor}

// ignoredPadding reports whether an annotation is such a switch, and has had no effect since before the adoption. To apply
// it in the move would change the Service's protocol or take its public address.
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

// publicNotice says that a Service is public, if it is and its internal annotation cannot be read.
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
