package loadbalancer_test

import (
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

// The credentials are exchanged for those of another project, which shares the network. The load balancer exists,
// though they may not read it: a second one would orphan it.
func TestProject_OtherCredentials(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 0)
		w.cloud.Nodes = w.cloud.AddNetwork(simulator.NetworkSpec{Name: "shared", Subnets: []string{"10.8.0.0/16"}, Shared: true})
		w.cloud.AddRouter(simulator.RouterSpec{Name: "r8", SubnetIDs: w.cloud.Nodes.SubnetIDs, ExternalNetworkID: w.cloud.External.ID})
		w.join(0)
		w.conf = "subnet-id=" + w.cloud.Nodes.SubnetIDs[0] + "\n"
		p := w.start()
		w.service("web", nil)
		w.settle(5 * time.Minute)
		before := w.get("web").Status.LoadBalancer.Ingress[0].IP
		p.end()
		w.cloud.AddUser(simulator.UserSpec{Name: "stranger", Password: "of-another", ProjectName: "other", Roles: []string{"member"}})
		w.global = "username=stranger\npassword=of-another\ntenant-id=\ntenant-name=other\n"
		p = w.start()
		pass(time.Hour)
		if all := w.cloud.LoadBalancers(); len(all) != 1 {
			t.Errorf("there are %d load balancers, want 1", len(all))
		}
		if got := w.get("web").Status.LoadBalancer.Ingress; len(got) != 1 || got[0].IP != before {
			t.Errorf("the Service shows %+v, want %s", got, before)
		}
		if texts := w.told(); len(texts) == 0 || !strings.Contains(texts[0], "not allowed to read it") {
			t.Errorf("got events %q, want one that says why", texts)
		}
		w.change("web", func(s *v1.Service) { delete(s.Annotations, idKey) })
		pass(10 * time.Minute)
		if all := w.cloud.LoadBalancers(); len(all) != 2 {
			t.Errorf("without the annotation there are %d load balancers, want another one", len(all))
		}
		p.end()
	})
}
