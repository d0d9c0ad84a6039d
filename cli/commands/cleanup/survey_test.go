package cleanup

import (
	"testing"
	"testing/synctest"
	"time"

	"underlay/cli/leftovers"
	"underlay/internal/testing/cloudtest"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

func TestSurvey_AgeAndServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cloud := simulator.New(simulator.Options{})
		net := cloud.AddNetwork(simulator.NetworkSpec{Name: "net", Subnets: []string{"10.0.0.0/24"}})
		nics := []simulator.NIC{{NetworkID: net.ID, FixedIPs: []string{"10.0.0.9"}}}
		first := cloud.AddServer(simulator.ServerSpec{Name: "first", Networks: nics})
		b := cloud.AddLoadBalancer(simulator.Attributes{"name": "kube_service_blue_shop_web", "vip_subnet_id": net.SubnetIDs[0]})
		pool := cloud.AddPool(b.ID, simulator.Attributes{"protocol": "TCP", "lb_algorithm": "ROUND_ROBIN"})
		client, blue := cloudtest.Client(t, cloud, openstack.New, openstack.Options{}), leftovers.Selector{Name: "blue"}
		expect := func(want string) {
			t.Helper()
			time.Sleep(time.Minute)
			p, err := ReadProject(t.Context(), snapshotOf(client))
			if err != nil {
				t.Fatal(err)
			}
			cloud.ResetCalls()
			p, err = survey(t.Context(), client, p)
			if got := describeCluster(p, blue, leftovers.Lives(p)[blue]); got != "Cluster blue is 3d old and "+want || err != nil {
				t.Errorf("got %q (%v), want %q", got, err, want)
			}
			if calls := cloud.Calls(); len(calls) > 8 { // six lists, a pool, and Nova's versions
				t.Errorf("got %d calls: %v", len(calls), calls)
			}
		}
		time.Sleep(72 * time.Hour)
		expect("may still have servers: it has no load balancer member or security group that would identify them.")
		cloud.AddMember(pool, simulator.Attributes{"address": "10.0.0.9", "protocol_port": 80})
		cloud.SetServerStatus(first.ID, "SHUTOFF")
		expect("has 1 server: first.")
		cloud.DeleteServer(first.ID)
		expect("has no servers.")
		cloud.AddServer(simulator.ServerSpec{Name: "next", Networks: nics})
		expect("has none of its original servers. Their addresses are now used by 1 server: next.")
	})
}
