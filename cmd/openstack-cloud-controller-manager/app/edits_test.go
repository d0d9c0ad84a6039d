package app

import (
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/telemetry"
	"underlay/internal/testing/kubetest"
)

func TestCreateEvent_StoredWhenItReturns(t *testing.T) {
	client := kubetest.NewAPI()
	lease := v1.ObjectReference{Kind: "Lease", Namespace: metav1.NamespaceSystem, Name: "cloud-controller-manager"}
	event := telemetry.Event{Reason: "RestartNeeded", Type: v1.EventTypeWarning}
	if err := createEvent(t.Context(), client, lease, event, "[Route] has changed"); err != nil {
		t.Fatal(err)
	}
	stored, err := client.CoreV1().Events(metav1.NamespaceSystem).List(t.Context(), metav1.ListOptions{})
	if err != nil || len(stored.Items) != 1 {
		t.Fatalf("got %v and the error %v, want one event", stored, err)
	}
	if got := stored.Items[0]; got.InvolvedObject != lease || got.Reason != event.Reason || got.Message != "[Route] has changed" {
		t.Errorf("got %+v, want the warning on the Lease", got)
	}
}
