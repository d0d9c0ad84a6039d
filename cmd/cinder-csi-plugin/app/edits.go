package app

import (
	"context"
	"slices"

	"underlay/internal/telemetry"
	"underlay/pkg/config"
	"underlay/pkg/config/confwatch"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/cluster"
)

// watchEdits returns the watch of cloud.conf. Without api, which the node service lacks, edits are only logged.
func watchEdits(f *flags, start config.Reading, api *cluster.Client) confwatch.Watch {
	w := confwatch.Watch{Program: "the CSI driver", Files: slices.Clone(f.cloudConfig)}
	for _, g := range globals(start.Config) {
		w.Files = append(w.Files, g.WatchFiles...)
	}
	w.Read = func() confwatch.Edit {
		cfg, report := read(f.cloudConfig)
		problems := slices.DeleteFunc(report.Problems, func(p config.Problem) bool {
			return !isUsed(p, f.cloudName) || p.Section == "Global" && !f.controller
		})
		return confwatch.Edit(config.Reading{Config: cfg, Problems: problems}.EditSince(start, config.CSI))
	}
	if api != nil {
		w.Record = func(ctx context.Context, e telemetry.Event, message string) error {
			return api.Event(ctx, driverObject, block.DriverName, e.Type, e.Reason, message)
		}
	}
	return w
}
