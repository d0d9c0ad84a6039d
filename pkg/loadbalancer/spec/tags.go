package spec

import (
	"fmt"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// tagAnnotations are the annotations that add tags to the load balancer, its listeners and its pools.
var tagAnnotations = []string{setting.BalancerTags, setting.ListenerTags, setting.PoolTags}

// tagsByAnnotation maps each name in tagAnnotations to the sorted tags that it requests.
type tagsByAnnotation map[string][]string

// readAddedTags parses the tagAnnotations. Commas and white space both separate tags, as in
// kubernetes/cloud-provider-openstack.
func readAddedTags(s annotation.Scope) tagsByAnnotation {
	all := tagsByAnnotation{}
	for _, name := range tagAnnotations {
		all[name] = annotation.Parse(s, name, nil, parseTags).Value
	}
	return all
}

// parseTags parses a list of tags. If a tag is too long for Octavia, or has a prefix that is reserved for the
// controller's own tags, it returns no tags, and advice tells the user how to correct the list.
func parseTags(text string) (parsed []string, advice string) {
	parsed = lists.Unique(strings.Fields(strings.ReplaceAll(text, ",", " ")))
	for _, tag := range parsed {
		switch {
		case isOwnershipTag(tag), strings.HasPrefix(tag, reservedTagPrefix):
			return nil, fmt.Sprintf("the prefixes %s and %s are reserved: choose another", owner.ServicePrefix, reservedTagPrefix)
		case len(tag) > owner.MaxName:
			return nil, fmt.Sprintf("a tag has at most %d characters", owner.MaxName)
		}
	}
	return parsed, ""
}

// storedTagsEntry returns the field of s that records the tags of the given annotation.
func storedTagsEntry(s *stored.Settings, name string) *stored.Entry[stored.List] {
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

// record stores the applied tags, so that a later reconcile can delete a tag that was removed from its annotation.
func (a tagsByAnnotation) record(applied *stored.Settings) {
	for name, list := range a {
		if len(list) > 0 {
			storedTagsEntry(applied, name).Set(stored.ListOf(list))
		}
	}
}

// tagsToRemove returns the tags to remove: those that the named annotation had at the last reconcile, and that are not
// in desired. It returns nil while the annotation is invalid, and never returns a tag that identifies a Service or a
// cluster.
func (intent *Intent) tagsToRemove(name string, desired []string) []string {
	if intent.annotations.Invalid.Has(name) {
		return nil
	}
	return slices.DeleteFunc(storedTagsEntry(&intent.lastApplied, name).Value().Items(), func(tag string) bool { return slices.Contains(desired, tag) || isOwnershipTag(tag) })
}

// obsoleteTags returns the tags that were applied to the load balancer and are no longer requested.
func (intent *Intent) obsoleteTags() []string {
	desired := slices.Concat(intent.creation.tags, intent.addedTags[setting.BalancerTags])
	return append(intent.tagsToRemove(setting.Tags, desired), intent.tagsToRemove(setting.BalancerTags, desired)...)
}

// addTags adds the user's tags to the desired load balancer, listeners and pools, and lists the listener and pool tags
// to remove. It does not add the controller's own kube_service_ tag to a pool that lacks it, because the missing tag
// shows that another controller created the pool.
func (in *inputs) addTags(desired *tree.Desired) (report problem.Report) {
	intent := in.intent
	if intent.oversized {
		return report
	}
	if !in.caps.Has(tree.Tags) {
		for _, name := range tagAnnotations {
			if len(intent.addedTags[name]) > 0 {
				report.WarnUnsupported(in.caps, name, setting.Prefix+name)
			}
		}
		return report
	}
	add := func(to *[]string, name string) { *to = lists.Unique(slices.Concat(*to, intent.addedTags[name])) }
	add(&desired.Balancer.Tags, setting.BalancerTags)
	for _, l := range lists.Pointers(desired.Balancer.Listeners) {
		add(&l.Tags, setting.ListenerTags)
		if l.Pool != nil {
			add(&l.Pool.Tags, setting.PoolTags)
		}
	}
	desired.ObsoleteListenerTags = intent.tagsToRemove(setting.ListenerTags, intent.addedTags[setting.ListenerTags])
	desired.ObsoletePoolTags = intent.tagsToRemove(setting.PoolTags, intent.addedTags[setting.PoolTags])
	return report
}
