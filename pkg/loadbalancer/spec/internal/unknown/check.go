package unknown

import (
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
	"underlay/pkg/loadbalancer/spec/internal/source"
)

// maxKeysPerProtection keeps a Service with thousands of unknown annotations from getting as many events.
const maxKeysPerProtection = 3

// Known holds the protections that the Service's known settings request.
type Known struct {
	// Internal is true if the annotation or cloud.conf makes the Service internal. AnnotatedInternal is true if the
	// annotation does.
	Internal, AnnotatedInternal bool

	Ranges       source.Ranges
	Families     []v1.IPFamily
	HasVIPGroups bool
	Ports        []port.Port
}

// Result is what follows from the unknown keys.
type Result struct {
	// Missing lists the keys that keep new ports closed.
	Missing []clients.UnknownKey
	// Internal is set if an annotation may mean internal, and only internal-lb in cloud.conf makes the Service so.
	Internal *clients.UnknownKey
	// Protections and InternalBy are the entries of the load-balancer-settings annotation from which a later reconcile sees
	// that a protection would be lost.
	Protections stored.Entry[stored.List]
	InternalBy  stored.Entry[stored.InternalSetting]
}

// checker compares the unknown keys with the known settings.
type checker struct {
	Keys
	known Known
	// protections are the items of stored.Settings.Protections.
	protections []string
	result      Result
	report      problem.Report
}

// Check decides what follows from each key. Each problem makes the whole Service invalid.
func (k Keys) Check(known Known) (Result, problem.Report) {
	c := &checker{Keys: k, known: known}
	c.protections = c.listProtections()
	c.checkAnnotations()
	c.checkConfigKeys()
	if len(c.protections) > 0 {
		c.result.Protections.Set(stored.ListOf(c.protections))
	}
	if known.AnnotatedInternal && slices.ContainsFunc(k.in.Config.IgnoredProtections, mayMeanInternal) {
		c.result.InternalBy.Set(stored.ByAnnotation)
	}
	return c.result, c.report
}

func (c *checker) listProtections() (names []string) {
	for _, protection := range []config.Protection{config.Internal, config.SourceRanges, config.TLS} {
		if c.has(protection) || protection == config.Internal && c.StaysInternal {
			names = append(names, string(protection))
		}
	}
	return append(names, lists.Filter(setting.ProtectiveNames(), func(name string) bool {
		return slices.ContainsFunc(c.known.Ports, func(p port.Port) bool {
			return p.Requests(name) || p.Annotations.IsInvalid(name) && c.in.hadProtection(name)
		})
	})...)
}

// has reports whether the Service's known settings request the protection.
func (c *checker) has(protection config.Protection) bool {
	switch protection {
	case config.Internal:
		return c.known.Internal
	case config.SourceRanges:
		return len(c.known.Ranges.Value) > 0
	case config.TLS:
		return port.AnyTerminatesTLS(c.known.Ports)
	default:
		return false
	}
}

// satisfies reports whether the Service's known settings provide the protection that the annotation may request.
func (c *checker) satisfies(a unknownKey) bool {
	switch {
	case a.meant == config.TLS: // it may request more than the Service's certificate provides, such as client certificates
		return false
	case a.meant == config.SourceRanges && a.intended == "": // it stands for no particular setting, so any limit will do
		isOpen := func(family v1.IPFamily) bool { return !c.known.Ranges.BlocksSomeClients(family) }
		return !slices.ContainsFunc(c.known.Families, isOpen) || c.known.HasVIPGroups
	default:
		return c.has(a.meant)
	}
}

func (c *checker) checkAnnotations() {
	var keeping, others []unknownKey
	count := map[config.Protection]int{}
	for _, a := range c.annotations {
		superseded := c.in.Service.Annotations[a.intended] != ""
		missing := a.meant != "" && !superseded && !c.satisfies(a)
		if missing {
			count[a.meant]++
		}
		switch {
		case missing && count[a.meant] <= maxKeysPerProtection:
			c.addMissingProtection(a.meant, a.provider == "", a.problem(), a.warning())
		case a.keepsFloatingIP && !superseded:
			keeping = append(keeping, a)
		case a.provider == "" && (strings.HasPrefix(a.key, setting.Prefix) || !superseded):
			others = append(others, a)
		}
		if a.meant == config.Internal && !superseded && c.in.Config.InternalLB && c.result.Internal == nil {
			c.result.Internal = &clients.UnknownKey{Problem: a.problem(), Warning: a.warning()}
		}
	}
	c.warnAboutAnnotations(keeping, others)
}

// warnAboutAnnotations warns about the first annotations, starting with those that may mean keep-floatingip.
func (c *checker) warnAboutAnnotations(keeping, others []unknownKey) {
	for i, a := range slices.Concat(keeping, others) {
		name, hasPrefix := strings.CutPrefix(a.key, setting.Prefix)
		switch {
		case i == annotation.MaxReportedKeys:
			c.report.Warn(problem.UnknownAnnotation, "%d more annotations are unknown and have no effect", len(keeping)+len(others)-i)
			return
		case i < len(keeping):
			c.report.Warn(problem.UnknownAnnotation, "annotation %s is unknown; it may mean %s, so the floating IP is kept when the Service is deleted; correct it, or remove it", a.key, a.intended)
		case a.intended == "" && !hasPrefix, hasPrefix && exactKeyForName(name) == "":
			advice := annotation.Suggest(name, func(a setting.Annotation) bool { return !a.FullKey && !a.OnlyPort })
			c.report.Warn(problem.UnknownAnnotation, "annotation %s is unknown and has no effect; %s", a.key, advice)
		default:
			c.report.Warn(problem.UnknownAnnotation, "annotation %s has the wrong prefix and has no effect; use %s", a.key, a.intended)
		}
	}
}

func (a unknownKey) problem() problem.Problem {
	if a.provider != "" {
		return problem.Problem{Key: a.key, Message: "protects the Service on " + a.provider + ", but has no effect here", Advice: a.advice}
	}
	return problem.Problem{Key: a.key, Message: "is unknown, but may be meant to protect the Service", Advice: a.advice}
}

func (a unknownKey) warning() problem.Notice {
	return problem.Notice{Reason: problem.UnknownAnnotation, Message: fmt.Sprintf("annotation %s %s, so no new port is opened; %s", a.key, a.problem().Message, a.advice)}
}

// checkConfigKeys keeps a public Service from opening new ports while cloud.conf has a key without effect that may request
// a protection.
func (c *checker) checkConfigKeys() {
	isPublic := !c.known.Internal && !c.StaysInternal
	for _, ignored := range c.configKeys {
		key, advice := "cloud.conf: "+ignored.Key, ignored.Advice+"; restart the controller manager after you edit cloud.conf"
		if isPublic && !c.has(ignored.Meant) || ignored.Meant == config.Internal && c.StaysInternal {
			c.addMissingProtection(ignored.Meant, true, problem.Problem{Key: key, Message: "has no effect, but may be meant to protect the Service", Advice: advice},
				problem.Notice{Reason: problem.UnknownConfigKey, Advice: true, Message: key + " has no effect; it may be meant to protect the Service, so no new public port is opened; " + advice})
		}
	}
}

// addMissingProtection handles an unknown key that may request a protection that the Service does not have. The Service
// must not lose a protection that its load balancer has now. If the key may be a typo, it may have replaced a working setting,
// so the same goes for the protections of the last reconcile.
func (c *checker) addMissingProtection(meant config.Protection, mayBeTypo bool, found problem.Problem, warning problem.Notice) {
	lost := func(name string) bool {
		return mayBeTypo && c.in.hadProtection(name) && !slices.Contains(c.protections, name)
	}
	switch {
	case meant == config.Internal && c.StaysInternal:
		c.report.Advise(warning.Reason, "%s %s, so the Service stays internal; %s", found.Key, found.Message, found.Advice)
	case slices.ContainsFunc(append([]string{string(config.SourceRanges), string(config.TLS)}, setting.ProtectiveNames()...), lost):
		found.Ranges = problem.RangesUnknown
		c.report.Problems = append(c.report.Problems, found)
	default:
		c.result.Missing = append(c.result.Missing, clients.UnknownKey{Problem: found, Warning: warning})
	}
}
