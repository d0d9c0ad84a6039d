package unknown

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/spec/internal/source"
)

// unknownKey is a Service-wide annotation that has no effect, but seems to be meant for this controller,
// or protects the Service on another cloud.
type unknownKey struct {
	key string
	// intended is the key of the annotation that the user probably means, or "".
	intended string
	// advice tells the user what to do about the protection. It names a replacement only if that has the same meaning.
	advice string
	// provider is the cloud whose annotation this is, or "".
	provider string
	// meant is the protection that the annotation may request, or "".
	meant config.Protection
	// keepsFloatingIP is true if the annotation may mean keep-floatingip.
	keepsFloatingIP bool
}

// serviceWideKeys maps the name of each Service-wide annotation, without any prefix, to its key.
var serviceWideKeys = sync.OnceValue(func() map[string]string {
	keys := map[string]string{}
	for _, a := range setting.Annotations {
		if !a.OnlyPort {
			keys[path.Base(a.Name)] = a.Key()
		}
	}
	return keys
})

var serviceWideNames = sync.OnceValue(func() []string { return slices.Sorted(maps.Keys(serviceWideKeys())) })

// findAnnotations returns the Service's unknown Service-wide annotations, sorted by key. It omits those of other
// programs: external-dns, for example, also has an annotation named hostname.
func findAnnotations(service *v1.Service) (found []unknownKey) {
	found = findProtectionsOfOtherProviders(service.Annotations)
	for key, value := range service.Annotations {
		_, _, perPort := setting.SplitPortKey(key)
		if perPort || serviceWideKeys()[path.Base(key)] == key || !mayBeOurKey(key) {
			continue
		}
		if a := interpret(key, value); strings.HasPrefix(key, setting.Prefix) || a.intended != "" || a.meant != "" {
			found = append(found, a)
		}
	}
	slices.SortFunc(found, func(a, b unknownKey) int { return strings.Compare(a.key, b.key) })
	return found
}

// mayBeOurKey reports whether an annotation key may be meant for this controller. Other cloud providers share the prefix
// service.beta.kubernetes.io, and begin their names with their own, as in aws-load-balancer-internal.
func mayBeOurKey(key string) bool {
	if strings.HasPrefix(key, setting.Prefix) {
		return true
	}
	prefix, name := path.Split(key)
	domain, words := config.SplitName(prefix), config.SplitName(name)
	switch {
	case domain.Have("openstack"):
		return true
	case len(words) == 0:
		return false
	case prefix == "":
		return exactKeyForName(name) != "" || strings.Contains(name, "-") && nearestKey(name) != ""
	case domain.Have("service") && domain.Have("kubernetes"):
		return words.Have("openstack") || serviceWideKeys()[name] != "" || words[:1].Have("load", "loadbalancer", "lb", "internal", "source")
	default:
		return words.Have("openstack") && nearestKey(name) != ""
	}
}

// exactKeyForName returns the key of the known Service-wide or per-port annotation with this name, or "".
func exactKeyForName(name string) string {
	if _, perPortName, ok := setting.SplitPortKey(setting.Prefix + name); ok && setting.ByName[perPortName].PerPort {
		return setting.Prefix + name
	}
	return serviceWideKeys()[name]
}

// nearestKey returns the key of the known annotation whose name differs from name only by a typo, or "".
func nearestKey(name string) string {
	if strings.Contains(name, "external") { // it differs from "internal" by only two letters
		return ""
	}
	return serviceWideKeys()[config.Misspelled(name, serviceWideNames())]
}

// interpret guesses what an annotation means. The policy in manifests/admission-policy/keep-floatingip
// must reject each key for which it sets keepsFloatingIP.
func interpret(key, value string) unknownKey {
	name := path.Base(key)
	a := unknownKey{key: key, intended: exactKeyForName(name)}
	known := cmp.Or(a.intended, nearestKey(name))
	name = path.Base(cmp.Or(known, name))
	words := config.SplitName(name)
	a.meant = config.MeantProtection(name, value)
	a.keepsFloatingIP = words.Have("keep", "retain", "preserve", "keepfloating") && words.Have("floating", "fip", "ip", "address") &&
		!words.Have("client", "source") && !config.IsOff(value)
	switch {
	case known == setting.Prefix+setting.PromRanges: // prometheus-port is rejected without it
		a.meant, a.intended = "", known
	case known == setting.Prefix+setting.VIPGroups && !config.IsOff(value):
		a.meant, a.intended = config.SourceRanges, known
	case a.keepsFloatingIP:
		a.intended = setting.Prefix + setting.KeepFloatingIP
	case a.meant == config.Internal:
		a.intended = setting.InternalLB
	case a.meant == config.SourceRanges:
		a.intended = setting.SourceRanges
	case a.meant == config.TLS:
		a.intended = known
	case a.meant == "" && known == "" && strings.HasPrefix(key, setting.Prefix) && namesSecurityGroups(words, value):
		a.meant, a.advice = config.SourceRanges, "remove it, and limit the clients with "+source.Field+" or "+setting.Prefix+setting.VIPGroups
		return a
	}
	a.advice = "use " + a.intended + " instead, or remove it"
	if a.intended == "" || a.meant == config.Internal && !config.IsInternalSwitch(name, value) {
		a.advice = annotation.AdviceNoReplacement
	}
	return a
}

// namesSecurityGroups reports whether an annotation may select security groups. manage-security-groups selects none.
func namesSecurityGroups(words config.NameWords, value string) bool {
	return words.Have("securitygroup", "secgroup") && !words.Have("manage") && !config.IsOff(value)
}
