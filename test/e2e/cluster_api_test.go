package e2e

import (
	"context"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/testing/skip"
	sandbox "underlay/sandbox/cluster"
	shared "underlay/test/internal/testcluster"
)

// TestClusterAPI_BootstrapAndRollingUpdate follows Cluster API's order of events. There is no health monitor, so a node
// must stop receiving connections before its server is deleted.
func TestClusterAPI_BootstrapAndRollingUpdate(t *testing.T) {
	skip.Slow(t)
	for _, provider := range []string{"amphora", "ovn"} {
		t.Run(provider, func(t *testing.T) {
			w := newCluster(t, sandbox.Options{})
			if err := w.WriteCloudConf(w.CloudConf() + "\n[LoadBalancer]\nmanage-security-groups=true\nlb-provider=" + provider + "\n"); err != nil {
				t.Fatal(err)
			}
			nodes := []string{"old-1", "old-2", "old-3"}
			for _, name := range nodes {
				w.CreateMachine(name)
			}
			w.Lead(quick...)
			w.Settled(time.Minute) // provider IDs and routes do not wait for Cluster API's taint
			for _, name := range nodes {
				w.AwaitMachine(time.Minute, name)
			}
			w.Serve("web", nil, shared.TCP(80))
			address := w.Address("web")
			w.untilForwarding("web", nodes)

			w.OutdateMachines(nodes...)
			for _, name := range []string{"new-1", "new-2", "new-3"} {
				w.CreateMachine(name)
				w.AwaitMachine(time.Minute, name)
				nodes = append(nodes, name)
				w.untilForwarding("web", nodes)
				w.DeleteMachine(nodes[0], func() { w.untilForwarding("web", nodes[1:]) })
				nodes = nodes[1:]
			}
			w.Settled(time.Minute)
			w.Until(time.Minute, "the old members are deleted", func(context.Context) bool { return w.members("web", 1, len(nodes)) })
			if got := w.Address("web"); got != address {
				t.Errorf("got the address %s, want %s as before", got, address)
			}
		})
	}
}

// untilForwarding waits until a Service's load balancer sends new connections to exactly these nodes.
func (c *cluster) untilForwarding(service string, nodes []string) {
	c.t.Helper()
	want := sets.New[string]()
	for _, name := range nodes {
		want.Insert(c.Cloud.Port(c.Member(name).PortID).FixedIPs[0].Address)
	}
	c.Until(time.Minute, "new connections go to "+strings.Join(nodes, ", "), func(context.Context) bool {
		got, b := sets.New[string](), c.balancer(service)
		for _, pool := range b.Pools {
			for _, m := range pool.Members {
				if m.AdminStateUp && (m.Weight > 0 || b.Provider == "ovn") { // OVN ignores weights
					got.Insert(m.Address)
				}
			}
		}
		return got.Equal(want)
	})
}
