package explain_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"underlay/internal/neutron"
)

func TestNode_GroupOfClusterAPI(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2)
		group, err := w.client.CreateSecurityGroup(t.Context(), "k8s-cluster-default-blue-secgroup-worker", "", false)
		w.must(err)
		w.group = group.ID
		w.allow(neutron.RuleMatch{RemotePrefix: nodeCIDR})
		for _, server := range w.servers {
			w.edit("port", server.PortIDs[0], "security_groups", []string{group.ID})
		}
		chain, err := w.reader().Node(t.Context(), "worker-0")
		w.must(err)
		got := fmt.Sprint(chain.BrokenHop())
		if !strings.Contains(got, "clusterNodesSecurityGroupRules") || !strings.Contains(got, `remoteIPPrefix: "10.244.0.0/`) {
			t.Errorf("got %s, want the field and the entry for the pods", got)
		}
	})
}
