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
