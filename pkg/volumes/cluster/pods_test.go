package cluster_test

import (
	"net/http"
	"testing"

	"underlay/pkg/volumes/controller"
)

func TestHasWaitingPod(t *testing.T) {
	const uses = `"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "db-data"}}]`
	a, volume := newAPI(t), controller.Subject{VolumeID: "V", PersistentVolume: "pv"}
	// The response serves as the PersistentVolume and as the list of Pods.
	respond := func(phase, pod string) {
		a.text = `{"spec": {"csi": {"volumeHandle": "V"}, "claimRef": {"namespace": "shop", "name": "db-data"}}, "status": {"phase": "` + phase + `"}, "items": [` + pod + `]}`
	}
	const waiting = `{"spec": {"nodeName": "n", ` + uses + `}}`
	for name, tt := range map[string]struct {
		pod  string
		want bool
	}{
		"no Pod":        {"", false},
		"waiting":       {waiting, true},
		"ephemeral":     {`{"metadata": {"name": "db"}, "spec": {"nodeName": "n", "volumes": [{"name": "data", "ephemeral": {}}]}}`, true},
		"other volume":  {`{"metadata": {"name": "db"}, "spec": {"nodeName": "n", "volumes": [{"name": "data", "emptyDir": {}}]}}`, false},
		"not scheduled": {`{"spec": {` + uses + `}}`, false},
		"deleted":       {`{"metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z"}, "spec": {"nodeName": "n", ` + uses + `}}`, false},
		"mounted":       {`{"spec": {"nodeName": "n", ` + uses + `}, "status": {"conditions": [{"type": "PodReadyToStartContainers", "status": "True"}]}}`, false},
	} {
		respond("Bound", tt.pod)
		if got, err := a.reader.HasWaitingPod(t.Context(), volume); err != nil || got != tt.want {
			t.Errorf("%s: got %t, %v", name, got, err)
		}
	}
	if got := a.heard.URL; got.Path != "/api/v1/namespaces/shop/pods" || got.Query().Get("fieldSelector") != "status.phase=Pending" {
		t.Errorf("asked for %s", got)
	}
	respond("Released", waiting)
	if got, err := a.reader.HasWaitingPod(t.Context(), volume); err != nil || got {
		t.Errorf("a new claim of the same name: got %t, %v", got, err)
	}
	a.code = http.StatusForbidden
	if got, err := a.reader.HasWaitingPod(t.Context(), volume); err == nil || got {
		t.Errorf("forbidden: got %t, %v", got, err)
	}
}
