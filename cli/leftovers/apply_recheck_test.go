package leftovers_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"underlay/cli/leftovers"
	"underlay/internal/owner"
	"underlay/internal/step"
	"underlay/pkg/loadbalancer/plan"
	simulator "underlay/sandbox/openstack"
)

func TestApply_RechecksBeforeWriting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, web := simulator.New(simulator.Options{}), owner.Service{Namespace: "shop", Name: "web"}
		net := c.AddNetwork(simulator.NetworkSpec{Name: "nodes", Subnets: []string{"10.0.0.0/24"}})
		public := c.AddNetwork(simulator.NetworkSpec{Name: "public", External: true, Subnets: []string{"203.0.113.0/24"}})
		c.AddRouter(simulator.RouterSpec{Name: "router", SubnetIDs: net.SubnetIDs, ExternalNetworkID: public.ID})
		b := c.AddLoadBalancer(simulator.Attributes{"name": "lb", "vip_subnet_id": net.SubnetIDs[0]})
		port := c.AddPort(simulator.PortSpec{NetworkID: net.ID})
		kept := c.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: public.ID, Description: twin.KeptFloatingIPDescription(web)})
		attached := c.AddFloatingIP(simulator.FloatingIPSpec{NetworkID: public.ID, PortID: port})
		time.Sleep(time.Hour)
		remover := leftovers.NewRemover(connect(t, c))
		wantError := func(job leftovers.Job, s step.Step, want string) {
			t.Helper()
			if err := remover.Apply(t.Context(), job, s); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%v: got error %v, want %q", s, err, want)
			}
		}
		deletion, stray := plan.DeleteLoadBalancer{ID: b.ID, Cascade: true}, leftovers.DeleteStrayPort{PortID: port, BalancerID: b.ID}
		wantError(leftovers.Job{BalancerID: b.ID, Tags: []string{blue.Tag()}}, deletion, "have changed")
		wantError(leftovers.Job{}, plan.DeleteFloatingIP{ID: kept.ID}, "marked as kept")
		wantError(leftovers.Job{}, plan.DeleteFloatingIP{ID: attached.ID}, "now attached")
		wantError(leftovers.Job{}, plan.DescribeFloatingIP{ID: kept.ID, Description: blue.KeptFloatingIPDescription(web)}, "another cluster")
		wantError(leftovers.Job{}, stray, "now exists")

		remover.Allow = func(context.Context, step.Step) error { return errors.New("in use again") }
		wantError(leftovers.Job{BalancerID: b.ID}, deletion, "in use again")
		remover.Allow = nil

		for _, path := range []string{"/v2.0/floatingips", "/v2/lbaas/loadbalancers"} {
			c.AddFault(simulator.Fault{Match: "GET " + path + "*", Status: http.StatusForbidden, Message: "unreadable"})
		}
		wantError(leftovers.Job{}, plan.DeleteFloatingIP{ID: kept.ID}, "unreadable")
		wantError(leftovers.Job{}, stray, "unreadable")
		if len(c.LoadBalancers()) != 1 || len(c.FloatingIPs()) != 2 {
			t.Errorf("got %d load balancers and %d floating IPs, want 1 and 2", len(c.LoadBalancers()), len(c.FloatingIPs()))
		}
	})
}
