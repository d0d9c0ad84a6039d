package stored

import (
	"maps"
	"strings"
)

// AnnotationKey identifies a Service annotation whose last applied value is saved in Settings. If Underlay 0.3.0 wrote
// the settings for a load balancer that another controller created, the saved value is the literal text "named".
type AnnotationKey struct {
	// Port is the port name or number as written in the annotation key. It is empty for a Service-wide annotation.
	Port string
	Name string
}

const portPrefix = "port."

// ParseAnnotationKey parses an annotation key without its loadbalancer.openstack.org/ prefix. The key has the form NAME
// or port.PORT.NAME.
func ParseAnnotationKey(key string) AnnotationKey {
	rest, ofPort := strings.CutPrefix(key, portPrefix)
	port, name, hasName := strings.Cut(rest, ".")
	if ofPort && hasName && port != "" {
		return AnnotationKey{Port: port, Name: name}
	}
	return AnnotationKey{Name: key}
}

// String is the inverse of ParseAnnotationKey.
func (k AnnotationKey) String() string {
	if k.Port == "" {
		return k.Name
	}
	return portPrefix + k.Port + "." + k.Name
}

// Annotation returns the stored value of an annotation, whether or not Settings has a dedicated field for it.
func (s Settings) Annotation(key AnnotationKey) (text string, present bool) {
	if fieldOf, found := fields[key.Name]; found && key.Port == "" {
		return fieldOf(new(s)).text()
	}
	text, present = s.annotations[key]
	return text, present
}

// AddAnnotations stores the given annotation values, and keeps all other entries.
func (s *Settings) AddAnnotations(texts map[AnnotationKey]string) {
	all := make(map[AnnotationKey]string, len(s.annotations)+len(texts))
	maps.Copy(all, s.annotations)
	for key, text := range texts {
		if fieldOf, found := fields[key.Name]; found && key.Port == "" {
			fieldOf(s).setText(text)
		} else {
			all[key] = text
		}
	}
	s.annotations = all
}

// HasTLSSecrets reports whether a tls-secrets annotation was applied, for the whole Service or for one port.
func (s Settings) HasTLSSecrets() bool {
	for key, text := range s.annotations {
		if key.Name == "tls-secrets" && len(List(text).Items()) > 0 {
			return true
		}
	}
	return false
}
