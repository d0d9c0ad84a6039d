package verify

import "testing"

func TestDiagnose_OnLink(t *testing.T) {
	for want, c := range map[string]struct {
		network network
		onLink  bool
	}{
		"pod to pod: OnLinkUnreachable n1":   {network{noRoute: []int{1}}, true},
		"pod to pod: OnLinkRoutesMissing n1": {network{noPair: []int{1}}, true},
		"pod to pod: DroppedOnNode n1":       {network{noRule: []int{1}}, true},
		"pod to pod: DroppedOnTheWay n1":     {network{noRoute: []int{1}}, false},
	} {
		f := rightFacts(3)
		f.routesOff = true
		f.onLink = c.onLink
		if got := summary(diagnose(c.network.observe(3), f)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
