package stored

import (
	"maps"
	"strings"
)

// AnnotationKey identifies an entry that is named after an annotation of the Service. Such an entry has the value that
// was applied or, if 0.3.0 wrote it for an adopted Service, Named.
type AnnotationKey struct {
	// Port is the name or number of a port, as the annotation has it; "" for the whole Service.
	Port string
	Name string
}

const portPrefix = "port."

// ParseAnnotationKey reads NAME or port.PORT.NAME: the key of an annotation without loadbalancer.openstack.org/.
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

// Annotation returns the entry that is named after an annotation, also if it has a field. It is for code that treats all
// annotations alike.
func (s Settings) Annotation(key AnnotationKey) (text string, present bool) {
	if fieldOf, found := fields[key.Name]; found && key.Port == "" {
		return fieldOf(new(s)).text()
	}
	text, present = s.annotations[key]
	return text, present
}

// AddAnnotations sets the entries that are named after these annotations.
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

// HasTLSSecrets reports whether a Secret was applied to the Service or to one of its ports.
func (s Settings) HasTLSSecrets() bool {
	for key, text := range s.annotations {
		if key.Name == "tls-secrets" && len(List(text).Items()) > 0 {
			return true
		}
	}
	return false
}
