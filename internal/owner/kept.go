package owner

import "strings"

// replacedSuffix ends the Service's name in the description of a floating IP that a handover has replaced.
const replacedSuffix = "(replaced)"

// Replaced returns a name that no Service can have, so that none takes a floating IP that is kept for it.
func (s Service) Replaced() Service {
	return Service{Namespace: s.Namespace, Name: s.Name + replacedSuffix}
}

// WasReplaced reports whether a floating IP is kept for a Service.Replaced.
func WasReplaced(description string) bool {
	return strings.HasSuffix(ServiceOfDescription(description), replacedSuffix)
}

// AsKept returns the description of a floating IP that was created for a Service, once it is kept. The mark stays as it
// is written. Where the longer prefix does not fit, the cluster's name is shortened.
func AsKept(description string) string {
	kept := KeptPrefix + strings.TrimPrefix(description, FloatingIPPrefix)
	if before, after, found := strings.Cut(kept, " ["); found && len(kept) > MaxName && strings.HasSuffix(kept, "]") {
		return cut(before, MaxName-len(" [")-len(after)) + " [" + after // release 0.1 wrote the mark last
	}
	return TruncateName(kept)
}

// AsCreated is the inverse of AsKept, for ParseDescription. It does not change any other description.
func AsCreated(description string) string {
	if rest, kept := strings.CutPrefix(description, KeptPrefix); kept {
		return FloatingIPPrefix + rest
	}
	return description
}
