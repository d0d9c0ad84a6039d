package spec

import (
	"fmt"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/tree"
)

// tagLists are the annotations that add tags to the load balancer, its listeners and its pools.
var tagLists = []string{balancerTags, listenerTags, poolTags}

// addedTags are the sorted tags of each of tagLists.
type addedTags map[string][]string

// addedTags reads the lists. White space separates tags too, as in kubernetes/cloud-provider-openstack.
func (s scope) addedTags() addedTags {
	all := addedTags{}
	for _, name := range tagLists {
		all[name] = read(s, name, nil, parseTags).value
	}
	return all
}

// parseTags returns advice for a list with a tag that Octavia would refuse, or that would decide whose an object is.
func parseTags(text string) (parsed []string, advice string) {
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

// tagsEntry returns the entry of the annotation tags, or of one of tagLists.
func tagsEntry(s *stored.Settings, name string) *stored.Entry[stored.List] {
	switch name {
	case balancerTags:
		return &s.BalancerTags
	case listenerTags:
		return &s.ListenerTags
	case poolTags:
		return &s.PoolTags
	default:
		return &s.Tags
	}
}

// record stores the lists, so that a tag is removed when it leaves its list.
func (a addedTags) record(applied *stored.Settings) {
	for name, list := range a {
		if len(list) > 0 {
			tagsEntry(applied, name).Set(stored.ListOf(list))
		}
	}
}

// droppedTags are those that an annotation had at the last reconcile, and that are no longer wanted.
func (intent *Intent) droppedTags(name string, wanted []string) []string {
	if intent.annotations.held.has(name) {
		return nil
	}
	return slices.DeleteFunc(tagsEntry(&intent.lastApplied, name).Value().Items(), func(tag string) bool { return slices.Contains(wanted, tag) || isOwnershipTag(tag) })
}

// obsoleteTags are tags that were applied to the load balancer and are no longer requested.
func (intent *Intent) obsoleteTags() []string {
	wanted := slices.Concat(intent.creation.tags, intent.addedTags[balancerTags])
	return append(intent.droppedTags(tags, wanted), intent.droppedTags(balancerTags, wanted)...)
}

// addTags adds the lists to the desired load balancer and its parts. A pool that only its name identifies gets no tag of
// the Service with them: Adopted tells it by that.
func (r *resolver) addTags() {
	if !r.caps.Has(tree.Tags) {
		for _, name := range tagLists {
			if len(r.addedTags[name]) > 0 {
				r.ignoreUnsupported(name, Prefix+name)
			}
		}
		return
	}
	add := func(to *[]string, name string) { *to = lists.Unique(slices.Concat(*to, r.addedTags[name])) }
	b := &r.desired.Balancer
	add(&b.Tags, balancerTags)
	for _, l := range lists.Pointers(b.Listeners) {
		add(&l.Tags, listenerTags)
		if l.Pool != nil {
			add(&l.Pool.Tags, poolTags)
		}
	}
	r.desired.ObsoleteListenerTags = r.droppedTags(listenerTags, r.addedTags[listenerTags])
	r.desired.ObsoletePoolTags = r.droppedTags(poolTags, r.addedTags[poolTags])
}
