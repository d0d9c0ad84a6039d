// Package confwatch reports the edits of cloud.conf that a running program does not apply. A warning is repeated while it
// holds, and Ended ends it, so the events alone tell whether it holds now.
package confwatch

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/component-base/metrics/legacyregistry"
	"k8s.io/klog/v2"

	"underlay/internal/smallfile"
	"underlay/internal/telemetry"
)

const (
	// repeatPeriod is how often a warning is recorded while it holds.
	repeatPeriod = 5 * time.Minute
	// Lifetime is how long a warning holds that is not repeated, as that of a process that was killed.
	Lifetime = repeatPeriod + time.Minute
	// recordTimeout bounds the request for one event, which may delay the end of the process.
	recordTimeout = 5 * time.Second
)

const objects = "controller manager's Lease or the CSIDriver"

// The events about edits.
var (
	RestartNeeded = telemetry.Event{
		Reason: "RestartNeeded", Type: "Warning", Object: objects, Harm: telemetry.NoLoss,
		Meaning: "Changes to `cloud.conf` require a restart. The event repeats every five minutes and appears in `kubectl get events -A`.",
		Advice:  "[Restart the program](../how-to/change-cloud-conf.md) that the message names.",
	}
	Faulty = telemetry.Event{
		Reason: "CloudConfFaulty", Type: "Warning", Object: objects, Harm: telemetry.NoLoss,
		Meaning: "The updated `cloud.conf` has a problem. The controller keeps its previous settings, but an error prevents it from restarting. The event repeats every five minutes.",
		Advice:  "Run `underlay config check cloud.conf`, and correct the file.",
	}
	Ended = telemetry.Event{
		Reason: "CloudConfWarningEnded", Type: "Normal", Object: objects,
		Meaning: "The process that recorded `RestartNeeded` or `CloudConfFaulty` has stopped, or the edit was undone.",
	}
	Events = []telemetry.Event{RestartNeeded, Faulty, Ended}
)

// Metric declares the gauge of errors in cloud.conf.
var Metric = telemetry.Metric{
	Name: "underlay_cloud_conf_errors", Type: "gauge",
	Meaning: "Lines or files with an error in the edited `cloud.conf`. The program keeps running, but its next start would fail.",
	Advice:  "Above 0: see the event CloudConfFaulty.",
}

var (
	errorGauge = Metric.Gauge()
	register   = sync.OnceFunc(func() { legacyregistry.MustRegister(errorGauge) })
)

// Edit is config.Edit.
type Edit struct{ Keys, Errors, Warnings []string }

// Watch watches the configuration of one program.
type Watch struct {
	// Program is its name in a sentence: "the CSI driver".
	Program string
	// Files are those of the configuration. If one is a pipe, which can be read only once, nothing is watched.
	Files []string
	// Read compares the configuration with that of the start.
	Read func() Edit
	// Record records an event. If it is nil, edits are only logged.
	Record func(ctx context.Context, e telemetry.Event, message string) error
}

// verdict is an event with its message.
type verdict struct {
	event   telemetry.Event
	message string
}

var (
	undone  = verdict{Ended, "cloud.conf has the settings that are in effect"}
	stopped = verdict{Ended, "The process with the earlier cloud.conf has stopped"}
)

// Run watches until ctx ends.
func (w Watch) Run(ctx context.Context) {
	if slices.ContainsFunc(w.Files, smallfile.IsPipe) {
		return
	}
	register()
	telemetry.RegisterWarnings(Events)
	logged, recorded := undone, undone
	var recordedAt time.Time
	var edit Edit
	read := func() verdict {
		edit = w.Read()
		return w.judge(edit)
	}
	smallfile.Poll(ctx, undone, read, func(now verdict) {
		errorGauge.Set(float64(len(edit.Errors)))
		if now != logged {
			logged = now
			klog.FromContext(ctx).Info(now.message, "reason", now.event.Reason)
		}
		repeats := now != undone && time.Since(recordedAt) >= repeatPeriod
		if (now != recorded || repeats) && w.record(ctx, now) {
			recorded, recordedAt = now, time.Now()
		}
	})
	if recorded != undone {
		w.record(ctx, stopped)
	}
}

// record reports whether it has succeeded. It outlasts ctx: an event that is cut off may have been written.
func (w Watch) record(ctx context.Context, v verdict) bool {
	v.event.Count()
	if w.Record == nil {
		return true
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	err := w.Record(ctx, v.event, v.message)
	if err != nil {
		klog.FromContext(ctx).V(3).Info("Cannot record an event", "reason", v.event.Reason, "err", err)
	}
	return err == nil
}

func (w Watch) judge(edit Edit) verdict {
	mistakes := "cloud.conf has a new warning at " + strings.Join(edit.Warnings, ", ")
	restart := "Restart " + w.Program + " to apply the edit of cloud.conf: " + strings.Join(edit.Keys, ", ")
	switch {
	case len(edit.Errors) > 0:
		return verdict{Faulty, "cloud.conf has an error at " + strings.Join(edit.Errors, ", ") + ", so " + w.Program + " would not start again"}
	case len(edit.Keys) > 0 && len(edit.Warnings) > 0:
		return verdict{RestartNeeded, restart + ". Besides, " + mistakes}
	case len(edit.Keys) > 0:
		return verdict{RestartNeeded, restart}
	case len(edit.Warnings) > 0:
		return verdict{Faulty, mistakes + ", and the edit has no effect on " + w.Program}
	}
	return undone
}
