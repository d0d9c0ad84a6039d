package stored

import "slices"

// The annotation has no version. The methods in this file infer the release that wrote it from the entries that it has.

// PredatesAdoptedEntry reports whether 0.2.0 wrote the settings of a Service whose load balancer is adopted. Later
// releases store the ID of such a load balancer.
func (s Settings) PredatesAdoptedEntry() bool { return s.exists && !s.Adopted.HasValue() }

// PredatesIPv6State reports whether 0.2.0 wrote the settings of a Service that has a global IPv6 address. That release
// left every such address open. Later releases store the state of the address, or that the load balancer is adopted.
// The exception is an internal Service that had source ranges under 0.3.0: it has neither, and the result is true.
func (s Settings) PredatesIPv6State() bool {
	hasState := s.GlobalIPv6.HasValue() || s.IPv6Clients.HasValue()
	return s.PredatesAdoptedEntry() && !hasState
}

// WrittenSince040 reports whether the settings have an entry that 0.4.0 introduced. An internal Service with a global
// IPv6 address has one as soon as 0.4.0 or a later release has served it.
func (s Settings) WrittenSince040() bool {
	return s.LimitedBy.HasValue() || s.IPv6Clients.HasValue() || s.NotedFor.HasValue()
}

// MayPredateLimitedBy reports whether it is unknown what limited the clients. Releases before 0.4.0 do not store it,
// and later ones omit it for a Service whose listeners admit everybody.
func (s Settings) MayPredateLimitedBy() bool { return !s.LimitedBy.HasValue() }

// ControllerSetRanges reports whether the controller has written source ranges to the listeners of an adopted Service.
// listenersCanConfine: allowed CIDRs can limit the clients in each IP family of the load balancer.
//
// 0.3.0, and releases since 0.5.0, store that in SourceRanges. 0.4.0 stores only ByListeners, which an internal Service
// with a global IPv6 address also has without source ranges.
func (s Settings) ControllerSetRanges(listenersCanConfine bool) bool {
	if s.SourceRanges.HasValue() {
		return true
	}
	cannotConfine := s.IPv6Clients.HasValue() && !listenersCanConfine
	forIPv6 := s.GlobalIPv6.Is(Confined) || s.IPv6Clients.Is(Open) || cannotConfine
	return s.LimitedBy.Is(ByListeners) && !forIPv6
}

// NeverAppliedPadded reports whether no release has applied an annotation that has white space around its value. key
// is the annotation's full key, and entry that of its entry.
func (s Settings) NeverAppliedPadded(key string, entry AnnotationKey) bool {
	switch {
	case !s.exists:
		return true
	case s.NotedFor.HasValue(): // since 0.4.0, the notes list such annotations
		return slices.Contains(List(s.notes[PaddedKeys]).Items(), key)
	default: // 0.3.0 has an entry for each annotation that it applied to an adopted load balancer; 0.2.0 applied all
		applied, _ := s.Annotation(entry)
		return s.Adopted.HasValue() && applied == ""
	}
}
