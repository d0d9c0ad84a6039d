package spec

import (
	"path"
	"strings"
)

// keyWithCorrectPrefix returns the corrected key if key is a known annotation name with a missing or wrong prefix, and ""
// otherwise. Keys with the prefix of another program are not treated as mistakes: external-dns, for example, also has
// an annotation named hostname.
func keyWithCorrectPrefix(key string) string {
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
