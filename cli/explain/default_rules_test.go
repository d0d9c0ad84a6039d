package explain_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"underlay/cli/explain"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	simulator "underlay/sandbox/openstack"
)

// The group of an earlier release has Neutron's default rules, which are either about to be deleted or kept.
func TestService_HealthyWithDefaultRules(t *testing.T) {
	for _, restricted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newCluster(t, 2)
			w.service()
			if restricted {
				w.revoke(func(r simulator.SecurityRuleState) bool { return r.Direction == "egress" })
			}
			group := lists.First(w.cloud.SecurityGroups(), func(g simulator.SecurityGroupState) bool { return strings.HasPrefix(g.Name, "lb-sg-") })
			w.must(w.client.CreateRules(t.Context(), group.ID, "", []neutron.RuleMatch{{Direction: "egress", EtherType: "IPv4"}}))
			chain, err := w.reader().Service(t.Context(), "shop", "web")
			w.must(err)
			if slices.ContainsFunc(chain.Hops, func(h explain.Hop) bool { return h.State != explain.OK }) {
				t.Errorf("with restricted egress: %t: want only healthy hops, got:\n%s", restricted, show(chain))
			}
		})
	}
}
