package routes_test

import "testing"

// The delete was decided before the node existed, wherever it stands in the batch.
func TestBatch_CreateBeatsDelete(t *testing.T) {
	for name, removes := range map[string][]bool{"delete first": {true, false}, "delete last": {false, true}} {
		t.Run(name, func(t *testing.T) {
			onBoth(t, func(t *testing.T, neutron clusterOption) {
				w := newCluster(t, neutron)
				w.join(0, 1)
				controller := w.alone(&w.nodes()[0])
				if _, err := controller.ListRoutes(t.Context(), "kubernetes"); err != nil {
					t.Fatal(err)
				}
				for _, state := range []string{"missing", "present"} {
					err := controller.CommitBatch(t.Context(), w.podCIDRs(0)[0], w.addressOf(nodeName(0), false), removes)
					if err != nil {
						t.Fatalf("the route is %s: %v", state, err)
					}
					w.wantRoutes()
				}
			})
		})
	}
}
