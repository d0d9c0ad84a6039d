// Package tags answers which of the user's tags the load balancer, its listeners and its pools get, and which they lose
// because an annotation no longer lists them.
package tags

import (
	"fmt"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// reservedPrefix is the prefix of the tags that the controller itself writes. A user's tag with this prefix is kept if the
// load balancer already has it, but is never added.
const reservedPrefix = "underlay_"

// addingAnnotations add tags to the load balancer, its listeners and its pools. Commas and white space both separate their
// tags, as in kubernetes/cloud-provider-openstack.
var addingAnnotations = []string{setting.BalancerTags, setting.ListenerTags, setting.PoolTags}

// IsAnnotation reports whether the named annotation lists tags.
func IsAnnotation(name string) bool {
	return name == setting.Tags || slices.Contains(addingAnnotations, name)
}

// Request holds the tags that a Service requests.
type Request struct {
	// byName maps setting.Tags and each of addingAnnotations to its sorted tags.
	byName map[string][]string
	// reserved are the tags in the tags annotation that begin with reservedPrefix.
	reserved []string
	scope    annotation.Scope
}

// Read parses the annotations for tags, and records the problems in s. configured is the default of the tags annotation.
func Read(s annotation.Scope, configured string) Request {
	r, requested := Request{byName: map[string][]string{}, scope: s}, setting.SplitCommas(configured)
	if annotated := s.List(setting.Tags); annotated.Key != "" {
		requested = annotated.Value
		r.reserved = lists.Filter(requested, func(tag string) bool { return strings.HasPrefix(tag, reservedPrefix) })
	}
	for _, tag := range requested {
		if isOwnershipTag(tag) || !s.HasIngress && slices.Contains(r.reserved, tag) {
			s.RejectConflictingValue(setting.Prefix+setting.Tags, tag, "has a prefix that is reserved for ownership tags", "choose another prefix")
		}
		if len(tag) > owner.MaxName {
			s.Reject(setting.Prefix+setting.Tags, tag, "is too long", fmt.Sprintf("a tag has at most %d characters", owner.MaxName))
		}
	}
	r.byName[setting.Tags] = lists.Unique(requested)
	for _, name := range addingAnnotations {
		r.byName[name] = annotation.Parse(s, name, nil, parse).Value
	}
	return r
}

// parse parses a list of tags. If a tag is too long for Octavia, or has a prefix that is reserved for the
// controller's own tags, it returns no tags, and advice tells the user how to correct the list.
func parse(text string) (parsed []string, advice string) {
	parsed = lists.Unique(strings.Fields(strings.ReplaceAll(text, ",", " ")))
	for _, tag := range parsed {
		switch {
		case isOwnershipTag(tag), strings.HasPrefix(tag, reservedPrefix):
			return nil, fmt.Sprintf("the prefixes %s and %s are reserved: choose another", owner.ServicePrefix, reservedPrefix)
		case len(tag) > owner.MaxName:
			return nil, fmt.Sprintf("a tag has at most %d characters", owner.MaxName)
		}
	}
	return parsed, ""
}

// storedEntry returns the field of s that records the tags of the given annotation.
func storedEntry(s *stored.Settings, name string) *stored.Entry[stored.List] {
	switch name {
	case setting.BalancerTags:
		return &s.BalancerTags
	case setting.ListenerTags:
		return &s.ListenerTags
	case setting.PoolTags:
		return &s.PoolTags
	default:
		return &s.Tags
	}
}

// isOwnershipTag reports whether a tag identifies a Service or a cluster.
func isOwnershipTag(tag string) bool {
	return strings.HasPrefix(tag, owner.ServicePrefix) || owner.TaggedCluster([]string{tag}) != ""
}

// Record returns the entries of the load-balancer-settings annotation that list the applied tags, so that a later
// reconcile can delete a tag that was removed from its annotation.
func (r Request) Record() (entries stored.Settings) {
	for name, list := range r.byName {
		if len(list) > 0 {
			storedEntry(&entries, name).Set(stored.ListOf(list))
		}
	}
	return entries
}

// desired returns the tags to add for the named annotation. While it is invalid, the tags annotation adds none, and the
// others add those of the last reconcile.
func (r Request) desired(name string) []string {
	switch {
	case !r.scope.Invalid.Has(name):
		return r.byName[name]
	case name == setting.Tags:
		return nil
	default:
		last, _ := parse(string(storedEntry(&r.scope.LastApplied, name).Value())) // an invalid stored list adds no tags
		return last
	}
}

// obsolete returns the tags that the named annotation had at the last reconcile, and that are not in desired. It returns
// nil while the annotation is invalid, and never returns a tag that identifies a Service or a cluster.
func (r Request) obsolete(name string, desired []string) []string {
	if r.scope.Invalid.Has(name) {
		return nil
	}
	return slices.DeleteFunc(storedEntry(&r.scope.LastApplied, name).Value().Items(), func(tag string) bool { return slices.Contains(desired, tag) || isOwnershipTag(tag) })
}

// Obsolete returns the tags that were applied to the load balancer and are no longer requested.
func (r Request) Obsolete() []string {
	desired := slices.Concat(r.desired(setting.Tags), r.desired(setting.BalancerTags))
	return append(r.obsolete(setting.Tags, desired), r.obsolete(setting.BalancerTags, desired)...)
}

// OfBalancer returns the ownership tags and those of the tags annotation, sorted. It skips a tag that has the reserved
// prefix, unless actual, which may be nil, already has it.
func (r Request) OfBalancer(caps tree.Capabilities, actual *tree.Balancer, ownership ...string) (all []string, report problem.Report) {
	requested := r.desired(setting.Tags)
	if !caps.Has(tree.Tags) {
		if len(requested) > 0 {
			report.WarnUnsupported(caps, setting.Tags, setting.Prefix+setting.Tags)
		}
		return nil, report
	}
	all = slices.Clone(ownership)
	for _, tag := range requested {
		if !slices.Contains(r.reserved, tag) || actual != nil && slices.Contains(actual.Tags, tag) {
			all = append(all, tag)
			continue
		}
		report.Advise(problem.SettingNotSupported, "%s: tag %q is not added, because the prefix %s is reserved; choose another prefix",
			setting.Prefix+setting.Tags, text.Short(tag), reservedPrefix)
	}
	slices.Sort(all)
	return all, report
}

// Add returns the desired state with the tags of the other annotations on its load balancer, listeners and pools, and with
// the listener and pool tags to remove. It does not add the controller's own kube_service_ tag to a pool that lacks it,
// because the missing tag shows that another controller created the pool.
func (r Request) Add(desired tree.Desired) (_ tree.Desired, report problem.Report) {
	if caps := desired.Capabilities; !caps.Has(tree.Tags) {
		for _, name := range addingAnnotations {
			if len(r.desired(name)) > 0 {
				report.WarnUnsupported(caps, name, setting.Prefix+name)
			}
		}
		return desired, report
	}
	b, ofListeners, ofPools := &desired.Balancer, r.desired(setting.ListenerTags), r.desired(setting.PoolTags)
	b.Tags, b.Listeners = lists.Unique(slices.Concat(b.Tags, r.desired(setting.BalancerTags))), slices.Clone(b.Listeners)
	for _, l := range lists.Pointers(b.Listeners) {
		l.Tags = lists.Unique(slices.Concat(l.Tags, ofListeners))
		if l.Pool != nil {
			l.Pool = new(*l.Pool)
			l.Pool.Tags = lists.Unique(slices.Concat(l.Pool.Tags, ofPools))
		}
	}
	desired.ObsoleteListenerTags, desired.ObsoletePoolTags = r.obsolete(setting.ListenerTags, ofListeners), r.obsolete(setting.PoolTags, ofPools)
	return desired, report
}
