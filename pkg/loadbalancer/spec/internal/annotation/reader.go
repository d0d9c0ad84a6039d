// Package annotation answers what one annotation of a Service says. It finds the per-port or Service-wide key that
// applies, parses the value as package setting declares it, and collects a problem for each invalid value.
package annotation

import (
	"cmp"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/problem"
)

// Reader parses the annotations of one Service and collects the validation problems.
type Reader struct {
	problem.Problems
	// Values holds the unparsed annotation values by key.
	Values map[string]string
	// Invalid holds the annotations that failed validation in an earlier pass. They are left out of Values, so that the
	// rest of the Service can be applied.
	Invalid Invalid
	// LastApplied is the load-balancer-settings annotation as the last reconcile wrote it.
	LastApplied stored.Settings
	// HasIngress is true if the Service has a load balancer ingress in its status.
	HasIngress bool

	blockingKeys []string
}

// Of returns the Service-wide scope of some annotations, for callers that do not report problems.
func Of(annotations map[string]string) Scope { return (&Reader{Values: annotations}).Scope() }

// Scope returns the scope of the port that portRefs refer to or, without portRefs, that of the whole Service.
func (r *Reader) Scope(portRefs ...string) Scope { return Scope{r, portRefs} }

// Block makes a problem with the key invalidate the whole Service. Other invalid annotations are usually skipped.
func (r *Reader) Block(key string) { r.blockingKeys = append(r.blockingKeys, key) }

// Blocks reports whether Block was called for the key.
func (r *Reader) Blocks(key string) bool { return slices.Contains(r.blockingKeys, key) }

// RejectWholeService records a problem that makes the whole Service invalid, instead of only the one setting. It is for
// well-formed values that must be neither applied nor ignored, such as a value that cloud.conf forbids.
func (r *Reader) RejectWholeService(key, value, message, advice string) {
	r.Reject(key, value, message, advice)
	r.Block(key)
}

// RejectConflictingValue records a problem for a value that conflicts with other settings. If the Service has no
// address yet, the problem makes the whole Service invalid, because there is no previous value to keep.
func (r *Reader) RejectConflictingValue(key, value, message, advice string) {
	r.Reject(key, value, message, advice)
	if !r.HasIngress {
		r.Block(key)
	}
}

// isSet reports whether the annotation is set under the key. An empty bool or number counts as unset, because Helm
// charts write such values and kubernetes/cloud-provider-openstack uses the default for them.
func (r *Reader) isSet(kind setting.Kind, key string) bool {
	text, ok := r.Values[key]
	return ok && (text != "" || kind != setting.Bool && kind != setting.Int)
}

// Invalid maps the keys of invalid annotations to their problems. These settings keep their current values while the
// rest of the Service is applied.
type Invalid map[string]problem.Problem

// Has reports whether an annotation is invalid. name is either a full key, or the name of a Service-wide annotation
// without setting.Prefix.
func (all Invalid) Has(name string) bool {
	return all[setting.Prefix+name].Key != "" || all[name].Key != ""
}

// ProblemsFor returns the problems of those of the named annotations that are invalid.
func (all Invalid) ProblemsFor(names []string) []problem.Problem {
	return lists.Map(lists.Filter(names, all.Has), func(name string) problem.Problem { return cmp.Or(all[setting.Prefix+name], all[name]) })
}

// Scope looks up annotations for one port or for the whole Service. It tries the per-port key for each of portRefs (the
// port's name, then its number), and then the Service-wide key.
type Scope struct {
	*Reader
	portRefs []string
}

// Text returns the unparsed value of the named annotation, or defaultValue if it is unset. An empty value counts as set
// and overrides the default, unless the annotation is a Bool or an Int.
func (s Scope) Text(name, defaultValue string) setting.Value[string] {
	a := setting.ByName[name]
	for _, portRef := range s.portRefs {
		if key := setting.PortPrefix + portRef + "." + name; a.PerPort && s.isSet(a.Kind, key) {
			return setting.Value[string]{Value: s.Values[key], Key: key, PerPort: true}
		}
	}
	if !a.OnlyPort && s.isSet(a.Kind, a.Key()) {
		return setting.Value[string]{Value: s.Values[a.Key()], Key: a.Key()}
	}
	return setting.Value[string]{Value: defaultValue}
}

// Specifies reports whether an annotation specifies the named setting. An empty value does not if the setting is an Enum, or
// is left to the operator.
func (s Scope) Specifies(name string) bool {
	found, emptyIsUnset := s.Text(name, ""), setting.ByName[name].Kind == setting.Enum || setting.RowByName[name].IsLeftToOperator()
	return found.Key != "" && (found.Value != "" || !emptyIsUnset)
}

// InvalidKey returns the key of the setting's annotation if its value is invalid, and "" otherwise. If the port has a
// valid per-port annotation, the result is "" even if the Service-wide annotation is invalid.
func (s Scope) InvalidKey(name string) string {
	if len(s.Invalid) == 0 {
		return ""
	}
	for _, portRef := range s.portRefs {
		key := setting.PortPrefix + portRef + "." + name
		if s.Invalid.Has(key) {
			return key
		}
		if s.isSet(setting.ByName[name].Kind, key) {
			return ""
		}
	}
	return s.Invalid[setting.Prefix+name].Key
}

// IsInvalid reports whether the annotation that applies to the named setting has an invalid value.
func (s Scope) IsInvalid(name string) bool { return s.InvalidKey(name) != "" }

// WasApplied reports whether the last reconcile applied the annotation, which means that its setting must be reset if the
// user has removed it. It is false while the annotation has an invalid value.
func (s Scope) WasApplied(name string) bool {
	has := func(portRef string) bool {
		_, found := s.LastApplied.Annotation(stored.AnnotationKey{Port: portRef, Name: name})
		return found
	}
	return (has("") || slices.ContainsFunc(s.portRefs, has)) && !s.IsInvalid(name)
}

// StoredKey converts an annotation key to the key under which the load-balancer-settings annotation records its value.
func StoredKey(key string) stored.AnnotationKey {
	return stored.ParseAnnotationKey(strings.TrimPrefix(key, setting.Prefix))
}

// AdviceNoReplacement is the advice for an unknown annotation that resembles no known one.
const AdviceNoReplacement = "remove it, or see the annotation reference"

// Suggest returns the advice for an unknown annotation name. It considers the annotations for which applies is true.
func Suggest(name string, applies func(setting.Annotation) bool) string {
	names := lists.Map(lists.Filter(setting.Annotations, applies), func(a setting.Annotation) string { return a.Name })
	if near := config.Nearest(name, names); near != "" {
		return "did you mean " + near + "?"
	}
	return AdviceNoReplacement
}

// MaxReportedKeys keeps a Service with thousands of unknown annotations from getting as many events.
const MaxReportedKeys = 10
