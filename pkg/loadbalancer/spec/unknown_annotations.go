package spec

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/spec/internal/clients"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/problem"
)

// maxKeysPerProtection keeps a Service with thousands of unknown annotations from getting as many events.
const maxKeysPerProtection = 3

// checkUnknownAnnotations reports the Service-wide annotations that have no effect. Such a key causes only a warning,
// because other programs might use the same prefix, unless it may request a protection that the Service does not have.
func (r *reader) checkUnknownAnnotations(service *v1.Service, intent *Intent, unknown []unknownAnnotation) {
	var keeping, others []unknownAnnotation
	count := map[config.Protection]int{}
	for _, a := range unknown {
		superseded := service.Annotations[a.intended] != ""
		missing := a.meant != "" && !superseded && !intent.satisfies(a)
		if missing {
			count[a.meant]++
		}
		switch {
		case missing && count[a.meant] <= maxKeysPerProtection:
			r.addIgnoredProtection(intent, a.meant, a.provider == "", a.problem(), a.warning())
		case a.keepsFloatingIP && !superseded:
			keeping = append(keeping, a)
		case a.provider == "" && (strings.HasPrefix(a.key, setting.Prefix) || !superseded):
			others = append(others, a)
		}
		if a.meant == config.Internal && !superseded && intent.config.InternalLB && intent.clients.UnknownInternalKey == nil {
			intent.clients.UnknownInternalKey = &clients.UnknownKey{Problem: a.problem(), Warning: a.warning()}
		}
	}
	intent.warnAboutUnknownAnnotations(keeping, others)
}

// warnAboutUnknownAnnotations warns about the first annotations, starting with those that may mean keep-floatingip.
func (intent *Intent) warnAboutUnknownAnnotations(keeping, others []unknownAnnotation) {
	for i, a := range slices.Concat(keeping, others) {
		name, hasPrefix := strings.CutPrefix(a.key, setting.Prefix)
		switch {
		case i == annotation.MaxReportedKeys:
			intent.report.Warn(problem.UnknownAnnotation, "%d more annotations are unknown and have no effect", len(keeping)+len(others)-i)
			return
		case i < len(keeping):
			intent.report.Warn(problem.UnknownAnnotation, "annotation %s is unknown; it may mean %s, so the floating IP is kept when the Service is deleted; correct it, or remove it", a.key, a.intended)
		case a.intended == "" && !hasPrefix, hasPrefix && exactKeyForName(name) == "":
			intent.report.Warn(problem.UnknownAnnotation, "annotation %s is unknown and has no effect; %s", a.key, annotation.Suggest(name, func(a setting.Annotation) bool { return !a.FullKey && !a.OnlyPort }))
		default:
			intent.report.Warn(problem.UnknownAnnotation, "annotation %s has the wrong prefix and has no effect; use %s", a.key, a.intended)
		}
	}
}

// satisfies reports whether the Service's known settings provide the protection that the annotation may request.
func (intent *Intent) satisfies(a unknownAnnotation) bool {
	switch {
	case a.meant == config.TLS: // it may request more than the Service's certificate provides, such as client certificates
		return false
	case a.meant == config.SourceRanges && a.intended == "": // it stands for no particular setting, so any limit will do
		isOpen := func(family v1.IPFamily) bool { return !intent.clients.Ranges.BlocksSomeClients(family) }
		return !slices.ContainsFunc(intent.address.Families, isOpen) || len(intent.creation.vipGroups.Value) > 0
	default:
		return intent.hasProtection(a.meant)
	}
}

func (a unknownAnnotation) problem() problem.Problem {
	if a.provider != "" {
		return problem.Problem{Key: a.key, Message: "protects the Service on " + a.provider + ", but has no effect here", Advice: a.advice}
	}
	return problem.Problem{Key: a.key, Message: "is unknown, but may be meant to protect the Service", Advice: a.advice}
}

func (a unknownAnnotation) warning() problem.Notice {
	return problem.Notice{Reason: problem.UnknownAnnotation, Message: fmt.Sprintf("annotation %s %s, so no new port is opened; %s", a.key, a.problem().Message, a.advice)}
}

// ignoredConfigKeys returns the keys of cloud.conf without effect that may request a protection for the Service. A key in
// another class counts only if it may be the internal-lb that has kept the Service internal so far, and that a new section
// header has moved out of [LoadBalancer].
func (in Input) ignoredConfigKeys() []config.IgnoredProtection {
	name := strings.TrimSpace(in.Service.Annotations[setting.Prefix+setting.Class])
	return lists.Filter(in.Config.IgnoredProtections, func(key config.IgnoredProtection) bool {
		if cmp.Or(key.Class, name) == name {
			return true
		}
		mayBeMoved := key.Meant == config.Internal && in.Service.Annotations[setting.InternalLB] == ""
		return mayBeMoved && in.wasInternal() && !in.lastApplied().InternalBy.Is(stored.ByAnnotation)
	})
}

// checkIgnoredConfigKeys keeps a public Service from opening new ports while cloud.conf has a key without effect that may
// request a protection.
func (r *reader) checkIgnoredConfigKeys(in Input, intent *Intent) {
	for _, ignored := range in.ignoredConfigKeys() {
		key, advice := "cloud.conf: "+ignored.Key, ignored.Advice+"; restart the controller manager after you edit cloud.conf"
		if !intent.address.Internal && !intent.hasProtection(ignored.Meant) || ignored.Meant == config.Internal && intent.staysInternal {
			r.addIgnoredProtection(intent, ignored.Meant, true, problem.Problem{Key: key, Message: "has no effect, but may be meant to protect the Service", Advice: advice},
				problem.Notice{Reason: problem.UnknownConfigKey, Advice: true, Message: key + " has no effect; it may be meant to protect the Service, so no new public port is opened; " + advice})
		}
	}
}

// addIgnoredProtection handles an unknown key that may request a protection that the Service does not have. The Service
// must not lose a protection that its load balancer has now. If the key may be a typo, it may have replaced a working setting,
// so the same goes for the protections of the last reconcile.
func (r *reader) addIgnoredProtection(intent *Intent, meant config.Protection, mayBeTypo bool, found problem.Problem, warning problem.Notice) {
	lost := func(name string) bool {
		return mayBeTypo && intent.hadProtection(name) && !slices.Contains(intent.protections(), name)
	}
	switch {
	case meant == config.Internal && intent.staysInternal:
		intent.report.Advise(warning.Reason, "%s %s, so the Service stays internal; %s", found.Key, found.Message, found.Advice)
	case slices.ContainsFunc(append([]string{string(config.SourceRanges), string(config.TLS)}, tlsSecuritySettings...), lost):
		found.Ranges = problem.RangesUnknown
		r.Problems = append(r.Problems, found)
		r.Block(found.Key)
	default:
		intent.clients.UnknownKeys = append(intent.clients.UnknownKeys, clients.UnknownKey{Problem: found, Warning: warning})
	}
}

// mayBeMeantInternal reports whether the Service has no valid setting that says if it is internal, and one of its unknown
// annotations or a key of cloud.conf may request that.
func (in Input) mayBeMeantInternal(unknown []unknownAnnotation) bool {
	requested := slices.ContainsFunc(in.ignoredConfigKeys(), func(key config.IgnoredProtection) bool { return key.Meant == config.Internal }) ||
		slices.ContainsFunc(unknown, func(a unknownAnnotation) bool { return a.meant == config.Internal })
	return requested && !in.Config.InternalLB && in.Service.Annotations[setting.InternalLB] == ""
}

// wasInternal reports whether the Service was internal at the last reconcile. If the record of that has been erased, the
// cloud decides. A Service stays internal for as long as mayBeMeantInternal is true.
func (in Input) wasInternal() bool {
	return in.actual.Claims.StaysInternal || slices.Contains(in.lastApplied().Protections.Value().Items(), string(config.Internal))
}

// hasProtection reports whether the Service's known settings request the protection.
func (intent *Intent) hasProtection(protection config.Protection) bool {
	switch protection {
	case config.Internal:
		return intent.address.Internal && !intent.staysInternal
	case config.SourceRanges:
		return intent.clients.HasSourceRanges
	case config.TLS:
		return port.AnyTerminatesTLS(intent.ports)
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
		if slices.ContainsFunc(intent.ports, func(p port.Port) bool {
			return p.Requests(name) || p.Annotations.IsInvalid(name) && intent.hadProtection(name)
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
	hasIgnoredKey := slices.ContainsFunc(intent.config.IgnoredProtections, func(key config.IgnoredProtection) bool { return key.Meant == config.Internal })
	if hasIgnoredKey && intent.annotations.Bool(setting.InternalLB, false).Value {
		applied.InternalBy.Set(stored.ByAnnotation)
	}
}

// mayAskToKeepFloatingIP reports whether keep-floatingip is unset, and one of the Service's unknown annotations may mean it.
func mayAskToKeepFloatingIP(service *v1.Service, unknown []unknownAnnotation) bool {
	unset := strings.TrimSpace(service.Annotations[setting.Prefix+setting.KeepFloatingIP]) == ""
	return unset && slices.ContainsFunc(unknown, func(a unknownAnnotation) bool { return a.keepsFloatingIP })
}
