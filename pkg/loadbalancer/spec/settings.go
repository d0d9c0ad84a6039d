package spec

import (
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/tree"
)

// The annotation LoadBalancerSettings has the applied settings that cannot be recognized as requested on the load
// balancer itself. The controller writes it after each reconcile. A stored setting that is no longer requested is reset
// to its default; manual changes of such a setting are not stored, and stay. Without the annotation nothing is reset, so
// it is written even if it has no entries. Package stored has its format.

// lastApplied merges the Service's annotation with the value that was written last, which wins. So a manifest without
// the annotation, or a saved copy with an older one, hides nothing that has been applied since.
func (in Input) lastApplied() stored.Settings {
	shown := in.Service.Annotations[LoadBalancerSettings]
	if in.Settings == "" || in.Settings == shown {
		return stored.Parse(shown)
	}
	return stored.Parse(shown).Merge(stored.Parse(in.Settings))
}

// storedKey returns the key of the entry that is named after an annotation.
func storedKey(key string) stored.AnnotationKey {
	return stored.ParseAnnotationKey(strings.TrimPrefix(key, Prefix))
}

// wasApplied reports whether the last reconcile applied the annotation, so that its absence resets the setting.
func (s scope) wasApplied(name string) bool { return s.recorded(name) && s.heldKey(name) == "" }

// recorded reports whether lastApplied has the annotation.
func (s scope) recorded(name string) bool {
	has := func(token string) bool {
		_, found := s.lastApplied.Annotation(stored.AnnotationKey{Port: token, Name: name})
		return found
	}
	return has("") || slices.ContainsFunc(s.tokens, has)
}

// asked are the settings that can be known without the cloud.
func (intent *Intent) asked(annotations map[string]string) (all stored.Settings) {
	resettable := map[stored.AnnotationKey]string{}
	for key, text := range annotations {
		if resetsOnRemoval(nameOf(key)) && text != "" {
			resettable[storedKey(key)] = text
		}
	}
	all.AddAnnotations(resettable)
	if len(intent.creation.tags) > 0 {
		all.Tags.Set(stored.ListOf(intent.creation.tags))
	}
	intent.addedTags.record(&all)
	if intent.vip.memberSetting.value != "" {
		all.MemberSubnetID.Set(intent.vip.memberSetting.value)
	}
	if intent.config.ManageSecurityGroups {
		all.ManageSecurityGroups.Set(stored.On)
	}
	return all
}

// manageGroups is the key of cloud.conf that enables managed security groups.
const manageGroups = "manage-security-groups"

// noticeUnmanagedGroup adds a notice that the group stays, if groups were managed at the last reconcile and no longer
// are.
func (intent *Intent) noticeUnmanagedGroup() {
	if intent.lastApplied.ManageSecurityGroups.Is(stored.On) && !intent.config.ManageSecurityGroups {
		intent.notice(SecurityGroupStays, "%s was turned off: security group %s stays on the nodes that have it until the Service is deleted, and new nodes do not get it; "+
			"to remove it earlier, allow the load balancer in the nodes' own groups, then remove the group from their ports and delete it", manageGroups, owner.SecurityGroupName(intent.service))
	}
}

// memberSubnetChanged reports whether the last reconcile is known to have had another member-subnet-id.
func (intent *Intent) memberSubnetChanged() bool {
	return intent.lastApplied.Exists() && !intent.lastApplied.MemberSubnetID.Is(intent.vip.memberSetting.value)
}

// Recording returns the intent whose Settings record what the load balancer shows: the notes of an adoption, and how open
// the Service is.
func (intent Intent) Recording(f Facts) Intent {
	if f.Balancer == nil {
		return intent
	}
	intent = intent.withNotes(f)
	r := intent.resolver(f)
	r.balancer()
	r.recordLimits(&intent.applied)
	r.recordGlobalIPv6(&intent.applied)
	r.recordFloatingIPRequest(&intent.applied)
	return intent
}

// Settings is what the annotation LoadBalancerSettings is to say after a reconcile. Unless that was complete, the
// settings that are still to be reset stay in it.
func (intent Intent) Settings(actual tree.Actual, complete bool) string {
	intent = intent.withNotesOf(actual)
	all := intent.applied
	if !complete {
		all = all.Merge(intent.lastApplied)
	}
	if intent.applied.FloatingIPRequest.Is(stored.NoFloatingIP) { // the Service shows its VIP even if something else has failed
		all.FloatingIPRequest.Set(stored.NoFloatingIP)
	}
	if intent.Adopted(actual.Balancer, !actual.Owned) {
		all.Adopted.Set(actual.Balancer.ID)
	} else if len(intent.notes) == 0 {
		intent.notes = nil
	}
	all.SetNotes(intent.namespacedName(), intent.notes)
	intent.recordPorts(&all)
	all.SharedWith.Remove()
	switch {
	case actual.Balancer == nil:
	case actual.Owned:
		intent.recordOwnBalancer(&all, actual)
	default:
		all.SharedWith.Set(actual.Balancer.Label())
		if f := lists.First(actual.FloatingIPs, actual.Balancer.Behind); f != nil && intent.cluster.CreatedFloatingIP(intent.service, f.Description) {
			all.SharedPortID.Set(f.PortID)
		}
	}
	return all.String()
}

// recordOwnBalancer stores why and with which settings the Service's own load balancer was created.
func (intent *Intent) recordOwnBalancer(applied *stored.Settings, actual tree.Actual) {
	if last := &intent.lastApplied; last.Replaces.HasValue() {
		applied.Replaces = last.Replaces
	} else if actual.MissingID != "" && last.SharedWith.HasValue() {
		applied.Replaces.Set(actual.MissingID)
	}
	if digest := intent.FulfilledRequest(actual.Balancer); digest != "" {
		applied.FulfilledRequest.Set(digest)
	}
	origin := owner.Origin{}.Fulfilling(applied.FulfilledRequest.Value(), intent.FulfilledRequests(actual.Balancer))
	if origin.EarlierRequests != "" {
		applied.EarlierRequests.Set(stored.ListOf(origin.EarlierRequests.Items()))
	}
	for _, p := range intent.immutableSettings(actual) {
		if p.actual != "" && (p.wanted.value == p.actual || intent.wasRequested(p)) {
			p.entry(applied).Set(p.actual)
		}
	}
}

// SettingsAhead is what the annotation LoadBalancerSettings has to say before an adopted load balancer is written; "" if
// it can stay. Otherwise a setting that is applied and then removed would pass for one made by hand, and a manual
// restriction would be lost with its listener.
func (intent Intent) SettingsAhead(actual tree.Actual) string {
	if intent = intent.withNotesOf(actual); intent.adopting {
		return intent.Settings(actual, false)
	}
	if next := intent.lastAppliedWithRanges(); !next.Equal(intent.lastApplied) {
		return next.String()
	}
	return ""
}
