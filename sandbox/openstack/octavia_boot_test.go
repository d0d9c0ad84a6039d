package openstack_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	simulator "underlay/sandbox/openstack"
)

func TestAmphora_BootFault(t *testing.T) {
	for fault, takes := range map[simulator.AmphoraBootFault]time.Duration{
		simulator.BootWithoutHost: 10 * time.Second, simulator.BootWithoutAgent: 11 * time.Minute,
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBalancing(t, simulator.Options{})
			b.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: time.Minute, Unreachable: 10 * time.Minute})
			b.SetAmphoraBootFault(fault)
			old := b.AddLoadBalancer(b.twoPorts(b.bundle("P-256", "web")))
			b.FailOverLoadBalancer(old.ID)
			b.call("POST", "/loadbalancers", object{"loadbalancer": object{"vip_subnet_id": b.subnet}})
			time.Sleep(takes - time.Second)
			if b.FailOverLoadBalancer(old.ID) {
				t.Errorf("the failover ended before %s", takes)
			}
			time.Sleep(time.Second)
			if got := b.ServedLoadBalancer(old.ID); got.ProvisioningStatus != "ERROR" || len(got.Listeners) != 2 || b.Port(got.VIPPortID).ID == "" {
				t.Errorf("after the failover: got %+v, want it to serve in ERROR", got)
			}
			if got := b.LoadBalancers()[1]; got.ProvisioningStatus != "ERROR" || b.Port(got.VIPPortID).ID != "" {
				t.Errorf("after the create: got %+v, want ERROR and no VIP port", got)
			}
			b.SetAmphoraBootFault(simulator.NoBootFault)
			b.FailOverLoadBalancer(old.ID)
			time.Sleep(time.Minute)
			b.notActive(old.ID, "")
		})
	}
}

func TestAmphora_OpenConnections(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*balancing, simulator.LoadBalancerState)
		want   string
	}{
		"dead": {want: "3", change: func(b *balancing, lb simulator.LoadBalancerState) {
			b.KillAmphora(lb.ID)
			b.SetLoadBalancerOpenConnections(lb.ID, 0)
		}},
		"failed failover": {want: "0", change: func(b *balancing, lb simulator.LoadBalancerState) {
			b.SetAmphoraBootFault(simulator.BootWithoutHost)
			b.FailOverLoadBalancer(lb.ID)
		}},
		"failed write of members": {want: "0", change: func(b *balancing, lb simulator.LoadBalancerState) {
			b.StopAmphoraAgent(lb.ID)
			b.setMembers(lb.Pools[0], "10.0.0.102")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBalancing(t, simulator.Options{})
				lb := b.AddLoadBalancer(b.twoPorts(b.bundle("P-256", "web")))
				b.SetLoadBalancerOpenConnections(lb.ID, 3)
				tt.change(b, lb)
				time.Sleep(time.Minute)
				if got := at(b.call("GET", "/loadbalancers/"+lb.ID+"/stats", nil).body, "stats", "active_connections"); fmt.Sprint(got) != tt.want {
					t.Errorf("got %v open connections, want %s", got, tt.want)
				}
			})
		})
	}
}

func TestAmphora_BootFaultByZoneAndFlavor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBalancing(t, simulator.Options{})
		b.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: time.Minute, Unreachable: 10 * time.Minute})
		b.AddLoadBalancerZone("az1")
		b.AddLoadBalancerZone("az2")
		large := b.AddLoadBalancerFlavor("large", "amphora")
		check := func(want string, attributes object) {
			t.Helper()
			attributes["vip_subnet_id"] = b.subnet
			id, _ := at(b.call("POST", "/loadbalancers", object{"loadbalancer": attributes}).body, "loadbalancer", "id").(string)
			time.Sleep(time.Minute)
			if got := b.LoadBalancer(id).ProvisioningStatus; got != want {
				t.Errorf("%v: got %s, want %s", attributes, got, want)
			}
		}
		b.SetZoneBootFault("az1", simulator.BootWithoutAgent)
		b.SetFlavorBootFault(large, simulator.BootWithoutHost)
		check("ACTIVE", object{})
		check("ACTIVE", object{"availability_zone": "az2"})
		check("PENDING_CREATE", object{"availability_zone": "az1"})
		check("ERROR", object{"flavor_id": large})
		check("ERROR", object{"availability_zone": "az1", "flavor_id": large})
		b.SetZoneBootFault("az1", simulator.NoBootFault)
		b.SetZoneBootFault("", simulator.BootWithoutHost)
		check("ACTIVE", object{"availability_zone": "az1"})
		check("ERROR", object{})
		check("ACTIVE", object{"provider": "ovn"})
	})
}

func TestAmphora_BootWithoutNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBalancing(t, simulator.Options{})
		b.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: time.Minute})
		old := b.AddLoadBalancer(b.tree("old")).ID
		check := func(id string, after time.Duration, status string, forwardsTo int) {
			t.Helper()
			time.Sleep(after)
			lb := b.LoadBalancer(id)
			got := fmt.Sprint([]any{lb.OperatingStatus, lb.Pools[0].OperatingStatus, lb.Pools[0].Members[0].OperatingStatus, len(b.ServedLoadBalancer(id).Pools[0].Members)})
			if want := fmt.Sprint([]any{status, status, status, forwardsTo}); got != want {
				t.Errorf("%s: got %s, want %s", lb.Name, got, want)
			}
		}
		b.SetAmphoraBootFault(simulator.BootWithoutNodes)
		id, _ := at(b.call("POST", "/loadbalancers", object{"loadbalancer": b.tree("new")}).body, "loadbalancer", "id").(string)
		check(id, time.Minute+17*time.Second, "ONLINE", 0)
		check(id, time.Second, "ERROR", 0)
		b.notActive(id, "")

		b.FailOverLoadBalancer(old)
		b.SetAmphoraBootFault(simulator.NoBootFault)
		check(old, 59*time.Second, "ONLINE", 2)
		check(old, time.Second, "ONLINE", 0)
		check(old, time.Hour, "ERROR", 0)
		b.FailOverLoadBalancer(old)
		check(old, time.Minute, "ONLINE", 2)
	})
}
