package loadbalancer_test

import (
	"encoding/json"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
)

// A manifest that was exported under 0.9.0 has the annotation without a format. If the controller added the entry, a
// GitOps tool would remove it again, without end.
func TestSettingsFormat_ManifestWithoutItIsLeftAlone(t *testing.T) {
	const key = prefix + "load-balancer-settings"
	life(t, 2, nil, nil, func(t *testing.T, w *fixture, _ *process) {
		var entries map[string]string
		w.noError(json.Unmarshal([]byte(w.get("web").Annotations[key]), &entries))
		delete(entries, "format")
		exported, err := json.Marshal(entries)
		w.noError(err)

		// A commit changes an entry, and is then reverted.
		w.change("web", annotate("tags", "red"))
		pass(time.Minute)
		for i := range 3 {
			w.change("web", func(s *v1.Service) {
				delete(s.Annotations, prefix+"tags")
				s.Annotations[key] = string(exported)
			})
			pass(10 * time.Minute)
			if got := w.get("web").Annotations[key]; got != string(exported) {
				t.Errorf("sync %d: the annotation was rewritten to %s, want %s", i+1, got, exported)
			}
			w.wantUserTags("after the revert", "", "", "")
		}
	})
}
