package explain

import (
	"context"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/confwatch"
	"underlay/internal/snapshot"
	"underlay/internal/text"
	"underlay/pkg/volumes/block"
)

// These hops appear only while a program warns of an edit that it has not applied.
const (
	hopConfig       = "cloud.conf"
	hopDriverConfig = "CSI cloud.conf"
)

// configHops returns the hop of the controller manager's cloud.conf, or none.
func (s *tracer) configHops(ctx context.Context) []Hop {
	return s.controllerEdit.get(func() []Hop {
		lease := s.lease()
		events := s.read.Events(ctx, "Lease", lease.Namespace, lease.Name)
		return editHops(hopConfig, standingWarning(events.Value, s.now), s.controller().restart())
	})
}

// driverConfigHops returns the hop of the CSI driver's cloud.conf, or none.
func (s *tracer) driverConfigHops(ctx context.Context) []Hop {
	return s.driverEdit.get(func() []Hop {
		events := s.read.Events(ctx, "CSIDriver", metav1.NamespaceDefault, block.DriverName)
		return editHops(hopDriverConfig, standingWarning(events.Value, s.now), s.driverController().restart(),
			"# the node plugins may have their own copy of these settings. helm upgrade updates it. Without Helm, edit node.conf", s.driverNode().restart())
	})
}

func editHops(hop string, warning *v1.Event, restart ...text.Command) []Hop {
	switch {
	case warning == nil:
		return nil
	case warning.Reason == confwatch.Faulty.Reason:
		return []Hop{broken(hop, "the updated file has a problem", oneLine(warning.Message)+".", "# correct a copy of the file and check it before you replace the original:", "underlay config check cloud.conf").asWarning()}
	}
	return []Hop{broken(hop, "a change takes effect only after a restart", oneLine(warning.Message)+".", restart...).asWarning()}
}

// standingWarning returns the latest warning about an edit that its process has not ended, or nil. events have the latest
// first.
func standingWarning(events []v1.Event, now time.Time) *v1.Event {
	return first(events, func(w *v1.Event) bool {
		ends := func(e v1.Event) bool {
			return e.Reason == confwatch.Ended.Reason && e.Source.Host == w.Source.Host && !snapshot.SeenAt(&e).Before(snapshot.SeenAt(w))
		}
		warns := w.Reason == confwatch.RestartNeeded.Reason || w.Reason == confwatch.Faulty.Reason
		return warns && now.Sub(snapshot.SeenAt(w)) < confwatch.Lifetime && !slices.ContainsFunc(events, ends)
	})
}
