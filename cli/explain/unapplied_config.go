package explain

import (
	"context"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/snapshot"
	"underlay/pkg/config/confwatch"
	"underlay/pkg/volumes/block"
)

// These hops appear only while a program reports a change of its cloud.conf that it has not applied.
const (
	hopConfig       = "cloud.conf"
	hopDriverConfig = "CSI cloud.conf"
)

// configHops returns one hop if the controller manager has not applied a change of its cloud.conf, and otherwise nil.
func (s *checker) configHops(ctx context.Context) []Hop {
	return s.controllerConfigResult.get(func() []Hop {
		lease := s.lease()
		events := s.snapshot.Events(ctx, "Lease", lease.Namespace, lease.Name)
		return unappliedConfigHops(hopConfig, activeConfigWarning(events.Value, s.now))
	})
}

// driverConfigHops is like configHops for the CSI driver.
func (s *checker) driverConfigHops(ctx context.Context) []Hop {
	return s.driverConfigResult.get(func() []Hop {
		events := s.snapshot.Events(ctx, "CSIDriver", metav1.NamespaceDefault, block.DriverName)
		return unappliedConfigHops(hopDriverConfig, activeConfigWarning(events.Value, s.now))
	})
}

func unappliedConfigHops(hop string, warning *v1.Event) []Hop {
	switch {
	case warning == nil:
		return nil
	case warning.Reason == confwatch.Faulty.Reason:
		return []Hop{broken(hop, "the updated file has a problem", oneLine(warning.Message)+".", "# correct a copy of the file and check it before you replace the original:", "underlay config check cloud.conf").asWarning()}
	}
	return []Hop{broken(hop, "a change takes effect only after a restart", oneLine(warning.Message)+".", seeManual(manualCloudConf)).asWarning()}
}

// activeConfigWarning returns the latest warning about an unapplied change of cloud.conf, or nil. It skips warnings that
// have expired, or that the same process has since reported as resolved. The events must be sorted with the latest
// first.
func activeConfigWarning(events []v1.Event, now time.Time) *v1.Event {
	return first(events, func(w *v1.Event) bool {
		ends := func(e v1.Event) bool {
			return e.Reason == confwatch.Ended.Reason && e.Source.Host == w.Source.Host && !snapshot.SeenAt(&e).Before(snapshot.SeenAt(w))
		}
		warns := w.Reason == confwatch.RestartNeeded.Reason || w.Reason == confwatch.Faulty.Reason
		return warns && now.Sub(snapshot.SeenAt(w)) < confwatch.Lifetime && !slices.ContainsFunc(events, ends)
	})
}
