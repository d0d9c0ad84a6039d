package apply_test

import (
	"net/http"
	"testing"
	"time"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/plan"
	simulator "underlay/sandbox/openstack"
)

func TestCreateSecurityGroup_DeletesDefaultRulesBeforePortGetsGroup(t *testing.T) {
	for name, tc := range map[string]struct {
		refused             bool
		wantDone, wantRules int
	}{
		"allowed": {false, 2, 0},
		"refused": {true, 1, 1},
	} {
		withFixture(t, name, func(t *testing.T, w *fixture) {
			port := w.cloud.Port(w.cloud.Boot("node").PortIDs[0])
			if tc.refused {
				w.cloud.AddFault(simulator.Fault{Match: "DELETE /v2.0/security-group-rules/*", Nth: 2, Status: http.StatusForbidden})
			}
			result := w.run(plan.CreateSecurityGroup{Name: "web"}, plan.SetPortGroups{PortID: port.ID, Revision: port.Revision, Add: &plan.GroupRef{}})
			groups, err := w.Inventory.Groups.Since(t.Context(), time.Now().Add(-time.Minute))
			if err != nil {
				t.Fatal(err)
			}
			rules := lists.Find(groups, func(g *neutron.SecurityGroup) bool { return g.Name == "web" }).Rules
			if len(result.Done) != tc.wantDone || len(rules) != tc.wantRules {
				t.Errorf("got %d steps done (%v) and the rules %v, want %d steps and %d rules", len(result.Done), result.Err, rules, tc.wantDone, tc.wantRules)
			}
		})
	}
}
