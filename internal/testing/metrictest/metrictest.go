// Package metrictest reads the metrics of the test's own process.
package metrictest

import (
	"testing"

	"k8s.io/component-base/metrics/legacyregistry"

	"underlay/internal/telemetry"
)

// Warnings returns how many Warnings with this reason and harm the process has counted, and whether it exports the series.
func Warnings(t testing.TB, reason string, harm telemetry.Harm) (count int, exported bool) {
	t.Helper()
	families, err := legacyregistry.DefaultGatherer.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		if family.GetName() != telemetry.WarningsMetric.Name {
			continue
		}
		for _, series := range family.GetMetric() {
			if labels := series.GetLabel(); labels[0].GetValue() == string(harm) && labels[1].GetValue() == reason { // sorted by name
				return int(series.GetCounter().GetValue()), true
			}
		}
	}
	return 0, false
}

// NewWarnings returns a function that tells how many Warnings with this reason and harm were counted since this call.
func NewWarnings(t testing.TB, reason string, harm telemetry.Harm) func() int {
	t.Helper()
	before, _ := Warnings(t, reason, harm)
	return func() int {
		now, _ := Warnings(t, reason, harm)
		return now - before
	}
}
