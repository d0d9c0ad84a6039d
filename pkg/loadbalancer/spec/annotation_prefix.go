package spec

import (
	"path"
	"strings"
)

// intendedKey returns the correct key for an annotation whose prefix is missing or wrong, and "" for any other key. It
// ignores the prefixes of other programs: external-dns, for example, also has an annotation named hostname.
func intendedKey(key string) string {
	prefix, name := path.Split(key)
	mayBeOurs := prefix == "" || strings.Contains(prefix, "openstack") || prefix == "service.beta.kubernetes.io/"
	if !mayBeOurs {
		return ""
	}
	if _, perPortName, ok := splitPortKey(Prefix + name); ok && annotationsByName[perPortName].PerPort {
		return Prefix + name
	}
	for _, a := range Annotations {
		if path.Base(a.Name) == name && !a.OnlyPort && a.Key() != key {
			return a.Key()
		}
	}
	return ""
}
