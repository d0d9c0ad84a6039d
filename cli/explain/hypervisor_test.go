package explain_test

import (
	"strings"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"

	"underlay/cli/explain"
	"underlay/internal/cloud"
)

func TestHypervisorDown_SameAdvice(t *testing.T) {
	for name, c := range map[string]struct {
		ready   v1.ConditionStatus
		visible bool
		// server is the state of the node's hop "server".
		server explain.State
	}{
		"host has crashed":          {v1.ConditionUnknown, true, explain.Broken},
		"host_status is hidden":     {v1.ConditionUnknown, false, explain.OK},
		"only nova-compute is down": {v1.ConditionTrue, true, explain.Degraded},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 2)
				w.add(w.disk())
				w.changeNode(func(n *v1.Node) { n.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: c.ready}} })
				server := w.servers[0]
				w.cloud.SetHostStatus(server.ID, "UNKNOWN", c.visible)
				claim, err := w.reader().Claim(t.Context(), "shop", "data-0")
				if err != nil {
					t.Fatal(err)
				}
				node, err := w.reader().Node(t.Context(), server.Name)
				if err != nil {
					t.Fatal(err)
				}
				for _, chain := range []*explain.Chain{claim, node} {
					advised := false
					for _, hop := range chain.Hops {
						advised = advised || strings.Contains(hop.Cause, cloud.HypervisorAdvice)
						if chain == node && hop.Hop == "server" && hop.State != c.server {
							t.Errorf("the server is %s, want %s", hop.State, c.server)
						}
					}
					if !advised {
						t.Errorf("no advice about the hypervisor in\n%s", show(chain))
					}
				}
			})
		})
	}
}
