package plan

import (
	"maps"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// differences collects the names of the fields that differ between the desired and the actual state. The names appear
// in the description of an update step.
type differences struct{ names []string }

func (d *differences) add(name string) { d.names = append(d.names, name) }

func (d *differences) empty() bool { return len(d.names) == 0 }

func (d *differences) summary() string { return strings.Join(d.names, ", ") }

// bothSetAndDiffer reports whether both values are non-nil and differ.
func bothSetAndDiffer[T comparable](desired, actual *T) bool {
	return desired != nil && actual != nil && *desired != *actual
}

// changedValue returns desired and records name in d if both values are non-nil and differ. Otherwise it returns nil.
func changedValue[T comparable](d *differences, name string, desired, actual *T) *T {
	if !bothSetAndDiffer(desired, actual) {
		return nil
	}
	d.add(name)
	return desired
}

// changedList returns desired and records name in d if both lists are non-nil and differ. Otherwise it returns nil.
func changedList(d *differences, name string, desired, actual []string) []string {
	if desired == nil || actual == nil || slices.Equal(desired, actual) {
		return nil
	}
	d.add(name)
	return desired
}

// changedSet is like changedList, but ignores order and duplicates.
func changedSet(d *differences, name string, desired, actual []string) []string {
	return changedList(d, name, lists.Unique(desired), lists.Unique(actual))
}

// changedListenerSettings returns the desired settings that differ from the actual settings. It omits the allowed
// CIDRs, which are updated in a separate step.
func changedListenerSettings(d *differences, desired, actual *tree.ListenerSettings) tree.ListenerSettings {
	c := tree.ListenerSettings{
		ConnectionLimit:        changedValue(d, "connection limit", desired.ConnectionLimit, actual.ConnectionLimit),
		TimeoutClientData:      changedValue(d, "client timeout", desired.TimeoutClientData, actual.TimeoutClientData),
		TimeoutMemberConnect:   changedValue(d, "member connect timeout", desired.TimeoutMemberConnect, actual.TimeoutMemberConnect),
		TimeoutMemberData:      changedValue(d, "member timeout", desired.TimeoutMemberData, actual.TimeoutMemberData),
		TimeoutTCPInspect:      changedValue(d, "inspect timeout", desired.TimeoutTCPInspect, actual.TimeoutTCPInspect),
		DefaultTLSContainerRef: changedValue(d, "certificate", desired.DefaultTLSContainerRef, actual.DefaultTLSContainerRef),
		SNIContainerRefs:       changedSet(d, "SNI certificates", desired.SNIContainerRefs, actual.SNIContainerRefs),
		TLSVersions:            changedSet(d, "TLS versions", desired.TLSVersions, actual.TLSVersions),
		TLSCiphers:             changedValue(d, "TLS ciphers", desired.TLSCiphers, actual.TLSCiphers),
		ALPNProtocols:          changedList(d, "ALPN protocols", desired.ALPNProtocols, actual.ALPNProtocols),
		HSTS:                   changedValue(d, "HSTS", desired.HSTS, actual.HSTS),
	}
	if desired.InsertHeaders != nil && actual.InsertHeaders != nil && !maps.Equal(desired.InsertHeaders, actual.InsertHeaders) {
		c.InsertHeaders = desired.InsertHeaders
		d.add("inserted headers")
	}
	return c
}

// changedPoolSettings returns the desired settings that differ from the actual settings.
func changedPoolSettings(d *differences, desired, actual *tree.PoolSettings) tree.PoolSettings {
	return tree.PoolSettings{
		Method:      changedValue(d, "method", desired.Method, actual.Method),
		Persistence: changedValue(d, "session persistence", desired.Persistence, actual.Persistence),
		TLSEnabled:  changedValue(d, "TLS to members", desired.TLSEnabled, actual.TLSEnabled),
	}
}

// changedMonitorSettings returns the desired settings that differ from the actual settings. It omits the type, which is
// immutable.
func changedMonitorSettings(d *differences, desired, actual *tree.Monitor) tree.Monitor {
	return tree.Monitor{
		Delay:          changedValue(d, "delay", desired.Delay, actual.Delay),
		Timeout:        changedValue(d, "timeout", desired.Timeout, actual.Timeout),
		MaxRetries:     changedValue(d, "retries", desired.MaxRetries, actual.MaxRetries),
		MaxRetriesDown: changedValue(d, "retries down", desired.MaxRetriesDown, actual.MaxRetriesDown),
		HTTPMethod:     changedValue(d, "HTTP method", desired.HTTPMethod, actual.HTTPMethod),
		URLPath:        changedValue(d, "URL path", desired.URLPath, actual.URLPath),
		ExpectedCodes:  changedValue(d, "expected codes", desired.ExpectedCodes, actual.ExpectedCodes),
	}
}
