package volumes

import (
	"underlay/internal/csimetrics"
	"underlay/internal/telemetry"
)

// Metrics returns the declarations of the CSI driver's metrics.
func Metrics() []telemetry.Metric { return csimetrics.Metrics() }
