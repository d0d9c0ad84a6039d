package stored

import (
	"encoding/json"
	"slices"

	"underlay/pkg/loadbalancer/tree"
)

// This file reads the forms of the load-balancer-settings annotation that only earlier releases wrote. Those have
// no Format entry, so the methods infer from the keys which release wrote them. New code reads Format instead.

// PredatesAdoptedEntry reports whether Underlay 0.2.0 wrote the settings, which it infers from a missing Adopted entry.
// Call it only for a load balancer that another controller created. For any other load balancer, the entry is missing
// in every release.
func (s Settings) PredatesAdoptedEntry() bool { return s.exists && !s.Adopted.HasValue() }

// PredatesIPv6State reports whether Underlay 0.2.0 wrote the settings. That release never restricted access to global
// IPv6 addresses. Call it only for a Service with such an address.
//
// There is one false positive: settings that Underlay 0.3.0 wrote for an internal Service with source ranges.
func (s Settings) PredatesIPv6State() bool {
	hasState := s.GlobalIPv6.HasValue() || s.IPv6Clients.HasValue()
	return s.PredatesAdoptedEntry() && !hasState
}

// WrittenByV040OrLater reports whether the settings have an entry that only Underlay 0.4.0 or later writes. A false
// result proves that an older release wrote the settings only for an internal Service with a global IPv6 address,
// because only that kind of Service always gets such an entry.
func (s Settings) WrittenByV040OrLater() bool {
	return s.LimitedBy.HasValue() || s.IPv6Clients.HasValue() || s.NotedFor.HasValue()
}

// RulesOutGlobalIPv6 reports whether the settings prove that the load balancer had no global IPv6 address: they have no
// entry for one, and come from a release that would have written it.
func (s Settings) RulesOutGlobalIPv6() bool {
	return s.WrittenByV040OrLater() && !s.GlobalIPv6.HasValue() && !s.IPv6Clients.HasValue()
}

// MayPredateLimitedBy reports whether the settings might come from a release before Underlay 0.4.0, which introduced
// LimitedBy. A missing entry does not prove that, because later releases omit it if the listeners allow all clients.
func (s Settings) MayPredateLimitedBy() bool { return !s.LimitedBy.HasValue() }

// MayHaveIgnoredPoolTLS reports whether Underlay 0.9.0 wrote the settings while a protection was missing. That release
// took pool-enable-tls for an unknown annotation that may request one.
func (s Settings) MayHaveIgnoredPoolTLS() bool {
	return !s.Format.HasValue() && s.AdmittedPorts.HasValue()
}

// ControllerWroteAllowedCIDRs reports whether this controller, rather than a user, wrote the allowed CIDRs of a load
// balancer that it took over. listenersCanRestrict is true if allowed CIDRs work for all of the load balancer's IP
// families.
//
// The result is true if either of these holds:
//   - The SourceRanges entry is set. Underlay 0.4.0 did not write this entry.
//   - LimitedBy is ByListeners, and the IPv6 entries offer no other explanation for it. Underlay 0.4.0 also wrote
//     ByListeners for an internal Service merely because the Service had a global IPv6 address.
func (s Settings) ControllerWroteAllowedCIDRs(listenersCanRestrict bool) bool {
	if s.SourceRanges.HasValue() {
		return true
	}
	cannotRestrict := s.IPv6Clients.HasValue() && !listenersCanRestrict
	forIPv6 := s.GlobalIPv6.Is(Confined) || s.IPv6Clients.Is(Open) || cannotRestrict
	return s.LimitedBy.Is(ByListeners) && !forIPv6
}

// WasIgnoredForWhitespace reports whether an annotation has never taken effect because its value has leading or trailing
// white space, as in " true". key is the annotation's full key, and entry is its parsed form.
func (s Settings) WasIgnoredForWhitespace(key string, entry AnnotationKey) bool {
	switch {
	case !s.exists:
		return true
	// Underlay 0.4.0 and later set NotedFor, and list the ignored annotations under WhitespaceIgnoredKeys.
	case s.NotedFor.HasValue():
		return slices.Contains(List(s.manualEntries[WhitespaceIgnoredKeys]).Items(), key)
	// Underlay 0.2.0 or 0.3.0 wrote the settings. 0.2.0 applied all annotations, and never set Adopted. 0.3.0 saved
	// each annotation that it applied to an adopted load balancer, so an annotation that was not saved was ignored.
	default:
		applied, _ := s.Annotation(entry)
		return s.Adopted.HasValue() && applied == ""
	}
}

const replacedListenerPrefix = "replaced-listener."

// replacedListenerJSON is a JSON object with the settings of a listener that was deleted in order to change the port's
// protocol. Only Underlay 0.3.0 writes it.
type replacedListenerJSON string

// ReplacedListenerSettings returns the saved settings of a listener that Underlay 0.3.0 deleted in order to change the
// port's protocol. It returns the zero value if the entry is absent or malformed.
func (s Settings) ReplacedListenerSettings(port tree.Key) tree.ListenerSettings {
	var l struct {
		AllowedCIDRs    []string `json:"cidrs"`
		ConnectionLimit *int     `json:"limit"`
		Timeouts        [4]*int  `json:"timeouts"`
	}
	if json.Unmarshal([]byte(s.replacedListeners[port.String()]), &l) != nil {
		return tree.ListenerSettings{}
	}
	return tree.ListenerSettings{
		AllowedCIDRs: l.AllowedCIDRs, ConnectionLimit: l.ConnectionLimit,
		TimeoutClientData: l.Timeouts[0], TimeoutMemberConnect: l.Timeouts[1], TimeoutMemberData: l.Timeouts[2], TimeoutTCPInspect: l.Timeouts[3],
	}
}
