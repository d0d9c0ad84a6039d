package routes_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	simulator "underlay/sandbox/openstack"
)

func TestForeignRouter_NamedInEvent(t *testing.T) {
	const owner = "5b84709850d341658b874b15763ae99c"
	for name, tc := range map[string]struct {
		networkOwner string
		named        bool
		want         string
	}{
		"on a shared network":        {networkOwner: owner, want: "belongs to another project, " + owner},
		"on a shared network, named": {networkOwner: owner, named: true, want: "belongs to another project, " + owner},
		"on our network":             {want: "the router belongs to another project"},
		"on our network, named":      {named: true, want: "the router belongs to another project"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, findsRouter)
				w.cloud.Nodes = w.cloud.AddNetwork(simulator.NetworkSpec{Name: "shared", Subnets: []string{"10.5.0.0/24"}, Shared: true, ProjectID: tc.networkOwner})
				router := w.cloud.AddRouter(simulator.RouterSpec{Name: "theirs", SubnetIDs: w.cloud.Nodes.SubnetIDs, ProjectID: owner})
				if tc.named {
					w.routerID = router
				}
				w.join(0, 2)
				p := w.start()
				defer p.end()
				pass(10 * time.Minute)
				events := p.recordedEvents()
				if len(events) != 2 {
					t.Fatalf("got events %q, want one for each node", events)
				}
				if !strings.HasPrefix(events[0], "Warning RoutesBlocked") || !strings.Contains(events[0], tc.want) {
					t.Errorf("got %q, want RoutesBlocked with %q", events[0], tc.want)
				}
			})
		})
	}
}
