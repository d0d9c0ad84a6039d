package stored

import "slices"

// The annotation has no version. The methods in this file infer the release that wrote it from the entries that it has.

// PredatesAdoptedEntry reports whether release 0.2.0 wrote the settings. It is only meaningful for an adopted load
// balancer, whose ID all later releases store in Adopted.
func (s Settings) PredatesAdoptedEntry() bool { return s.exists && !s.Adopted.HasValue() }

// PredatesIPv6State reports whether release 0.2.0, which never restricted access to global IPv6 addresses, wrote the
// settings. It is only meaningful for a Service with such an address, for which later releases store GlobalIPv6,
// IPv6Clients or Adopted. One exception also returns true: 0.3.0 stored none of them for an internal Service with source
// ranges.
func (s Settings) PredatesIPv6State() bool {
	hasState := s.GlobalIPv6.HasValue() || s.IPv6Clients.HasValue()
	return s.PredatesAdoptedEntry() && !hasState
}

// WrittenSince040 reports whether the settings have an entry that release 0.4.0 introduced. An internal Service with a
// global IPv6 address has such an entry as soon as 0.4.0 or a later release has reconciled it.
func (s Settings) WrittenSince040() bool {
	return s.LimitedBy.HasValue() || s.IPv6Clients.HasValue() || s.NotedFor.HasValue()
}

// MayPredateLimitedBy reports whether LimitedBy is absent, so that it is unknown how access was restricted. Releases
// before 0.4.0 never store the entry, and later releases omit it if the listeners allow all clients.
func (s Settings) MayPredateLimitedBy() bool { return !s.LimitedBy.HasValue() }

// ControllerSetRanges reports whether the controller has written source ranges to the listeners of an adopted Service.
// listenersCanRestrict is true if allowed CIDRs can restrict access in every IP family of the load balancer.
//
// Release 0.3.0 and releases since 0.5.0 store the answer in SourceRanges. Release 0.4.0 only sets LimitedBy to
// ByListeners. That is ambiguous, because it does the same for an internal Service that has a global IPv6 address and no
// source ranges.
func (s Settings) ControllerSetRanges(listenersCanRestrict bool) bool {
	if s.SourceRanges.HasValue() {
		return true
	}
	cannotRestrict := s.IPv6Clients.HasValue() && !listenersCanRestrict
	forIPv6 := s.GlobalIPv6.Is(Confined) || s.IPv6Clients.Is(Open) || cannotRestrict
	return s.LimitedBy.Is(ByListeners) && !forIPv6
}

// NeverAppliedPadded reports whether an annotation with white space around its value has never been applied by any
// release. key is the annotation's full key, and entry is its key in the settings.
func (s Settings) NeverAppliedPadded(key string, entry AnnotationKey) bool {
	switch {
	case !s.exists:
		return true
	// Since release 0.4.0, PaddedKeys lists the annotations that were ignored.
	case s.NotedFor.HasValue():
		return slices.Contains(List(s.notes[PaddedKeys]).Items(), key)
	// Release 0.3.0 stored an entry for each annotation that it applied to an adopted load balancer. Release 0.2.0
	// applied all annotations.
	default:
		applied, _ := s.Annotation(entry)
		return s.Adopted.HasValue() && applied == ""
	}
}
