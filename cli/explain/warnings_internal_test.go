package explain

import (
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/spec"
)

// The dry run repeats the check behind each of spec.Events.
func TestWarnings_DeclareWhatEndsThem(t *testing.T) {
	for _, e := range underlayEvents {
		kind, _, _ := strings.Cut(e.Object, ",")
		hasPath := slices.Contains([]string{KindService, KindNode, KindClaim}, kind)
		if needed := e.Type == v1.EventTypeWarning && hasPath && !hasReason(spec.Events, e.Reason); needed && e.Until == "" {
			t.Errorf("%s has no Until", e.Reason)
		}
	}
}
