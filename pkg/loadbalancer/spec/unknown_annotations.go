package spec

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/tree"
)

// unknownAnnotation is a Service-wide annotation that has no effect, but seems to be meant for this controller.
type unknownAnnotation struct {
	key string
	// intended is the key of the annotation that the user probably means, or "".
	intended string
	// meant is the protection that the annotation may request, or "".
	meant config.Protection
	// keepsFloatingIP is true if the annotation may mean keep-floatingip.
	keepsFloatingIP bool
}

// serviceWideKeys maps the name of each Service-wide annotation, without any prefix, to its key.
var serviceWideKeys = sync.OnceValue(func() map[string]string {
	keys := map[string]string{}
	for _, a := range Annotations {
		if !a.OnlyPort {
			keys[path.Base(a.Name)] = a.Key()
		}
	}
	return keys
})

// findUnknownAnnotations returns the Service's unknown Service-wide annotations, sorted by key. It omits those of other
// programs: external-dns, for example, also has an annotation named hostname.
func findUnknownAnnotations(service *v1.Service) (found []unknownAnnotation) {
	for key, value := range service.Annotations {
		_, _, perPort := splitPortKey(key)
		if perPort || serviceWideKeys()[path.Base(key)] == key || !mayBeOurKey(key) {
			continue
		}
		if a := interpretUnknownAnnotation(key, value); strings.HasPrefix(key, Prefix) || a.intended != "" {
			found = append(found, a)
		}
	}
	slices.SortFunc(found, func(a, b unknownAnnotation) int { return strings.Compare(a.key, b.key) })
	return found
}

// mayBeOurKey reports whether an annotation key may be meant for this controller. Other cloud providers share the prefix
// service.beta.kubernetes.io, and begin their names with their own, as in aws-load-balancer-internal.
func mayBeOurKey(key string) bool {
	prefix, name := path.Split(key)
	words := config.SplitName(name)
	ofKubernetes := config.SplitName(prefix).Have("service") && config.SplitName(prefix).Have("kubernetes")
	switch {
	case config.SplitName(prefix).Have("openstack"):
		return true
	case len(words) == 0:
		return false
	case prefix == "":
		return exactKeyForName(name) != "" || strings.Contains(name, "-") && nearestKey(name) != ""
	case ofKubernetes:
		return words.Have("openstack") || serviceWideKeys()[name] != "" || words[:1].Have("load", "loadbalancer", "lb", "internal", "source")
	default:
		return words.Have("openstack") && nearestKey(name) != ""
	}
}

// exactKeyForName returns the key of the known Service-wide or per-port annotation with this name, or "".
func exactKeyForName(name string) string {
	if _, perPortName, ok := splitPortKey(Prefix + name); ok && annotationsByName[perPortName].PerPort {
		return Prefix + name
	}
	return serviceWideKeys()[name]
}

// nearestKey returns the key of the known annotation whose name differs from name only by a typo, or "".
func nearestKey(name string) string {
	if strings.Contains(name, "external") { // it differs from "internal" by only two letters
		return ""
	}
	return serviceWideKeys()[config.Misspelled(name, slices.Sorted(maps.Keys(serviceWideKeys())))]
}

func interpretUnknownAnnotation(key, value string) unknownAnnotation {
	name := path.Base(key)
	a := unknownAnnotation{key: key, intended: exactKeyForName(name)}
	known := cmp.Or(a.intended, nearestKey(name))
	name = path.Base(cmp.Or(known, name))
	words := config.SplitName(name)
	a.meant = config.MeantProtection(name, value)
	a.keepsFloatingIP = words.Have("keep", "retain", "preserve", "keepfloating") && words.Have("floating", "fip", "ip", "address") &&
		!words.Have("client", "source") && !config.IsOff(value)
	switch {
	case known == Prefix+promRanges: // prometheus-port is rejected without it
		a.meant, a.intended = "", known
	case known == Prefix+vipGroups && !config.IsOff(value):
		a.meant, a.intended = config.SourceRanges, known
	case a.keepsFloatingIP:
		a.intended = Prefix + keepFloatingIP
	case a.meant == config.Internal:
		a.intended = internalLB
	case a.meant == config.SourceRanges:
		a.intended = sourceRanges
	case a.meant == config.TLS:
		a.intended = cmp.Or(known, Prefix+tlsSecrets)
	case a.meant == config.Restrictions:
		a.intended = sourceRangesField
	}
	return a
}

// checkUnknownAnnotations reports the annotations that have no effect. An unknown per-port key makes the Service
// invalid. An unknown Service-wide key causes only a warning, because other programs might use the same prefix, unless it
// may request a protection that the Service does not have.
func (r *reader) checkUnknownAnnotations(service *v1.Service, intent *Intent) {
	for key, value := range service.Annotations {
		if portRef, name, ok := splitPortKey(key); ok {
			r.checkPortRef(intent, key, portRef)
			if !annotationsByName[name].PerPort {
				r.rejectWholeService(key, value, "is not a per-port annotation", suggestAnnotation(name, func(a Annotation) bool { return a.PerPort }))
			}
		}
	}
	for _, a := range findUnknownAnnotations(service) {
		superseded := service.Annotations[a.intended] != "" && !a.mayBeOtherTLSSetting()
		name, hasPrefix := strings.CutPrefix(a.key, Prefix)
		switch {
		case a.meant != "" && !superseded && (a.meant == config.TLS || !intent.hasProtection(a.meant)):
			r.addIgnoredProtection(intent, a.meant, Problem{Key: a.key, Message: "is unknown, but may be meant to protect the Service", Advice: "use " + a.intended + " instead, or remove it"},
				Notice{Reason: UnknownAnnotation, Message: fmt.Sprintf("annotation %s is unknown and has no effect; it may be meant to protect the Service, so no new port is opened; use %s instead, or remove it", a.key, a.intended)})
		case a.keepsFloatingIP && !superseded:
			intent.warn(UnknownAnnotation, "annotation %s is unknown; it may mean %s, so the floating IP is kept when the Service is deleted; correct it, or remove it", a.key, a.intended)
		case hasPrefix && exactKeyForName(name) == "":
			intent.warn(UnknownAnnotation, "annotation %s is unknown and has no effect; %s", a.key, suggestAnnotation(name, func(a Annotation) bool { return !a.FullKey && !a.OnlyPort }))
		case hasPrefix || !superseded:
			intent.warn(UnknownAnnotation, "annotation %s has the wrong prefix and has no effect; use %s", a.key, a.intended)
		}
	}
}

// mayBeOtherTLSSetting reports whether the annotation is about TLS, but is not a known annotation with a typo. It may then
// request something that the Service's certificate does not provide, such as client certificates.
func (a unknownAnnotation) mayBeOtherTLSSetting() bool {
	name := path.Base(a.key)
	return a.meant == config.TLS && cmp.Or(exactKeyForName(name), nearestKey(name)) == ""
}

func suggestAnnotation(name string, applies func(Annotation) bool) string {
	names := lists.Map(lists.Filter(Annotations, applies), func(a Annotation) string { return a.Name })
	if near := config.Nearest(name, names); near != "" {
		return "did you mean " + near + "?"
	}
	return "remove it, or see the annotation reference"
}

// checkIgnoredConfigKeys keeps a public Service from opening new ports while cloud.conf has a key without effect that may
// request a protection.
func (r *reader) checkIgnoredConfigKeys(intent *Intent) {
	for _, ignored := range intent.config.IgnoredProtections {
		key, advice := "cloud.conf: "+ignored.Key, ignored.Meant.ConfigAdvice()+", and restart the controller manager"
		if !intent.internal && !intent.hasProtection(ignored.Meant) || ignored.Meant == config.Internal && intent.staysInternal {
			r.addIgnoredProtection(intent, ignored.Meant, Problem{Key: key, Message: "has no effect, but may be meant to protect the Service", Advice: advice},
				Notice{Reason: UnknownConfigKey, Advice: true, Message: key + " has no effect; it may be meant to protect the Service, so no new public port is opened; " + advice})
		}
	}
}

// addIgnoredProtection handles an unknown key that may request a protection that the Service does not have. The key may
// have replaced a working setting, so the Service must not lose a protection that it had at the last reconcile, or that
// its load balancer has now.
func (r *reader) addIgnoredProtection(intent *Intent, meant config.Protection, problem Problem, warning Notice) {
	intent.mayBeMeantInternal = intent.mayBeMeantInternal || meant == config.Internal
	lost := func(name string) bool {
		return intent.hadProtection(name) && !slices.Contains(intent.protections(), name)
	}
	switch {
	case meant == config.Internal && intent.staysInternal:
		intent.addAdvice(warning.Reason, "%s has no effect, but may be meant to protect the Service, which therefore stays internal; %s", problem.Key, problem.Advice)
	case slices.ContainsFunc(append([]string{string(config.SourceRanges), string(config.TLS)}, tlsSecuritySettings...), lost):
		problem.ranges = rangesUnknown
		r.problems, r.blockingKeys = append(r.problems, problem), append(r.blockingKeys, problem.Key)
	default:
		intent.addMissingProtection(missingProtection{problem: problem, warning: warning, unknownKey: true})
	}
}

// liftsProtection reports whether the port now restricts its clients or terminates TLS, and would no longer do so.
func (r *resolver) liftsProtection(p *portIntent) bool {
	l := r.ownListener(p)
	if l == nil {
		return false
	}
	_, manualTLS := r.manualSettings.ValueForPort(p.key, tlsContainer)
	if l.Protocol == tree.TerminatedHTTPS && p.listenerProtocol != tree.TerminatedHTTPS && !manualTLS {
		return true
	}
	restricted := rangesFromAllowedCIDRs(l.Settings.AllowedCIDRs).blocksSomeClients(r.vipFamilies...)
	if r.managedGroupEnforcesRanges() {
		rules := r.managedRulesOf(p)
		restricted = len(rules) > 0 && !slices.ContainsFunc(rules, func(rule neutron.GroupRule) bool { return rule.Remote().Bits() == 0 })
	}
	return restricted && !r.restrictsClients(p) && !r.ipv4Restriction.appliesTo(p)
}

// withholdFloatingIP keeps a Service that is reached at its VIP from getting a floating IP while an unknown key may mean
// that it is internal.
func (r *resolver) withholdFloatingIP() {
	if !r.mayBeMeantInternal || r.desired.FloatingIP == nil || r.exemptions.hasFloatingIP {
		return
	}
	published, b := r.publishedAddresses[v1.IPv4Protocol], r.facts.Balancer
	if b != nil && (published == "" || b.HasVIP(published)) || r.isAddressInVIPNetwork(published) {
		r.desired.FloatingIP = &tree.DesiredFloatingIP{Unusable: true}
	}
}

// staysInternal reports whether a Service that was internal at the last reconcile remains so, because an unknown
// annotation or key of cloud.conf may request that.
func (in Input) staysInternal() bool {
	requested := slices.ContainsFunc(in.Config.IgnoredProtections, func(key config.IgnoredProtection) bool { return key.Meant == config.Internal }) ||
		slices.ContainsFunc(findUnknownAnnotations(in.Service), func(a unknownAnnotation) bool { return a.meant == config.Internal })
	if !requested || in.Service.Annotations[internalLB] != "" {
		return false
	}
	return slices.Contains(in.lastApplied().Protections.Value().Items(), string(config.Internal))
}

// hasProtection reports whether the Service's known settings request the protection.
func (intent *Intent) hasProtection(protection config.Protection) bool {
	switch protection {
	case config.Internal:
		return intent.internal && !intent.staysInternal
	case config.SourceRanges:
		return intent.hasSourceRanges
	case config.TLS:
		return intent.terminatesTLS()
	default:
		return false
	}
}

// protections returns the items of stored.Settings.Protections.
func (intent *Intent) protections() (names []string) {
	for _, protection := range []config.Protection{config.Internal, config.SourceRanges, config.TLS} {
		if intent.hasProtection(protection) || protection == config.Internal && intent.staysInternal {
			names = append(names, string(protection))
		}
	}
	for _, name := range tlsSecuritySettings {
		if slices.ContainsFunc(intent.ports, func(p portIntent) bool {
			return p.requestedBy[name] != "" || p.hasInvalidAnnotation(name) && intent.hadProtection(name)
		}) {
			names = append(names, name)
		}
	}
	return names
}

// hadProtection reports whether the Service had the named protection at the last reconcile.
func (intent *Intent) hadProtection(name string) bool {
	return slices.Contains(intent.lastApplied.Protections.Value().Items(), name)
}

func (intent *Intent) recordProtections(applied *stored.Settings) {
	if names := intent.protections(); len(names) > 0 {
		applied.Protections.Set(stored.ListOf(names))
	}
}

// mayAskToKeepFloatingIP reports whether keep-floatingip is unset, and an unknown annotation may mean it.
func mayAskToKeepFloatingIP(service *v1.Service) bool {
	unset := strings.TrimSpace(service.Annotations[Prefix+keepFloatingIP]) == ""
	return unset && slices.ContainsFunc(findUnknownAnnotations(service), func(a unknownAnnotation) bool { return a.keepsFloatingIP })
}
