package stored

import "slices"

// The load-balancer-settings annotation has no version. These methods infer from its keys which release wrote it.

// PredatesAdoptedEntry reports whether release 0.2.0 wrote the settings, which it infers from a missing Adopted entry.
// Call it only for a load balancer that another controller created, because later releases set Adopted only for those.
func (s Settings) PredatesAdoptedEntry() bool { return s.exists && !s.Adopted.HasValue() }

// PredatesIPv6State reports whether release 0.2.0 wrote the settings. That release never restricted access to global
// IPv6 addresses. Call it only for a Service with such an address.
//
// It also returns true, wrongly, for an internal Service with source ranges that release 0.3.0 reconciled last.
func (s Settings) PredatesIPv6State() bool {
	hasState := s.GlobalIPv6.HasValue() || s.IPv6Clients.HasValue()
	return s.PredatesAdoptedEntry() && !hasState
}

// WrittenSince040 reports whether the settings have an entry that only release 0.4.0 or later writes. Those releases
// always write one for an internal Service with a global IPv6 address. For other Services, false does not prove that an
// older release wrote the settings.
func (s Settings) WrittenSince040() bool {
	return s.LimitedBy.HasValue() || s.IPv6Clients.HasValue() || s.NotedFor.HasValue()
}

// MayPredateLimitedBy reports whether LimitedBy is absent. Either a release before 0.4.0 wrote the settings, or the
// listeners allowed all clients.
func (s Settings) MayPredateLimitedBy() bool { return !s.LimitedBy.HasValue() }

// ControllerSetRanges reports whether this controller, rather than a user, wrote the allowed CIDRs of a load balancer
// that it took over. listenersCanRestrict is true if allowed CIDRs work for all of the load balancer's IP families.
//
// The SourceRanges entry records this, but release 0.4.0 did not write that entry. Without it, the result is true if
// LimitedBy is ByListeners. The exception is an internal Service for which 0.4.0 may have set LimitedBy only because
// the Service has a global IPv6 address.
func (s Settings) ControllerSetRanges(listenersCanRestrict bool) bool {
	if s.SourceRanges.HasValue() {
		return true
	}
	cannotRestrict := s.IPv6Clients.HasValue() && !listenersCanRestrict
	forIPv6 := s.GlobalIPv6.Is(Confined) || s.IPv6Clients.Is(Open) || cannotRestrict
	return s.LimitedBy.Is(ByListeners) && !forIPv6
}

// NeverAppliedPadded reports whether an annotation with white space around its value, such as " true", has always been
// ignored. key is the annotation's full key, and entry is its parsed form.
func (s Settings) NeverAppliedPadded(key string, entry AnnotationKey) bool {
	switch {
	case !s.exists:
		return true
	// Since release 0.4.0, PaddedKeys lists the annotations that were ignored.
	case s.NotedFor.HasValue():
		return slices.Contains(List(s.notes[PaddedKeys]).Items(), key)
	// On a load balancer created by another controller, release 0.3.0 saved each annotation that it applied. Release
	// 0.2.0 applied all annotations.
	default:
		applied, _ := s.Annotation(entry)
		return s.Adopted.HasValue() && applied == ""
	}
}
