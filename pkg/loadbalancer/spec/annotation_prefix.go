package spec

import (
	"path"
	"strings"
)

// meantKey returns the key of ours that a key stands for whose prefix is missing or wrong; else "". The prefixes of
// other programs are not wrong: external-dns has a hostname too.
func meantKey(key string) string {
	prefix, name := path.Split(key)
	mayBeOurs := prefix == "" || strings.Contains(prefix, "openstack") || prefix == "service.beta.kubernetes.io/"
	if !mayBeOurs {
		return ""
	}
	if _, ofPort, ok := splitPort(Prefix + name); ok && declared[ofPort].PerPort {
		return Prefix + name
	}
	for _, a := range Annotations {
		if path.Base(a.Name) == name && !a.OnlyPort && a.Key() != key {
			return a.Key()
		}
	}
	return ""
}
