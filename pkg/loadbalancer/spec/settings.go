package spec

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
)

// lastApplied records the applied settings that cannot be recognized as requested on the load balancer itself, by
// annotation name ("port.PORT.NAME" for one port). The controller writes it on the Service after each reconcile. A
// recorded setting that is no longer requested is reset to its default; manual changes of such a setting are not
// recorded, and stay. The record also has the notes of an adoption. A nil record means that no release that writes
// records has served the Service, so nothing is reset. For that reason the record is written even if it is empty.
type lastApplied map[string]string

// readLastApplied parses the annotation; an invalid value is ignored.
func readLastApplied(text string) lastApplied {
	var s lastApplied
	if err := json.Unmarshal([]byte(text), &s); err != nil {
		return nil
	}
	return s
}

// lastApplied is the Service's record together with the one that was written last, which wins. So a manifest without
// the record, or a saved copy with an older one, hides nothing that has been applied since.
func (in Input) lastApplied() lastApplied {
	shown := in.Service.Annotations[LoadBalancerSettings]
	all := readLastApplied(shown)
	switch {
	case in.Settings == "", in.Settings == shown:
		return all
	case all == nil:
		return readLastApplied(in.Settings)
	}
	maps.Copy(all, readLastApplied(in.Settings))
	return all
}

// wasApplied reports whether the last reconcile applied the annotation, so that its absence resets the setting.
func (s scope) wasApplied(name string) bool { return s.recorded(name) && s.heldKey(name) == "" }

// recorded reports whether lastApplied has the annotation.
func (s scope) recorded(name string) bool {
	has := func(key string) bool { _, found := s.lastApplied[key]; return found }
	return has(name) || slices.ContainsFunc(s.tokens, func(token string) bool { return has("port." + token + "." + name) })
}

// asked are the settings that can be known without the cloud.
func (intent *Intent) asked(annotations map[string]string) lastApplied {
	all := lastApplied{}
	for key, text := range annotations {
		if resetsOnRemoval(nameOf(key)) && text != "" {
			all[strings.TrimPrefix(key, Prefix)] = text
		}
	}
	if len(intent.creation.tags) > 0 {
		all[tags] = strings.Join(intent.creation.tags, ",")
	}
	intent.addedTags.record(all)
	if intent.vip.memberSetting.value != "" {
		all[memberSubnetID] = intent.vip.memberSetting.value
	}
	if intent.config.ManageSecurityGroups {
		all[manageGroups] = "true"
	}
	return all
}

// manageGroups is the key of cloud.conf that enables managed security groups.
const manageGroups = "manage-security-groups"

// noticeUnmanagedGroup adds a notice that the group stays, if groups were managed at the last reconcile and no longer
// are.
func (intent *Intent) noticeUnmanagedGroup() {
	if intent.lastApplied[manageGroups] == "true" && !intent.config.ManageSecurityGroups {
		intent.notice(SecurityGroupStays, "%s was turned off: security group %s stays on the nodes that have it until the Service is deleted, and new nodes do not get it; "+
			"to remove it earlier, allow the load balancer in the nodes' own groups, then remove the group from their ports and delete it", manageGroups, owner.SecurityGroupName(intent.service))
	}
}

// memberSubnetChanged reports whether the last reconcile is known to have had another member-subnet-id.
func (intent *Intent) memberSubnetChanged() bool {
	return intent.lastApplied != nil && intent.lastApplied[memberSubnetID] != intent.vip.memberSetting.value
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
	intent.applied = maps.Clone(intent.applied)
	r.recordLimits(intent.applied)
	r.recordGlobalIPv6(intent.applied)
	return intent
}

// sharedWith records the name of the load balancer that a Service shares, replaces the id of a shared one that it has recreated.
const sharedWith, replaces = "shared-with", "replaces"

// Settings is what the annotation LoadBalancerSettings is to say after a reconcile. Unless that was complete, the
// settings that are still to be reset stay in it.
func (intent Intent) Settings(actual tree.Actual, complete bool) string {
	intent = intent.withNotesOf(actual)
	all := maps.Clone(intent.applied)
	if !complete {
		maps.Copy(all, intent.lastApplied)
	}
	if intent.Adopted(actual.Balancer, !actual.Owned) {
		all[adoptedID] = actual.Balancer.ID
	} else if len(intent.notes) == 0 {
		intent.notes = nil
	}
	all.setNotes(intent.recordName(), intent.notes)
	all.setPorts(intent.ports, intent.notes)
	if delete(all, sharedWith); actual.Balancer != nil && !actual.Owned {
		all[sharedWith] = actual.Balancer.Label()
	}
	if actual.Balancer != nil && actual.Owned {
		if id := intent.lastApplied[replaces]; id != "" {
			all[replaces] = id
		} else if actual.MissingID != "" && intent.lastApplied[sharedWith] != "" {
			all[replaces] = actual.MissingID
		}
		if digest := intent.FulfilledRequest(actual.Balancer); digest != "" {
			all[replace] = digest
		}
		for _, p := range intent.immutableSettings(actual) {
			if p.actual != "" && (p.wanted.value == p.actual || intent.lastApplied[p.name] == p.actual) {
				all[p.name] = p.actual
			}
		}
	}
	return all.String()
}

// SettingsAhead is what the annotation LoadBalancerSettings has to say before an adopted load balancer is written; "" if
// it can stay. Otherwise a setting that is applied and then removed would pass for one made by hand, and a manual
// restriction would be lost with its listener.
func (intent Intent) SettingsAhead(actual tree.Actual) string {
	if intent = intent.withNotesOf(actual); intent.adopting {
		return intent.Settings(actual, false)
	}
	if next := intent.lastApplied.withRangesOf(&intent); !maps.Equal(next, intent.lastApplied) {
		return next.String()
	}
	return ""
}

// String is the value of the annotation. Every release reads it as an object of strings, and ignores unknown entries.
func (l lastApplied) String() string {
	text, _ := json.Marshal(l) // strings always marshal
	return string(text)
}
