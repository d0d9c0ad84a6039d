package problem

import (
	"cmp"
	"fmt"
	"slices"

	"underlay/internal/text"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/tree"
)

// Report collects the problems and notices of one part of the desired state. The zero value is empty.
type Report struct {
	Problems
	Notices []Notice
}

// Add appends the problems and notices of another report.
func (r *Report) Add(other Report) {
	r.Problems, r.Notices = append(r.Problems, other.Problems...), append(r.Notices, other.Notices...)
}

// Warn adds a Warning event for a problem that affects clients or a feature that the Service requires.
func (r *Report) Warn(reason, format string, args ...any) { r.Notify(true, reason, format, args...) }

// Advise adds a Warning event that is only informational: the Service still works as requested.
func (r *Report) Advise(reason, format string, args ...any) { r.Notify(false, reason, format, args...) }

// Notify adds a Warning event. affectsService is true if the Service does not work as requested, and false if the event
// is only informational.
func (r *Report) Notify(affectsService bool, reason, format string, args ...any) {
	r.Notices = append(r.Notices, Notice{Reason: reason, Message: fmt.Sprintf(format, args...), Advice: !affectsService})
}

// WarnUnsupported warns that the optional setting name is unsupported and has no effect. key is the annotation or
// cloud.conf option that requests the setting. If key is "", nothing requests it, and there is no warning.
func (r *Report) WarnUnsupported(caps tree.Capabilities, name, key string) {
	if key != "" {
		r.Advise(SettingNotSupported, "%s", NoEffect(caps, name, key))
	}
}

// RejectUnsupported records a problem for the setting name, which is unsupported and must not be ignored. key is the
// annotation or cloud.conf option that requests the setting.
func (r *Report) RejectUnsupported(caps tree.Capabilities, name, key string) {
	r.Reject(key, "", fmt.Sprintf("needs %s, but this is %s", setting.Requirement(name), DescribeOctavia(caps)), "remove it, or choose another provider with lb-provider")
}

// NoEffect returns the message that key, which requests the setting name, has no effect in this cloud.
func NoEffect(caps tree.Capabilities, name, key string) string {
	return fmt.Sprintf("%s has no effect: it needs %s, but this is %s", key, setting.Requirement(name), DescribeOctavia(caps))
}

// DescribeOctavia names the API version and the provider, for use in messages.
func DescribeOctavia(caps tree.Capabilities) string {
	return fmt.Sprintf("Octavia %s with the provider %s", caps.Version, text.Short(caps.Provider))
}

// Merge returns one report with the problems and notices of all.
func Merge(all ...Report) (merged Report) {
	for _, r := range all {
		merged.Add(r)
	}
	return merged
}

// SortedNotices returns the notices, sorted and without duplicates.
func (r *Report) SortedNotices() []Notice {
	slices.SortFunc(r.Notices, func(a, b Notice) int {
		return cmp.Or(cmp.Compare(a.Reason, b.Reason), cmp.Compare(a.Message, b.Message))
	})
	return slices.Compact(r.Notices)
}
