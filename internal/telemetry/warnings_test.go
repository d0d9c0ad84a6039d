package telemetry_test

import (
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/telemetry"
	"underlay/internal/testing/metrictest"
)

func TestRegisterWarnings_SeriesStartAtZero(t *testing.T) {
	telemetry.RegisterWarnings([]telemetry.Event{
		{Reason: "NeverRecorded", Type: v1.EventTypeWarning, Harm: telemetry.DataLoss}, {Reason: "Routine", Type: v1.EventTypeNormal},
	})
	if count, exported := metrictest.Warnings(t, "NeverRecorded", telemetry.DataLoss); count != 0 || !exported {
		t.Errorf("got the count %d and exported %v, want a series at 0", count, exported)
	}
	if _, exported := metrictest.Warnings(t, "Routine", ""); exported {
		t.Error("a Normal event has a series")
	}
}

func TestEvent_CountsWarningsThatAreNotRecordedAgain(t *testing.T) {
	var recorded notes
	recorder := telemetry.NewDedupRecorder(&recorded, telemetry.EventLifetime)
	lost := telemetry.Event{Reason: "Lost", Type: v1.EventTypeWarning, Harm: telemetry.TrafficLoss}
	harmful, harmless := metrictest.NewWarnings(t, "Lost", telemetry.TrafficLoss), metrictest.NewWarnings(t, "Lost", telemetry.NoLoss)
	normal := metrictest.NewWarnings(t, "Routine", "")
	for _, e := range []telemetry.Event{lost, lost, lost.WithoutLoss(), {Reason: "Routine", Type: v1.EventTypeNormal}} {
		recorder.Event(&v1.Node{}, e, "", "message")
	}
	if harmful() != 2 || harmless() != 1 || normal() != 0 || len(recorded) != 2 {
		t.Errorf("counted %d harmful, %d harmless and %d Normal events, and recorded %q", harmful(), harmless(), normal(), recorded)
	}
}
