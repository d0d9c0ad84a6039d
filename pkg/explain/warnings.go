package explain

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/snapshot"
	"underlay/internal/telemetry"
	"underlay/internal/text"
	"underlay/pkg/instances"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/routes"
	"underlay/pkg/volumes/controller"
)

// Warning is a warning event of Underlay from the last hour, unless its cause is known to have ended. It is no fault:
// many are advice, or tell of a repair.
type Warning struct {
	Object   Object    `json:"object"`
	Reason   string    `json:"reason"`
	Message  string    `json:"message"`
	LastSeen time.Time `json:"lastSeen"`
}

// hopEvents appears only if the warnings cannot be read.
const hopEvents = "events"

// warningLifetime is a little longer than the period in which a cause that lasts is recorded again.
const warningLifetime = telemetry.EventLifetime + 5*time.Minute

var ourEvents = slices.Concat(signals.Events, instances.Events, routes.Events, controller.Events())

func declares(events []telemetry.Event, reason string) bool {
	return slices.ContainsFunc(events, func(e telemetry.Event) bool { return e.Reason == reason })
}

// isExpired reports whether an event would have been recorded again if its cause had lasted.
func isExpired(e *v1.Event, now time.Time) bool {
	return now.Sub(snapshot.SeenAt(e)) >= warningLifetime
}

// recentWarnings returns ours among events, which have the latest first.
func recentWarnings(events []v1.Event, now time.Time) (all []Warning) {
	for _, e := range Pointers(events) {
		about, seen := e.InvolvedObject, snapshot.SeenAt(e)
		if declares(ourEvents, e.Reason) && !isExpired(e, now) {
			object := Object{about.Kind, strings.TrimPrefix(about.Namespace+"/"+about.Name, "/")}
			all = append(all, Warning{object, e.Reason, text.Message(oneLine(e.Message)), seen})
		}
	}
	return all
}

// warn adds the warnings that no hop has as its cause, each once. unread is why they are not known.
func (c *Chain) warn(warnings []Warning, unread error) *Chain {
	if unread != nil {
		c.Hops, c.Unchecked = append(c.Hops, uncheckedByError(hopEvents, "the events", unread)), append(c.Unchecked, hopEvents)
		c.Hops[len(c.Hops)-1].Fix = []string{}
	}
	for _, w := range warnings {
		isCause := slices.ContainsFunc(c.Hops, func(h Hop) bool { return w.isPartOf(h.Cause) })
		if !isCause && !slices.ContainsFunc(c.Warnings, w.repeats) {
			c.Warnings = append(c.Warnings, w)
		}
	}
	return c
}

// syncFailure matches what precedes the error in a SyncLoadBalancerFailed event. Releases up to 0.6.0 write the last part.
var syncFailure = regexp.MustCompile(`^Error syncing load balancer: (failed to \w+ load balancer: )?(\w+ load balancer of Service \S+: )?`)

// isPartOf reports whether a cause has all that the warning says. The two may join several errors differently.
func (w Warning) isPartOf(cause string) bool {
	parts := strings.Split(syncFailure.ReplaceAllString(w.Message, ""), "; ")
	return cause != "" && !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(cause, part) })
}

func (w Warning) repeats(other Warning) bool {
	return w.Object == other.Object && w.Reason == other.Reason && w.Message == other.Message
}

// warningsOf returns those of all chains, the latest first.
func warningsOf(chains []*Chain) (all []Warning) {
	for _, c := range chains {
		all = append(all, c.Warnings...)
	}
	slices.SortStableFunc(all, func(a, b Warning) int { return b.LastSeen.Compare(a.LastSeen) })
	return all
}

// otherWarnings returns those about objects that have no path in an overview, such as snapshots.
func (s *tracer) otherWarnings(ctx context.Context) ([]Warning, error) {
	all := s.read.AllWarnings(ctx, s.namespace)
	return lists.Filter(recentWarnings(all.Value, s.now), func(w Warning) bool {
		return !slices.Contains([]string{KindService, KindNode, KindClaim}, w.Object.Kind)
	}), all.Err
}

// currentWarnings returns the Service's warnings. For those about its settings, the dry run says what holds now.
func (f *serviceFacts) currentWarnings() (all []Warning) {
	for _, w := range recentWarnings(withoutEnded(f.warnings.Value, f.reached), f.now) {
		switch {
		case f.hasDryRun() && declares(spec.Events, w.Reason):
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
	return recentWarnings(withoutEnded(f.claimEvents.Value, f.reached), f.now)
}
