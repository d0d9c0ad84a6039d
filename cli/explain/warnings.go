package explain

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/cli/snapshot"
	"underlay/internal/lists"
	"underlay/internal/rights"
	"underlay/internal/telemetry"
	"underlay/internal/text"
	"underlay/pkg/instances"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/routes"
	"underlay/pkg/volumes/controller"
)

// Warning is a Warning event that Underlay has recorded in the last hour, and whose cause is not known to be resolved.
// It does not count as a fault, because many such events only give advice or report a repair.
type Warning struct {
	Object   Object    `json:"object"`
	Reason   string    `json:"reason"`
	Message  string    `json:"message"`
	LastSeen time.Time `json:"lastSeen"`
}

// hopEvents appears only if the warnings cannot be read.
const hopEvents = "events"

// warningLifetime is a little longer than the interval at which the controllers repeat an event whose cause persists.
const warningLifetime = telemetry.EventLifetime + 5*time.Minute

var underlayEvents = slices.Concat(signals.Events, instances.Events, routes.Events, controller.Events())

func hasReason(events []telemetry.Event, reason string) bool {
	return slices.ContainsFunc(events, func(e telemetry.Event) bool { return e.Reason == reason })
}

// isExpired reports whether an event is so old that it would have been repeated if its cause had persisted.
func isExpired(e *v1.Event, now time.Time) bool {
	return now.Sub(snapshot.SeenAt(e)) >= warningLifetime
}

// recentWarnings returns the events that are Underlay's own and have not expired. The events must be sorted with the
// latest first.
func recentWarnings(events []v1.Event, now time.Time) (all []Warning) {
	for _, e := range lists.Pointers(events) {
		about, seen := e.InvolvedObject, snapshot.SeenAt(e)
		if hasReason(underlayEvents, e.Reason) && !isExpired(e, now) {
			object := Object{about.Kind, strings.TrimPrefix(about.Namespace+"/"+about.Name, "/")}
			all = append(all, Warning{object, e.Reason, text.Message(oneLine(e.Message)), seen})
		}
	}
	return all
}

// addWarnings adds warnings to the chain, except for duplicates and those that a hop already reports as its cause. unread is
// the error from reading the events, or nil.
func (c *Chain) addWarnings(warnings []Warning, unread error) *Chain {
	if unread != nil {
		c.Hops, c.Unchecked = append(c.Hops, uncheckedByError(hopEvents, "the events", unread)), append(c.Unchecked, hopEvents)
		c.Hops[len(c.Hops)-1].Fix = []string{}
	}
	for _, w := range warnings {
		isCause := slices.ContainsFunc(c.Hops, func(h Hop) bool { return w.isPartOf(h.Cause) })
		if !isCause && !slices.ContainsFunc(c.Warnings, w.duplicates) {
			c.Warnings = append(c.Warnings, w)
		}
	}
	return c
}

// syncFailure matches what precedes the error in a SyncLoadBalancerFailed event.
var syncFailure = regexp.MustCompile(`^Error syncing load balancer: (failed to \w+ load balancer: )?`)

// isPartOf reports whether a cause contains every error in the warning's message. It compares the errors one by one,
// because the two texts may join them differently.
func (w Warning) isPartOf(cause string) bool {
	message, _ := rights.CutCommands(w.Message, rights.EndpointSlices) // a hop has these commands as its fix
	parts := strings.Split(syncFailure.ReplaceAllString(message, ""), "; ")
	return cause != "" && !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(cause, part) })
}

func (w Warning) duplicates(other Warning) bool {
	return w.Object == other.Object && w.Reason == other.Reason && w.Message == other.Message
}

// warningsOf returns the warnings of all chains, with the latest first.
func warningsOf(chains []*Chain) (all []Warning) {
	for _, c := range chains {
		all = append(all, c.Warnings...)
	}
	slices.SortStableFunc(all, func(a, b Warning) int { return b.LastSeen.Compare(a.LastSeen) })
	return all
}

// otherWarnings returns the warnings about objects that an Overview does not check, such as VolumeSnapshots.
func (s *checker) otherWarnings(ctx context.Context) ([]Warning, error) {
	all := s.snapshot.AllWarnings(ctx, s.namespace)
	return lists.Filter(recentWarnings(all.Value, s.now), func(w Warning) bool {
		return !slices.Contains([]string{KindService, KindNode, KindClaim}, w.Object.Kind)
	}), all.Err
}

// currentWarnings returns the Service's unresolved warnings. A warning about the Service's settings is replaced with
// the current result of the dry run.
func (f *serviceFacts) currentWarnings() (all []Warning) {
	for _, w := range recentWarnings(withoutResolved(f.warnings.Value, f.reachedState), f.now) {
		switch {
		case f.hasDryRun() && hasReason(spec.Events, w.Reason):
			for _, notice := range lists.Filter(f.preview.Value.Warnings, func(n spec.Notice) bool { return n.Reason == w.Reason }) {
				w.Message = text.Message(oneLine(notice.Message))
				all = append(all, w)
			}
		default:
			all = append(all, w)
		}
	}
	return all
}

func (f *serviceFacts) hasDryRun() bool { return f.preview.Err == nil && f.preview.Value.Err == nil }

// syncFails reports whether the controller manager has failed for the Service, and has not recovered.
func (f *serviceFacts) syncFails() bool {
	return slices.ContainsFunc(f.currentWarnings(), func(w Warning) bool { return w.Reason == signals.NotSynced.Reason })
}

// currentWarnings returns the PVC's warnings.
func (f *claimFacts) currentWarnings() []Warning {
	return recentWarnings(withoutResolved(f.claimEvents.Value, f.reachedState), f.now)
}
